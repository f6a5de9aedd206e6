# frozen_string_literal: true

module Cloakroom
  module Session
    # Translates changes to the session's user keys into logins, renewals and logouts.
    #
    # Warden's +set_user+ assigns its key and sets +renew+, and Devise's +bypass_sign_in+ only assigns it. Both
    # are seen here, whereas Warden's callbacks miss the second and can be switched off.
    #
    # A logout takes one of three ways:
    #
    # - Warden's +logout+ with a scope, as in Devise's <tt>sign_out(:user)</tt>, deletes the key. Logouts then
    #   calls Core#remove_user for the owner, or Core#remove_scope for another user.
    # - Its +logout+ without a scope, as in Devise's logout action by default, does so for each scope that it has
    #   loaded. It then calls +reset_session+, which reaches Core#reset through RequestState#delete.
    # - If the application clears the session or overwrites the key, #prepare_save completes the logout.
    #
    # With Warden, a session can have a user in each scope. The server knows only one of them, the session's owner.
    class Logins
      # A user whom a remember cookie has added to the session.
      #   issued           the Time from which revocations count, or nil for the request's start
      #   replaces_device  whether the cookie's earlier session belongs to this user, so that no session limit applies
      AutomaticLogin = Struct.new(:user, :issued, :replaces_device, keyword_init: true)

      attr_reader :credentials

      def initialize(config, state, began)
        @state = state
        @contents = state.contents
        @config = config
        @users = config.users
        @credentials = Credentials.new(began)
        record_stored({})
      end

      # Makes +data+ the baseline for detecting changes.
      def record_stored(data)
        @baseline = @users.impersonation_keys.snapshot(data)
        @edits = nil
        @automatic_logins = nil
        @impersonation&.reset
      end

      # Runs before the application gets the session's data.
      def prepare_load
        impersonation.check_employee if core.acting_as
      end

      # Like #record_stored, but finds the users at once, because the application may change the values in place.
      def record_loaded(data, names = @users.names(data))
        record_stored(data)
        @edits = Edits.new(@config, @baseline, names)
        keys = @users.impersonation_keys
        impersonation if keys.marked?(data) || keys.option&.nested?
      end

      def edits
        @edits ||= Edits.new(@config, @baseline)
      end

      # Records that a remember cookie has added a user. That needs a new id, but is no password check.
      def record_automatic_login(login)
        @automatic_logins = [*@automatic_logins, login]
      end

      def logouts
        @logouts ||= Logouts.new(@state)
      end

      def owner_logged_out? = @logouts&.owner_logged_out?

      def impersonation
        @impersonation ||= Impersonation.new(@state)
      end

      # Whether the session or the request has shown a sign of an impersonation. Other requests pay nothing for it.
      def impersonation? = !@impersonation.nil?

      # The Impersonation::Roles that the session will have, or nil.
      def roles(data = nil) = @impersonation&.roles(data || @contents.data)

      def keys_written(keys)
        edits.record_written(keys)
        impersonation if keys.any? { |key| @users.impersonation_keys.marker?(key) }
        @impersonation&.record_written(keys)
      end

      # Completes the request's logouts, unless they were part of a switch, and an impersonation that has ended.
      def settle
        found = @impersonation&.settle
        @logouts&.complete(except: found ? [found.employee, *found.customer, *core.acting_as] : [])
      end

      # The users +names+ of +data+ whom the request has logged in, be it again.
      def arrivals(data, names) = names - edits.carried_users(data, except_assigned: login_announced?)

      # Whether the application has made a login, including one in another scope or a repeated one by the same user. The
      # login of a remember cookie does not count, nor does a switch.
      def login_made?(data = @contents.data) = !roles(data) && user_assigned?(data, @users.names(data))

      # Whether a user has logged in with a credential of her own, such as a password.
      def credential_login?(data = @contents.data)
        login_made?(data) && (@users.names(data) - carried_users(data)).any?
      end

      # Whether the request has given a user's key another value. Devise's has the password's salt.
      def user_key_changed?(data = @contents.data) = edits.assigned(data).any? { |key| edits.changed?(key, data) }

      # Whether the request has logged one of the session's own users out everywhere.
      def own_user_revoked?
        credentials.any_own_revocation? && @users.names(data).any? { |user| credentials.own_revocation?(user) }
      end

      # Schedules the login or renewal that +data+ implies, and returns the resulting owner. Writes nothing.
      def schedule(data = @contents.data)
        core.cancel_scheduled
        found = @impersonation&.roles(data)
        found ? schedule_roles(found, data) : schedule_logins(data)
      end

      # Like #schedule, but also completes a logout that has cleared or overwritten the user's key.
      def prepare_save(data, keep_empty:)
        @impersonation&.check_entering(data)
        owner = schedule(data)
        return if owner
        return unless core.user || owner_logged_out?

        if data.empty? && !keep_empty
          core.log_out
        elsif core.user
          core.remove_user(core.record.fields.keys - data.keys)
        end
        schedule(data)
      end

      # Removes the unsaved logins from Rack's session object, and leaves it the users that the server has.
      def withdraw
        stored = core.data
        stored_users = stored.except(*@users.strip(stored).keys)
        @contents.restore(@users.strip(data).merge(stored_users))
        record_stored(data)
        @contents.cancel_renewal
        @withdrawn = true
      end

      def withdrawn? = @withdrawn

      private

      def core = @state.core

      def data = @contents.data

      def options = @contents.options

      def schedule_logins(data)
        names = @users.names(data)
        user = core.user
        owner = names.include?(user) ? user : names.first
        login_made = user_assigned?(data, names)
        if owner && (login_made || owner != user)
          core.schedule_login(login_made ? login_by_application(owner, data) : automatic_login(owner, data))
        else
          grace = renewal_grace(owner, data, login_made)
          core.schedule_renewal(grace) if grace
        end
        owner
      end

      # An employee of a second Warden scope becomes the session's owner first, so that his block reaches it.
      def schedule_roles(roles, data)
        employee, customer, began = roles.to_a
        if employee != core.user
          login = automatic_login(employee, customer ? edits.before : data, began)
          core.schedule_login(login.tap { login.acting_as = customer })
        elsif customer != core.acting_as
          core.schedule_login(Login.new(user: employee, proof: :switch, acting_as: customer))
        else
          grace = renewal_grace(employee, data, user_assigned?(data, @users.names(data)))
          core.schedule_renewal(grace) if grace
        end
        employee
      end

      def user_assigned?(data, names)
        explicit_login?(data, names) || edits.assigned(data).any? { |key| bypass_login?(key, data) }
      end

      def login_by_application(owner, data)
        by_cookie = automatic_login_of(owner)
        Login.new(user: owner, proof: proof(data), began: credentials.began(owner),
                  limited: !by_cookie&.replaces_device, written: edits.written, data: data)
      end

      # The owner comes from a remember cookie, or is another scope's user who stays after the owner's logout.
      def automatic_login(owner, data, began = nil)
        by_cookie = automatic_login_of(owner)
        proof = by_cookie ? :cookie : :session
        Login.new(user: owner, proof: proof, began: credentials.began(owner, began || by_cookie&.issued),
                  limited: !by_cookie&.replaces_device, written: edits.written, data: data)
      end

      def automatic_login_of(user) = @automatic_logins&.find { |login| login.user == user }

      # What authenticates a login that the application has made. Login describes the values.
      def proof(data)
        return :credential if carried_users(data).empty?

        explicit_login?(data, @users.names(data)) ? :reauth : :session
      end

      # The users whom only the session authenticates.
      def carried_users(data) = edits.carried_users(data, except_assigned: login_announced?) - credentials.passwords

      # Whether assigning a user is a login even if the value stays the same.
      def login_announced? = options[:renew] || credentials.login_announced?

      def explicit_login?(data, names)
        return true if options[:reauth] || edits.new_user?(names)

        edits.assigned(data).any? { |key| login_announced? || edits.changed?(key, data) }
      end

      # Whether assigning the same user to +key+ is a login all the same. Two-factor gems update the session and then
      # call +bypass_sign_in+. Other gems call it on every request, which is harmless while the data are unchanged.
      def bypass_login?(key, data) = @users.warden_key?(key) && !core.was_reset? && core.changed?(data)

      # The old id's grace period in seconds, or nil if the id stays.
      def renewal_grace(owner, data, login_made)
        # A session that was reset continues only if the request has put its user back.
        return owner ? 0 : nil if core.was_reset?
        return 0 if login_made || @automatic_logins
        return unless options[:renew]
        # A change of an anonymous session may be a login that the option +user+ does not detect.
        return 0 if owner.nil? && core.changed?(data)

        @config.grace
      end
    end
  end
end
