# frozen_string_literal: true

require_relative "feature"

module Cloakroom
  module Session
    module Compat
      # The fallbacks of one Connection for servers before version 0.7.0. In each method, the block sends the command as
      # a current server takes it.
      class OlderServers
        def initialize(connection)
          @connection = connection
          @joined = Feature.new(/\AERR unknown option '(?:JOINED|NOREUSE)'/)
          @auth_age = Feature.new(/\AERR (?:unknown option 'AUTHAGE'|(?!unknown ).*AUTHAGE)/)
          @seen = Feature.new(/\AERR unknown option 'SEEN'/)
          @no_reuse = Feature.new(/\AERR unknown option 'NOREUSE'/)
          @ttl = Feature.new(/\AERR unknown option '(?:JOINED|NOREUSE|NOEXTEND|WITHTTL)'/)
          @reason = Feature.new(/\A(?:PARTIAL [^:]*: )?ERR .*\bREASON\b/)
          @explain = Feature.new(/\A(?:ERR|NOPERM)/)
        end

        # Whether a recent read has shown that the server lacks JOINED, and so also NOREUSE, FOLLOW and EXCEPTHANDLE.
        def server_before_v04? = @joined.missing?

        # Servers before 0.4.0 lack SESSION.GET JOINED. They get no option but NOTOUCH.
        def with_joined(namespace, token, options)
          @joined.use do |supported|
            next yield if supported

            read_as_map(namespace, token, options & %w[NOTOUCH])
          end
        end

        # Servers before 0.4.0 lack SESSION.SAVE, and an account that was set up for them may not allow it. The
        # anonymous session is then stored with SESSION.PUT.
        def with_put_fallback(namespace, token, options)
          yield
        rescue Redis::CommandError => e
          raise unless e.message.start_with?("ERR", "NOPERM")

          @connection.call("SESSION.PUT", namespace, token, nil, "NX", *options)
        end

        # Servers before 0.5.0 lack AUTHAGE. Yields that option for the AuthAge.now +began+, or else AUTHAT.
        def with_auth_age(redis, began)
          @auth_age.use do |supported|
            next yield ["AUTHAGE", AuthAge.since(began)] if supported

            yield auth_at(redis, began)
          end
        end

        # Servers before 0.6.0 lack SEEN. Yields +args+, with that option if there is a +version+ and the server has it.
        def with_seen(args, version)
          @seen.use do |supported|
            next yield args unless supported && version

            yield args + ["SEEN", version.to_s]
          end
        end

        # Servers before 0.7.0 lack KEEP for SESSION.FORGET, and a cluster rejects it until all nodes have it. The
        # device then stays until its secret expires.
        def if_forget_keep_supported
          yield
        rescue Redis::CommandError => e
          raise unless e.message.match?(/\AERR (?:wrong number of arguments|.*on all nodes)/)

          nil
        end

        # Whether a recent read has shown that the server lacks NOEXTEND and WITHTTL.
        def server_before_v07? = @ttl.missing?

        # Returns whether +error+, the reply to a read with these options, shows that.
        def learn_server_before_v07(error) = @ttl.learn_from(error)

        # Yields the option WITHTTL, or none for such a server.
        def with_ttl = @ttl.use { |supported| yield supported ? %w[WITHTTL] : [] }

        # Servers before 0.7.0 lack REASON. Yields that option with +text+, or none. If only some shards are that old,
        # their rejection is quoted in a PARTIAL.
        def with_reason(text) = @reason.use { |supported| yield supported ? ["REASON", text] : [] }

        # Servers before 0.7.0 lack SESSION.EXPLAIN, and an account that was set up for them may not allow it.
        def if_explain_supported = @explain.use { |supported| yield if supported }

        # Runs a command that needs SEEN. Returns nil on a server before 0.6.0.
        def if_seen_supported = @seen.use { |supported| yield if supported }

        # Servers before 0.6.0 lack NOREUSE for SESSION.ROTATE. Yields that option, or else nil. In its place,
        # +read_session+ then reads the session first, which raises Replaced if a duplicate login was faster.
        def with_no_reuse(read_session:)
          @no_reuse.use do |supported|
            next yield "NOREUSE" if supported

            session = read_session.call
            raise Gone, "the session has ended" unless session

            yield nil
          end
        end

        private

        # Returns the same elements as Reader#read.
        def read_as_map(namespace, token, options)
          reply = @connection.call("SESSION.GET", token, *options, "NS", namespace)
          return unless reply

          *head, meta, fields = Client.pairs(reply).values_at("user", "version", "handle", "meta", "fields")
          meta = meta.to_a.flatten
          [*head, meta.size / 2, *meta, *fields.to_a.flatten].map { |element| element.to_s.b }
        end

        # A revocation in the request's first millisecond counts as preceding the request.
        def auth_at(redis, began)
          elapsed = AuthAge.since(began)
          ["AUTHAT", server_time(redis) - elapsed + 1]
        end

        # Returns the server's time in milliseconds, or the local time if the account may not run TIME.
        def server_time(redis)
          seconds, microseconds = redis.call("TIME").map(&:to_i)
          (seconds * 1000) + (microseconds / 1000)
        rescue Redis::CommandError => e
          raise unless e.message.start_with?("NOPERM", "ERR")

          AuthAge.unix_milliseconds
        end
      end
    end
  end
end
