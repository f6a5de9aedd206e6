# frozen_string_literal: true

require "redis"
require_relative "auth_age"
require_relative "low_level_client"

module Cloakroom
  module Session
    # Raised when a login would exceed the user's session limit.
    class LimitReached < Redis::CommandError; end

    # Raised when a blocked user tries to log in.
    class Blocked < Redis::CommandError; end

    # Raised when the session has ended, or its user was logged out, since the request began.
    class Gone < Redis::CommandError
      # Whether "log out everywhere" has refused the request's login.
      def revoked? = message.start_with?("REVOKED")
    end

    # Raised when the session's token has been replaced by a newer one.
    class Replaced < Gone
      def seconds_ago = message[/\d+/].to_i / 1000.0
    end

    # Aliases that match the manual and the packages for other languages.
    SessionLimit = LimitReached
    NoSession = Gone

    # Sends commands through a Redis or a pool, and decides whether they are resent when a reply is lost.
    class Connection
      ERRORS = { "SESSLIMIT" => LimitReached, "BLOCKED" => Blocked, "NOSESSION" => Gone, "REVOKED" => Gone,
                 "REPLACED" => Replaced }.freeze
      # Seconds between attempts while a login moves the session to another shard.
      PAUSES = [0.01, 0.05, 0.25].freeze
      # How many seconds #insist keeps retrying after the first lost reply.
      PATIENCE = 3
      TOKEN_BYTES_MIN = 22
      REVOKED_ADVICE = "If another service or a job has reset the password during this request, " \
                       'call env["cloakroom"].begin_login after it'
      # The errors for a command that the server, a node of its cluster or the account lacks.
      UNAVAILABLE = /\A(?:ERR (?:unknown command|this is not a Cloakroom)|NOPERM)|needs version/
      private_constant :ERRORS, :PAUSES, :PATIENCE, :TOKEN_BYTES_MIN, :REVOKED_ADVICE

      # Whether the server has the option SEEN, and NOREUSE for SESSION.ROTATE.
      attr_reader :seen, :no_reuse

      def initialize(redis)
        @redis = redis
        @auth_age = AuthAge.new
        @seen = Feature.new(/\AERR unknown option 'SEEN'/)
        @no_reuse = Feature.new(/\AERR unknown option 'NOREUSE'/)
      end

      # Sends an idempotent command, which the Redis client may resend.
      def call(*words) = deliver(words) { |redis, bytes| redis.call(*bytes) }

      # Sends a command without retries. A PING goes first, so that the client reconnects if its idle connection died.
      def once(*words)
        deliver(words) do |redis, bytes|
          ping(redis)
          redis.without_reconnect { redis.call(*bytes) }
        end
      end

      # Sends an idempotent command whose outcome decides which cookie is valid. Resends it after a lost reply, and
      # after the errors in +despite+. A login passes +began+ for AuthAge. Only the first attempt has the word +first+.
      def insist(*words, despite: %w[UNCERTAIN], began: nil, first: nil)
        began || first ? attempt([*words, *first], began) : call(*words)
      rescue Redis::BaseConnectionError, Redis::CommandError => e
        raise if e.is_a?(Redis::CommandError) && !e.message.start_with?(*despite)

        now = AuthAge.now / 1000
        raise if now > (deadline ||= now + PATIENCE)

        first = nil
        sleep(0.05)
        retry
      end

      # Returns a client with the same settings and a separate connection.
      def new_redis = borrow(&:dup)

      private

      # Sends a command without the client's retries, which would send stale options. A PING connects first, because
      # connecting inside redis-rb 5's +without_reconnect+ may raise another library's errors.
      def attempt(words, began)
        deliver(words) do |redis, bytes|
          ping(redis) if redis.respond_to?(:connected?) && !redis.connected?
          redis.without_reconnect { @auth_age.with_option(redis, began) { |option| redis.call(*bytes, *option) } }
        end
      rescue Gone => e
        raise e.revoked? ? Gone.new("#{e.message}. #{REVOKED_ADVICE}") : e, cause: nil
      end

      # Converts arguments to bytes, because redis-rb 4 cannot join text with binary strings.
      def binary(words) = words.map { |word| (text = word.to_s).ascii_only? ? text : text.b }

      def deliver(words)
        bytes = binary(words)
        borrow { |redis| closing_on_failure(redis) { yield redis, bytes } }
      rescue Redis::BaseError => e
        # Drop the cause of an error reply: redis-client's error holds the whole command, including its token.
        raise unless e.is_a?(Redis::CommandError) || e.cause.respond_to?(:command)

        code = (reply = e.message.b)[/\A\w+/]
        retry if code == "TRYAGAIN" && (pauses ||= PAUSES.dup).any? && sleep(pauses.shift)
        raise ERRORS.fetch(code, e.class), without_tokens(reply, bytes), cause: nil
      end

      # Removes tokens from an error. Unlike Cloakroom, Redis quotes the arguments of an unknown session command.
      def without_tokens(reply, words)
        message = reply.partition(", with args").first
        words.each { |word| message.gsub!(word, "(redacted)") if word.bytesize >= TOKEN_BYTES_MIN }
        message.force_encoding(Encoding::UTF_8).scrub!
        return message unless reply.match?(/\AERR unknown command .SESSION\./i)
        return "#{message}: this store needs a newer Cloakroom server" if reply.include?("with: (redacted)")

        "ERR this is not a Cloakroom server: it has no #{words.first}. " \
          "Connect the session store to cloakroom-server instead of Redis or Valkey"
      end

      def borrow(&block)
        return exclusively(@redis, &block) if @redis.is_a?(Redis) || !@redis.respond_to?(:with)

        @redis.with { |redis| exclusively(redis, &block) }
      end

      # Runs the block under the client's lock, which +close+ and redis-rb 5's +without_reconnect+ do not take.
      def exclusively(redis)
        redis.is_a?(Redis) ? redis.send(:synchronize) { yield redis } : yield(LowLevelClient.adapt(redis))
      end

      # Closes the connection if a command is interrupted, or the next command would get its reply. This needs +ensure+,
      # because Timeout and Thread#kill skip +rescue+.
      def closing_on_failure(redis)
        answered = false
        reply = yield
        answered = true
        reply
      rescue Redis::CommandError
        answered = true
        raise
      ensure
        redis.close unless answered
      end

      def ping(redis)
        redis.call("PING")
      rescue Redis::CommandError
        nil # An error reply to PING also shows that the connection works.
      end
    end
  end
end
