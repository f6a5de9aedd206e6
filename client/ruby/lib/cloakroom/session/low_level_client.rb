# frozen_string_literal: true

module Cloakroom
  module Session
    # Adapts a RedisClient to the methods and error classes of redis-rb, which the store needs to detect ended sessions.
    class LowLevelClient
      # Names, because the libraries need not be loaded.
      CONNECTION_ERRORS = %w[RedisClient::ConnectionError OpenSSL::SSL::SSLError SystemCallError EOFError].freeze
      private_constant :CONNECTION_ERRORS

      def self.adapt(client) = defined?(::RedisClient) && client.is_a?(::RedisClient) ? new(client) : client

      # The error of redis-rb that stands for one of redis-client or of a socket. Any other error is returned as it is.
      def self.translated(error)
        names = error.class.ancestors.map(&:name)
        return Redis::CommandError.new(error.message) if names.include?("RedisClient::CommandError")

        names.intersect?(CONNECTION_ERRORS) ? Redis::ConnectionError.new(error.message) : error
      end

      def initialize(client)
        @client = client
      end

      def call(*args)
        @client.call_once(*args)
      rescue ::RedisClient::CommandError, ::RedisClient::ConnectionError => e
        raise LowLevelClient.translated(e)
      end

      def without_reconnect = yield

      def close = @client.close

      # Always raises, because a copy of a RedisClient would share the original's connection.
      def dup = raise(ArgumentError, "to watch sockets, the client must be a Redis or a pool of them")
    end
  end
end
