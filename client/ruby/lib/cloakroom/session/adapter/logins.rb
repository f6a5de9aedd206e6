# frozen_string_literal: true

module Cloakroom
  module Session
    # Translates changes to the session's user keys into logins, renewals and logouts.
    #
    # Warden's +set_user+ assigns its key and sets +renew+, and Devise's +bypass_sign_in+ only assigns it. Both
    # are seen here, whereas Warden's callbacks miss the second and can be switched off.
    class Logins
      # A user whom a "remember me" cookie has added to the session. +issued+ is the Time from which revocations count,
      # if that is not the request's start. +replaces+ is whether the cookie's earlier session belongs to this user.
      Remembered = Struct.new(:user, :issued, :replaces)

      attr_reader :credentials

      def initialize(config, exchange)
        @exchange = exchange
        @contents = exchange.contents
        @config = config
        @users = config.users
        @credentials = Credentials.new
        stored({})
      end

      # Records +data+ as the baseline for detecting changes.
      def stored(data)
        @baseline = data
        @edits = @remembered = nil
      end

      # Like #stored, but finds the users at once, because the application may change the values in place.
      def loaded(data)
        stored(data)
        edits
      end

      def edits = @edits ||= Edits.new(@config, @baseline)

      # Notes that a "remember me" cookie has added a user. That needs a new id, but is no password check.
      def remembered(login) = @remembered = [*@remembered, login]

      def deleted(key)
        return unless @users.key?(key) && core.user && core.record.fields.key?(key)

        log_out([key, key.sub(/\.key\z/, ".session")] - data.keys)
      end

      # Whether the request has logged the session's owner out.
      def logged_out? = @logged_out

      # Whether the request has made a login, including one in another scope or a repeated one by the same user.
      def made?(data = @contents.data, names = @users.names(data))
        explicit?(data, names) || edits.assigned(data).any? { |key| bypassed?(key, data) }
      end

      # Whether a user has logged in with an own credential, such as a password.
      def authenticated?(data = @contents.data) = made?(data) && (@users.names(data) - carried(data)).any?

      # Schedules any login or id renewal implied by +data+, and returns the resulting user. Sends no command.
      def declare(data = @contents.data)
        names = @users.names(data)
        user = core.user
        owner = names.include?(user) ? user : names.first
        core.cancel_scheduled
        made = made?(data, names)
        if owner && (owner != user || made) then core.schedule_login(login(owner, data, made))
        elsif (seconds = grace(owner, data, made)) then core.schedule_renewal(seconds)
        end
        owner
      end

      # Like #declare, but also completes a logout that has cleared or overwritten the user's key.
      def prepare(data, keep_empty:)
        return if declare(data) || !(core.user || @logged_out)

        if data.empty? && !keep_empty then core.log_out
        elsif core.user then core.remove_user(core.record.fields.keys - data.keys)
        end
        declare(data)
      end

      # Removes unsaved logins from the Rack session object.
      def withdraw
        known = core.data
        @contents.restore(@users.strip(data).merge(known.except(*@users.strip(known).keys)))
        stored(data)
        @contents.forget_renewal
        @withdrawn = true
      end

      def withdrawn? = @withdrawn

      private

      def core = @exchange.core

      def data = @contents.data

      def options = @contents.options

      def login(owner, data, made)
        cookie = @remembered&.find { |each| each.user == owner }
        proof = made ? proof(data) : (cookie && :cookie) || :session
        Login.new(user: owner, proof: proof, began: credentials.began(owner, (cookie&.issued unless made)),
                  limited: !cookie&.replaces, written: edits.written)
      end

      def proof(data)
        return :credential if carried(data).empty?

        explicit?(data, @users.names(data)) ? :reauth : :session
      end

      # The users whom only the session authenticates.
      def carried(data) = edits.carried(data, anew: announced?) - credentials.passwords

      # Whether assigning a user is a login even if the value stays the same.
      def announced? = options[:renew] || credentials.announced?

      def explicit?(data, names)
        options[:reauth] || edits.new_user?(names) ||
          edits.assigned(data).any? { |key| announced? || edits.changed?(key, data) }
      end

      # Two-factor gems update the session and then call +bypass_sign_in+. Other gems call it on every request, which is
      # harmless while the data is unchanged.
      def bypassed?(key, data) = @users.warden_key?(key) && !core.was_reset? && core.changed?(data)

      def log_out(keys)
        @logged_out = @users.names(data).none?(core.user)
        @logged_out ? core.remove_user(keys) : core.remove_scope(keys)
        # Log out the other Warden scopes too, because keeping them would need a new session cookie.
        @contents.restore(@users.strip(data)) if @logged_out && @exchange.sent?
      end

      # The old id's grace period, or nil if the id stays. An old id can still write, so it gets no grace period if an
      # anonymous session changes: that may be a login which the option +user+ does not detect.
      def grace(owner, data, made)
        return owner && 0 if core.was_reset?
        return 0 if made || @remembered
        return unless options[:renew]

        owner || !core.changed?(data) ? @config.grace : 0
      end
    end
  end
end
