# frozen_string_literal: true

module Cloakroom
  module Session
    # The per-request API in <tt>env["cloakroom"]</tt>, mainly for listing and logging out the user's devices.
    #
    # This class is a String because Rack requires string values for keys without a dot. A hash default would not work,
    # because Action Cable merges the environment into another hash.
    class Visit < String
      include Plain

      KEY = "cloakroom"

      def initialize(exchange)
        super(KEY)
        @exchange = exchange
      end

      def client = @exchange.client

      # The logged-in user as recorded on the server, or nil.
      def user = (core.user unless core.was_reset? && !@exchange.logins.declare)

      def devices
        as_user([]) do
          record = core.record
          next client.devices(user, current: record.token) unless record.handle

          client.devices(user).each { |device| device.current = device.handle == record.handle }
        end
      end

      def end_device(handle) = as_user(false) { client.end_device(user, handle) }

      def end_other_devices
        as_user(0) do
          record = core.record
          # A server that cannot spare a handle would end this session too, if its token has been replaced.
          spared = record.live? || (!client.connection.compat.server_before_v04? && record.device_exists?)
          raise Gone, "the session has ended, or has another id" unless spared

          client.end_all_devices(user, except: record.token)
        end
      end

      def end_all_devices = as_user(0) { client.end_all_devices(user) }

      def update_all_devices(set: {}, remove: [])
        as_user(0) { client.update_all_devices(user, set: set, remove: remove) }
      end

      # Returns the reason why the cookie's session ended, or nil.
      def why_ended
        id = @exchange.browser.id
        client.why_ended(id) if Ids::FORMAT.match?(id.b)
      end

      # The user's sessions that have ended, newest first.
      def ended_devices = as_user([]) { client.ended_devices(user) }

      # Aliases for the method names of version 0.3.0.
      alias end_others end_other_devices
      alias end_all end_all_devices
      alias why why_ended
      alias ended ended_devices

      # Atomically adds to an integer on the server, so that no concurrent increment is lost.
      def increment(key, step = 1)
        @exchange.synchronize do
          session = @exchange.contents.session
          session[key] = add_in_server(key.to_s, step) || (session[key].to_i + step)
        end
      end

      # Restarts the request's age, so that only a later "log out everywhere" refuses its login. Call this after another
      # service or a job has reset the password, or just before checking one. Assigning the user is then a login.
      def begin_login = @exchange.logins.credentials.begin_login.then { nil }

      # Logs the same user in again, as after a second factor. The id changes, and the old one has no grace period.
      def reauth = (@exchange.contents.options[:reauth] = true).then { nil }

      # Saves now instead of after the response is made, so that the application can rescue a refused login.
      def save = @exchange.save

      private

      def plain = to_s

      def core = @exchange.core

      # Runs the block for the session's user, after saving any pending login.
      def as_user(otherwise, &block)
        @exchange.synchronize do
          @exchange.logins.declare
          save if core.new_user?
          core.record.check_grace
          user ? Client.reporting_to(OwnCalls.new(@exchange), &block) : otherwise
        end
      end

      # Increments a value on the server. Returns nil if the stored value is not the one that the request sees.
      def add_in_server(key, step)
        @exchange.logins.declare
        return if core.record.token.nil? || core.was_reset? || core.new_user?

        core.record.increment(key, step) if @exchange.contents.session[key] == core.data[key]
      rescue Gone
        nil
      end
    end
  end
end
