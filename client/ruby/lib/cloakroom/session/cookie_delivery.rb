# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks which id the browser has, and ends the sessions that it no longer needs.
    #
    # When a login begins a new session, two sessions exist until the response. If the response carries the new cookie,
    # #deliver ends the previous session. If the request fails first, #undo ends the new one, and the browser keeps the
    # session that it had.
    class CookieDelivery
      def initialize(config, request_cookie, record)
        @config = config
        @request_cookie = request_cookie
        @delivered_id = record&.token
        @previous_sessions = [] # Oldest first, so the first is the session with which the request began.
      end

      # Whether +record+ has an id that the browser has not been sent yet.
      def undelivered?(record) = !record.token.nil? && record.token != @delivered_id

      # Schedules the end of +record+ for the moment when the new cookie is sent.
      def end_on_delivery(record)
        @previous_sessions << record if record.token
      end

      # Treats the id of +record+ as known to the browser, because another request may have sent it already.
      def mark_delivered(record)
        @delivered_id = record.token
      end

      # Records the id of a LoginWriter::Result, and whether a duplicate login shares it.
      def record_login(result)
        @login_id = result.record.token
        @shared_id = result.outcome == :joined ? @login_id : nil
      end

      # Ends the previous sessions, and returns whether the browser needs a cookie with the id of +record+.
      def deliver(record)
        end_sessions_before_login(record) if @login_id && @login_id == record.token
        end_previous_sessions unless @previous_sessions.empty?
        @delivered_id = record.token
        return false if @delivered_id.nil? || @delivered_id == @request_cookie.browser.cookie

        # An id that is no longer current is not sent, by the rule "a late response keeps the newer cookie".
        !record.superseded? && !record.id_unusable?
      end

      # Ends +record+, whose cookie will not be sent, unless a duplicate login shares it. Returns the session that the
      # browser still has, or nil.
      def undo(record)
        record.destroy unless record.token == @shared_id
        browser_session = @previous_sessions.find { |session| session.token == @delivered_id }
        others = @previous_sessions - [browser_session]
        @previous_sessions.clear
        others.each(&:destroy)
        browser_session
      end

      # Ends all previous sessions, without a placeholder.
      def end_previous_sessions
        @previous_sessions.each { |session| end_session(session) }
        @previous_sessions.clear
      end

      # Ends a session, and returns whether it was live.
      def end_session(record)
        @config.delete_old_key(record.token)
        record.destroy
      end

      private

      # Ends the sessions that the login +successor+ replaces. The history tells their users from a logout.
      def end_sessions_before_login(successor)
        tokens = @previous_sessions.select { |session| session.user && !session.id_unusable? }.map(&:token)
        end_previous_session(successor)
        end_previous_sessions
        tokens.each { |token| @config.client.explain(token, Client::REPLACED_BY_LOGIN) }
      end

      # Ends the session of the cookie id after the login +successor+, and leaves a Placeholder. That needs an id which
      # can still be rotated. Any other session is left to #end_previous_sessions.
      def end_previous_session(successor)
        previous = @previous_sessions.first
        return unless previous && @request_cookie.had_session?
        return if previous.superseded? || previous.id_unusable?

        @config.delete_old_key(previous.token)
        @request_cookie.leave_placeholder(previous, successor)
        @previous_sessions.shift
      end
    end
  end
end
