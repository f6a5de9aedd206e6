# frozen_string_literal: true

module Cloakroom
  module Session
    # Fetches sessions with SESSION.GET JOINED: redis-rb parses an array many times slower than Ruby splits a string.
    class Reader
      # The options of a read that leaves no trace. NOTOUCH does not extend the session. NOREUSE prevents "token reuse".
      #
      # Token reuse is a command with an id that has been replaced, and whose grace period is over. The server takes it
      # for a sign of theft: it counts it, and under the policy "on-reuse revoke" ends the session. With NOREUSE, any
      # command with such an id fails with REPLACED instead, and has no effect.
      PEEK = %w[NOTOUCH NOREUSE].freeze
      # Every page sends these words, and redis-rb copies each argument that is not binary.
      GET, JOINED, NS = %w[SESSION.GET JOINED NS].map { |word| word.b.freeze }
      NO_EXTEND = %w[NOEXTEND WITHTTL].map(&:b).freeze
      private_constant :GET, :JOINED, :NS, :NO_EXTEND

      def initialize(connection, namespace)
        @connection = connection
        @namespace = namespace.to_s.b
      end

      # Reads a session. Returns nil, or these binary strings: user, version, handle, number of metadata pairs, the
      # pairs, and the fields' names and values.
      def read(token, options = [])
        reply = @connection.call(GET, token, JOINED, *options, NS, @namespace)
        # The server sends an array instead of one string if it finds no separator that the session does not contain.
        return reply&.map(&:b) unless reply.is_a?(String)

        split(reply.force_encoding(Encoding::BINARY))
      end

      # Like #read, but does not extend the session. If that is due, yields the milliseconds that the session has left.
      def read_unextended(token, options)
        elements = read(token, options + NO_EXTEND)
        return unless elements

        ttl = elements.delete_at(3)
        quiet = elements.delete_at(3)
        yield ttl.to_i if quiet == "0"
        elements
      end

      # The Revision of a user's session, or nil. This does not extend the session.
      def by_handle(user, handle)
        reply = @connection.call("SESSION.READ", @namespace, user, handle)
        return unless reply

        version, fields = Client.pairs(reply).values_at("version", "fields")
        Revision.new(version, Client.pairs(fields).to_h { |name, bytes| [Client.text(name), bytes.b] })
      end

      private

      # Splits a JOINED reply, whose first byte is the separator. A space needs a regexp, because String#split treats a
      # single space as any run of whitespace.
      def split(joined)
        separator = joined[0]
        elements = joined.split(separator == " " ? / / : separator, -1)
        elements.shift
        elements
      end
    end
  end
end
