# frozen_string_literal: true

module Cloakroom
  module Session
    # Follows the cookie id, which is the id with which the request arrived, and finds out what other requests have
    # done with it.
    #
    # After a login or renewal, the browser's other requests still carry the old id for a moment. Two rules protect the
    # browser from them:
    #
    # - "A replaced id starts no session." A late request would otherwise start an anonymous session, whose cookie
    #   would overwrite the new one. #may_start_session? tells Storage not to. LoginMarker has the exception.
    # - "A form can be sent twice." Duplicate logins compute the same #derived_id and share one session, so the browser
    #   is logged in whichever reply it keeps.
    class RequestCookie
      # For how long after its replacement an id still gets this protection.
      WINDOW_SECONDS = 10
      private_constant :WINDOW_SECONDS

      attr_reader :browser

      def initialize(config, browser, id)
        @config = config
        @client = config.client
        @browser = browser
        @id = id
        @state = :no_session # Becomes :had_session if the id opens one, and :replaced if the server has replaced it.
        @servers_secrets = {}
      end

      def inspect = "#<#{self.class} #{@state}>"

      def copy_for(browser)
        copy = dup
        copy.browser = browser
        copy
      end

      # Whether the cookie id has opened a session, and is not known to be replaced.
      def had_session? = @state == :had_session

      # Whether the request is late: the server has replaced its cookie id. The browser may or may not get the new one.
      def cookie_was_replaced? = @state == :replaced

      # Whether the request may store a new anonymous session. A late request may only if it is a page, and has arrived
      # after a password login had replaced its anonymous id.
      def may_start_session?
        return true unless cookie_was_replaced?
        return false if !@arrived_late || browser.background_request?

        login_marker.exists?
      end

      # Writes the LoginMarker if +login+, which is stored, has checked the credential of an anonymous browser.
      def mark_anonymous_login(login)
        login_marker.store(WINDOW_SECONDS) if @was_anonymous && login.proof == :credential
      end

      # Returns the Record of the cookie id, or nil. Record#reload describes +extension+.
      def find_session(extension)
        return unless well_formed?

        record = @config.find(@id, browser, extension)
        @state = :had_session if record
        @was_anonymous = record && record.user.nil?
        record
      rescue Replaced => e
        arrived_with_replaced_id(e.seconds_ago)
        nil
      end

      # A request without a session continues as if it had come with the id that its remember cookie has resumed.
      def use_resumed_id(id)
        return unless @state == :no_session

        @id = id
        @state = :had_session
      end

      # Asks the server whether it has replaced the cookie id since the request read its session.
      def check_if_replaced
        return unless had_session?
        return unless seconds_since_replaced

        @state = :replaced if placeholder.login_still_exists?
      end

      # The new id that duplicate logins of +user+ share. Returns nil without a cookie id or a secret.
      def derived_id(user)
        return unless well_formed?

        secret = browser.secret || servers_secret
        Ids.derive(secret, [@client.namespace, @id, user, *browser.form], user) if secret
      end

      # The derived id, if +login+ may use it. With a cookie id that has no session, it may only join a duplicate.
      def derived_id_for(login)
        return if login.automatic?

        id = derived_id(login.user)
        return if id.nil?
        return id if had_session?

        duplicate = find_recent_duplicate(login.user)
        id if duplicate
      end

      # Returns the user's session whose current id is the derived id, or nil.
      def find_duplicate(user)
        found = Record.new(@client, derived_id(user)).current
        found if found && found.user == user && !found.superseded?
      end

      # Like #find_duplicate, but only if that login was in the last few seconds.
      def find_recent_duplicate(user)
        duplicate = find_duplicate(user)
        duplicate if duplicate && logged_in_recently?(duplicate)
      end

      # Whether the cookie id was already replaced at +time+, which is an AuthAge.now.
      def replaced_before?(time)
        seconds = seconds_since_replaced
        return false unless seconds

        AuthAge.now - (seconds * 1000) < time
      end

      # Ends +previous+, the session of the cookie id, in a way that tells late requests about the login +successor+.
      def leave_placeholder(previous, successor) = placeholder.store(previous, successor, WINDOW_SECONDS)

      protected

      attr_writer :browser

      private

      def well_formed? = Ids::FORMAT.match?(@id.b)

      def servers_secret = @servers_secrets.fetch(@id) { @servers_secrets[@id] = @client.secret_of(@id) }

      def placeholder = Placeholder.new(@client, @id)

      def login_marker = LoginMarker.new(@client, @id)

      def arrived_with_replaced_id(seconds_ago)
        if browser.socket?
          browser.record_replaced_id(seconds_ago)
        elsif seconds_ago >= WINDOW_SECONDS
          # The id is too old for an honest request. A read without NOREUSE lets the server count it as token reuse.
          @client.reader.read(@id)
        elsif placeholder.login_still_exists?
          @state = :replaced
          @arrived_late = true
        end
      end

      # If the login of +duplicate+ has replaced the cookie id, the server knows when. Otherwise its session does.
      def logged_in_recently?(duplicate)
        seconds = seconds_since_replaced
        return seconds < WINDOW_SECONDS if seconds

        duplicate.authenticated_within?(WINDOW_SECONDS)
      end

      # Asks the server how long ago the cookie id was replaced. Returns nil if it is still valid, or unknown.
      def seconds_since_replaced
        @client.reader.read(@id, Reader::PEEK)
        nil
      rescue Replaced => e
        e.seconds_ago
      end
    end
  end
end
