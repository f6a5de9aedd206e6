# frozen_string_literal: true

module Cloakroom
  module Session
    # Decides whether a save that has failed with +error+ raises, or is dropped with a warning.
    class FailedSave
      # +data+ is nil if loading the session has raised the error.
      def initialize(state, error, data)
        @state = state
        @logins = state.logins
        @error = error
        @data = data
      end

      # In the commit, only a login raises. Returns false otherwise.
      def in_commit
        if @logins.login_made?
          log_revocation
          raise @error
        end
        log_dropped_changes
        false
      end

      # Drops a write to an ended session, as the commit does. Raises for any other error, for a login, and for data
      # that are written after the response, by the rule "a call succeeds or raises".
      def outside_commit
        if @error.is_a?(NoSession)
          must_raise = @logins.login_made? || (@state.sent? && @data.any?)
          return log_dropped_changes unless must_raise

          log_revocation
        end
        @logins.withdraw
        raise @error
      end

      private

      # A revoked login is logged even if the application rescues the error.
      def log_revocation
        @state.browser.warn("a login was refused: #{@error.message}") if @error.revoked?
      end

      def log_dropped_changes
        if @error.revoked?
          log_revocation
        elsif @data && @state.core.changed?(@data)
          @state.browser.warn("the changes of a request were dropped: #{@error.message}")
        end
        nil
      end
    end
  end
end
