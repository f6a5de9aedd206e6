# frozen_string_literal: true

require_relative "devise/cookie_links"
require_relative "devise/hooks"
require_relative "devise/remember_cookie"
require_relative "devise/remembered_devices"

module Cloakroom
  module Session
    # Lets Devise's remember cookie log in only while its device exists. Each request has one such object.
    #
    # This class handles the cookies that come in, and CookieLinks those that go out. DeviseHooks calls both. A login by
    # a remember cookie takes three steps:
    #
    # 1. Devise validates the cookie, and asks #accept_cookie?, which checks that the cookie's device still exists.
    # 2. Warden stores the user in the session object. #user_stored_by_cookie then resumes the device, or schedules an
    #    automatic login to a new session.
    # 3. CookieLinks#commit saves the session, and links the response's cookies to it.
    class RememberMe
      KEY = "cloakroom.remember_me"

      # A cookie that may log in.
      #   user          the store's name for the cookie's user, or nil if the option +user+ does not find one
      #   device        the RememberedDevices::Device of a linked cookie, or nil
      #   renew_before  the session option +renew+ from before Warden set it for this login
      AcceptedCookie = Struct.new(:cookie, :user, :device, :renew_before)

      attr_reader :links

      def initialize(state)
        @state = state
        @request = state.browser.request
        @devices = RememberedDevices.new(state.client)
        @links = CookieLinks.new(state, @devices)
        @accepted = {} # An AcceptedCookie by scope.
      end

      def inspect = "#<#{self.class}>"

      # Whether a login can be stored. If not, a cookie authenticates its user for this request only.
      def can_store_login? = @state.cookie_possible? && !@state.browser.socket?

      # The user and handle of the device whose cookie has authenticated this request, or nil.
      def device
        device = @accepted.values.filter_map(&:device).last
        [device.user, device.handle] if device
      end

      # The link of the cookie that has logged this scope in, or nil.
      def accepted_link(scope) = @accepted[scope]&.cookie&.link

      # Whether the scope's cookie, which Devise has validated for +resource+, may log in. Deletes one that has ended.
      def accept_cookie?(mapping, resource)
        cookie = RememberCookie.read(@request.cookie_jar, mapping)
        return true unless cookie # The application has its own cookie format, which the store leaves to Devise.
        return false if logged_out?

        user = DeviseHooks.user_name(@state.users, mapping, resource)
        device = @devices.find(cookie.link, user) if cookie.link
        if ended?(cookie, user, device)
          delete_ended(cookie)
          return false
        end
        accept(cookie, user, device)
        true
      end

      # Handles a user whom Warden has just stored in the session object, after Devise's "remember me" strategy.
      def user_stored_by_cookie(scope)
        accepted = @accepted[scope]
        return user_stored(scope) unless accepted
        return unless can_store_login?

        undo_warden_login(accepted)
        case classify_cookie_login(accepted)
        when :resume_device then log_in_by_resuming(accepted)
        when :automatic_login then schedule_automatic_login(accepted)
        when :this_request_only then authenticate_without_session(accepted)
        end
      end

      # Handles a user whom Warden has just stored for any other reason, such as a password. If the browser's session id
      # has timed out but its device is still remembered, the login continues that device instead of adding another.
      def user_stored(scope)
        return unless can_store_login?
        return if core.user || core.cookie_was_replaced?

        link = links.sent_link(scope)
        return unless link&.secret && @state.users.names(contents.data) == [link.owner]

        device = @devices.find(link)
        resume_device(device, link.id) if resumable?(device, link.owner)
      end

      # Handles a logout of all scopes. No cookie may log in again during this request.
      def log_out
        return if @csrf_check_failed

        @all_scopes_logged_out = true
        end_other_devices_of(links.sent_cookies)
      end

      # Handles the logout of one scope. Its device stays if the cookie of another scope is linked to it too.
      def log_out_scope(scope)
        return log_out if scope.nil?
        return if @csrf_check_failed

        leaving, staying = links.sent_cookies.partition { |cookie| cookie.scope == scope }
        staying_ids = staying.map(&:link_id)
        end_other_devices_of(leaving.reject { |cookie| staying_ids.include?(cookie.link_id) })
      end

      # Records that the request lacks its CSRF token, as when a form is sent after the session id has timed out. Devise
      # then resets the session, but the user has not asked to log out, so the remembered device stays.
      def record_failed_csrf_check
        @csrf_check_failed = true
      end

      # Devise's logout action does nothing if the session has no user, as after its id has timed out. The remembered
      # device must end all the same.
      def complete_logout
        mapping = @request.get_header("devise.mapping")
        return unless mapping && logout_action?

        if ::Devise.sign_out_all_scopes
          log_out
        else
          log_out_scope(mapping.name)
        end
      end

      private

      def core = @state.core

      def contents = @state.contents

      def logged_out? = @all_scopes_logged_out || @state.logins.owner_logged_out?

      def logout_action?
        controller = @request.controller_instance
        controller.is_a?(::Devise::SessionsController) && controller.action_name == "destroy"
      end

      # A linked cookie ends with its device. If that device is its user's own, nothing else needs checking, because a
      # revocation would have ended it. For an unlinked cookie, or a device of another scope's user, the server is
      # asked.
      def ended?(cookie, user, device)
        return true if cookie.link && device.nil?
        return false if user.nil? || user == device&.user

        @devices.revoked?(user, cookie)
      end

      # Another request logs the browser in, and gives it a new session id and a new remember cookie. This request still
      # has the old ones. If its response deleted the remember cookie, the browser would lose the new one.
      def delete_ended(cookie)
        cookie.delete unless core.cookie_was_replaced? || core.record.superseded?
      end

      def accept(cookie, user, device)
        log_in_owner_first(cookie, device.user) if device&.secret && device.user != user
        @accepted[cookie.scope] = AcceptedCookie.new(cookie, user, device, contents.options[:renew])
      end

      # Only the cookie of a device's owner can resume it. So if the browser has that cookie too, it logs in before the
      # +cookie+ of another scope, which would otherwise replace the device with a new one.
      def log_in_owner_first(cookie, owner)
        return if core.user || !can_store_login?

        siblings = links.sent_cookies.select { |other| other.scope != cookie.scope && other.link_id == cookie.link_id }
        owner_cookie = siblings.find { |other| @state.users.names(other.as_session) == [owner] }
        @request.get_header("warden").authenticate(:rememberable, scope: owner_cookie.scope) if owner_cookie
      end

      # Warden has assigned the user's key and set +renew+, which Logins would take for a password login. This leaves
      # the user in the session object, but as if she had been there from the start.
      def undo_warden_login(accepted)
        key = accepted.cookie.session_key
        @state.logins.edits.add_to_baseline(key, contents.session[key])
        contents.options[:renew] = accepted.renew_before
      end

      # Decides how an accepted cookie logs in:
      #   :resume_device      the cookie's secret gives its device a new session id
      #   :automatic_login    the user joins the request's session, or gets a new one that replaces the cookie's device
      #   :this_request_only  nothing is stored, by the rule "a replaced id starts no session"
      def classify_cookie_login(accepted)
        return :automatic_login if core.user || accepted.user.nil?
        return :this_request_only if core.cookie_was_replaced?

        resumable?(accepted.device, accepted.user) ? :resume_device : :automatic_login
      end

      def resumable?(device, user) = device&.secret && device.user == user

      def log_in_by_resuming(accepted)
        is_resumed = resume_device(accepted.device, accepted.cookie.link_id)
        if is_resumed
          @state.save
        else
          # The device has ended since #accept_cookie? found it.
          authenticate_without_session(accepted)
        end
      end

      # Continues with the device's session, and moves the request's anonymous data into it. Returns false if the device
      # has ended.
      def resume_device(device, link_id)
        Invariant.check(device.secret, "only a device with a secret is resumed")
        record = @devices.resume(device, @state.lifetime.nonzero?, @state.browser.address)
        return false unless record

        core.resume_device(record)
        contents.restore(@state.users.strip(core.data).merge(contents.data))
        links.record_own_link(link_id)
        true
      end

      # Gives the request a session of the user that counts as replaced. So the request has its user, but its saves are
      # dropped and it sets no cookie, unless it goes on to check a credential.
      def authenticate_without_session(accepted)
        record = Record.new(@state.client, Ids.generate, accepted.user)
        record.mark_replaced(accepted.device&.handle)
        core.resume_device(record)
        links.record_own_link(accepted.cookie.link_id)
      end

      def schedule_automatic_login(accepted)
        login = Logins::AutomaticLogin.new(user: accepted.user, issued: revocations_count_from(accepted),
                                           replaces_device: accepted.device&.user == accepted.user)
        @state.logins.record_automatic_login(login)
        links.record_automatic_login(accepted.cookie, accepted.user)
      end

      # A revocation after the cookie's issue refuses its login. But "log out other devices" is a revocation too, and
      # may have kept this very device. If so, this returns nil, and only revocations during this request count.
      def revocations_count_from(accepted)
        cookie = accepted.cookie
        return cookie.issued unless accepted.device && accepted.user && !core.user

        was_kept = @devices.revoked?(accepted.user, cookie)
        was_kept ? nil : cookie.issued
      end

      # Ends the devices to which +cookies+ are linked, except for the request's own, which its logout reaches anyway.
      # There are others if the session id has timed out, for example.
      def end_other_devices_of(cookies)
        cookies.filter_map(&:link).uniq.each do |link|
          @devices.end_device(link) unless links.own_link?(link)
        end
      end
    end
  end
end
