# frozen_string_literal: true

module Cloakroom
  module Session
    # The sessions that redis-rack and redis-actionpack have left in plain keys.
    class Takeover
      # Their ids. This also keeps a cookie from naming any other key.
      ID = /\A\h{22,}\z/
      # How much longer than a kept key its mark lives, in seconds: workers with the old store prolong the key.
      MARGIN = 30 * 86_400
      # The errors that a later attempt would meet again.
      REFUSALS = %w[REVOKED SESSLIMIT BLOCKED TOOBIG QUOTA USERMISMATCH WRONGTYPE].freeze
      # What the option +user+ or the serializer raises for data of another shape. Too many keys overflow the stack.
      DATA_ERRORS = [ArgumentError, TypeError, NameError, IndexError, EncodingError, SystemStackError].freeze
      USER_BYTES_MAX = 1024
      private_constant :ID, :MARGIN, :REFUSALS, :DATA_ERRORS, :USER_BYTES_MAX

      # The old session's data cannot be stored.
      class Unreadable < StandardError; end

      # Runs a call of a serializer, which may have errors of its own. Their messages may quote the data.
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
        # By default, a login counts as older than any "log out everywhere".
        @auth_at = since ? (since.to_r * 1000).to_i : 1
        @serializer = serializer
      end

      # Yields the data of the old key and its seconds to live; the block returns the user and the options of the new
      # session. Returns that session, also if another request has made it.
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

      # Returns false if the session cannot migrate. Its browser then begins a new one.
      def unless_refused(browser)
        yield
        true
      rescue Redis::CommandError, Unreadable, *DATA_ERRORS => e
        return false if e.message.start_with?("NOSESSION") # the id has a tombstone
        raise if e.is_a?(Redis::CommandError) && !e.message.start_with?(*REFUSALS)

        reason = DATA_ERRORS.any? { |type| e.is_a?(type) } ? "its data raise #{e.class}" : e.message
        browser.warn("an old session cannot migrate: #{reason}")
        false
      end

      # Returns the old key, if there is one.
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

      # It may hold a login that the store does not see, and only SAVE refuses it after SESSION.REVOKEALL.
      def store_anonymous(token, options)
        @connection.call("SESSION.SAVE", @client.namespace, token, "NX", *options, "AUTHAT", @auth_at)
      rescue Redis::CommandError => e
        e.message.start_with?("ERR", "NOPERM") ? put(token, nil, *options) : raise # a server before 0.4.0
      end

      def put(token, user, *options) = @connection.call("SESSION.PUT", @client.namespace, token, user, "NX", *options)

      # Earlier versions know only the key. The empty session outlasts FLUSHDB.
      def mark(token, ttl)
        seconds = ttl == -1 ? Lifetime::LONGEST : [ttl + MARGIN, Lifetime::LONGEST].min
        @connection.call("SET", mark_key(token), 1, "EX", seconds)
        put(mark_id(token), nil, "IDLE", seconds, "ABS", seconds)
      end

      def marked?(token)
        @connection.call("GET", mark_key(token)) ||
          @connection.call("SESSION.GET", mark_id(token), "NODATA", "NS", @client.namespace)
      end

      # Before version 2.1, redis-rack had the id itself in the key.
      def keys(token)
        [Rack::Session::SessionId.new(token).private_id, token].map { |id| [*@prefix, id].join(":") }
      end

      def mark_key(token) = "#{keys(token).first}:moved"

      # No cookie can name it, because Ids::FORMAT has no colon.
      def mark_id(token) = "moved:#{@client.namespace}:#{Digest::SHA256.hexdigest(token)}"
    end
  end
end
