# frozen_string_literal: true

module Cloakroom
  module Session
    # The sessions that redis-rack and redis-actionpack have left in plain keys.
    class Takeover
      # Their ids. This also keeps a cookie from naming any other key.
      ID = /\A\h{22,}\z/
      # How much longer than a kept key its mark lives, in seconds: workers with the old store prolong the key.
      MARGIN = 30 * 86_400
      private_constant :ID, :MARGIN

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
      def move(token, &block)
        return unless ID.match?(token)

        key, value = keys(token).lazy.map { |name| [name, @connection.call("GET", name)] }.find(&:last)
        import(token, key, value, &block) if key && !@connection.call("GET", mark(token))
        record = Record.find(@client, token)
        forget(token) if key && !(record && @keep)
        record
      end

      def forget(token)
        keys(token).each { |key| @connection.call("DEL", key) } if ID.match?(token)
      end

      private

      def import(token, key, value)
        ttl = @connection.call("TTL", key)
        user, *options = yield(@serializer.load(value.b), ttl)
        options.push("AUTHAT", @auth_at) if user
        @connection.call("SESSION.PUT", @client.namespace, token, user, "NX", *options)
        @connection.call("SET", mark(token), 1, *(["EX", ttl + MARGIN] unless ttl == -1)) if @keep
      rescue Gone, LimitReached, Blocked
        nil
      end

      # Before version 2.1, redis-rack had the id itself in the key.
      def keys(token)
        [Rack::Session::SessionId.new(token).private_id, token].map { |id| [*@prefix, id].join(":") }
      end

      def mark(token)
        "#{keys(token).first}:moved"
      end
    end
  end
end
