# frozen_string_literal: true

require "securerandom"

module Cloakroom
  module Session
    # Performs the writes that Core has decided on. It owns the request's Record, which a login or logout may swap
    # for another one, and the SessionSettings that go with it.
    #
    # In all methods, +wanted+ is the complete set of fields that the application wants the session to have.
    class Storage
      attr_reader :record, :request_cookie
      attr_accessor :settings

      def initialize(config, record, request_cookie)
        @config = config
        @request_cookie = request_cookie
        @delivery = CookieDelivery.new(config, request_cookie, record)
        switch_to(record)
      end

      # The session's fields, without the store's own.
      def fields = record.fields.except(Lifetime::FIELD)

      # The fields with which the request's data are compared. After a reset, these are the fields from before it.
      def baseline = was_reset? ? @fields_before_reset : record.fields

      # Whether the session has an id that the browser has not been sent yet.
      def undelivered? = @delivery.undelivered?(record)

      def was_reset? = !@id_after_reset.nil? && @id_after_reset == record.token

      # Applies the changes of update_all_devices to the request's copy of the session, so they are not saved again.
      def apply_update(update)
        if was_reset?
          @fields_before_reset = update.apply(baseline)
        else
          record.fields = update.apply(baseline)
        end
        record.learn_updates(update.keys)
      end

      # Reads the session again, and returns one of:
      #   :refreshed    the request now has the session's current state, which may be that it has ended
      #   :skipped      there is no stored session to read
      #   :id_replaced  the session lives on under another id; the old record stays, so that a logout still works
      def refresh
        return :skipped if record.token.nil? || was_reset?

        found = record.current
        return :id_replaced if found.nil? && record.device_exists?

        switch_to(found)
        record.state = State::ENDED unless found
        :refreshed
      end

      # Stores a new anonymous session. A late request may not, by the rule "a replaced id starts no session".
      def create(id, wanted)
        Invariant.check(record.token.nil?, "only a request without a session creates one")
        raise NoSession, "the browser has a newer session id" unless request_cookie.may_start_session?

        @record = record.blank.create(id, nil, settings.with_lifetime_field(wanted), *settings.options_for_new_id(nil))
        settings.fit_lifetime(record)
      end

      # Sends the changed keys, if there are any, by the rule "saves merge".
      def merge(wanted)
        stored = record.fields
        lifetime_field = stored[Lifetime::FIELD]
        wanted = wanted.merge(Lifetime::FIELD => lifetime_field) if lifetime_field
        record.update(wanted) if wanted != stored
      end

      # Sends the changed keys, the timeouts and the metadata. Returns false if another request may have replaced the
      # id.
      def merge_with_settings(wanted)
        undisturbed = record.update(settings.with_lifetime_field(wanted), *settings.options(record.user))
        undisturbed && !record.superseded?
      end

      # Gives the session a new id. The old one works for +grace+ more seconds.
      def renew(id, wanted, grace)
        Invariant.check(record.token, "only a stored session is renewed")
        @config.delete_old_key(record.token)
        fields = settings.with_lifetime_field(wanted, grace)
        options = settings.options_for_new_id(record.user)
        if grace.positive?
          renew_with_grace(id, grace, fields, options)
        else
          record.rotate(id, record.user, fields, *options, "GRACE", 0)
        end
      end

      # Gives the session a new id, ends all earlier ones, and makes its sockets reconnect. Returns false if another
      # request has replaced the id first, or if the server refuses a new one.
      def end_copies(id, wanted)
        @config.delete_old_key(record.token)
        options = settings.options_for_new_id(record.user, Meta::RECONNECT => SecureRandom.hex(4))
        record.rotate(id, record.user, settings.with_lifetime_field(wanted), *options, "GRACE", 0)
        true
      rescue Redis::CommandError => e
        raise unless e.is_a?(NoSession) || Connection.refusal?(e) || e.message.start_with?("TOOBIG", "NOPERM")

        false
      end

      def log_in(id, wanted, login)
        @config.delete_old_key(record.token)
        settings.label(login.user, login.data)
        result = LoginWriter.new(request_cookie, record, settings, login).log_in(id, wanted)
        adopt_login(result, login)
      end

      # Begins or ends an impersonation, which is a renewal without a grace period. By the rule "a form can be sent
      # twice", a request whose duplicate was faster continues in that one's session.
      def switch_user(id, wanted)
        renew(id, wanted, 0)
      rescue NoSession
        duplicate = request_cookie.find_recent_duplicate(record.user) if id == request_cookie.derived_id(record.user)
        raise unless duplicate && Meta.acting_as(duplicate.private_meta) == settings.acting_as

        switch_to(duplicate)
        record_shared_login
      end

      # Stores a login before the commit. The browser's session and its settings stay valid in case the request fails.
      def log_in_early(id, wanted, login)
        login_settings = settings.after_login(anonymous: !record.user)
        login_settings.acting_as = login.acting_as
        login_settings.label(login.user, login.data)
        result = LoginWriter.new(request_cookie, record, login_settings, login).log_in_without_rotating(id, wanted)
        @settings = login_settings
        adopt_login(result, login)
      end

      # Continues with a session that a remember cookie has resumed or begun.
      #
      # Tabs that resume a device together get the same id. So this request must not end the session if it fails, and
      # its commit always writes, in order to notice if another tab has replaced the id meanwhile.
      def resume_device(found)
        Invariant.check(record.user.nil?, "only a request without a user resumes a device")
        if was_reset?
          log_out
        else
          @delivery.end_on_delivery(record)
        end
        switch_to(found)
        @delivery.mark_delivered(found)
        request_cookie.use_resumed_id(found.token)
        settings.force_write
        settings.fit_lifetime(found) unless found.id_unusable?
      end

      # Treats the session of #resume_device as a login, so that the previous session leaves a Placeholder.
      def record_shared_login = @delivery.record_login(LoginWriter::Result.new(record: record, outcome: :joined))

      def store_link(link_meta)
        Invariant.check(record.user, "only a user's session has linked cookies")
        settings[LinkMeta::KEY] = link_meta
        record.update(record.fields, *settings.options(record.user))
        settings.fit_lifetime(record)
      end

      # Ends the login and deletes +keys+, but keeps the id and the other data.
      def remove_user(keys)
        end_earlier_sessions
        @settings = settings.after_logout
        record.remove_user(settings.with_lifetime_field(fields.except(*keys)), *settings.options(nil))
      end

      def remove_scope(keys)
        end_earlier_sessions
        merge(fields.except(*keys))
      end

      # Moves the session to an id that no browser knows, and shows the request empty data. The server keeps the fields
      # until the commit, so that concurrent changes survive if the request puts its old values back.
      def reset
        end_earlier_sessions
        @fields_before_reset = baseline
        move_to_unknown_id
        @id_after_reset = record.token
        record.fields = {}
      end

      # Prepares the first write after a reset, so that it also deletes the keys that other requests have added. A
      # request that has put all of its data back without logging in only wants a new id, so those keys then stay.
      def continue_after_reset(wanted, login)
        Invariant.check(was_reset?, "only a session that was reset is continued")
        drops_keys = login || baseline.except(Lifetime::FIELD, *wanted.keys).any?
        record.reread if drops_keys
        record.fields = record.fields.merge(baseline)
      end

      # Ends the session, by the rule "a logout ends all ids".
      #
      # If there was nothing left to end, another request may have logged the browser in meanwhile. This request is then
      # late, and must not start a session whose cookie would replace the new one.
      def log_out
        @delivery.end_previous_sessions
        had_ended = end_current_session == :had_ended
        request_cookie.check_if_replaced if had_ended
        switch_to(nil)
        record.state = State::ENDED if had_ended
      end

      # Finishes the session just before the response is sent. Returns whether the browser needs a cookie with a new id.
      def deliver = @delivery.deliver(record)

      # Ends the session if it was reset, or if no browser will get its id.
      def close
        return unless was_reset? || undelivered?

        browser_session = @delivery.undo(record)
        switch_to(browser_session)
      end

      private

      # Makes +found+ the request's session. With nil, the request has no stored session.
      def switch_to(found)
        @record = found || Record.new(@config.client)
        lifetime = Lifetime.new(@config.lifetime, record.fields[Lifetime::FIELD])
        @settings = SessionSettings.new(@config, request_cookie.browser, lifetime, private_meta: record.private_meta)
      end

      def adopt_login(result, login)
        request_cookie.mark_anonymous_login(login)
        @delivery.end_on_delivery(record) if result.ends_previous
        @record = result.record
        @delivery.record_login(result)
        settings.fit_lifetime(record)
      end

      # If two requests renew the same id, the server refuses the second. That one still saves its changes, but gets no
      # new id, by the rule "a superseded request can finish". If the session has ended, that save raises NoSession too.
      def renew_with_grace(id, grace, fields, options)
        record.renew(id, grace, fields, *options)
      rescue NoSession
        record.update(fields, *options, grace: grace)
      end

      # If the id is replaced already, a duplicate login may own the session by now. It is left alone here, and ends
      # with the request unless this request logs in too.
      def move_to_unknown_id
        record.rotate(Ids.generate(record.token), record.user, record.fields, "GRACE", 0)
      rescue Replaced
        request_cookie.check_if_replaced
      end

      # Returns :ended, :had_ended if something else has ended the session first, or :none if there never was one.
      def end_current_session
        return record.id_unusable? ? :had_ended : :none unless record.token

        was_live = @delivery.end_session(record)
        was_live ? :ended : :had_ended
      end

      # Ends what could bring a login back: the sessions that this request has replaced, and a key of redis-rack.
      def end_earlier_sessions
        @delivery.end_previous_sessions
        @config.delete_old_key(record.token)
      end
    end
  end
end
