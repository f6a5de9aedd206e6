# frozen_string_literal: true

require_relative "devise/account_change"
require_relative "devise/accounts"
require_relative "devise/cookie_links"
require_relative "devise/cookie_logins"
require_relative "devise/hooks"
require_relative "devise/issued_cookies"
require_relative "devise/link_ids"
require_relative "devise/link_writer"
require_relative "devise/remember_cookie"
require_relative "devise/remembered_devices"
require_relative "devise/shared_cookies"
require_relative "devise/tab_session"
require_relative "devise/timeouts"

module Cloakroom
  module Session
    # Lets Devise's remember cookie log in only while its device exists. Each request has one such object.
    #
    # This class handles the cookies that come in, and CookieLinks those that go out. DeviseHooks calls both. A login by
    # a remember cookie takes three steps:
    #
    # 1. Devise validates the cookie, and asks #accept_cookie?, which checks that the cookie's device still exists.
    # 2. Warden stores the user in the session object. #user_stored_by_cookie then lets CookieLogins resume the device,
    #    or log in to a new session. If the server refuses that, the request goes on anonymously, and the cookie stays.
    # 3. CookieLinks#commit saves the session, and links the response's cookies to it.
    class RememberMe
      KEY = "cloakroom.remember_me"

      # A cookie that may log in.
      #   resource      the record of the cookie's user
      #   user          the store's name for that user, or nil if the option +user+ does not find one
      #   device        the RememberedDevices::Device of a linked cookie, or nil
      #   is_shared     whether the cookie is one of the SharedCookies
      #   renew_before  the session option +renew+ from before Warden set it for this login
      #   record        the session that the check of the cookie has already begun, or nil
      AcceptedCookie = Struct.new(:cookie, :resource, :user, :device, :is_shared, :renew_before, :record,
                                  keyword_init: true) do
        def inspect = "#<AcceptedCookie #{user}>"

        # Whether a new session would take the place of one that the user has.
        def replaces_device? = !is_shared && device&.user == user

        def inactive? = resource.respond_to?(:active_for_authentication?) && !resource.active_for_authentication?
      end

      attr_reader :links

      def initialize(state)
        @state = state
        @request = state.browser.request
        @devices = RememberedDevices.new(state.client)
        @shared_cookies = SharedCookies.new(state)
        @links = CookieLinks.new(state, @devices, @shared_cookies)
        @accepted = {} # An AcceptedCookie by scope.
      end

      def inspect = "#<#{self.class}>"

      # Whether a login can be stored. If not, a cookie authenticates its user for this request only.
      def can_store_login? = @state.cookie_possible? && !@state.browser.socket?

      # Whether Devise may look at the scope's cookie. After a logout, its deletion may still be deferred.
      def may_use_cookie?(scope) = !@state.browser.passive? && !@forgotten_scopes&.include?(scope)

      # Handles the forgetting of +resource+ that Devise's logout causes. It waits like the logout, so that a switch
      # loses no cookie. Yields whether +resource+ is a customer, who must stay remembered on her own devices.
      def forget_at_logout(mapping, resource)
        user = DeviseHooks.user_name(@state.users, mapping, resource)
        is_customer = !user.nil? && user == core.acting_as
        @forgotten_scopes = [*@forgotten_scopes, mapping.name]
        @state.logins.logouts.run_or_defer(user) { yield is_customer }
      end

      # The user and handle of the device whose cookie has authenticated this request, or nil.
      def device
        device = @accepted.values.filter_map(&:device).select(&:user).last
        [device.user, device.handle] if device
      end

      # Returns the value for a cookie that Devise is about to set with the options +values+. If the scope's cookie has
      # logged this request in, the new one has the same link.
      def issue_cookie(scope, values)
        links.record_issued(scope, values[:expires])
        accepted = @accepted[scope]
        return values[:value] if accepted.nil? || accepted.is_shared || accepted.cookie.link.nil?

        cookie = RememberCookie.new(@request.cookie_jar, accepted.cookie.mapping, values[:value])
        cookie.expires = values[:expires]
        cookie.value_with(accepted.cookie.link)
      end

      # Whether the scope's cookie, which Devise has validated for +resource+, may log in. Deletes one that has ended.
      # +will_store+ is false if Warden keeps the user for this request only.
      def accept_cookie?(mapping, resource, will_store:)
        cookie = RememberCookie.read(@request.cookie_jar, mapping)
        return true unless cookie # The application has its own cookie format, which the store leaves to Devise.
        return false if logged_out?

        candidate = look_up(cookie, resource)
        if ended?(candidate, will_store)
          links.delete_ended(cookie)
          return false
        end
        accept(candidate)
        true
      rescue Redis::CommandError => e
        raise unless Connection.refusal?(e)

        record_refusal(e)
        false
      end

      # Handles a user whom Warden has just stored in the session object, after Devise's "remember me" strategy.
      def user_stored_by_cookie(scope)
        accepted = @accepted[scope]
        return user_stored(scope) unless accepted
        return unless can_store_login?

        begin
          cookie_logins.log_in(accepted)
        rescue Redis::CommandError => e
          raise unless Connection.refusal?(e)

          record_refusal(e)
          withdraw_login(accepted.cookie)
        end
      end

      # Handles a user whom Warden has just stored for any other reason, such as a password. If the browser's session id
      # has timed out but its device is still remembered, the login continues that device instead of adding another.
      def user_stored(scope)
        return unless can_store_login?
        return if core.user || core.cookie_was_replaced?

        cookie = links.sent_cookie(scope)
        link = cookie&.link
        return unless link&.secret && @state.users.names(contents.data) == [link.owner]

        cookie_logins.continue_device(link) unless @shared_cookies.shared?(cookie)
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

      # Ends the secrets of the cookies that Devise has rejected, or that the application has deleted. Their device
      # would otherwise stay in its user's list, although it cannot come back.
      def unlink_deleted_cookies
        return unless any_cookie_deleted?

        kept, deleted = links.sent_cookies.select(&:link).partition(&:in_jar?)
        deleted.each { |cookie| unlink_deleted(cookie, kept) }
      end

      private

      def core = @state.core

      def contents = @state.contents

      def warden = @request.get_header("warden")

      def cookie_logins = CookieLogins.new(@state, @devices, links)

      def logged_out? = @all_scopes_logged_out || @state.logins.owner_logged_out?

      def logout_action?
        controller = @request.controller_instance
        controller.is_a?(::Devise::SessionsController) && controller.action_name == "destroy"
      end

      def any_cookie_deleted?
        @request.have_cookie_jar? && @request.cookies.any? { |name, _| !@request.cookie_jar.key?(name) }
      end

      # The secret stays if one of the +kept+ cookies, which are those of other scopes, can still log in with it.
      def unlink_deleted(cookie, kept)
        if links.own_link?(cookie.link)
          links.record_deleted(cookie.scope)
          contents.data # Rack commits only a session that is loaded.
        end
        is_needed = kept.any? { |other| other.link.secret == cookie.link.secret && other.valid? }
        @devices.end_secret(cookie.link) unless is_needed
      rescue Redis::BaseError => e
        @state.browser.warn("the device of a deleted remember cookie stays: #{e.message}")
      end

      # Returns the AcceptedCookie that +cookie+ would be.
      def look_up(cookie, resource)
        user = DeviseHooks.user_name(@state.users, cookie.mapping, resource)
        found = AcceptedCookie.new(cookie: cookie, resource: resource, user: user)
        found.is_shared = @shared_cookies.shared?(cookie)
        return found unless cookie.link

        found.device = found.is_shared ? @devices.find_shared(cookie.link) : @devices.find(cookie.link, user)
        found
      end

      # A linked cookie ends with its device. If that device is its user's own, nothing else needs checking, because a
      # revocation would have ended it. For an unlinked cookie, or a device of another scope's user, the server is
      # asked.
      def ended?(candidate, will_store)
        cookie = candidate.cookie
        return true if cookie.expired?
        return true if cookie.link && candidate.device.nil?
        return false if candidate.user.nil? || candidate.user == candidate.device&.user

        cookie_logins.revoked?(candidate, will_store: will_store)
      end

      def accept(accepted)
        cookie = accepted.cookie
        device = accepted.device
        log_in_owner_first(cookie, device.user) if device&.secret && device.user != accepted.user
        links.record_live_link(cookie.link_id) if device
        accepted.renew_before = contents.options[:renew]
        @accepted[cookie.scope] = accepted
      end

      # Only the cookie of a device's owner can resume it. So if the browser has that cookie too, it logs in before the
      # +cookie+ of another scope, which would otherwise replace the device with a new one.
      def log_in_owner_first(cookie, owner)
        return if core.user || !can_store_login?

        siblings = links.sent_cookies.select { |other| other.scope != cookie.scope && other.link_id == cookie.link_id }
        owner_cookie = siblings.find { |other| @state.users.names(other.as_session) == [owner] }
        return unless owner_cookie

        warden.authenticate(:rememberable, scope: owner_cookie.scope)
        raise @refusal if @refusal # The device must wait until its owner's cookie can resume it.
      end

      def record_refusal(error)
        @refusal = error
        links.record_left_anonymous
        @state.browser.warn("a login by a remember cookie was refused: #{error.message}")
      end

      # Makes the request anonymous again, and leaves the browser the cookie with which it arrived.
      def withdraw_login(cookie)
        @accepted.delete(cookie.scope)
        contents.restore(contents.data.except(cookie.session_key))
        contents.forget_users
        warden.winning_strategy.withdraw_success
        links.cancel_issued(cookie)
      end

      # Ends the devices to which +cookies+ are linked, except for the request's own, which its logout reaches anyway.
      # There are others if the session id has timed out, for example. A shared cookie leaves another host's session.
      def end_other_devices_of(cookies)
        links.record_left_anonymous if cookies.any?
        cookies.select(&:link).uniq(&:link).each do |cookie|
          next if links.own_link?(cookie.link)
          next @devices.end_secret(cookie.link) if @shared_cookies.shared?(cookie)

          outcome = @devices.end_device(cookie.link)
          links.record_live_link(cookie.link_id) if outcome == :ended
        end
      end
    end
  end
end
