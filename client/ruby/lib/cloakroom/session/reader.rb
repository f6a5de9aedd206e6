# frozen_string_literal: true

module Cloakroom
  module Session
    # Fetches sessions with SESSION.GET JOINED: redis-rb parses an array many times slower than Ruby splits a string.
    class Reader
      # The options of a read that does not extend the session, and raises Replaced instead of counting as token reuse.
      PEEK = %w[NOTOUCH NOREUSE].freeze

      def initialize(connection, namespace)
        @connection = connection
        @namespace = namespace
        @joined = Feature.new(/\AERR unknown option '(?:JOINED|NOREUSE)'/)
      end

      # Reads a session. Returns nil, or these binary strings: user, version, handle, number of metadata pairs, the
      # pairs, and the fields' names and values. A server before version 0.4.0 gets no option but NOTOUCH.
      def read(token, options = [])
        @joined.use { |supported| supported ? read_joined(token, options) : read_named(token, options & %w[NOTOUCH]) }
      end

      # The Revision of a user's session, or nil. This does not extend the session, and needs version 0.5.0.
      def by_handle(user, handle)
        reply = @connection.call("SESSION.READ", @namespace, user, handle) or return
        version, fields = Client.pairs(reply).values_at("version", "fields")
        Revision.new(version, Client.pairs(fields).to_h { |name, bytes| [Client.text(name), bytes.b] })
      end

      # Whether the server is too old for JOINED, and therefore also for NOREUSE and FOLLOW.
      def older_server? = @joined.missing?

      private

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
