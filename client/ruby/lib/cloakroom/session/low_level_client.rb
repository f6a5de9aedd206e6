# frozen_string_literal: true

module Cloakroom
  module Session
    # Adapts a RedisClient to the methods and error classes of redis-rb, which the store needs to detect ended sessions.
    class LowLevelClient
      def self.adapt(client) = defined?(::RedisClient) && client.is_a?(::RedisClient) ? new(client) : client

      def initialize(client)
        @client = client
      end

      def call(*args)
        return @client.call_once(*args) if @once

        @client.call(*args)
      rescue ::RedisClient::CommandError => e
        raise Redis::CommandError, e.message
      rescue ::RedisClient::ConnectionError => e
        raise Redis::ConnectionError, e.message
      end

      def without_reconnect
        @once = true
        yield
      ensure
        @once = false
      end

      def close = @client.close

      # Always raises, because a copy of a RedisClient would share the original's connection.
      def dup = raise(ArgumentError, "to watch sockets, the client must be a Redis or a pool of them")
    end
  end
end
