# frozen_string_literal: true

module Cloakroom
  module Session
    # Migrates the sessions that redis-rack and redis-actionpack stored as plain Redis keys.
    class Takeover
      # The format of redis-rack's session ids. Checking it keeps a cookie from naming any other key.
      ID = /\A\h{22,}\z/
      # A marker records that a session has migrated. It outlives the session's redis-rack key by this many seconds,
      # because workers that still run redis-rack may keep extending that key.
      MARGIN = 30 * 86_400
      # The codes of permanent errors, for which retrying a migration is pointless.
      REFUSALS = %w[REVOKED SESSLIMIT BLOCKED TOOBIG QUOTA USERMISMATCH WRONGTYPE].freeze
      # The errors that the +user+ option or the serializer may raise on unexpected data, including a stack overflow
      # from too many keys.
      DATA_ERRORS = [ArgumentError, TypeError, NameError, IndexError, EncodingError, SystemStackError].freeze
      USER_BYTES_MAX = 1024
      private_constant :ID, :MARGIN, :REFUSALS, :DATA_ERRORS, :USER_BYTES_MAX

      # Raised when a migrating session's data cannot be stored.
      class Unreadable < StandardError; end

      # Runs a serializer call, and replaces its errors, because their messages may quote session data.
      def self.converting
        yield
      rescue StandardError => e
        raise Unreadable, "the serializer raises #{e.class}"
      end

      def initialize(client, prefix: "rack:session", keep: false, since: nil, serializer: Marshal)
        @client = client
        @connection = client.connection
        @prefix = prefix
        @keep = keep
        # Without +since+, migrated logins are treated as older than any "log out everywhere".
        @auth_at = since ? (since.to_r * 1000).to_i : 1
        @serializer = serializer
      end

      # Migrates a session from its redis-rack key. Yields its data and TTL; the block returns the user and the options
      # of the new session. Returns that session, even if another request created it.
      def move(token, browser, &block)
        return unless ID.match?(token)

        found = nil
        completed = unless_refused(browser) { found = import(token, &block) }
        record = Record.find(@client, token)
        forget(token) if !completed || (found && !(record && @keep))
        record
      end

      def forget(token)
        keys(token).each { |key| @connection.call("DEL", key) } if ID.match?(token)
      end

      private

      # Runs a migration, and returns false if the session cannot migrate. The browser then starts a new session.
      def unless_refused(browser)
        yield
        true
      rescue Redis::CommandError, Unreadable, *DATA_ERRORS => e
        return false if e.message.start_with?("NOSESSION") # The old session was logged out, so its id has a tombstone.
        raise if e.is_a?(Redis::CommandError) && !e.message.start_with?(*REFUSALS)

        reason = DATA_ERRORS.any? { |type| e.is_a?(type) } ? "reading it raises #{e.class}" : e.message
        browser.warn("an old session cannot migrate: #{reason}")
        false
      end

      # Imports the session that redis-rack stored for +token+, and returns the name of its Redis key if that exists.
      def import(token)
        key, value = keys(token).lazy.map { |name| [name, @connection.call("GET", name)] }.find(&:last)
        return key if key.nil? || marked?(token)

        ttl = @connection.call("TTL", key)
        user, *options = yield(Takeover.converting { @serializer.load(value.b) }, ttl)
        user ? store_login(token, user, options) : store_anonymous(token, options)
        mark(token, ttl) if @keep
        key
      end

      def store_login(token, user, options)
        raise Unreadable, "its user's name has more than #{USER_BYTES_MAX} bytes" if user.bytesize > USER_BYTES_MAX

        put(token, user, *options, "AUTHAT", @auth_at)
      end

      # A session that looks anonymous may contain an undetected login. Migrate it with SESSION.SAVE, the only command
      # that rejects such a session after SESSION.REVOKEALL.
      def store_anonymous(token, options)
        @connection.call("SESSION.SAVE", @client.namespace, token, "NX", *options, "AUTHAT", @auth_at)
      rescue Redis::CommandError => e
        # Servers before 0.4.0 lack SESSION.SAVE.
        e.message.start_with?("ERR", "NOPERM") ? put(token, nil, *options) : raise
      end

      def put(token, user, *options) = @connection.call("SESSION.PUT", @client.namespace, token, user, "NX", *options)

      # Records that a session has migrated. It writes two markers: a plain key, which older versions of this gem check,
      # and an empty session, which survives FLUSHDB.
      def mark(token, ttl)
        seconds = ttl == -1 ? Lifetime::LONGEST : [ttl + MARGIN, Lifetime::LONGEST].min
        @connection.call("SET", mark_key(token), 1, "EX", seconds)
        put(mark_id(token), nil, "IDLE", seconds, "ABS", seconds)
      end

      def marked?(token)
        @connection.call("GET", mark_key(token)) ||
          @connection.call("SESSION.GET", mark_id(token), "NODATA", "NS", @client.namespace)
      end

      # Returns the possible Redis keys of an old session. Before version 2.1, redis-rack did not hash the id.
      def keys(token)
        [Rack::Session::SessionId.new(token).private_id, token].map { |id| [*@prefix, id].join(":") }
      end

      def mark_key(token) = "#{keys(token).first}:moved"

      # The id of a migration marker. No cookie can match it, because valid session ids have no colon.
      def mark_id(token) = "moved:#{@client.namespace}:#{Digest::SHA256.hexdigest(token)}"
    end
  end
end
