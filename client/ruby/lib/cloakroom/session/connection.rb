# frozen_string_literal: true

require "redis"
require_relative "auth_age"
require_relative "low_level_client"
require_relative "outage"
require_relative "pool"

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

    # Sends commands through a Redis or a pool. Three methods differ in what happens when a reply is lost: #once
    # never resends the command, #call resends it unless it has timed out slowly, and #insist resends it even then.
    # Outage sets the bounds. The Redis client's own retries are off, because they would multiply these.
    class Connection
      ERRORS = { "SESSLIMIT" => SessionLimit, "BLOCKED" => Blocked, "NOSESSION" => NoSession, "REVOKED" => NoSession,
                 "REPLACED" => Replaced }.freeze
      # Seconds between attempts while a login moves the session to another shard.
      TRYAGAIN_PAUSES = [0.01, 0.05, 0.25].freeze
      # A cluster node's reply when it has forwarded a command, and cannot tell whether the primary has run it.
      UNCERTAIN = %w[UNCERTAIN].freeze
      TOKEN_BYTES_MIN = 22
      REVOKED_ADVICE = "If another service or a job has reset the password during this request, " \
                       'call env["cloakroom"].begin_login after it'
      CLUSTER_ADVICE = "cloakroom: a cluster-aware client may send a write twice, or stay with a silent primary. " \
                       "Connect an ordinary Redis to the port of any node, or to a load balancer"
      PROXY_ADVICE = "A proxy that passes only Redis's commands, such as twemproxy, cannot serve this store"
      # How the clients report a connection that the other side has accepted, and then closed.
      CLOSED = /EOFError|end of file|ECONNRESET|reset by peer/i
      # A proxy's reply to an unknown command. Cloakroom's ends with at most "(redacted)" and the client's URL.
      FROM_OTHER = /\A(?:ERR )?un(?:known|supported) command(?!.*beginning with: ?(?: \(\S+\))*\z)/i
      # Unlike Cloakroom, Redis quotes the arguments of an unknown session command, if it mentions them at all.
      FROM_REDIS = /\AERR unknown command .SESSION\.\w+['`](?!, with args beginning with:(?! ['`]))/i
      # The errors of a server, or of a cluster with a node, that lacks a command or option of version 0.7.0.
      UNSUPPORTED = /ERR unknown (?:command|option)|arguments for 'session\.forget|0\.[2-7]\.0 on all nodes/i
      REFUSAL = /\A(?:SESSLIMIT|BLOCKED|REVOKED|QUOTA|OOM|MISCONF)\b/
      private_constant :ERRORS, :TRYAGAIN_PAUSES, :UNCERTAIN, :TOKEN_BYTES_MIN, :REVOKED_ADVICE, :CLUSTER_ADVICE,
                       :PROXY_ADVICE, :CLOSED, :FROM_OTHER, :FROM_REDIS, :UNSUPPORTED, :REFUSAL

      # Whether +error+ says that the account lacks the command.
      def self.forbidden?(error) = error.message.start_with?("NOPERM")

      # Whether +error+ says that the server works, but does not admit this login or has no space for this write.
      def self.refusal?(error) = REFUSAL.match?(error.message)

      # Whether the server has refused a write because its disk is full. It still accepts logouts.
      def self.disk_full?(error) = error.message.start_with?("MISCONF")

      def initialize(redis)
        @redis = redis
        @outage = Outage.new
        Kernel.warn(CLUSTER_ADVICE) if cluster_aware?(redis)
      end

      # Sends an idempotent command, and resends it during a short outage.
      def call(*args) = @outage.outlast(UNCERTAIN) { execute(args) { |redis, bytes| redis.call(*bytes) } }

      # Like #call, for commands that need no reply. Where the client allows it, they share one round trip, so each may
      # run even if an earlier one fails.
      def call_all(*commands)
        @outage.outlast(UNCERTAIN) do
          execute(commands.flatten) do |redis|
            pipelined(redis) { |pipeline| commands.each { |args| pipeline.call(*binary(args)) } }
          end
        end
      end

      # Sends a command at most once. A PING goes first on the same connection, and is repeated until one works.
      def once(*args)
        is_sent = false
        reply, error = @outage.outlast(UNCERTAIN) do
          execute(args) do |redis, bytes|
            ping(redis)
            is_sent = true
            [redis.call(*bytes)]
          end
        rescue Redis::BaseError => e
          is_sent ? [nil, e] : raise
        end
        error ? raise(error, cause: error.cause) : reply
      end

      # Sends an idempotent command whose outcome decides which cookie is valid. It is resent after any lost reply, by
      # the rule "a lost reply logs nobody out".
      #   despite               the error replies that count as a lost reply
      #   began                 for a login, as described in Login
      #   first_attempt_option  an option that is left out when the command is resent after a lost reply
      def insist(*args, despite: UNCERTAIN, began: nil, first_attempt_option: nil)
        @outage.outlast(despite, insists: true) do
          execute([*args, *first_attempt_option]) { |redis, bytes| redis.call(*bytes, *login_time(redis, began)) }
        rescue Redis::BaseError => e
          first_attempt_option = nil if e.is_a?(Redis::BaseConnectionError) || e.message.start_with?(*despite)
          raise
        end
      rescue NoSession => e
        raise unless e.revoked?

        raise NoSession, "#{e.message}. #{REVOKED_ADVICE}", cause: nil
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

      # Both redis-rb 4's option +cluster+ and the gem redis-clustering ignore +without_reconnect+.
      def cluster_aware?(redis) = redis.is_a?(Redis) && redis._client.class.name.to_s.start_with?("Redis::Cluster")

      # A pipeline of redis-rb 4 ignores +without_reconnect+, and that of a cluster may reorder its commands.
      def pipelined(redis, &block)
        redis.instance_of?(Redis) && Redis::VERSION.to_i >= 5 ? redis.pipelined(&block) : yield(redis)
      end

      # The option that tells the server when a login +began+. A PING connects first, or the age would lack that time.
      def login_time(redis, began)
        ping(redis) if began && redis.respond_to?(:connected?) && !redis.connected?
        case began
        when nil then []
        when Time then ["AUTHAT", AuthAge.milliseconds(began)]
        else ["AUTHAGE", AuthAge.since(began)]
        end
      end

      # Yields a client and the encoded arguments. Turns the server's error replies into the store's errors.
      def execute(args)
        bytes = binary(args)
        result = borrow { |redis| closing_on_failure(redis) { without_retries(redis) { yield redis, bytes } } }
        @outage.record_reply
        result
      rescue Redis::BaseError => e
        raise_with_proxy_advice(e, bytes) unless error_reply?(e)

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

      # redis-rb 5 connects in +without_reconnect+, and then raises the errors of redis-client. redis-rb 4 lets those of
      # a TLS handshake through.
      def without_retries(redis, &block)
        redis.without_reconnect(&block)
      rescue Redis::BaseError
        raise
      rescue StandardError => e
        raise LowLevelClient.translated(e)
      end

      def error_reply?(error) = error.is_a?(Redis::CommandError) || error.cause.respond_to?(:command)

      # Converts arguments to bytes, because redis-rb 4 cannot join text with binary strings.
      def binary(args)
        args.map do |arg|
          text = arg.to_s
          text.ascii_only? ? text : text.b
        end
      end

      def session_command?(args) = args.first.match?(/\ASESSION\./i)

      # twemproxy answers a command that it does not know by closing the connection.
      def raise_with_proxy_advice(error, args)
        raise error unless session_command?(args) && CLOSED.match?(error.message.b)

        raise error.exception("#{error.message}. #{PROXY_ADVICE}"), cause: error.cause
      end

      # Says so if the server is the wrong one.
      def explained(reply, args)
        if FROM_REDIS.match?(reply)
          return "ERR this is not a Cloakroom server: it has no #{args.first}. " \
                 "Connect the session store to cloakroom-server instead of Redis or Valkey. #{PROXY_ADVICE}"
        end

        message = without_tokens(reply, args)
        return message unless session_command?(args)

        message += ". This needs Cloakroom 0.7.0 or later on all nodes" if UNSUPPORTED.match?(reply)
        FROM_OTHER.match?(reply) ? "#{message}. #{PROXY_ADVICE}" : message
      end

      def without_tokens(reply, args)
        message = reply.partition(", with args").first
        args.each { |arg| message.gsub!(arg, "(redacted)") if arg.bytesize >= TOKEN_BYTES_MIN }
        message.force_encoding(Encoding::UTF_8).scrub
      end

      def borrow(&block)
        return @redis.with(&block) if @redis.is_a?(Pool) # Its clients are never shared.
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
