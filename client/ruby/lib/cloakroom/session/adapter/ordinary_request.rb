# frozen_string_literal: true

module Cloakroom
  module Session
    # The short path of a request that keeps its stored session, its user and its id, as almost all requests do:
    #
    #   #load    gives the session object only the keys that name the user
    #   #decode  adds any other key when the application first uses it
    #   #save    encodes those keys again, since they may have changed in place, and sends the ones that differ
    #
    # It decides nothing about logins, ids or cookies. At any sign of these, a method declines, and
    # RequestPaths#hand_over continues on the long path, with the Core and Logins.
    class OrdinaryRequest
      # The session options that Rack or the long path must handle.
      OPTIONS = %i[renew reauth drop defer].freeze
      private_constant :OPTIONS

      # The session object, from the moment when it begins to load.
      attr_accessor :session

      def initialize(state)
        @state = state
        @users = state.users
      end

      def inspect = "#<#{self.class}>"

      # Returns the first data for the session object, or nil to decline.
      def load
        return unless @session && @fields.nil?

        record = @state.record
        return unless @state.ordinary && plain_session?(record)

        fields = record.fields.except(Lifetime::FIELD)
        data = decoded(fields.slice(*@users.keys_among(fields)))
        return unless @users.names(data) == [*record.user]

        @record = record
        @fields = fields # As they were read.
        @written = []
        @stored_values = data # Of the keys that are decoded. The application may change them in place.
      end

      # Puts the stored value of +key+ into the session object, unless it has been there before.
      def decode(key)
        return if @fields.nil? || @stored_values.key?(key) || !@fields.key?(key)

        add(@fields.slice(key))
      end

      # Completes the session object, with the keys in their stored order.
      def decode_all
        return if @fields.nil? || @is_complete

        add(@fields.reject { |key, _| @stored_values.key?(key) })
        values = @session.decoded_values
        values.replace(values.slice(*@fields.keys).merge(values))
        @is_complete = true
      end

      def undecoded_keys? = !@fields.nil? && @stored_values.size < @fields.size

      # Prepares the session object for a change of these keys. Returns false to decline.
      def prepare_change(written, deleted)
        keys = [*written, *deleted]
        return false if @fields.nil? || keys.any? { |key| reserved_key?(key) }

        keys.each { |key| decode(key) }
        @written |= written
        true
      end

      # Sends the changed keys, if there are any, by the rule "saves merge". Returns false to decline.
      def save(session, options)
        return false unless @fields && session.equal?(@session) && keeps_cookie?(options)

        data = Contents.storable(session.decoded_values)
        return false unless @users.names(data) == [*@record.user]

        changes = changes_in(data)
        return true if changes.empty?
        return false if @state.browser.passive?

        @record.change(changes)
        true
      end

      # Tells +logins+ what the request has done so far. The session object must be complete.
      def report_to(logins, is_committed)
        return unless @fields

        logins.record_loaded(@stored_values, [*@record.user])
        is_committed ? logins.record_stored(Contents.storable(@session.decoded_values)) : logins.keys_written(@written)
      end

      private

      # Whether the cookie names the session by its current id, and that has no impersonation, second Warden scope or
      # remember cookie.
      def plain_session?(record)
        return false if record.token.nil? || record.superseded? || record.token != @state.browser.cookie
        return false if record.private_meta.any? { |name, value| name != Meta::LABEL && !value.empty? }

        !@users.impersonation_keys.among?(record.fields)
      end

      def reserved_key?(key) = @users.key?(key) || @users.impersonation_keys.holds_any?(key) || key == Lifetime::FIELD

      # Whether the cookie needs no new id, no other lifetime, and no extension.
      def keeps_cookie?(options)
        return false if options.values_at(*OPTIONS).any? || @state.changes.requested_lifetime(@state.lifetime)

        lifetime = Lifetime.new(@state.lifetime, @record.fields[Lifetime::FIELD])
        !lifetime.resend_due? && !(lifetime.shortened? && @record.user.nil?)
      end

      # The fields that differ in +data+, with nil for a deleted one.
      def changes_in(data)
        changes = @state.codec.dump(data, @fields).delete_if { |key, bytes| bytes == @fields[key] }
        @stored_values.each_key { |key| changes[key] = nil unless data.key?(key) }
        changes
      end

      def add(fields)
        data = decoded(fields)
        @stored_values.update(data)
        @session.decoded_values.update(data)
      end

      def decoded(fields) = @session.decoding { @state.codec.load(fields) }
    end
  end
end
