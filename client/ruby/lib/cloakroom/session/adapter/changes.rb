# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks the application's changes to the session object and its options.
    #
    # Once the headers are sent, no commit follows. So each change is then saved at once or raises, by the rule "a call
    # succeeds or raises". An error page must still render, so its changes stay in memory if they cannot be saved.
    class Changes
      LIFETIME_OPTIONS = %i[expire_after max_age].freeze
      COOKIE_OPTIONS = [:renew, :reauth, *LIFETIME_OPTIONS].freeze
      private_constant :LIFETIME_OPTIONS, :COOKIE_OPTIONS

      def initialize(state)
        @state = state
        @contents = state.contents
      end

      # Runs a method that changes the session object.
      #   assigned  the key that the method assigns, if it is []= or +store+
      #   deleted   the key that it deletes
      #   written   all keys to which it gives a value
      def change(assigned: nil, deleted: nil, written: [*assigned])
        @state.synchronize do
          next yield if @state.ordinary&.prepare_change(written, deleted)

          @state.hand_over
          next yield if @contents.restoring?

          saves_at_once = after_response? && !@contents.options[:skip]
          before = @contents.data if saves_at_once
          result = yield
          record_change(assigned, deleted, written)
          save_at_once(before) if saves_at_once
          result
        end
      end

      # Runs the assignment of a session option.
      def option(name, value)
        @state.synchronize do
          if value && after_response?
            next reject_cookie_option(name) if COOKIE_OPTIONS.include?(name)

            @contents.session.destroy if name == :drop
          end
          record_lifetime_option if LIFETIME_OPTIONS.include?(name)
          yield
        end
      end

      # Returns the cookie lifetime that the application has set in this request, or nil. A lifetime that is shorter
      # than the +default+ does not apply to a login that follows it.
      def requested_lifetime(default)
        seconds = Lifetime.of(@contents.options)
        return if @lifetime_set.nil? && seconds == default
        return default if @lifetime_set == :before_login && seconds < default && login_made?

        seconds
      end

      private

      def logins = @state.logins

      def record_change(assigned, deleted, written)
        logins.keys_written(written)
        logins.edits.record_assigned(assigned) if assigned
        logins.logouts.key_deleted(deleted) if deleted && @state.users.key?(deleted)
      end

      def login_made? = @contents.session.loaded? && logins.login_made?

      def after_response? = @state.sent? && !@state.committing?

      def error_page? = @state.response.error?

      def record_lifetime_option
        @lifetime_set = login_made? ? :after_login : :before_login
      end

      # The cookie can no longer change. That raises, except on an error page, where the option is ignored.
      def reject_cookie_option(name)
        return if error_page?

        # Warden sets +renew+ when it logs a user in, and has already cached that user.
        @contents.forget_users if name == :renew
        raise NoCookie
      end

      # Saves a change that was made after the response. If that fails, the session object gets the data from +before+.
      def save_at_once(before)
        data = @contents.data
        if error_page?
          logins.schedule(data)
          return if @state.core.needs_cookie?(data)
        end
        @state.save if worth_saving?(data, before)
      rescue NoCookie, Redis::BaseError => e
        return if e.is_a?(NoSession) && error_page?

        @contents.restore(@state.core.user ? before : @state.users.strip(before))
        raise
      end

      # A new CSRF token alone is ignored if no session is stored, because Rails creates a token even while it streams a
      # layout, and does not expect an error there.
      def worth_saving?(data, before)
        core = @state.core
        return core.changed?(data) if core.record.token

        data.except("_csrf_token") != before.except("_csrf_token")
      end
    end
  end
end
