# frozen_string_literal: true

require_relative "invariant"
require_relative "kept_updates"
require_relative "record_expiry"
require_relative "record_rotations"
require_relative "record_state"
require_relative "record_writes"
require_relative "revision"
require_relative "state"

module Cloakroom
  module Session
    # One request's copy of a stored session. This file reads it, and the included modules change it.
    #
    #   token         the id under which the request knows the session, or nil until it is stored
    #   user          nil if the session is anonymous
    #   handle        names the session in the user's device list, and stays the same when the id changes
    #   fields        the data that are visible with +token+
    #   private_meta  the store's own entries in the session's metadata
    class Record
      include KeptUpdates
      include RecordExpiry
      include RecordRotations
      include RecordState
      include RecordWrites

      NO_REUSE = ["NOREUSE".b].freeze
      private_constant :NO_REUSE

      attr_reader :token, :user, :handle, :private_meta
      attr_accessor :fields

      def self.find(client, token, address = nil, extension = :now) = new(client, token).reload(address, extension)

      # Creates an internal session, which no browser gets and which is exempt from the session limit.
      def self.create_internal(client, user, *options)
        reply = client.connection.once("SESSION.CREATE", client.namespace, user, "MAX", 0, "EVICT", *options)
        new(client, Client.pairs(reply)["token"], user)
      end

      # The arguments for META or FIELDS.
      def self.counted(keyword, hash)
        hash.empty? ? [] : [keyword, hash.size, *hash.flatten]
      end

      # The arguments that set fields, and delete those whose value is nil.
      def self.change_args(changes)
        values = changes.compact
        args = counted("FIELDS", values)
        return args if values.size == changes.size

        deleted = changes.keys - values.keys
        ["DEL", deleted.size, *deleted, *args]
      end

      def initialize(client, token = nil, user = nil)
        @client = client
        @connection = client.connection
        @token = token
        @user = user
        @fields = {}
        @private_meta = {}
        @revision = Revision::NONE
        @state = State::NEW
      end

      def inspect = "#<#{self.class} #{handle}>"

      # Returns a Record for a session that is not stored yet.
      def blank = Record.new(@client)

      # Reads the session into this record, and tells the server the client's +address+. Returns nil if the session has
      # ended, and raises Replaced if it has another id. +extension+ says when the read extends the session: :now,
      # :never, or :later, which leaves it to #extend_idle_timeout.
      def reload(address = nil, extension = :now)
        elements = read(address, extension)
        return unless elements

        revision = Revision.parse(elements)
        id = snapshot_id
        state = revision.grace.state_of(id) || State.of(revision.user)
        return if state == State::ENDED

        @state = state
        @fields = revision.fields_for(id)
        adopt(revision)
        self
      end

      # Reads the session into a new Record. Returns nil if the id is no longer valid.
      def current
        copy.reload
      rescue Replaced
        nil
      end

      # Fetches the latest Revision, after a write has met a conflict. Raises NoSession if the session has ended, or if
      # its user was logged out, which gives it another handle.
      def latest
        elements = read
        revision = Revision.parse(elements) if elements
        is_same_login = revision && (handle.nil? || handle == revision.handle)
        raise NoSession, "the session has ended" unless is_same_login

        @state = State::SUPERSEDED if revision.grace.state_of(snapshot_id)
        learn_updates
        revision
      end

      def socket_access? = false

      # Lets a stream keep using a user's session after later renewals. A superseded id does not get that right, because
      # it may be stolen.
      def start_socket_access
        extend(SocketAccess) if user && !socket_access? && !superseded?
      end

      def authenticated_within?(seconds)
        details = peek("MAXAUTHAGE", seconds)
        !details.nil? && details.fetch("reauth").zero?
      end

      # The Time of the last password check, or nil if the session has ended.
      def authenticated_at = peek&.then { |details| Time.at(0, details["auth_at"], :millisecond) }

      # Like #handle, but asks the server if this request has created the session. The reply to a PUT has no handle.
      def find_handle = handle || peek&.fetch("handle")

      # Whether this request has sent a change, which also extends the session.
      def written? = @written

      def command(name, *args) = ["SESSION.#{name}", token, *args, "NS", @client.namespace]

      private

      def copy = Record.new(@client, token)

      def call(*args) = @connection.call(*command(*args))

      def read(address = nil, extension = :now)
        options = address ? ["NOREUSE", "FROM", address] : NO_REUSE
        return @client.reader.read_unextended(token, options) { |ttl| @ttl_at_read = ttl } if extension == :later

        @client.reader.read(token, extension == :never ? ["NOTOUCH", *options] : options)
      end

      # Returns the session's times and other details, without its data. Returns nil if the session has ended.
      def read_details(*options)
        reply = call("GET", "NODATA", *options)
        Client.pairs(reply) if reply
      end

      # Like #read_details, but neither extends the session nor counts as token reuse.
      def peek(*options)
        options += NO_REUSE unless socket_access?
        read_details("NOTOUCH", *options)
      rescue NoSession
        nil
      end

      # The id whose Grace snapshot this request sees if that id is superseded, or nil for the current data.
      def snapshot_id = token

      def adopt(revision)
        @revision = revision
        @version = revision.version
        @seen ||= @version
        @user = revision.user
        @handle = revision.handle
        @private_meta = revision.private_meta
      end

      # Takes over the reply to a command that has stored the session under a new id.
      def adopt_reply(reply, user, fields)
        @token, @handle, @version, @deadline = reply.values_at("token", "handle", "version", "deadline")
        @seen ||= @version
        @user = user
        @fields = fields
        @revision = Revision.new(@version, fields)
        @written = true
        @state = State.of(user)
      end
    end
  end
end
