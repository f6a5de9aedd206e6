# frozen_string_literal: true

module Cloakroom
  module Session
    # Include this module in an Action Cable connection to close it when the user's session ends.
    module Cable
      # Restarts the session's idle timeout, and returns whether the server confirmed it. An open socket alone does not
      # keep a session alive.
      def touch_session = !@cloakroom_watch.nil? && cloakroom_exchange.watcher.touch(@cloakroom_watch)

      private

      def cloakroom_exchange = env[Exchange::KEY]

      # Starts watching the session when the socket opens, using the same read that gives the application its user.
      def handle_open
        start_watch do |watcher, on_end|
          record = cloakroom_exchange.core.record
          next watcher.watch(record, &on_end) unless record.superseded? || cloakroom_exchange.browser.awaits_cookie?

          on_end.call("reauth").then { nil }
        end
        websocket.alive? ? super : unwatch_session
      end

      # Watches the session linked to a "remember me" cookie, if Devise accepted such a cookie during +connect+.
      def send_welcome_message
        device = env[RememberMe::KEY]&.device if defined?(Session::RememberMe) && !@cloakroom_watch
        start_watch { |watcher, on_end| watcher.watch_device(*device, &on_end) } if device
        websocket.alive? ? super : unwatch_session
      end

      def handle_close
        unwatch_session
        super
      end

      def start_watch
        raise "Action Cable must run behind the session middleware" unless cloakroom_exchange

        on_end = ->(reason) { close(reason: reason, reconnect: reason != "ended") }
        @cloakroom_watch = yield(cloakroom_exchange.watcher, on_end)
      rescue StandardError => e
        logger.error("cloakroom: cannot watch the session: #{e.message}")
        close(reason: "unavailable", reconnect: true)
      end

      def unwatch_session = @cloakroom_watch && cloakroom_exchange.watcher.stop(@cloakroom_watch)
    end
  end
end
