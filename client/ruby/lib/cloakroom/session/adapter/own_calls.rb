# frozen_string_literal: true

module Cloakroom
  module Session
    # Applies a request's own device calls to its session. Any Client reports to it, not only that of the store.
    class OwnCalls
      def initialize(exchange)
        @exchange = exchange
      end

      def namespace = @exchange.client.namespace

      def users = @exchange.users

      def credentials = @exchange.logins.credentials

      # Returns the stored token for +id+, if +id+ refers to this request's session.
      def stored_token(id) = (core.record.token if core.id?(id))

      # Returns the handle for +id+, if +id+ refers to this request's session and the server can spare it by handle.
      def handle_of(id) = (core.record.handle if core.id?(id) && core.user && !@exchange.client.connection.compat.server_before_v04?)

      def device_ended(handle)
        @exchange.discard if @exchange.opened? && handle == core.record.handle
      end

      def all_ended(user, except)
        credentials.revoked(user)
        return unless @exchange.opened? && [core.user, *users.names(data)].include?(user)

        @exchange.discard unless except && core.id?(except)
      end

      # Applies update_all_devices to the request's own session. An unopened session loads the change later.
      def all_updated(update)
        @exchange.synchronize do
          next unless @exchange.opened? && users.names(data).include?(update.user)

          core.apply_update(update)
          @exchange.contents.restore(update.apply_to_data(data))
        end
      end

      private

      def core = @exchange.core

      def data = @exchange.contents.data
    end
  end
end
