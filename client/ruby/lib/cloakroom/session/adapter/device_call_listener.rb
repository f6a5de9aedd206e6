# frozen_string_literal: true

module Cloakroom
  module Session
    # Applies a request's own device calls to its session. Any Client reports to it, not only that of the store.
    class DeviceCallListener
      def initialize(state)
        @state = state
      end

      def namespace = @state.client.namespace

      def users = @state.users

      def credentials = @state.logins.credentials

      # Returns the stored token for +id+, if +id+ refers to this request's session.
      def stored_token(id)
        core.record.token if core.id?(id)
      end

      # Returns the handle for +id+, if +id+ refers to this request's session and the server can keep it by its handle.
      def handle_of(id)
        return unless core.id?(id) && core.user
        return if @state.client.connection.compat.server_before_v04?

        core.record.handle
      end

      def device_ended(handle)
        @state.discard if @state.opened? && handle == core.record.handle
      end

      # +except+ is the id of the session that the call has kept, or nil.
      def all_ended(user, except)
        credentials.record_own_revocation(user)
        return unless @state.opened? && [core.user, *users.names(data)].include?(user)

        is_kept = except && core.id?(except)
        @state.discard unless is_kept
      end

      # Applies update_all_devices to the request's own session. An unopened session loads the change later.
      def all_updated(update)
        @state.synchronize do
          next unless @state.opened? && users.names(data).include?(update.user)

          core.apply_update(update)
          @state.contents.restore(update.apply_to_data(data))
        end
      end

      private

      def core = @state.core

      def data = @state.contents.data
    end
  end
end
