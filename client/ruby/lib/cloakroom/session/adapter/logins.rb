# frozen_string_literal: true

module Cloakroom
  module Session
    # Translates changes to the session's user keys into logins, renewals and logouts.
    #
    # Warden's +set_user+ assigns its key and sets +renew+, and Devise's +bypass_sign_in+ only assigns it. Both
    # are seen here, whereas Warden's callbacks miss the second and can be switched off.
    class Logins
      # The user whose earlier session is replaced by this request's "remember me" login.
      attr_writer :resumed

      def initialize(config, exchange)
        @exchange = exchange
        @contents = exchange.contents
        @config = config
        @users = config.users
        @began = AuthAge.now
        @revoked = []
        stored({})
      end

      # Records +data+ as the baseline for detecting changes. The session object has its own copy.
      def stored(data)
        @before = data
        @names = @users.names(data)
        @assigned = []
        @written = []
      end

      def written(keys) = @written |= keys.map(&:to_s)

      def assigned(key)
        @assigned |= [key] if @users.key?(key)
      end

      def deleted(key)
        return unless @users.key?(key) && core.user && core.record.fields.key?(key)

        log_out([key, key.sub(/\.key\z/, ".session")] - data.keys)
      end

      # Whether the request has made a login, including one in another scope or a repeated one by the same user.
      def made?(data = @contents.data, names = @users.names(data))
        options[:reauth] || (names - @names).any? ||
          @assigned.any? { |key| data.key?(key) && (again?(key, data) || dump(data[key]) != dump(@before[key])) }
      end

      # Schedules any login or id renewal implied by +data+, and returns the resulting user. Sends no command.
      def declare(data = @contents.data)
        names = @users.names(data)
        user = core.user
        owner = names.include?(user) ? user : names.first
        core.cancel
        made = made?(data, names)
        if owner && (owner != user || made) then log_in(owner)
        elsif (seconds = grace(owner, data, made)) then core.renew(seconds)
        end
        owner
      end

      # Like #declare, but also completes a logout that has cleared or overwritten the user's key.
      def prepare(data, keep_empty:)
        return if declare(data) || !(core.user || @logged_out)

        if data.empty? && !keep_empty then core.destroy
        elsif core.user then core.logout(core.record.fields.keys - data.keys)
        end
        declare(data)
      end

      # Removes unsaved logins from the Rack session object.
      def withdraw
        known = core.data
        @contents.restore(@users.strip(data).merge(known.except(*@users.strip(known).keys)))
        stored(data)
        @contents.forget_renewal
      end

      def namespace = @config.client.namespace

      # Returns the stored token for +id+, if +id+ refers to this request's session.
      def stored_token(id) = (core.record.token if core.id?(id))

      def device_ended(handle)
        @exchange.discard if @exchange.opened? && handle == core.record.handle
      end

      # Records this request's own "log out everywhere", so that it does not reject a later login in the request.
      def all_ended(user, except)
        @revoked << user
        return unless @exchange.opened? && [core.user, *@users.names(data)].include?(user)

        @exchange.discard unless except && core.id?(except)
      end

      # Applies update_all_devices to the request's own session. An unopened session loads the change later.
      def all_updated(update)
        @exchange.synchronize do
          next unless @exchange.opened? && @users.names(data).include?(update.user)

          core.updated(update)
          @contents.restore(update.apply_to_data(data))
        end
      end

      private

      def core = @exchange.core

      def data = @contents.data

      def options = @contents.options

      def log_in(owner)
        core.login(owner, began: (@began unless @revoked.include?(owner)), capped: owner != @resumed,
                          fresh: carried.empty?, written: @written)
      end

      def log_out(keys)
        @logged_out = @users.names(data).none?(core.user)
        core.logout(keys, partly: !@logged_out)
        # Log out the other Warden scopes too, because keeping them would need a new session cookie.
        @contents.restore(@users.strip(data)) if @logged_out && @exchange.sent?
      end

      # Whether reassigning the same user counts as a login. Two-factor gems update the session and then call
      # +bypass_sign_in+. Other gems call it on every request, which is harmless while the data is unchanged.
      def again?(key, data) = options[:renew] || (@users.warden_key?(key) && !core.parked? && core.changed?(data))

      def dump(value) = @config.codec.dump("" => value)

      # The users carried over from the loaded session, as opposed to those who logged in during this request.
      def carried
        @users.names(options[:renew] ? data.except(*@assigned) : data) & @names
      end

      # The old id's grace period, or nil if the id stays. An old id can still write, so it gets no grace period if an
      # anonymous session changes: that may be a login which the option +user+ does not detect.
      def grace(owner, data, made)
        return owner && 0 if core.parked?
        return 0 if made
        return unless options[:renew]

        owner || !core.changed?(data) ? @config.grace : 0
      end
    end
  end
end
