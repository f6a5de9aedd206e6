# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks the application's changes to the session object and its options. Once no cookie can be set, each change is
    # saved at once or raises. An error page must still render, so its unsavable changes only stay in memory.
    class Changes
      LIFETIMES = %i[expire_after max_age].freeze
      COOKIE_OPTIONS = [:renew, :reauth, *LIFETIMES].freeze
      private_constant :LIFETIMES, :COOKIE_OPTIONS

      def initialize(exchange)
        @exchange = exchange
        @contents = exchange.contents
        @logins = exchange.logins
      end

      # Runs a method that changes the session object.
      def change(assigned: nil, deleted: nil, written: [*assigned])
        @exchange.synchronize do
          next yield if @contents.restoring?

          before = @contents.data if late? && !@contents.options[:skip]
          result = yield
          @logins.edits.write(written)
          @logins.edits.assign(assigned) if assigned
          @logins.deleted(deleted) if deleted
          write_through(before) if before
          result
        end
      end

      # Wraps the assignment of a session option. Cookie options set by an error page are ignored.
      def option(name, value)
        @exchange.synchronize do
          next if value && late? && !late_option(name)

          @asked = logged_in? ? :after_login : :before_login if LIFETIMES.include?(name)
          yield
        end
      end

      # Returns the cookie lifetime that the application set in this request, or nil. A lifetime shorter than the
      # default does not apply to a login that follows it.
      def lifetime(default)
        seconds = Lifetime.of(@contents.options)
        return unless @asked || seconds != default

        @asked == :before_login && seconds < default && logged_in? ? default : seconds
      end

      # Saves the session when no cookie can be set. Returns false, so that Rack does not try to set one.
      def without_cookie(data)
        core = @exchange.core
        raise NoCookie if core.new_id?

        core.save(data) if core.record.token
        false
      end

      # Handles the error of a save before the commit. Drops a write to an ended session, unless it is a login or comes
      # after the response. Otherwise removes any unsaved login from the session object, and raises.
      def save_failed(error, data)
        is_dropped = error.is_a?(Gone) && !@logins.made? && !(@exchange.sent? && data.any?)
        report(error, (data if is_dropped)) if error.is_a?(Gone)
        return if is_dropped

        @logins.withdraw
        raise error
      end

      # Handles a commit whose session has ended. Returns false, or raises if the request has logged in.
      def commit_failed(error, data)
        is_login = @logins.made?
        report(error, (data unless is_login))
        is_login ? raise(error) : false
      end

      private

      # Logs a revoked login, even if the application rescues the error, and changes that are +dropped+.
      def report(error, dropped)
        if error.revoked?
          @exchange.browser.warn("a login was refused: #{error.message}")
        elsif dropped && @exchange.core.changed?(dropped)
          @exchange.browser.warn("the changes of a request were dropped: #{error.message}")
        end
      end

      def logged_in? = @contents.session.loaded? && @logins.made?

      def late? = @exchange.sent? && !@exchange.committing?

      def error_page? = @exchange.response.error?

      # Handles a session option that is set too late to change the cookie. Returns whether to accept it.
      def late_option(name)
        @contents.session.destroy if name == :drop
        return true unless COOKIE_OPTIONS.include?(name)
        return false if error_page?

        @contents.forget_users if name == :renew
        raise NoCookie
      end

      def write_through(before)
        @exchange.save if worth_saving?(@contents.data, before)
      rescue NoCookie, Redis::BaseError => e
        return if e.is_a?(Gone) && error_page?

        @contents.restore(@exchange.core.user ? before : @exchange.users.strip(before))
        raise
      end

      # Whether a late change needs to be saved. A new CSRF token alone is ignored if no session is stored, because
      # Rails creates a token even while streaming a layout, and does not expect an error there.
      def worth_saving?(data, before)
        core = @exchange.core
        return false if error_page? && @logins.declare(data).then { core.needs_cookie?(data) }

        core.record.token ? core.changed?(data) : data.except("_csrf_token") != before.except("_csrf_token")
      end
    end
  end
end
