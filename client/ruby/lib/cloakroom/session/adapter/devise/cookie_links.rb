# frozen_string_literal: true

module Cloakroom
  module Session
    # Links the remember cookies of a response to the session that it commits, so that they end with that device. The
    # cookies of all scopes share one RememberCookie::Link.
    #
    # While the application runs, the +record_+ methods only collect what has happened to the cookies. #commit then
    # saves the session and acts on it.
    class CookieLinks
      # For how many seconds a session's requests get the cookies of a reply that the browser has dropped.
      RESEND_FOR = 10

      def initialize(state, devices, shared_cookies)
        @state = state
        @devices = devices
        @shared_cookies = shared_cookies
        @request = state.browser.request
        @own_link_ids = []     # The link ids of the devices that this request has resumed or logged in to.
        @automatic_logins = {} # The cookies that have logged in without resuming a device, each with its user.
        @issued = IssuedCookies.new(state, shared_cookies, self)
      end

      # The cookies with which the request arrived.
      def sent_cookies
        @sent_cookies ||= RememberCookie.all(ActionDispatch::Cookies::CookieJar.build(@request, @request.cookies))
      end

      # Whether neither the request nor its response has a remember cookie, which leaves #commit nothing to link.
      def none? = !(@issued.any? || sent_cookies.any? || current_cookies.any?)

      def sent_cookie(scope) = sent_cookies.find { |cookie| cookie.scope == scope }

      # Whether +link+ leads to the request's own device.
      def own_link?(link) = [core.loaded_link_id, *@own_link_ids].include?(link.id)

      def record_own_link(link_id)
        @own_link_ids << link_id
      end

      # Records that a device existed when the request began, even if the request ends it.
      def record_live_link(link_id)
        @live_link_ids = [*@live_link_ids, link_id]
      end

      def record_automatic_login(cookie, user)
        @automatic_logins[cookie] = user
      end

      # Records that Devise has written the scope's cookie.
      def record_issued(scope, expires)
        @issued.record(scope, expires)
        @state.activity.record_change
      end

      # Puts +cookie+ back, if Devise has extended it for a login that was then refused.
      def cancel_issued(cookie) = @issued.cancel(cookie)

      # Records that the scope's cookie was deleted. If it was linked, its copies must end too.
      def record_deleted(scope)
        @linked_cookie_deleted = true if sent_cookie(scope)&.link
        @state.activity.record_change
      end

      # Records that a remembered browser has logged out, or that its login was refused.
      def record_left_anonymous
        @left_anonymous = true
      end

      # Records the id of a device that the request has resumed, but whose data the server has refused.
      def record_resumed_without_room(token)
        @token_without_room = token
      end

      # Deletes a cookie whose device has ended, so that later requests need not look it up again.
      def delete_ended(cookie)
        cookie.delete unless may_have_newer_cookie?(cookie) || @shared_cookies.may_be_linked_elsewhere?(cookie)
      end

      # Saves the session with the block, which returns whether it has done so, and then updates the cookies.
      #
      # If the block raises, no cookie needs discarding. The error also passes through ActionDispatch::Cookies, which
      # then adds none of the request's cookies to the error page.
      def commit(&block)
        owner = prepare_commit
        is_saved = save(owner, &block) if may_save?
        if is_saved && id_is_current?
          @issued.delete_those_of_withdrawn_logins if logins.withdrawn?
          update_links if core.user
        else
          @issued.discard_unlinked
          replace_secret_without_session if @token_without_room && revocation?
        end
      end

      private

      def core = @state.core

      def logins = @state.logins

      def session = @state.contents.session

      def id_is_current? = !core.record.superseded? && !core.record.id_unusable?

      def link_ids = LinkIds.new(@state)

      def writer = LinkWriter.new(@state, @devices, @shared_cookies, self)

      def current_cookies = @issued.current_cookies

      # Returns the session's next owner, or nil.
      def prepare_commit
        owner = logins.schedule
        @roles = logins.roles
        if @roles
          @issued.revert
        elsif owner
          @cause = classify_commit
        end
        owner
      end

      # Returns why the copies of the browser's earlier cookies must end, or nil:
      #   :credential_login  a user has logged in with a credential, such as a password
      #   :revocation        a user has ended her other devices, or has changed her password without checking one
      def classify_commit
        return :credential_login if logins.credential_login?

        :revocation if logins.own_user_revoked? || (core.new_id? && logins.user_key_changed?)
      end

      def credential_login? = @cause == :credential_login

      def revocation? = @cause == :revocation

      # If the server is full, a remember cookie causes no error page. So a refused automatic login is dropped, and so
      # are the anonymous data that follow it or a logout, such as Devise's flash message.
      def save(owner)
        yield
      rescue Redis::CommandError => e
        writer.end_own_secrets if revocation? && Connection.refusal?(e)
        is_optional = owner ? @automatic_logins.any? && core.new_id? && !logins.login_made? : @left_anonymous
        raise unless is_optional && Connection.refusal?(e)

        @state.browser.warn("the changes of a request were dropped: #{e.message}")
        false
      end

      # Ends the copies of the cookies that have logged in for this request only. Their link id stays.
      def replace_secret_without_session
        cookies = current_cookies.select { |cookie| writer.own_secrets.include?(cookie.link&.secret) }
        link = writer.replace_secret_only(@token_without_room, cookies) if cookies.any?
        write_cookies(cookies, link) if link
      end

      # Another request logs the browser in, or ends its other devices, and so gives it a new remember cookie. This
      # request still has the old one. If its response deleted that, the browser would lose the new one.
      def may_have_newer_cookie?(cookie)
        return true if core.cookie_was_replaced? || core.record.superseded?
        return false if @cause || cookie.link.nil?
        return @devices.relinked?(cookie.link) if core.link_id.nil?

        cookie.link_id != core.link_id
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

      # Errors are only logged, because the session's new cookie must still be sent. A later request links the cookies.
      def update_links
        record_own_link(core.link_id)
        cookies = keep_usable_cookies
        relink(cookies) if needs_relinking?(cookies)
      rescue NoSession
        @issued.discard_unlinked
      rescue Redis::BaseError => e
        @state.browser.warn("a remember cookie is not tied to its device yet: #{e.message}")
      end

      # Returns the cookies that are to log this device in, and deals with the others.
      def keep_usable_cookies
        usable = []
        current_cookies.each do |cookie|
          case classify_cookie(cookie)
          when :usable then usable << cookie
          when :ended then delete_ended(cookie)
          when :shared then keep_shared(cookie)
          end
        end
        usable
      end

      # Returns :usable, :ended, :shared, or :unrelated for a cookie that has nothing to do with this session.
      def classify_cookie(cookie)
        return :shared if @shared_cookies.shared?(cookie)
        return :unrelated unless logged_in?(cookie) || linked_to_this_browser?(cookie)
        return :ended if device_ended?(cookie)
        return :ended if @cause && !survives_login?(cookie)

        :usable
      end

      # Whether the cookie's user is logged in here. A customer is not.
      def logged_in?(cookie)
        cookie.logged_in?(session) && !(@roles && @state.users.names(cookie.as_session) == [@roles.customer])
      end

      # A shared cookie must outlive the request's own revocation, and the end of its link to the request's own device.
      def keep_shared(cookie)
        is_own = cookie.link && own_link?(cookie.link)
        is_at_risk = logins.own_user_revoked? || (is_own && ends_earlier_cookies?)
        return unless is_at_risk && cookie.logged_in?(session) && cookie.valid?
        return unless cookie.link.nil? || is_own || was_live?(cookie)

        cookie.reissue
        @state.response.mark_private
      end

      # Whether the cookie is linked to the request's device, or to one that an automatic login is replacing.
      def linked_to_this_browser?(cookie)
        return false unless cookie.link

        own_link?(cookie.link) || @automatic_logins.keys.map(&:link_id).include?(cookie.link_id)
      end

      def was_live?(cookie) = @live_link_ids&.include?(cookie.link_id)

      def device_ended?(cookie)
        return false if cookie.link.nil? || linked_to_this_browser?(cookie)
        # The application calls +reset_session+, which ends the cookie's device, and then logs the same user in.
        return false if credential_login? && was_live?(cookie)
        return false if missed_new_link?(cookie)

        @devices.find(cookie.link).nil?
      end

      # A form that ends the other devices is sent twice, and the browser drops the reply with the new link. Only a
      # request under the same session id gets that link again, and only for a few seconds.
      def missed_new_link?(cookie)
        is_recent = Time.now.to_i - core.linked_since <= RESEND_FOR
        is_recent && core.link_id == link_ids.after(cookie.link_id) && cookie.valid?
      end

      # Another user's login in the cookie's scope ends the cookie, and so does a password change.
      def survives_login?(cookie)
        scope_has_other_user = !cookie.logged_in?(session) && session[cookie.session_key]
        !scope_has_other_user && cookie.valid?
      end

      # Whether all copies of the earlier cookies must end. The device then gets a new link id and a new secret.
      def ends_earlier_cookies? = @cause || @linked_cookie_deleted

      def needs_relinking?(cookies)
        return true if ends_earlier_cookies? || @issued.any?

        cookies.any? { |cookie| cookie.link.nil? || cookie.link_id != core.link_id }
      end

      # Makes +cookies+ the only ones that log this device in.
      def relink(cookies)
        link = replaces_secret?(cookies) ? writer.replace_link(cookies) : make_link(cookies)
        write_cookies(cookies, link)
        end_devices_of_other_tabs(link) if link && @automatic_logins.any?
        end_previous_devices(link, cookies)
      end

      # Returns the Link for +cookies+, or nil if there are none.
      def make_link(cookies)
        link_id = choose_link_id if cookies.any?
        writer.unlink_cookie if must_unlink?(cookies)
        writer.link_cookie(cookies, link_id) if cookies.any?
      end

      def replaces_secret?(cookies)
        revocation? && cookies.any? && writer.sent_secret(core.link_id) && !core.cookie_was_replaced?
      end

      # For a few seconds, the server gives one session id the same secret again, unless that secret is ended first. A
      # login has a new id, so it unlinks only if no cookie remains. Even then, a duplicate login with "remember me" may
      # have linked this very id, and the browser may get that cookie.
      def must_unlink?(cookies)
        return cookies.empty? || ends_earlier_cookies? unless credential_login?

        cookies.empty? && core.link_id != link_ids.after(nil)
      end

      # Sets the cookies that do not have +link+ yet. By the rule "shared caches get no cookie", a response is private
      # if this method or Devise has set one.
      def write_cookies(cookies, link)
        changed = cookies.reject { |cookie| cookie.link == link }
        changed.each { |cookie| cookie.write(link) }
        @state.response.mark_private if changed.any? || @issued.any?
      end

      def choose_link_id
        return link_ids.after(nil) if credential_login?
        return link_ids.after(core.link_id) if ends_earlier_cookies?
        return core.link_id if core.link_id

        cookie = @automatic_logins.keys.first || own_unlinked_cookie
        cookie ? link_ids.for_automatic_login(cookie) : link_ids.after(nil)
      end

      def own_unlinked_cookie = sent_cookies.find { |cookie| cookie.link.nil? && logged_in?(cookie) }

      # A browser restores several tabs, and each logs in with the same cookie, which cannot resume a device. Tabs that
      # share no TabSession store sessions with the same link id. Only the most recently used one stays.
      def end_devices_of_other_tabs(link)
        @devices.end_by_link_id(link.owner, link.id, Client::REPLACED_BY_LOGIN, keep: 1)
      end

      # Ends the devices to which the browser's cookies were linked before. +link+ is their new link, or nil.
      def end_previous_devices(link, cookies)
        cookies += cookies_replaced_by_login if credential_login?
        previous_links = (cookies + @automatic_logins.keys).filter_map(&:link).uniq
        previous_links.each do |previous|
          next if own_link?(previous) || previous.same_device?(link)

          @devices.end_device(previous, Client::REPLACED_BY_LOGIN)
        end
      end

      # The cookies with which the request arrived, and whose scope has a user now.
      def cookies_replaced_by_login
        sent_cookies.select { |cookie| session[cookie.session_key] && !@shared_cookies.shared?(cookie) }
      end
    end
  end
end
