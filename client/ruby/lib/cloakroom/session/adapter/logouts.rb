# frozen_string_literal: true

module Cloakroom
  module Session
    # Logs a user out when the application deletes her key.
    #
    # That happens at once, unless the logout may be half of a switch: devise_masquerade signs the employee out before
    # it signs the customer in, and so may the code of a site with the option +impersonator+. The effects of the logout
    # then wait for #complete, which runs before the session is saved, and even if the request fails.
    class Logouts
      CUSTOMERS_PASSWORD_CHANGED = "password of the impersonated user changed"
      TIMED_OUT = "timed out in Devise"
      DEACTIVATED = "user deactivated"
      private_constant :CUSTOMERS_PASSWORD_CHANGED, :TIMED_OUT, :DEACTIVATED

      # The first user whose key the request has deleted.
      attr_reader :first_user

      def initialize(state)
        @state = state
        @users = state.users
        @deferred = []
        @fetched = {} # By scope, the user whom Warden has found, and the token of her session.
      end

      # If the deleted +key+ named a stored user, logs that user out. Warden's data for the scope go too.
      def key_deleted(key)
        return unless core.user && core.record.fields.key?(key)

        keys = [key, key.sub(/\.key\z/, ".session")] - data.keys
        @first_user ||= @users.names(edits.before.slice(key)).first if @users.scopes?
        @owner_key = owner_gone? ? key : nil
        @owner_key ? remove_owner(keys) : core.remove_scope(keys)
      end

      def owner_logged_out? = !@owner_key.nil?

      # Warden has found no user under +key+. If a password change has cost her that key, the history says so.
      def user_not_found(key)
        return if key != @owner_key || @explained

        @explained = true
        is_customer = core.acting_as && !edits.users_before.include?(core.user)
        stored = WardenUser.new(key, edits.before[key])
        # Warden also finds nobody after a logout, as when Devise signs the next customer in.
        admit_employee if is_customer && stored.fetch(@state.browser.request).nil?
        return unless stored.password_changed?

        explain(is_customer ? CUSTOMERS_PASSWORD_CHANGED : Client::PASSWORD_CHANGED)
      end

      def user_fetched(scope, record)
        @fetched[scope] = [record, core.record.token] if core.user
      end

      # Warden fails with +message+. If Devise has logged out the user whom it had fetched, the history says why.
      def user_rejected(scope, message)
        record, token = @fetched.delete(scope)
        is_inactive = record.respond_to?(:active_for_authentication?) && !record.active_for_authentication?
        return unless token && (is_inactive || message == :timeout)

        @state.on_close { @state.client.explain(token, is_inactive ? DEACTIVATED : TIMED_OUT) }
      end

      # Runs the block, which is an effect of the logout of +user+, now or in #complete.
      def run_or_defer(user, &block)
        may_be_switch = @users.impersonation_keys.option || @state.logins.impersonation?
        return yield if !may_be_switch || @state.sent? || @state.committing?

        @deferred << [user, block]
      end

      # Runs the deferred effects, but drops those of the users in +except+.
      def complete(except: [])
        until @deferred.empty?
          user, block = @deferred.shift
          block.call unless except.include?(user)
        end
      end

      private

      def core = @state.core

      def data = @state.contents.data

      def edits = @state.logins.edits

      # While the owner impersonates, the data may name only his customer.
      def owner_gone?
        names = @users.names(data)
        return false if names.include?(core.user)

        edits.users_before.include?(core.user) || names.none?(core.acting_as)
      end

      def explain(detail)
        token = core.record.token
        run_or_defer(core.user) { @state.client.explain(token, detail) }
      end

      # Losing the customer is no logout of the employee's, so his remember cookie may still return him to his login.
      def admit_employee
        @owner_key = nil
        @state.contents.restore(@users.impersonation_keys.strip(data))
      end

      def remove_owner(keys)
        owned = core
        keys += owned.record.fields.keys.select { |key| @users.impersonation_keys.key?(key) }
        run_or_defer(owned.user) { owned.remove_user(keys) if owned.user }
        # After the response, the other Warden scopes are logged out too, because keeping them would need a new cookie.
        @state.contents.restore(@users.strip(data).except(*keys)) if @state.sent?
      end
    end
  end
end
