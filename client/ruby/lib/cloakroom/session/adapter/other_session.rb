# frozen_string_literal: true

module Cloakroom
  module Session
    # A session other than the request's, which the application accesses by id. No cookie can reach its browser, so it
    # cannot be created, renewed or logged in.
    class OtherSession
      KEY = "cloakroom.other_sessions"

      # Returns the session with this id. It is cached per request, so that a write sends only that request's changes.
      def self.of(config, request, id)
        known = request ? request.env[KEY] ||= {} : {}
        known[[config.object_id, Digest::SHA256.hexdigest(id.to_s)]] ||= new(config, id)
      end

      def initialize(config, id)
        @config = config
        @users = config.users
        @id = id.to_s
      end

      def inspect = "#<#{self.class}>"

      # Returns the session's data, or nil if there is no such session.
      def data = (@core.data.tap { remember_read } if reopen.record.token)

      # Saves the session's data, and returns whether it was stored.
      def write(data)
        return false unless reopen.record.token

        data = Contents.storable(data)
        raise NoCookie if (@users.names(data) - @users.names(@core.data)).any?

        save(data)
        true
      rescue Gone
        false
      end

      def delete = reopen.log_out

      # Stand-ins for the Browser methods that the core calls.
      def cookie = nil

      def meta = {}

      def address = nil

      def socket? = false

      def warn(text) = Kernel.warn("cloakroom: #{text}")

      private

      def reopen = @core = Core.open(@config, @id, self)

      def remember_read = @read = @core.record

      def save(data)
        @core.record.continue_from(@read) if @read
        @core.save(@core.user && @users.names(data).none?(@core.user) ? log_out(data) : data)
        remember_read if @read
      end

      # Logs out all Warden scopes, because keeping one would need a new session id. Returns the remaining data, which
      # is empty if the session has ended.
      def log_out(data)
        rest = @users.strip(data)
        @core.remove_user(@core.data.keys - rest.keys)
        @core.record.token ? rest : {}
      end
    end
  end
end
