# frozen_string_literal: true

module Cloakroom
  module Session
    # Links the remember cookies of a response to the session that it commits, so that they end with that device. The
    # cookies of all scopes share one RememberCookie::Link.
    #
    # While the application runs, the +record_+ methods only collect what has happened to the cookies. #commit then
    # saves the session and acts on it.
    class CookieLinks
      def initialize(state, devices)
        @state = state
        @devices = devices
        @request = state.browser.request
        @own_link_ids = []     # The link ids of the devices that this request has resumed or logged in to.
        @automatic_logins = {} # The cookies that have logged in without resuming a device, each with its user.
        @issued_scopes = []    # The scopes whose cookie Devise has written in this request.
      end

      # The cookies with which the request arrived.
      def sent_cookies
        @sent_cookies ||= RememberCookie.all(ActionDispatch::Cookies::CookieJar.build(@request, @request.cookies))
      end

      # The link with which the scope's cookie arrived, or nil.
      def sent_link(scope) = sent_cookies.find { |cookie| cookie.scope == scope }&.link

      # Whether +link+ leads to the request's own device.
      def own_link?(link) = [core.loaded_link_id, *@own_link_ids].include?(link.id)

      def record_own_link(link_id)
        @own_link_ids << link_id
      end

      def record_automatic_login(cookie, user)
        @automatic_logins[cookie] = user
      end

      # Records that Devise has written the scope's cookie.
      def record_issued(scope)
        @issued_scopes << scope
      end

      # Records that Devise has deleted the scope's cookie. If it was linked, its copies must end too.
      def record_deleted(scope)
        @linked_cookie_deleted = true if sent_link(scope)
      end

      # Saves the session with the block, which returns whether it has done so, and then updates the cookies.
      #
      # If the block raises, no cookie needs discarding. The error also passes through ActionDispatch::Cookies, which
      # then adds none of the request's cookies to the error page.
      def commit
        owner = logins.schedule
        @credential_login = owner && logins.credential_login?
        is_saved = yield if may_save?
        if is_saved && id_is_current?
          delete_cookies_of_withdrawn_logins if logins.withdrawn?
          update_links if core.user
        else
          discard_new_cookies
        end
      end

      private

      def core = @state.core

      def logins = @state.logins

      def session = @state.contents.session

      def id_is_current? = !core.record.superseded? && !core.record.id_unusable?

      # Whether the request that is being committed has logged a user in with a credential, such as a password.
      def credential_login? = @credential_login

      # The cookies that the browser will have after this response.
      def current_cookies = RememberCookie.all(@request.cookie_jar)

      # The cookies that Devise has written in this request, and that have no link yet.
      def new_cookies
        return [] if @issued_scopes.empty?

        current_cookies.select { |cookie| @issued_scopes.include?(cookie.scope) && !cookie.link }
      end

      # A cookie logs in, the user ends its device from elsewhere, and only then does this request commit. Storing the
      # automatic login would bring the device back, against the rule "what has ended stays ended".
      def may_save?
        credential_login? || @automatic_logins.none? { |cookie, user| device_ended_meanwhile?(cookie, user) }
      end

      # A device that this request has ended itself does not count.
      def device_ended_meanwhile?(cookie, user)
        return false unless cookie.link && cookie.logged_in?(session)
        return false if logins.credentials.own_revocation?(user)

        @devices.find(cookie.link, user).nil?
      end

      # The server has refused a login, and the application has rescued that. The login's cookie must not be sent.
      def delete_cookies_of_withdrawn_logins
        new_cookies.reject { |cookie| cookie.logged_in?(session) }.each(&:delete)
      end

      # Without a stored session, a new cookie cannot be linked, and no device would ever end it. So it keeps the link
      # with which its scope's cookie arrived, or else is deleted.
      def discard_new_cookies
        new_cookies.each do |cookie|
          link = sent_link(cookie.scope)
          if link && cookie.logged_in?(session)
            cookie.write(link)
          else
            cookie.delete
          end
        end
      end

      # Errors are only logged, because the session's new cookie must still be sent. A later request links the cookies.
      def update_links
        record_own_link(core.link_id)
        cookies = keep_usable_cookies
        relink(cookies) if needs_relinking?(cookies)
      rescue Gone
        discard_new_cookies
      rescue Redis::BaseError => e
        @state.browser.warn("a remember cookie is not tied to its device yet: #{e.message}")
      end

      # Returns the cookies that are to log this device in. Deletes those that no longer can, so that later requests
      # need not look them up again. A late request deletes none, because the browser may have newer ones.
      def keep_usable_cookies
        usable = []
        current_cookies.each do |cookie|
          case classify_cookie(cookie)
          when :usable then usable << cookie
          when :ended then cookie.delete unless core.cookie_was_replaced?
          end
        end
        usable
      end

      # Returns :usable, :ended, or :unrelated for a cookie that has nothing to do with this session.
      def classify_cookie(cookie)
        return :unrelated unless cookie.logged_in?(session) || linked_to_this_browser?(cookie)
        return :ended if device_ended?(cookie)
        return :ended if credential_login? && !survives_login?(cookie)

        :usable
      end

      # Whether the cookie is linked to the request's device, or to one that an automatic login is replacing.
      def linked_to_this_browser?(cookie)
        return false unless cookie.link

        own_link?(cookie.link) || @automatic_logins.keys.map(&:link_id).include?(cookie.link_id)
      end

      def device_ended?(cookie)
        return false if cookie.link.nil? || linked_to_this_browser?(cookie)

        @devices.find(cookie.link).nil?
      end

      # Another user's login in the cookie's scope ends the cookie, and so does a password change.
      def survives_login?(cookie)
        scope_has_other_user = !cookie.logged_in?(session) && session[cookie.session_key]
        !scope_has_other_user && cookie.valid?
      end

      # Whether all copies of the earlier cookies must end. The device then gets a new link id and a new secret.
      def ends_earlier_cookies? = credential_login? || @linked_cookie_deleted

      def needs_relinking?(cookies)
        return true if ends_earlier_cookies? || @issued_scopes.any?

        cookies.any? { |cookie| cookie.link.nil? || cookie.link_id != core.link_id }
      end

      # Makes +cookies+ the only ones that log this device in.
      def relink(cookies)
        unlink_cookie if cookies.empty? || @linked_cookie_deleted
        link = link_cookie(cookies) if cookies.any?
        write_cookies(cookies, link)
        end_devices_of_other_tabs(link) if link && @automatic_logins.any?
        end_previous_devices(link, cookies)
      end

      # Sets the cookies that do not have +link+ yet. By the rule "shared caches get no cookie", a response is private
      # if this method or Devise has set one.
      def write_cookies(cookies, link)
        changed = cookies.reject { |cookie| cookie.link == link }
        changed.each { |cookie| cookie.write(link) }
        @state.response.mark_private if changed.any? || @issued_scopes.any?
      end

      # Ends the device's secret, and with it all cookies that are linked to the device.
      def unlink_cookie
        return if core.link_id.nil? || core.cookie_was_replaced?

        @devices.secrets.remember(core.record.token, 0)
        core.store_link(LinkMeta::UNLINKED)
      end

      # Gives the session a secret and a link id for as long as +cookies+ last, and returns the Link for them. If the
      # link id stays, so does the secret with which the cookies arrived.
      def link_cookie(cookies)
        Invariant.check(core.user, "cookies are linked only to a user's session")
        link_id = choose_link_id
        secret = @devices.secrets.remember(core.record.token, cookies.map(&:seconds_left).max, sent_secret(link_id))
        core.store_link(LinkMeta.dump(link_id, cookies.map(&:period).max, secret))
        RememberCookie::Link.new(core.user, link_id, secret)
      end

      def sent_secret(link_id) = sent_cookies.find { |cookie| cookie.link_id == link_id }&.link&.secret

      def choose_link_id
        return new_link_id if ends_earlier_cookies?

        core.link_id || link_id_of_automatic_login || new_link_id
      end

      # Tabs that log in with the same cookie choose the same link id, even if that cookie is not linked yet.
      def link_id_of_automatic_login
        cookie = @automatic_logins.keys.first
        cookie && (cookie.link_id || cookie.fingerprint)
      end

      # Duplicate logins have the same session id, and so choose the same link id. When a cookie is deleted, the session
      # id may stay, so the previous link id is mixed in to get a different one.
      def new_link_id
        previous = core.loaded_link_id if @linked_cookie_deleted
        Digest::SHA256.hexdigest("mark #{core.record.token} #{previous}")[0, 32]
      end

      # A browser restores several tabs, and each logs in with the same cookie, which cannot resume a device. Each tab
      # stores a session with the same link id. Only the most recently used one stays, so the browser is one device.
      def end_devices_of_other_tabs(link) = @devices.end_by_link_id(link.owner, link.id, keep: 1)

      # Ends the devices to which the browser's cookies were linked before. +link+ is their new link, or nil.
      def end_previous_devices(link, cookies)
        cookies += cookies_replaced_by_login if credential_login?
        previous_links = (cookies + @automatic_logins.keys).filter_map(&:link).uniq
        previous_links.each do |previous|
          @devices.end_device(previous) unless own_link?(previous) || previous.same_device?(link)
        end
      end

      # The cookies with which the request arrived, and whose scope has a user now.
      def cookies_replaced_by_login = sent_cookies.select { |cookie| session[cookie.session_key] }
    end
  end
end
