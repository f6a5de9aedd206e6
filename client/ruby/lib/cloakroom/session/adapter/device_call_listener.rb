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

      # The handle of this request's session, if that has a user.
      def handle = (core.record.find_handle if core.user)

      # Returns the handle for +id+, if +id+ refers to this request's session and that has a user.
      def handle_of(id)
        handle if core.id?(id)
      end

      # The reason for a call that ends the sessions of +user+ and names none, or nil for the call's own.
      def default_reason(user) = (Client::PASSWORD_CHANGED if credentials.new_password?(user))

      def device_ended(handle)
        @state.discard if @state.opened? && handle == core.record.handle
      end

      # +except+ is the id of the session that the call has kept, or nil.
      def all_ended(user, except)
        credentials.record_own_revocation(user)
        return unless @state.opened? && device_of?(user)

        is_kept = except && core.id?(except)
        @state.discard unless is_kept
      end

      # Follows Client#end_logins.
      def logins_ended(user, keeps_current)
        credentials.record_own_revocation(user)
        @state.discard if !keeps_current && @state.opened? && core.user == user
      end

      # Applies update_all_devices to the request's own session. An unopened session loads the change later.
      def all_updated(update)
        @state.synchronize do
          next unless @state.opened? && device_of?(update.user) && users.names(data).any?

          update = update.for_impersonation if core.acting_as
          core.apply_update(update)
          @state.contents.restore(update.apply_to_data(data))
        end
      end

      private

      def core = @state.core

      def data = @state.contents.data

      # The session is no device of a customer, even if the request has only just begun to impersonate her.
      def device_of?(user) = (core.users_of(data) - [@state.logins.roles&.customer]).include?(user)
    end
  end
end
