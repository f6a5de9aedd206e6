# frozen_string_literal: true

module Cloakroom
  module Session
    # Performs the Core's writes. It holds the request's session record, and tracks which token the browser has.
    class Storage
      attr_reader :record, :origin
      attr_accessor :terms

      def initialize(config, record, origin)
        @config = config
        @origin = origin
        @handover = Handover.new(config, origin, record)
        start(record)
      end

      # The session's fields, without the store's own.
      def fields = record.fields.except(Lifetime::FIELD)

      # The baseline fields for detecting the request's changes. After a reset, these are the fields from before it.
      def baseline = parked? ? @before_reset : record.fields

      # Applies the changes of update_all_devices to the request's copy of the session, so they are not saved again.
      def updated(update)
        parked? ? @before_reset = update.apply(baseline) : record.fields = update.apply(baseline)
        record.learn_updates(update.keys)
      end

      def undelivered? = @handover.undelivered?(record)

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

      # Stores a new anonymous session.
      def create(id, wanted)
        raise Gone, "the browser has a newer session id" if origin.outdated?

        @record = record.blank.create(id, nil, terms.stamped(wanted), *terms.options_for_new_id(nil))
        terms.cover(record)
      end

      def update(wanted)
        stored = record.fields
        stamp = stored[Lifetime::FIELD]
        wanted = wanted.merge(Lifetime::FIELD => stamp) if stamp
        record.update(wanted) if wanted != stored
      end

      # Saves the fields, timeouts and metadata. Returns false if the lifetime field has changed meanwhile, because
      # another request may then have replaced the token.
      def prolong(wanted)
        record.update(terms.stamped(wanted), *terms.options(record.user)) && !record.superseded?
      end

      # Renews the session id. If renewals race, one wins, and the others save their changes without getting the new id.
      def renew(id, wanted, grace)
        @config.forget(record.token)
        change = [terms.stamped(wanted, grace), *terms.options_for_new_id(record.user)]
        grace.positive? ? record.renew(id, grace, *change) : record.rotate(id, record.user, *change, "GRACE", 0)
      rescue Gone
        grace.positive? ? record.update(*change, grace: grace) : raise
      end

      def log_in(id, wanted, login)
        @config.forget(record.token)
        writer = LoginWriter.new(origin, record, terms, login)
        in_place = record.token && [nil, login.user].include?(record.user)
        logged_in(in_place ? writer.promote(id, wanted) : writer.copy(id, wanted))
      end

      def log_in_copy(id, wanted, login)
        fresh = terms.after_login(anonymous: !record.user)
        result = LoginWriter.new(origin, record, fresh, login).copy(id, wanted)
        @terms = fresh
        logged_in(result)
      end

      # Goes on with a session that a "remember me" cookie has resumed. Other tabs may have got the same token.
      def resume(found)
        parked? ? destroy : @handover.replace(record)
        start(found)
        @handover.shared(found)
        origin.resumed(found.token)
        terms.resend_notes # This makes the commit write, and so notice if another tab has replaced the token.
        terms.cover(found) unless found.lost?
      end

      def remember(...)
        terms.remember(...)
        record.update(record.fields, *terms.options(record.user))
        terms.cover(record)
      end

      def log_out(keys, partly:)
        end_predecessors
        return update(fields.except(*keys)) if partly

        @terms = terms.after_logout
        record.log_out(terms.stamped(fields.except(*keys)), *terms.options(nil))
      end

      # Resets the session by moving it to an id that no browser knows. The request sees empty data. The server keeps
      # the fields until the commit, so that concurrent changes survive if the request restores its old values. If the
      # id is replaced already, the session may be a twin's, so it ends only if the request does not log in.
      def park
        end_predecessors
        @before_reset = baseline
        begin
          record.rotate(Ids.generate(record.token), record.user, record.fields, "GRACE", 0)
        rescue Replaced
          origin.recheck
        end
        @parked = record.token
        record.fields = {}
      end

      # Prepares the first write after a session reset, so that it also deletes keys that other requests added. Those
      # keys are kept if the request restored all of its data without logging in, which only renews the id.
      def unpark(wanted, login)
        drops_keys = login || baseline.except(Lifetime::FIELD, *wanted.keys).any?
        record.reread if drops_keys
        record.fields = record.fields.merge(baseline)
      end

      def destroy
        @handover.end_predecessors
        missed = record.token ? !@handover.finish(record) : record.lost?
        origin.recheck if missed
        start(nil)
        record.state = State::ENDED if missed
      end

      # Finishes the session just before the response is sent. Returns whether the browser needs a new cookie.
      def deliver = @handover.deliver(record)

      # Ends the session if it was reset, or if no browser will get its id.
      def close
        start(@handover.undo(record)) if parked? || undelivered?
      end

      private

      def start(found)
        @record = found || Record.new(@config.client)
        lifetime = Lifetime.new(@config.lifetime, record.fields[Lifetime::FIELD])
        @terms = Terms.new(@config, origin.browser, lifetime, notes: record.notes)
      end

      def logged_in(result)
        @handover.replace(record) if result.replaces
        @record = result.record
        @handover.logged_in(record, joined: result.way == :joined)
        terms.cover(record)
      end

      def end_predecessors
        @handover.end_predecessors
        @config.forget(record.token)
      end
    end
  end
end
