# frozen_string_literal: true

module Cloakroom
  module Session
    # Performs the Core's writes. It holds the request's session record, and tracks which token the browser has.
    class Storage
      attr_reader :record
      attr_accessor :terms

      def initialize(config, record, browser)
        @config = config
        @browser = browser
        @delivered = record&.token # The token that the browser has received.
        @replaced = []             # Replaced sessions, which end once the new cookie is sent.
        start(record)
      end

      # The session's fields, without the store's own.
      def fields = record.fields.except(Lifetime::FIELD)

      # The baseline fields for detecting the request's changes. After a reset, these are the fields from before it.
      def baseline = parked? ? @before_reset : record.fields

      # Applies the changes of update_all_devices to the request's copy of the session, so they are not saved again.
      def updated(update) = parked? ? @before_reset = update.apply(baseline) : record.fields = update.apply(baseline)

      def undelivered? = !record.token.nil? && record.token != @delivered

      def parked? = !@parked.nil? && @parked == record.token

      # Rereads the session, and returns whether it was refreshed. If the session now has another id, keeps the old
      # record so that a logout still works, and raises Gone if +insist+ is true.
      def refresh(insist:)
        return false if record.token.nil? || parked?

        found = record.current
        return insist && raise(Gone, "the session has another id") if !found && record.device?

        start(found)
        record.state = State::ENDED unless found
        true
      end

      # Stores a new session, which is anonymous unless +login+ is given. It inherits changes of concurrent requests,
      # which this request has not seen and must not undo.
      def create(id, wanted, login, replace: true)
        raise Gone, "the session has ended" if login && !login.fresh && ended?

        inherited = Inheritance.new(@config.client, record).fields(wanted, login)
        successor = put(id, stamped(inherited), login)
        @replaced << record if replace && record.token
        terms.cover(@record = successor)
        record.fields = with_old_stamp(wanted)
      end

      def update(wanted)
        wanted = with_old_stamp(wanted)
        record.update(wanted) if wanted != record.fields
      end

      # Saves the fields, timeouts and metadata. Returns false if the lifetime field has changed meanwhile, because
      # another request may then have replaced the token.
      def prolong(wanted)
        record.update(stamped(wanted), *terms.options(record.user)) && !record.superseded?
      end

      # Renews the session id. If renewals race, one wins, and the others save their changes without getting the new id.
      def renew(id, wanted, grace)
        @config.forget(record.token)
        change = [stamped(wanted, grace), *terms.options_for_new_id(record.user)]
        grace.positive? ? record.renew(id, grace, *change) : record.rotate(id, record.user, *change, "GRACE", 0)
      rescue Gone
        grace.positive? ? record.update(*change, grace: grace) : raise
      end

      def log_in(id, wanted, login)
        @config.forget(record.token)
        return if !record.superseded? && log_in_in_place(id, wanted, login)
        # Start a new session if the old one has ended, as after a double submit. A revoked login still fails.
        return create(id, wanted, login, replace: parked?) unless record.superseded?

        # Create a new session, because the existing one holds data that was written after this request's id was
        # replaced, and that this request must not see.
        terms.resend_notes
        login.capped &&= login.user != record.user
        create(id, wanted, login)
      end

      def log_in_copy(id, wanted, login)
        kept = terms
        @terms = terms.after_login(anonymous: !record.user)
        create(id, wanted, login)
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

      # Resets a logged-in session by moving it to an id that no browser knows. The request sees empty data. The server
      # keeps the fields until the commit, so that concurrent changes survive if the request restores its old values.
      def park
        end_predecessors
        @before_reset = baseline
        @parked = record.rotate(Ids.generate(record.token), record.user, record.fields, "GRACE", 0).token
        record.fields = {}
      end

      # Prepares the first write after a session reset, so that it also deletes keys that other requests added. Those
      # keys are kept if the request restored all of its data without logging in, which only renews the id.
      def unpark(wanted, login)
        record.reload if login || baseline.except(Lifetime::FIELD, *wanted.keys).any?
        record.fields = record.fields.merge(baseline)
      end

      def destroy
        end_replaced
        ended = record.token ? !finish(record) : record.state == State::ENDED
        start(nil)
        record.state = State::ENDED if ended
      end

      # Finishes the session just before the response is sent. Returns whether the browser needs a new cookie.
      def deliver
        end_replaced
        @delivered = record.token
        !@delivered.nil? && @delivered != @browser.cookie && !record.superseded?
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

      def put(id, wanted, login)
        blank = Record.new(@config.client)
        login ? login.create(blank, id, wanted, terms) : blank.create(id, nil, wanted, *terms.options_for_new_id(nil))
      end

      # Logs the existing session in. Returns false if its id is no longer current.
      def log_in_in_place(id, wanted, login)
        terms.cover(login.promote(record, id, stamped(wanted), terms))
        true
      rescue Gone
        record.state = record.current&.superseded? ? State::SUPERSEDED : State::ENDED
        false
      end

      def ended? = State.lost?(record.state) || (record.token && !record.live?)

      def end_predecessors = end_replaced.then { @config.forget(record.token) }

      def end_replaced = @replaced.each { |each| finish(each) }.clear

      def finish(target)
        @config.forget(target.token)
        target.destroy
      end
    end
  end
end
