# frozen_string_literal: true

module Cloakroom
  module Session
    # Raised when a call must end the devices of the session's user, but the session has data and no user.
    class NoLogin < StandardError
      def initialize(message = "this session has data but no user, so the store cannot log out its devices. " \
                               "If somebody is logged in, set the option `user` to the session key with the id")
        super
      end
    end

    # The object in <tt>env["cloakroom"]</tt>: the calls that an application can make on the request's session, mainly
    # to list and log out the user's devices.
    #
    # This class is a String because Rack requires string values for keys without a dot. A hash default would not work,
    # because Action Cable merges the environment into another hash.
    class RequestApi < String
      include Plain

      KEY = "cloakroom"
      # What Rack and Rails keep for any visitor.
      HOUSEKEEPING = %w[session_id _csrf_token csrf].freeze

      def initialize(state)
        super(KEY)
        @state = state
      end

      def client = @state.client

      # The logged-in user as recorded on the server, or nil. During an impersonation, that is the customer.
      def user
        record = @state.record
        @state.ordinary && !Meta.acting_as(record.private_meta) ? record.user : customer || owner
      end

      # The employee who impersonates #user, or nil.
      def impersonator
        @state.record_impersonator_read
        roles.employee if customer
      end

      def devices
        as_user(otherwise: []) do
          record = core.record
          next client.devices(user, current: record.token) unless record.handle

          client.devices(user).each { |device| device.current = device.handle == record.handle }
        end
      end

      def end_device(handle, reason: nil)
        as_user(otherwise: false) { client.end_device(user, handle, reason: reason) }
      end

      def end_other_devices(reason: nil)
        end_devices do
          record = core.record
          raise NoSession, "the session has ended, or has another id" unless record.live? || record.device_exists?

          count = client.end_all_devices(user, except: record.token, reason: reason)
          core.schedule_end_of_copies if user == core.user && @state.cookie_possible? && !@state.browser.socket?
          count
        end
      end

      def end_all_devices(reason: nil) = end_devices { client.end_all_devices(user, reason: reason) }

      def update_all_devices(set: {}, remove: [])
        as_user(otherwise: 0) { client.update_all_devices(user, set: set, remove: remove) }
      end

      # Returns the reason why the cookie's session ended, or nil.
      def why_ended
        id = @state.browser.id
        client.why_ended(id) if Ids::FORMAT.match?(id.b)
      end

      # The user's sessions that have ended, newest first.
      def ended_devices = as_user(otherwise: []) { client.ended_devices(user) }

      # Atomically adds to an integer on the server, so that no concurrent increment is lost.
      def increment(key, step = 1)
        @state.synchronize do
          session = @state.contents.session
          total = increment_on_server(key.to_s, step)
          @state.activity.warn_of_keys([key.to_s]) if total && passive?
          session[key] = total || (session[key].to_i + step)
        end
      end

      # Restarts the request's age, so that only a later "log out everywhere" refuses its login. Call this after another
      # service or a job has reset the password, or just before checking one. Assigning the user is then a login.
      def begin_login
        @state.logins.credentials.begin_login
        nil
      end

      # Logs the same user in again, as after a second factor. The id changes, and the old one has no grace period.
      def reauth
        @state.contents.options[:reauth] = true
        nil
      end

      # Makes this request no activity: it extends neither the session nor its cookie, unless it changes the session.
      def passive!
        @state.warn_once("passive! has no effect once the response is sent") if !passive? && @state.sent?
        @state.browser.mark_passive
        nil
      end

      def passive? = @state.browser.passive?

      # The seconds until the session ends, or nil without a session. This does not extend it.
      def ends_in = @state.synchronize { @state.activity.ends_in }

      # Saves now instead of after the response is made, so that the application can rescue a refused login.
      def save = @state.save

      private

      def plain = to_s

      def core = @state.core

      def owner
        @state.synchronize { @state.logins.settle }
        # The server still has the user, but the session continues only if the request has put a user back.
        core.user unless core.was_reset? && !@state.logins.schedule
      end

      # The session object is loaded first, because that is what shows an impersonation.
      def roles
        return unless core.acting_as || @state.logins.impersonation?

        @state.logins.roles(@state.contents.data)
      end

      def customer = roles&.customer

      # Runs the block for the session's user, after saving a pending login. Without a user, returns +otherwise+.
      def as_user(otherwise:, &block)
        @state.synchronize do
          @state.logins.settle
          @state.logins.schedule
          save if core.new_user?
          core.record.check_grace
          next otherwise unless user

          Client.reporting_to(DeviceCallListener.new(@state), &block)
        end
      end

      # Like #as_user, but raises NoLogin if the session may hold a login that the block would silently miss.
      def end_devices(&block)
        as_user(otherwise: nil, &block) || @state.synchronize do
          may_hide_login = !core.user && core.data.except(*HOUSEKEEPING).any? && core.record.live?
          may_hide_login ? raise(NoLogin) : 0
        end
      end

      # Returns the total, or nil if the server does not have the value that the request sees.
      def increment_on_server(key, step)
        @state.logins.schedule
        return if core.record.token.nil? || core.was_reset? || core.new_user?
        return unless @state.contents.session[key] == core.data[key]

        core.record.increment(key, step)
      rescue NoSession
        nil
      end
    end

    # Marshal looks up this name for a Rack environment that version 0.7.0 has put into a job queue.
    Visit = RequestApi
  end
end
