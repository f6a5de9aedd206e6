# frozen_string_literal: true

module Cloakroom
  module Session
    # The session id with which a request began, and what other requests have made of it.
    #
    # After an id is replaced, the browser's requests still carry it for a moment. Such a request must not start a
    # session, whose cookie would overwrite the new one. It may also repeat the form that has replaced the id. These
    # "twins" derive the same new id, so the browser is logged in whichever reply it keeps.
    class Origin
      WINDOW_SECONDS = 10
      private_constant :WINDOW_SECONDS

      attr_reader :browser

      def initialize(config, browser, token)
        @config = config
        @client = config.client
        @browser = browser
        @token = token
        @state = :unused # Becomes :opened if the id has a session, and :outdated if the browser has a newer id.
      end

      def inspect = "#<#{self.class} #{@state}>"

      def for(browser) = dup.tap { |copy| copy.browser = browser }

      def opened? = @state == :opened

      def outdated? = @state == :outdated

      # Returns the id's session, or nil.
      def open
        return unless Ids::FORMAT.match?(@token.b)

        @config.find(@token, browser).tap { |record| @state = :opened if record }
      rescue Replaced => e
        browser.socket? ? browser.replaced(e.seconds_ago) : arrived_late(e.seconds_ago)
        nil
      end

      # A request without a session goes on as if it had come with the id that its "remember me" cookie has resumed.
      def resumed(token)
        return unless @state == :unused

        @token = token
        @state = :opened
      end

      # Finds out whether the browser has got a newer id since the request read its session.
      def recheck
        @state = :outdated if opened? && seconds_since_replaced && successor_lives?
      end

      # The new id of a login that may have a twin. Returns nil if there is no secret or no old id.
      def twin_id(user)
        secret = browser.secret if Ids::FORMAT.match?(@token.b)
        Ids.derive(secret, [@client.namespace, @token, user, *browser.form], user) if secret
      end

      # The id that +login+ shares with its twin, or nil. An old id without a session can only join a twin that exists.
      def id_for(login)
        derived = twin_id(login.user) if login&.checked?
        derived if derived && (opened? || recent_twin(login.user))
      end

      # The user's session whose current id is the twin id, or nil.
      def twin_session(user)
        found = Record.new(@client, twin_id(user)).current
        found if found && found.user == user && !found.superseded?
      end

      # The session that a twin has logged in during the last few seconds, or nil.
      def recent_twin(user)
        found = twin_session(user) or return
        seconds = seconds_since_replaced
        found if seconds ? seconds < WINDOW_SECONDS : found.authenticated_within?(WINDOW_SECONDS)
      end

      # Whether the id was already replaced at +time+, which is an AuthAge.now.
      def replaced_before?(time) = seconds_since_replaced&.then { |seconds| AuthAge.now - (seconds * 1000) < time }

      # Ends +record+ after a login has copied it to +successor+. The server reports a replaced id only while its
      # session lives, so an empty anonymous one stays for a few seconds. It names the successor.
      def retire(record, successor)
        meta = { "user" => successor.user, "handle" => successor.handle || successor.latest.handle }
        record.log_out({}) if record.user
        record.rotate(stand_in_id, nil, {}, "REAUTH", "IDLE", WINDOW_SECONDS, *Record.counted("META", meta))
      rescue Redis::BaseError
        record.destroy
      end

      protected

      attr_writer :browser

      private

      def arrived_late(seconds)
        if seconds >= WINDOW_SECONDS
          @client.reader.read(@token) # Without NOREUSE, the server counts the read as token reuse.
        elsif successor_lives?
          @state = :outdated
        end
      end

      def seconds_since_replaced
        @client.reader.read(@token, Reader::PEEK)
        nil
      rescue Replaced => e
        e.seconds_ago
      end

      # Whether the login that has replaced the id still stands. The server cannot tell that for a retired session.
      def successor_lives?
        reply = @client.connection.call("SESSION.GET", stand_in_id, "NOTOUCH", "NS", @client.namespace)
        reply.nil? || @client.device?(*Client.pairs(Client.pairs(reply)["meta"]).values_at("user", "handle"))
      end

      # The id of the retired session. No cookie can match it, because valid session ids have no colon.
      def stand_in_id = Ids.in_slot(@token) { |attempt| "retired:#{Digest::SHA256.hexdigest("#{attempt} #{@token}")}" }
    end
  end
end
