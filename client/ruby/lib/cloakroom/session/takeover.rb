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
        # A revocation before that time would miss the sessions that have not migrated.
        raise ArgumentError, "take_over's since must not be in the future: #{since}" if since.to_r > Lifetime.real_time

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

        outcome = try_import(token, browser, &block)
        record = Record.find(@client, token)
        keeps_old_key = @keep && record
        delete_old_key(token) if outcome == :refused || (outcome == :imported && !keeps_old_key)
        record
      end

      def delete_old_key(token)
        keys(token).each { |key| @connection.call("DEL", key) } if ID.match?(token)
      rescue Redis::CommandError => e
        # A full disk refuses this even if there is no such key, which must not prevent a logout.
        raise if !Connection.disk_full?(e) || keys(token).any? { |key| @connection.call("GET", key) }
      end

      private

      # Like #import, but returns :refused if the session cannot migrate. The browser then starts a new session.
      def try_import(token, browser, &block)
        import(token, &block)
      rescue Redis::CommandError, Unreadable, *DATA_ERRORS => e
        # The old session was logged out, so its id has a tombstone.
        return :refused if e.message.start_with?("NOSESSION")
        raise if e.is_a?(Redis::CommandError) && !e.message.start_with?(*REFUSALS)

        reason = DATA_ERRORS.any? { |type| e.is_a?(type) } ? "reading it raises #{e.class}" : e.message
        browser.warn("an old session cannot migrate: #{reason}")
        :refused
      end

      # Imports the session that redis-rack stored for +token+, unless that has happened before. Returns :imported, or
      # :not_found if there is no such Redis key.
      def import(token)
        key, value = read_old_key(token)
        return :not_found unless key
        return :imported if migrated?(token)

        ttl = @connection.call("TTL", key)
        data = Takeover.converting { @serializer.load(value.b) }
        user, options = yield(data, ttl)
        if user
          store_login(token, user, options)
        else
          store_anonymous(token, options)
        end
        store_marker(token, ttl) if @keep
        :imported
      end

      # Returns the name and value of the session's Redis key, or nil.
      def read_old_key(token)
        keys(token).each do |key|
          value = @connection.call("GET", key)
          return [key, value] if value
        end
        nil
      end

      def store_login(token, user, options)
        raise Unreadable, "its user's name has more than #{USER_BYTES_MAX} bytes" if user.bytesize > USER_BYTES_MAX

        put(token, user, *options, "AUTHAT", @auth_at)
      end

      # A session that looks anonymous may contain an undetected login. Migrate it with SESSION.SAVE, the only command
      # that rejects such a session after SESSION.REVOKEALL. An account without that command uses SESSION.PUT.
      def store_anonymous(token, options)
        @connection.call("SESSION.SAVE", @client.namespace, token, "NX", *options, "AUTHAT", @auth_at)
      rescue Redis::CommandError => e
        raise unless Connection.forbidden?(e)

        put(token, nil, *options)
      end

      def put(token, user, *options) = @connection.call("SESSION.PUT", @client.namespace, token, user, "NX", *options)

      # Records that a session has migrated. One marker is a plain key, which survives the eviction of sessions. The
      # other is an empty session, which survives FLUSHDB.
      def store_marker(token, ttl)
        seconds = ttl == -1 ? Lifetime::LONGEST : [ttl + MARGIN, Lifetime::LONGEST].min
        @connection.call("SET", marker_key(token), 1, "EX", seconds)
        put(marker_id(token), nil, "IDLE", seconds, "ABS", seconds)
      end

      def migrated?(token)
        return true if @connection.call("GET", marker_key(token))

        marker = @connection.call("SESSION.GET", marker_id(token), "NODATA", "NS", @client.namespace)
        !marker.nil?
      end

      def marker_key(token) = "#{keys(token).first}:moved"

      # Returns the possible Redis keys of an old session. Before version 2.1, redis-rack did not hash the id.
      def keys(token)
        [Rack::Session::SessionId.new(token).private_id, token].map { |id| [*@prefix, id].join(":") }
      end

      # The id of a migration marker. No cookie can match it, because valid session ids have no colon.
      def marker_id(token) = "moved:#{@client.namespace}:#{Digest::SHA256.hexdigest(token)}"
    end
  end
end
