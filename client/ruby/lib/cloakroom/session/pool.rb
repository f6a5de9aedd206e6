# frozen_string_literal: true

module Cloakroom
  module Session
    # The store's default connection pool, which grows on demand. No command waits for a free connection, so timeouts do
    # not add up while the server hangs, and a burst of requests cannot exhaust the pool.
    class Pool
      IDLE_MAX = 32

      def initialize(options)
        @connect = -> { Redis.new(options) }
        # Validate the URL, but discard the client, because a forked test worker may still set its own REDIS_URL.
        @connect.call
        @idle = []
        @lock = Mutex.new
      end

      def with
        redis = take
        yield redis
      ensure
        give_back(redis) if redis
      end

      private

      def take
        idle = @lock.synchronize { @idle.pop }
        return idle if idle

        @connect.call
      end

      def give_back(redis)
        is_kept = @lock.synchronize { @idle.push(redis) if @idle.size < IDLE_MAX }
        redis.close unless is_kept
      end
    end
  end
end
