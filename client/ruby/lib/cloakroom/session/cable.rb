# frozen_string_literal: true

module Cloakroom
  module Session
    # Include this module in an Action Cable connection to close it when the user's session ends.
    module Cable
      # Restarts the session's idle timeout, and returns whether the server confirmed it. An open socket alone does not
      # keep a session alive.
      def touch_session
        return false unless @cloakroom_watch

        cloakroom_state.watcher.touch(@cloakroom_watch)
      end

      # Starts watching the session when the socket opens, using the same read that gives the application its user.
      # From Rails 8.2 on, another object calls this method and #handle_close, so both are public.
      def handle_open
        start_watch { |watcher, on_end| watch_handshake_session(watcher, on_end) }
        return unwatch_session if @cloakroom_closed

        super
      end

      # This may run while another thread is still in #handle_open.
      def handle_close
        @cloakroom_closed = true
        unwatch_session
        super
      end

      private

      def cloakroom_state = env[RequestState::KEY]

      # Watches the device of a remember cookie, if Devise accepted such a cookie during +connect+.
      def send_welcome_message
        device = env[RememberMe::KEY]&.device if defined?(Session::RememberMe) && !@cloakroom_watch
        start_watch { |watcher, on_end| watcher.watch_device(*device, &on_end) } if device
        return unwatch_session if @cloakroom_closed

        super
      end

      # The block starts a watch and returns it. If that fails, the socket closes, because nothing else would end it.
      def start_watch
        raise "Action Cable must run behind the session middleware" unless cloakroom_state

        @cloakroom_watch = yield(cloakroom_state.watcher, method(:close_for_session))
      rescue StandardError => e
        logger.error("cloakroom: cannot watch the session: #{e.message}")
        close_for_session("unavailable")
      end

      def close_for_session(reason)
        @cloakroom_closed = true
        close(reason: reason, reconnect: reason != "ended")
      end

      # If the handshake has left the browser just before a new cookie arrived, the socket reconnects with that cookie.
      def watch_handshake_session(watcher, on_end)
        record = cloakroom_state.core.record
        has_old_id = record.superseded? || cloakroom_state.browser.awaits_cookie?
        return watcher.watch(record, &on_end) unless has_old_id

        on_end.call("reauth")
        nil
      end

      def unwatch_session
        cloakroom_state.watcher.stop(@cloakroom_watch) if @cloakroom_watch
      end
    end
  end
end
