# frozen_string_literal: true

# Stands in for the gem redis-client, which comes only with redis-rb 5 and later. Its errors are not those of Redis.
class RedisClient
  class CommandError < StandardError; end
  class ConnectionError < StandardError; end

  def self.config(path:) = new(Redis.new(path: path))

  def initialize(redis)
    @redis = redis
  end

  def new_pool = self

  def with = yield(self)

  def call(*args)
    @redis.call(*args)
  rescue Redis::CommandError => e
    raise CommandError, e.message
  end
  alias call_once call

  def close = @redis.close
end
