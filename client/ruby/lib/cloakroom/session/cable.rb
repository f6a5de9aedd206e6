# frozen_string_literal: true

module Cloakroom
  module Session
    # Include it in an Action Cable connection, which then closes when the user's session ends.
    module Cable
      # Counts as a use of the session, which an open socket does not. Returns whether the server has confirmed that.
      def touch_session = !@cloakroom_watch.nil? && cloakroom_exchange.watcher.touch(@cloakroom_watch)

      private

      def cloakroom_exchange = env[Exchange::KEY]

      def handle_open
        watch_session
        websocket.alive? ? super : unwatch_session
      end

      def handle_close
        unwatch_session
        super
      end

      # The record is the one from which the application takes its user.
      def watch_session
        raise "Action Cable must run behind the session middleware" unless cloakroom_exchange

        @cloakroom_watch = cloakroom_exchange.watcher.watch(cloakroom_exchange.core.record) do |reason|
          close(reason: reason, reconnect: reason != "ended")
        end
      rescue StandardError => e
        logger.error("cloakroom: cannot watch the session: #{e.message}")
        close(reason: "unavailable", reconnect: true)
      end

      def unwatch_session = @cloakroom_watch && cloakroom_exchange.watcher.stop(@cloakroom_watch)
    end
  end
end
