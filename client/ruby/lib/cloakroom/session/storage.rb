# frozen_string_literal: true

module Cloakroom
  module Session
    # Carries out what the Core decides. It holds the request's record, and knows which token the browser has.
    class Storage
      attr_reader :record
      attr_accessor :terms

      def initialize(config, record, browser)
        @config = config
        @browser = browser
        @delivered = record&.token # the token that is known outside of this request
        @replaced = []             # records that end when the cookie of their successor is sent
        start(record)
      end

      # The application's fields.
      def fields = record.fields.except(Lifetime::FIELD)

      def undelivered? = !record.token.nil? && record.token != @delivered

      def parked? = !@parked.nil? && @parked == record.token

      # Reads the session again, and returns whether it has. One that lives on under another id keeps its record, so
      # that a logout still reaches it. With +insist+, that raises Gone.
      def refresh(insist:)
        return false if record.token.nil? || parked?

        found = record.current
        return insist && raise(Gone, "the session has another id") if !found && record.device?

        @ended_elsewhere = true unless found
        start(found)
        true
      end

      # Stores a new session, which is anonymous unless +login+ is given.
      def create(id, wanted, login, replace: true)
        raise Gone, "the session has ended" if login && !login.fresh && ended?

        successor = put(id, stamped(wanted), login)
        @replaced << record if replace && record.token
        terms.cover(@record = successor)
      end

      def update(wanted)
        wanted = with_old_stamp(wanted)
        record.update(wanted) if wanted != record.fields
      end

      # Also stores the terms. Returns false if another request may have replaced the token.
      def prolong(wanted)
        record.update(stamped(wanted), *terms.options(record.user)) && !retired?
      end

      # Without +id+, the server derives the same token for every attempt and for concurrent renewals. With it, one
      # renewal wins, and the others only write.
      def renew(id, wanted, grace)
        @config.forget(record.token)
        terms.lifetime.retire(record.token) if grace.positive?
        user = record.user
        record.rotate(user, stamped(wanted, grace), *(["TO", id] if id), "GRACE", (grace * 1000).ceil,
                      *terms.options_for_new_id(user))
      rescue Gone
        grace.positive? ? update(wanted) : raise
      end

      def log_in(id, wanted, login)
        @config.forget(record.token)
        terms.cover(promote(record, id, stamped(wanted), login))
      rescue Gone
        # The session has ended, as when a form is sent twice. A revoked login is refused again.
        @ended_elsewhere = true
        create(id, wanted, login, replace: parked?)
      end

      # The copy has the changes of concurrent requests. This request has not seen them, and must not undo them.
      def log_in_copy(id, wanted, login)
        kept = terms
        @terms = terms.after_login(anonymous: !record.user)
        create(id, record.token && !record.user ? record.rebase(wanted) : wanted, login)
        record.fields = with_old_stamp(wanted)
      rescue Redis::BaseError
        @terms = kept
        raise
      end

      def log_out(keys, partly:)
        end_predecessors
        return update(fields.except(*keys)) if partly

        @terms = terms.after_logout
        record.log_out(stamped(fields.except(*keys)), *terms.options(nil))
      end

      # Empties a user's session, and gives it an id that nobody knows.
      def park
        end_predecessors
        @parked = record.rotate(record.user, {}, "TO", Ids.generate(record.token), "GRACE", 0).token
      end

      def destroy
        end_replaced
        @ended_elsewhere = true if record.token && !finish(record)
        start(nil)
      end

      # The response is about to leave. Returns whether the browser needs the token.
      def deliver
        end_replaced
        @delivered = record.token
        !@delivered.nil? && @delivered != @browser.cookie && !retired?
      end

      def close
        return unless undelivered?

        record.destroy
        start(@replaced.find { |each| each.token == @delivered })
        (@replaced.slice!(0..) - [record]).each(&:destroy)
      end

      private

      def start(found)
        @record = found || Record.new(@config.client)
        lifetime = Lifetime.new(@config.lifetime, record.fields[Lifetime::FIELD])
        @terms = Terms.new(@config, @browser, lifetime, notes: record.notes)
      end

      def with_old_stamp(wanted) = wanted.merge(record.fields.slice(Lifetime::FIELD))

      def stamped(wanted, grace = 0) = wanted.except(Lifetime::FIELD).merge(terms.lifetime.stamp(grace))

      # PUT always applies the cap, so a login without one begins as an anonymous session.
      def put(id, wanted, login)
        blank = Record.new(@config.client)
        return blank.create(id, nil, wanted, *terms.options_for_new_id(nil)) unless login
        return blank.create(id, login.user, wanted, *login_options(login)) if login.capped

        promote(blank.create(Ids.generate(login.user), nil, {}), id, wanted, login)
      end

      def promote(target, id, wanted, login)
        target.rotate(login.user, wanted, "TO", id, "USER", login.user, *login_options(login))
      end

      def login_options(login)
        [*(["AUTHAT", login.auth_at] if login.auth_at), *(%w[MAX 0 EVICT] unless login.capped),
         *terms.options_for_new_id(login.user)]
      end

      def retired? = terms.lifetime.retired?(record.token)

      def ended? = @ended_elsewhere || (record.token && !record.live?)

      def end_predecessors
        end_replaced
        @config.forget(record.token)
      end

      def end_replaced = @replaced.each { |each| finish(each) }.clear

      def finish(target)
        @config.forget(target.token)
        target.destroy
      end
    end
  end
end
