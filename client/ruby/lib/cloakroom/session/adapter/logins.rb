# frozen_string_literal: true

module Cloakroom
  module Session
    # Turns what a request does to the keys that name users into the logins and renewals of the core.
    #
    # Warden's +set_user+ assigns its key and sets +renew+, and Devise's +bypass_sign_in+ assigns another value. Both
    # are seen here, whereas Warden's callbacks miss the second and can be switched off.
    class Logins
      # The user whose remembered session this request replaces.
      attr_writer :resumed

      def initialize(config)
        @config = config
        @users = config.users
        @began = (Time.now.to_f * 1000).ceil
        @revoked = []
        stored({})
      end

      # Takes +data+ as the state with which later ones are compared.
      def stored(data)
        @before = data.dup
        @names = @users.names(data)
        @assigned = []
      end

      def assigned(key)
        @assigned |= [key] if @users.key?(key)
      end

      # This request has logged the user out everywhere, so a login that follows is later than that.
      def revoked(user)
        @revoked << user
      end

      # Whether somebody has logged in, which includes another scope and the same user again.
      def made?(data, options)
        options[:reauth] || (@users.names(data) - @names).any? ||
          data.slice(*@assigned).any? { |key, value| options[:renew] || dump(value) != dump(@before[key]) }
      end

      # Tells the core what +data+ calls for, and returns the user that the session is to have. Sends nothing.
      def declare(core, data, options)
        names = @users.names(data)
        owner = names.include?(core.user) ? core.user : names.first
        if owner && (owner != core.user || made?(data, options))
          core.login(owner, auth_at: (@began unless @revoked.include?(owner)), capped: owner != @resumed,
                            fresh: carried(data, options).empty?)
        else
          grace(core, owner, data, options)&.then { |seconds| core.renew(seconds) } || core.cancel
        end
        owner
      end

      # +data+ without the logins that are not stored.
      def undo(data, core)
        stored = core.data
        @users.strip(data).merge(stored.except(*@users.strip(stored).keys))
      end

      private

      def dump(value) = @config.codec.dump("" => value)

      # The users who are only logged in because the loaded session had them.
      def carried(data, options)
        @users.names(options[:renew] ? data.except(*@assigned) : data) & @names
      end

      # The grace of the old id, or nil if the id stays. The old id leads to the new one during a grace, so there is
      # none for a visitor whose keys change: that may be a login which the option +user+ does not describe.
      def grace(core, owner, data, options)
        return owner && 0 if core.parked?
        return 0 if made?(data, options)
        return unless options[:renew]

        owner || !core.changed?(data) ? @config.grace : 0
      end
    end
  end
end
