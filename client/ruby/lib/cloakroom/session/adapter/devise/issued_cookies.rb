# frozen_string_literal: true

module Cloakroom
  module Session
    # The remember cookies that Devise has written in this request, and the ways to take them back.
    class IssuedCookies
      def initialize(state, shared_cookies, links)
        @state = state
        @shared_cookies = shared_cookies
        @links = links
        @expiries = {} # By scope.
      end

      def record(scope, expires)
        @expiries[scope] = expires
      end

      def any? = @expiries.any?

      # All cookies that the browser will have after this response.
      def current_cookies
        cookies = RememberCookie.all(@state.browser.request.cookie_jar)
        cookies.each { |cookie| cookie.expires = @expiries[cookie.scope] if @expiries.key?(cookie.scope) }
      end

      # Puts +cookie+ back, if Devise has extended it for a login that was then refused.
      def cancel(cookie)
        cookie.write(cookie.link) if @expiries.key?(cookie.scope)
        @expiries.delete(cookie.scope)
      end

      # Leaves the browser the cookies with which it arrived. An impersonation is no login, so nobody gains one by it.
      def revert
        issued.each do |cookie|
          sent = @links.sent_cookie(cookie.scope)
          sent ? cookie.revert_to(sent) : cookie.delete
          @state.response.mark_private
        end
        @expiries.clear
      end

      # The server has refused a login, and the application has rescued that. The login's cookie must not be sent.
      def delete_those_of_withdrawn_logins = unlinked.reject { |cookie| cookie.logged_in?(session) }.each(&:delete)

      # Without a stored session, a new cookie cannot be linked, and no device would ever end it. So it keeps the link
      # with which its scope's cookie arrived, or else is deleted. A shared cookie needs no link.
      def discard_unlinked
        unlinked.each do |cookie|
          next if @shared_cookies.shared?(cookie) && cookie.logged_in?(session)

          link = @links.sent_cookie(cookie.scope)&.link
          if link && cookie.logged_in?(session)
            cookie.write(link)
          else
            cookie.delete
          end
        end
      end

      private

      def session = @state.contents.session

      def issued = any? ? current_cookies.select { |cookie| @expiries.key?(cookie.scope) } : []

      def unlinked = issued.reject(&:link)
    end
  end
end
