# frozen_string_literal: true

module Cloakroom
  module Session
    # Ties the "remember me" cookies of a response to the session that it commits. All scopes share one secret.
    class Ties
      def initialize(exchange, devices)
        @exchange = exchange
        @devices = devices
        @request = exchange.browser.request
        @marks = []    # The marks of the devices that this request has resumed or logged in to.
        @admitted = {} # The users of the cookies that have logged in without resuming a device.
        @issued = []   # The scopes whose cookie Devise has written.
      end

      # The cookies that the request has come with.
      def sent = @sent ||= RememberCookie.all(ActionDispatch::Cookies::CookieJar.build(@request, @request.cookies))

      def own(mark) = @marks << mark

      # Whether the tie is to the request's own device.
      def own?(tie) = [core.loaded_link_id, *@marks].include?(tie.mark)

      def admitted(cookie, user) = @admitted[cookie] = user

      def issued(scope) = @issued << scope

      # Notes that Devise has deleted the scope's cookie. Its copies must end too.
      def forgotten(scope) = @forgotten ||= sent.any? { |cookie| cookie.scope == scope && cookie.tie }

      # The block saves the session, and returns whether it did.
      def commit
        owner = logins.schedule
        authenticated = owner && logins.credential_login?
        saved = (yield if authenticated || devices_alive?)
        return drop_issued unless saved && current?

        newly_issued.reject { |cookie| logged_in?(cookie) }.each(&:delete) if logins.withdrawn?
        tie_cookies(authenticated) if core.user
      end

      private

      def core = @exchange.core

      def logins = @exchange.logins

      def current? = !core.record.superseded? && !core.record.id_unusable?

      def cookies = RememberCookie.all(@request.cookie_jar)

      def logged_in?(cookie) = cookie.logged_in?(@exchange.contents.session)

      # Whether the devices of the admitted cookies have outlasted the request, unless it has ended them itself.
      def devices_alive?
        @admitted.all? do |cookie, user|
          !cookie.tie || !logged_in?(cookie) || logins.credentials.own_revocation?(user) || @devices.find(cookie.tie, user)
        end
      end

      def newly_issued = @issued.empty? ? [] : cookies.select { |cookie| @issued.include?(cookie.scope) && !cookie.tie }

      # No device would end a new cookie that cannot be tied. So it keeps the tie of its predecessor, or is deleted.
      def drop_issued
        newly_issued.each do |cookie|
          earlier = sent.find { |each| each.scope == cookie.scope }&.tie
          earlier && logged_in?(cookie) ? cookie.write(earlier) : cookie.delete
        end
      end

      # Errors are only logged, because the session's new cookie must still be sent. A later request ties the cookies.
      def tie_cookies(authenticated)
        own(core.link_id)
        wanted = cookies.select { |cookie| belongs?(cookie, authenticated) }
        is_due = authenticated || @forgotten || @issued.any? || wanted.any? { |cookie| moved?(cookie) }
        retie(wanted, authenticated) if is_due
      rescue Gone
        drop_issued
      rescue Redis::BaseError => e
        @exchange.browser.warn("a remember cookie is not tied to its device yet: #{e.message}")
      end

      def retie(wanted, authenticated)
        untie if wanted.empty? || @forgotten
        tie = remember(wanted, authenticated || @forgotten) if wanted.any?
        write(wanted.reject { |cookie| cookie.tie == tie }, tie)
        end_predecessors(tie, authenticated ? wanted + replaced_cookies : wanted)
      end

      def write(cookies, tie)
        cookies.each { |cookie| cookie.write(tie) }
        @exchange.response.mark_private if cookies.any? || @issued.any?
      end

      def moved?(cookie) = cookie.tie.nil? || cookie.mark != core.link_id

      # Whether the cookie is to log this device in. Deletes one that can no longer do so, to avoid repeated lookups.
      def belongs?(cookie, authenticated)
        return false unless logged_in?(cookie) || known?(cookie)

        usable = alive?(cookie) && (!authenticated || survives_login?(cookie))
        cookie.delete unless usable || core.cookie_was_replaced?
        usable
      end

      # Whether the cookie is tied to this device, or to one that a cookie's login replaces.
      def known?(cookie) = cookie.tie && (own?(cookie.tie) || @admitted.keys.any? { |each| each.mark == cookie.mark })

      def alive?(cookie) = cookie.tie.nil? || known?(cookie) || @devices.find(cookie.tie)

      # A password change ends the cookie, and so does another user's login in its scope.
      def survives_login?(cookie)
        (logged_in?(cookie) || !@exchange.contents.session[cookie.session_key]) && cookie.valid?
      end

      # The cookies that the request came with, and whose scope has a user now.
      def replaced_cookies = sent.select { |cookie| @exchange.contents.session[cookie.session_key] }

      def untie
        return if core.link_id.nil? || core.cookie_was_replaced?

        @devices.secrets.remember(core.record.token, 0)
        core.store_link(LinkMeta::UNLINKED)
      end

      # Returns the session's Tie. With +renew+, its new secret and mark end all copies of the earlier cookies.
      def remember(wanted, renew)
        mark = (core.link_id || inherited_mark unless renew) || new_mark
        secret = @devices.secrets.remember(core.record.token, wanted.map(&:seconds_left).max, sent_secret(mark))
        core.store_link(LinkMeta.dump(mark, wanted.map(&:period).max, secret))
        RememberCookie::Tie.new(core.user, mark, secret)
      end

      def sent_secret(mark) = sent.find { |cookie| cookie.mark == mark }&.tie&.secret

      # Tabs that log in with the same cookie make several sessions. They get the same mark, and one of them stays.
      def inherited_mark = @admitted.keys.first&.then { |cookie| cookie.mark || cookie.fingerprint }

      # Twins have the same token, and so choose the same mark.
      def new_mark = Digest::SHA256.hexdigest("mark #{core.record.token} #{core.loaded_link_id if @forgotten}")[0, 32]

      # Ends the other sessions to which the browser's cookies were tied.
      def end_predecessors(tie, cookies)
        @devices.end_marked(tie.owner, tie.mark, keep: 1) if tie && @admitted.any?
        (cookies + @admitted.keys).filter_map(&:tie).uniq.each do |old|
          @devices.forget(old) unless own?(old) || old.to_a.first(2) == tie&.to_a&.first(2)
        end
      end
    end
  end
end
