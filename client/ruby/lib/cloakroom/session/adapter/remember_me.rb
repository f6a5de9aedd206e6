# frozen_string_literal: true

require_relative "devise/hooks"
require_relative "devise/remember_cookie"
require_relative "devise/remembered_devices"
require_relative "devise/ties"

module Cloakroom
  module Session
    # Lets a Devise "remember me" cookie log in only while its device exists, for one request.
    #
    # A cookie with a secret resumes its device. Any other logs in to a new session, which then replaces the device: it
    # has no secret yet, or its session belongs to the user of another scope.
    class RememberMe
      KEY = "cloakroom.remember_me"

      # An accepted cookie. +device+ is nil if it is untied, and +renew+ is the session option from before its login.
      Admission = Struct.new(:cookie, :user, :device, :renew)

      attr_reader :ties

      def initialize(exchange)
        @exchange = exchange
        @request = exchange.browser.request
        @devices = RememberedDevices.new(exchange.client)
        @ties = Ties.new(exchange, @devices)
        @admitted = {}
      end

      def inspect = "#<#{self.class}>"

      def storable? = @exchange.cookie_possible? && !@exchange.browser.socket?

      # The user and handle of the device whose cookie has authenticated this request, or nil.
      def device = @admitted.values.filter_map(&:device).last&.then { |found| [found.user, found.handle] }

      # Whether the store allows a login with the scope's cookie, which Devise has validated. Deletes an ended cookie.
      def admit(mapping, resource)
        cookie = RememberCookie.read(@request.cookie_jar, mapping) or return true
        return false if logged_out?

        user = DeviseHooks.user_name(@exchange.users, mapping, resource)
        device = @devices.find(cookie.tie, user) if cookie.tie
        return refuse(cookie) if ended?(cookie, user, device)

        log_in_owner(cookie, device.user) if device&.secret && device.user != user
        @admitted[cookie.scope] = Admission.new(cookie, user, device, contents.options[:renew])
        true
      end

      # The tie of the cookie that has logged this scope in, or nil.
      def admitted_tie(scope) = @admitted[scope]&.cookie&.tie

      # Handles a user that Warden has just stored in the session, by a "remember me" cookie or by any other means.
      def stored(scope, by_cookie:)
        return unless storable?
        return restore(@admitted[scope]) if by_cookie && @admitted.key?(scope)

        continue_device(scope) unless core.user || core.cookie_was_replaced?
      end

      # Ends the remembered devices that the request's session does not reach, as when its id has timed out. With
      # +scope+, a device stays if the cookie of another scope is tied to it too.
      def log_out(scope = nil)
        return if @unverified

        @reset = true unless scope
        leaving, staying = ties.sent.select(&:tie).partition { |cookie| [nil, cookie.scope].include?(scope) }
        leaving.map(&:tie).uniq.each do |tie|
          @devices.forget(tie) unless ties.own?(tie) || staying.any? { |cookie| cookie.mark == tie.mark }
        end
      end

      # Notes that the request lacks its CSRF token, as after the id has timed out. Its reset is then no logout.
      def unverified = @unverified = true

      # Devise's logout action does nothing if the session has no user. The device must end all the same.
      def complete_logout
        mapping = @request.get_header("devise.mapping") or return
        controller = @request.controller_instance
        return unless controller.is_a?(::Devise::SessionsController) && controller.action_name == "destroy"

        log_out((mapping.name unless ::Devise.sign_out_all_scopes))
      end

      private

      def core = @exchange.core

      def contents = @exchange.contents

      def logged_out? = @reset || @exchange.logins.owner_logged_out?

      def ended?(cookie, user, device)
        return true if cookie.tie && !device

        user && user != device&.user && @devices.revoked?(user, cookie)
      end

      # A request with an outdated id must not delete the cookie that the browser has got with its new id.
      def refuse(cookie)
        cookie.delete unless core.cookie_was_replaced? || core.record.superseded?
        false
      end

      # Lets the cookie of the device's owner log in first, so that the device is resumed instead of replaced.
      def log_in_owner(cookie, owner)
        return if core.user || !storable?

        other = ties.sent.find do |each|
          each.scope != cookie.scope && each.mark == cookie.mark && @exchange.users.names(each.as_session) == [owner]
        end
        @request.get_header("warden").authenticate(:rememberable, scope: other.scope) if other
      end

      # Warden has stored the user as for a password login. This takes that back, and restores the earlier login.
      def restore(admission)
        key = admission.cookie.session_key
        @exchange.logins.edits.add_to_baseline(key, contents.session[key])
        contents.options[:renew] = admission.renew
        core.user || !admission.user ? add(admission) : start_session(admission)
      end

      def start_session(admission)
        return strand(admission) if core.cookie_was_replaced?
        return add(admission) unless resumable?(admission.device, admission.user)

        is_resumed = resume(admission.device, admission.cookie.mark)
        is_resumed ? @exchange.save : strand(admission)
      end

      def resumable?(device, user) = device&.secret && device.user == user

      # Goes on with the device's session, and returns whether it still exists. The visitor's data move into it.
      def resume(device, mark)
        found = @devices.resume(device, @exchange.lifetime.nonzero?, @exchange.browser.address) or return false
        core.resume_device(found)
        contents.restore(@exchange.users.strip(core.data).merge(contents.data))
        ties.own(mark)
        true
      end

      # Authenticates the user for this request only. Nothing is stored unless the request checks a credential.
      def strand(admission)
        core.resume_device(Record.new(@exchange.client, Ids.generate, admission.user).tap { _1.mark_replaced(admission.device&.handle) })
        ties.own(admission.cookie.mark)
      end

      # Schedules the login of a cookie that resumes no session.
      def add(admission)
        cookie, user, device = admission.to_a
        # "Log out other devices" may have spared the device, and its login then counts from this request.
        spared = device && !core.user && user && @devices.revoked?(user, cookie)
        @exchange.logins.record_automatic_login(Logins::AutomaticLogin.new(user: user, issued: (cookie.issued unless spared), replaces_device: device&.user == user))
        ties.admitted(cookie, user)
      end

      # Lets a password login continue the browser's remembered device, whose session id is gone.
      def continue_device(scope)
        tie = ties.sent.find { |cookie| cookie.scope == scope }&.tie
        return unless tie&.secret && @exchange.users.names(contents.data) == [tie.owner]

        device = @devices.find(tie)
        resume(device, tie.mark) if resumable?(device, tie.owner)
      end
    end
  end
end
