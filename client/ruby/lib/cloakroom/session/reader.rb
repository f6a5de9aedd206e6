# frozen_string_literal: true

module Cloakroom
  module Session
    # Fetches sessions with SESSION.GET JOINED: redis-rb parses an array many times slower than Ruby splits a string.
    class Reader
      # How many seconds to wait before retrying JOINED on a server that rejected it, in case of an upgrade.
      PAUSE = 60
      private_constant :PAUSE

      def initialize(connection, namespace)
        @connection = connection
        @namespace = namespace
      end

      # Reads a session. Returns nil, or these binary strings: user, version, handle, number of metadata pairs, the
      # pairs, and the fields' names and values. A socket passes NOREUSE or FOLLOW as +for_socket+, and its read does
      # not extend the session. +from+ is the client address to record, if the server supports that.
      def read(token, for_socket = nil, from: nil)
        options = for_socket ? ["NOTOUCH"] : []
        return read_named(token, options) if older_server?

        read_joined(token, [*options, *for_socket, *(["FROM", from] if from)])
      rescue Redis::CommandError => e
        raise unless e.message.start_with?("ERR unknown option 'JOINED'")

        @refused_at = now
        read_named(token, options)
      end

      # The Revision of a user's session, or nil. This does not extend the session, and needs version 0.5.0.
      def by_handle(user, handle)
        reply = @connection.call("SESSION.READ", @namespace, user, handle) or return
        version, fields = Client.pairs(reply).values_at("version", "fields")
        Revision.new(version, Client.pairs(fields).to_h { |name, bytes| [Client.text(name), bytes.b] })
      end

      # Whether the server is too old for JOINED, and therefore also for NOREUSE and FOLLOW.
      def older_server? = !@refused_at.nil? && now < @refused_at + PAUSE

      private

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

      def read_joined(token, options)
        reply = @connection.call("SESSION.GET", token, "JOINED", *options, "NS", @namespace)
        reply.is_a?(String) ? split(reply.force_encoding(Encoding::BINARY)) : reply&.map(&:b)
      end

      # Splits a JOINED reply, whose first byte is the separator. A space needs a regexp, because String#split treats "
      # " as any run of whitespace.
      def split(joined) = joined.split(joined.start_with?(" ") ? / / : joined[0], -1).drop(1)

      # Reads a session without JOINED, for servers before version 0.4.0.
      def read_named(token, options)
        reply = @connection.call("SESSION.GET", token, *options, "NS", @namespace) or return
        *head, meta, fields = Client.pairs(reply).values_at("user", "version", "handle", "meta", "fields")
        meta = meta.to_a.flatten
        [*head, meta.size / 2, *meta, *fields.to_a.flatten].map { |element| element.to_s.b }
      end
    end
  end
end
