# frozen_string_literal: true

require_relative "../alarms"

module Cloakroom
  module Session
    # Decides whether a request keeps its session alive, by the rule "a passive request extends nothing".
    #
    # The application can mark a request, or set Rack's option +skip+, after the session was read. So the read extends
    # nothing, and #finish does that if it is due. RequestState has an Activity only then, and for a passive request.
    class Activity
      FLASH = "flash"
      CSRF_TOKEN = "_csrf_token"
      WARDEN_DATA = /\Awarden\.user\..+\.session\z/
      LAST_REQUEST = "last_request_at"
      private_constant :FLASH, :CSRF_TOKEN, :WARDEN_DATA, :LAST_REQUEST

      def initialize(state)
        @state = state
        @browser = state.browser
      end

      # Makes sure that a slow request extends +record+ before it runs out. That may happen in another thread.
      def extend_in_time(record)
        @record = record
        @alarm = Alarms::SHARED.set(record.ttl_at_read / 2000.0) do
          @state.client.connection.for_another_thread { |connection| extend_session(connection) }
        rescue StandardError => e
          Kernel.warn("cloakroom: the session of a slow request was not extended: #{e.message}")
        end
      end

      # Sends the extension that the read has left undone, unless a write has made it needless.
      def finish
        return unless @alarm

        Alarms::SHARED.cancel(@alarm)
        @alarm = nil
        extend_session(@state.client.connection)
      rescue Redis::BaseError => e
        @browser.warn("a session was not extended: #{e.message}")
      end

      # Records a change outside the session's data, after which a passive request counts as an ordinary one.
      def record_change
        @changed = true
      end

      # Whether a request that ends with +data+ has nothing to save but the framework's own bookkeeping.
      def bookkeeping_only?(data)
        return false if @changed || !core.untouched? || asks_for_cookie?

        changed_keys(data).empty?
      end

      # Warns if the application has changed the +data+ that a passive request saves, except in a login or logout.
      def warn_of_changes(data)
        keys = changed_keys(data) - RequestApi::HOUSEKEEPING
        warn_of_keys(keys) unless login_or_logout?(data) || keys.any? { |key| @state.users.key?(key) }
      end

      def warn_of_keys(keys)
        return if keys.empty?

        @state.warn_once("a passive request has changed the session key #{keys.map(&:inspect).join(", ")}, so it " \
                         "counts as activity and keeps the session alive", :passive_change)
      end

      # The seconds until the session, its cookie or Devise's timeout ends, or nil. An ordinary request will extend
      # them, which the answer includes.
      def ends_in
        on_server = core.record.seconds_left(as_extended: active?)
        return unless on_server

        on_cookie = core.lifetime.cookie_seconds_left(resent_if_due: active?)
        [on_server, *on_cookie, *devise_timeouts].min.round.clamp(0, nil)
      end

      private

      def core = @state.core

      def options = @state.contents.options

      def active? = !@browser.passive? && !options[:skip]

      def extend_session(connection)
        @record.extend_idle_timeout(connection) if active? && @state.record.equal?(@record) && !@record.written?
      end

      def changed_keys(data)
        stored = core.data
        ignored = bookkeeping_keys(data, stored)
        before = @state.codec.dump(without_last_request(stored).except(*ignored))
        after = @state.codec.dump(without_last_request(data).except(*ignored), before)
        (before.keys | after.keys).reject { |key| before[key] == after[key] }
      end

      def login_or_logout?(data)
        logins = @state.logins
        core.was_reset? || logins.login_made?(data) || @state.users.names(data) != logins.edits.users_before
      end

      def asks_for_cookie?
        return true if options[:renew] || options[:reauth] || @state.logins.credentials.login_announced?

        seconds = @state.changes.requested_lifetime(@state.lifetime)
        !seconds.nil? && seconds.nonzero? != core.lifetime.seconds
      end

      # Rails drops a flash message once it is read, and Devise answers a visitor with an alert and a stored location.
      # A CSRF token alone starts no session. In a stored session it is saved, because a form may need it.
      def bookkeeping_keys(data, stored)
        is_refused = @browser.request.has_header?("warden.options")
        keys = is_refused ? data.keys.grep(/_return_to\z/) : []
        keys << FLASH if is_refused || flash_aged?(stored[FLASH], data[FLASH])
        keys << CSRF_TOKEN unless core.record.token
        keys
      end

      def flash_aged?(before, after)
        messages, rest = [before, after || { "flashes" => {} }].map { |flash| flash["flashes"] if flash.is_a?(Hash) }
        messages.is_a?(Hash) && rest.is_a?(Hash) && rest <= messages
      end

      # Devise's module +timeoutable+ records each request among Warden's data.
      def without_last_request(data)
        data.filter_map do |key, value|
          next [key, value] unless value.is_a?(Hash) && WARDEN_DATA.match?(key.b)

          rest = value.except(LAST_REQUEST)
          [key, rest] if rest.any?
        end.to_h
      end

      def devise_timeouts
        return unless @browser.request.has_header?("warden") && defined?(Session::DeviseTimeouts)

        DeviseTimeouts.seconds_left(@browser.request, active? ? @state.contents.data : core.data)
      end
    end
  end
end
