# frozen_string_literal: true

module Cloakroom
  module Session
    # A session that the application names by its id, and that is not the request's. No cookie can reach its browser,
    # so it keeps its id, and neither begins nor gains a user.
    class OtherSession
      def initialize(config, id)
        @users = config.users
        @core = Core.open(config, id.to_s, self)
      end

      # Returns nil if there is no such session.
      def data = (@core.data if @core.record.token)

      # Returns whether the data are stored.
      def write(data)
        return false unless @core.record.token

        data = Contents.storable(data)
        raise NoCookie if (@users.names(data) - @users.names(@core.data)).any?

        @core.save(@core.user && @users.names(data).none?(@core.user) ? log_out(data) : data)
        true
      rescue Gone
        false
      end

      def delete = @core.destroy

      # The core asks for these where it would ask the browser.
      def cookie = nil

      def meta = {}

      def address = nil

      def socket? = false

      def warn(text) = Kernel.warn("cloakroom: #{text}")

      private

      # Returns the data that stay. Other scopes would need a new id, and a session that has ended keeps nothing.
      def log_out(data)
        rest = @users.strip(data)
        @core.logout(@core.data.keys - rest.keys)
        @core.record.token ? rest : {}
      end
    end
  end
end
