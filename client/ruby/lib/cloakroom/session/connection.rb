# frozen_string_literal: true

require "redis"
require_relative "auth_age"
require_relative "low_level_client"

module Cloakroom
  module Session
    # Raised when a login would exceed the user's session limit.
    class SessionLimit < Redis::CommandError; end

    # Raised when a blocked user tries to log in.
    class Blocked < Redis::CommandError; end

    # Raised when the session has ended, or its user was logged out, since the request began.
    class NoSession < Redis::CommandError
      # Whether "log out everywhere" has refused the request's login.
      def revoked? = message.start_with?("REVOKED")
    end

    # Raised when the session's token has been replaced by a newer one.
    class Replaced < NoSession
      def seconds_ago = message[/\d+/].to_i / 1000.0
    end

    # Sends commands through a Redis or a pool. Its three methods differ in what happens when a reply is lost: #once
    # never resends the command, #call leaves that to the Redis client, and #insist keeps resending it.
    class Connection
      ERRORS = { "SESSLIMIT" => SessionLimit, "BLOCKED" => Blocked, "NOSESSION" => NoSession, "REVOKED" => NoSession,
                 "REPLACED" => Replaced }.freeze
      # Seconds between attempts while a login moves the session to another shard.
      TRYAGAIN_PAUSES = [0.01, 0.05, 0.25].freeze
      # For how long #insist resends a command after the first lost reply, and how long it waits in between.
      RESEND_SECONDS = 3
      RESEND_PAUSE = 0.05
      TOKEN_BYTES_MIN = 22
      REVOKED_ADVICE = "If another service or a job has reset the password during this request, " \
                       'call env["cloakroom"].begin_login after it'
      # Unlike Cloakroom, Redis quotes the arguments of an unknown session command, if it mentions them at all.
      FROM_REDIS = /\AERR unknown command .SESSION\.\w+['`](?!, with args beginning with:(?! ['`]))/i
      # The errors of a server, or of a cluster with a node, that lacks a command or option of version 0.7.0.
      UNSUPPORTED = /ERR unknown (?:command|option)|arguments for 'session\.forget|0\.[2-7]\.0 on all nodes/i
      REFUSAL = /\A(?:SESSLIMIT|BLOCKED|REVOKED|QUOTA|OOM|MISCONF)\b/
      private_constant :ERRORS, :TRYAGAIN_PAUSES, :RESEND_SECONDS, :RESEND_PAUSE, :TOKEN_BYTES_MIN, :REVOKED_ADVICE,
                       :FROM_REDIS, :UNSUPPORTED, :REFUSAL

      # Whether +error+ says that the account lacks the command.
      def self.forbidden?(error) = error.message.start_with?("NOPERM")

      # Whether +error+ says that the server works, but does not admit this login or has no space for this write.
      def self.refusal?(error) = REFUSAL.match?(error.message)

      # Whether the server has refused a write because its disk is full. It still accepts logouts.
      def self.disk_full?(error) = error.message.start_with?("MISCONF")

      def initialize(redis)
        @redis = redis
      end

      # Sends an idempotent command, which the Redis client may resend.
      def call(*args) = execute(args) { |redis, bytes| redis.call(*bytes) }

      # Sends a command without retries. A PING goes first, so that the client reconnects if its idle connection died.
      def once(*args)
        execute(args) do |redis, bytes|
          ping(redis)
          redis.without_reconnect { redis.call(*bytes) }
        end
      end

      # Sends an idempotent command whose outcome decides which cookie is valid. After a lost reply, it resends the
      # command for RESEND_SECONDS, by the rule "a lost reply logs nobody out", and then raises the last error.
      #   despite               the error replies that count as a lost reply. UNCERTAIN is a cluster node's reply when
      #                         it has forwarded the command, and cannot tell whether the primary has run it
      #   began                 for a login, as described in Login
      #   first_attempt_option  an option that is left out when the command is resent
      def insist(*args, despite: %w[UNCERTAIN], began: nil, first_attempt_option: nil)
        deadline = nil
        loop do
          return attempt(args, began, first_attempt_option)
        rescue Redis::BaseConnectionError, Redis::CommandError => e
          raise if e.is_a?(Redis::CommandError) && !e.message.start_with?(*despite)

          now = AuthAge.now / 1000
          deadline ||= now + RESEND_SECONDS
          raise if now > deadline

          first_attempt_option = nil
          sleep(RESEND_PAUSE)
        end
      end

      # Returns a client with the same settings and a separate connection.
      def new_redis = borrow(&:dup)

      # Yields a Connection that another thread may use during a request. Only a single RedisClient has no lock.
      def for_another_thread
        return yield self unless defined?(::RedisClient) && @redis.is_a?(::RedisClient)

        client = @redis.config.new_client
        yield Connection.new(client)
      ensure
        client&.close
      end

      private

      # Makes one attempt of #insist.
      def attempt(args, began, option)
        return call(*args) unless began || option

        send_with_fresh_options([*args, *option], began)
      end

      # Sends a command without the client's own retries, which would repeat options that hold for one attempt only. A
      # PING connects first, because connecting inside redis-rb 5's +without_reconnect+ may raise another library's
      # errors.
      def send_with_fresh_options(args, began)
        execute(args) do |redis, bytes|
          ping(redis) if redis.respond_to?(:connected?) && !redis.connected?
          redis.without_reconnect { redis.call(*bytes, *login_time(began)) }
        end
      rescue NoSession => e
        raise unless e.revoked?

        raise NoSession, "#{e.message}. #{REVOKED_ADVICE}", cause: nil
      end

      # The option that tells the server when a login +began+.
      def login_time(began)
        case began
        when nil then []
        when Time then ["AUTHAT", AuthAge.milliseconds(began)]
        else ["AUTHAGE", AuthAge.since(began)]
        end
      end

      # Yields a client and the encoded arguments. Turns the server's error replies into the store's errors.
      def execute(args)
        bytes = binary(args)
        borrow { |redis| closing_on_failure(redis) { yield redis, bytes } }
      rescue Redis::BaseError => e
        raise unless error_reply?(e)

        reply = e.message.b
        code = reply[/\A\w+/]
        pauses ||= TRYAGAIN_PAUSES.dup
        if code == "TRYAGAIN" && pauses.any?
          sleep(pauses.shift)
          retry
        end
        # The cause is dropped, because redis-client's error contains the whole command, including its token.
        raise ERRORS.fetch(code, e.class), explained(reply, bytes), cause: nil
      end

      def error_reply?(error) = error.is_a?(Redis::CommandError) || error.cause.respond_to?(:command)

      # Converts arguments to bytes, because redis-rb 4 cannot join text with binary strings.
      def binary(args)
        args.map do |arg|
          text = arg.to_s
          text.ascii_only? ? text : text.b
        end
      end

      # Says so if the server is the wrong one.
      def explained(reply, args)
        if FROM_REDIS.match?(reply)
          return "ERR this is not a Cloakroom server: it has no #{args.first}. " \
                 "Connect the session store to cloakroom-server instead of Redis or Valkey"
        end

        message = without_tokens(reply, args)
        is_unsupported = args.first.match?(/\ASESSION\./i) && UNSUPPORTED.match?(reply)
        is_unsupported ? "#{message}. This needs Cloakroom 0.7.0 or later on all nodes" : message
      end

      def without_tokens(reply, args)
        message = reply.partition(", with args").first
        args.each { |arg| message.gsub!(arg, "(redacted)") if arg.bytesize >= TOKEN_BYTES_MIN }
        message.force_encoding(Encoding::UTF_8).scrub
      end

      def borrow(&block)
        return exclusively(@redis, &block) if @redis.is_a?(Redis) || !@redis.respond_to?(:with)

        @redis.with { |redis| exclusively(redis, &block) }
      end

      # Runs the block under the client's lock, which +close+ and redis-rb 5's +without_reconnect+ do not take.
      def exclusively(redis)
        return yield LowLevelClient.adapt(redis) unless redis.is_a?(Redis)

        redis.send(:synchronize) { yield redis }
      end

      # Closes the connection if a command is interrupted. Otherwise the next command, perhaps of another request, would
      # get its reply, against the rule "requests are isolated". This needs +ensure+, because Timeout and Thread#kill
      # skip +rescue+.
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
