# frozen_string_literal: true

module Cloakroom
  module Session
    # The store's own connections. Unlike with one Redis or a ConnectionPool, no command waits for another one, so
    # timeouts do not add up while the server hangs, and a burst exhausts nothing.
    class Pool
      IDLE_MAX = 32

      def initialize(options)
        @connect = -> { Redis.new(options) }
        @connect.call # Only validates the URL. A forked test worker may still set its own REDIS_URL.
        @idle = []
        @lock = Mutex.new
      end

      def with
        redis = @lock.synchronize { @idle.pop } || @connect.call
        yield redis
      ensure
        redis.close if redis && !@lock.synchronize { @idle.push(redis) if @idle.size < IDLE_MAX }
      end
    end
  end
end
