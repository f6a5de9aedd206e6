# frozen_string_literal: true

module Cloakroom
  module Session
    # A session that the application names by its id, and that is not the request's. No cookie can reach its browser,
    # so it keeps its id, and neither begins nor gains a user.
    class OtherSession
      KEY = "cloakroom.other_sessions"

      # A request keeps each session that it has read, so that its write sends only what it has changed since.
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

      # Returns nil if there is no such session.
      def data = (@core.data.tap { @seen = @core.record.fields } if reopen.record.token)

      # Returns whether the data are stored.
      def write(data)
        return false unless reopen.record.token

        data = Contents.storable(data)
        raise NoCookie if (@users.names(data) - @users.names(@core.data)).any?

        save(data)
        true
      rescue Gone
        false
      end

      def delete = reopen.destroy

      # The core asks for these where it would ask the browser.
      def cookie = nil

      def meta = {}

      def address = nil

      def socket? = false

      def warn(text) = Kernel.warn("cloakroom: #{text}")

      private

      def reopen = @core = Core.open(@config, @id, self)

      def save(data)
        @core.record.fields = @seen if @seen
        @core.save(@core.user && @users.names(data).none?(@core.user) ? log_out(data) : data)
        @seen &&= @core.record.fields
      end

      # Returns the data that stay. Other scopes would need a new id, and a session that has ended keeps nothing.
      def log_out(data)
        rest = @users.strip(data)
        @core.logout(@core.data.keys - rest.keys)
        @core.record.token ? rest : {}
      end
    end
  end
end
