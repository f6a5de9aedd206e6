# frozen_string_literal: true

module Cloakroom
  module Session
    # A session other than the request's, which the application accesses by id. No cookie can reach its browser, so it
    # cannot be created, renewed or logged in.
    class OtherSession
      KEY = "cloakroom.other_sessions"

      # Returns the session with this id. It is cached per request, so that a write sends only that request's changes.
      def self.of(config, request, id)
        return new(config, id) unless request

        request.env[KEY] ||= {}
        cache_key = [config.object_id, Digest::SHA256.hexdigest(id.to_s)]
        request.env[KEY][cache_key] ||= new(config, id, request)
      end

      # The request that accesses the session, which a Label needs when the session migrates.
      attr_reader :request

      def initialize(config, id, request = nil)
        @request = request || Rack::Request.new({})
        @config = config
        @users = config.users
        @id = id.to_s
      end

      def inspect = "#<#{self.class}>"

      # Returns the session's data, or nil if there is no such session.
      def data
        read_session
        return unless exists?

        data = @core.data
        @last_read = @core.record
        data
      end

      # Saves the session's data, and returns whether it was stored.
      def write(data)
        read_session
        return false unless exists?

        data = Contents.storable(data)
        new_users = @users.names(data) - @users.names(@core.data)
        raise NoCookie if new_users.any?

        save(data)
        true
      rescue NoSession
        false
      end

      def delete
        read_session
        @core.log_out
      end

      # This object is its Core's browser. These are the methods of Browser that the Core calls.
      def cookie = nil

      def meta = {}

      def address = nil

      def socket? = false

      def background_request? = true

      def warn(text) = Kernel.warn("cloakroom: #{text}")

      private

      def read_session
        @core = Core.open(@config, @id, self)
      end

      def exists? = !@core.record.token.nil?

      def save(data)
        @core.record.continue_from(@last_read) if @last_read
        removes_owner = @core.user && @users.names(data).none?(@core.user)
        data = remove_users(data) if removes_owner
        @core.save(data)
        @last_read = @core.record if @last_read
      end

      # Logs out all Warden scopes, because keeping one would need a new session id. Returns the remaining data, which
      # are empty if the session has ended.
      def remove_users(data)
        rest = @users.strip(data)
        @core.remove_user(@core.data.keys - rest.keys)
        exists? ? rest : {}
      end
    end
  end
end
