# frozen_string_literal: true

module Cloakroom
  module Session
    # Stores what CookieLinks has decided on: the secret and the LinkMeta of the request's device.
    class LinkWriter
      def initialize(state, devices, shared_cookies, links)
        @state = state
        @devices = devices
        @shared_cookies = shared_cookies
        @links = links
      end

      # Ends the device's secret, and with it all cookies that are linked to the device.
      def unlink_cookie
        return if core.link_id.nil? || core.cookie_was_replaced?

        @devices.secrets.remember(core.record.token, 0)
        core.store_link(LinkMeta::UNLINKED)
      end

      # Gives the session a secret and a link id for as long as +cookies+ last, and returns the Link for them. If the
      # link id stays, so does the secret with which the cookies arrived.
      def link_cookie(cookies, link_id)
        Invariant.check(core.user, "cookies are linked only to a user's session")
        secret = @devices.secrets.remember(core.record.token, cookies.map(&:seconds_left).max, sent_secret(link_id))
        store_link(cookies, link_id, secret)
      end

      # Gives the device a new secret, which works at full memory. It gets a new link id too, if there is room.
      def replace_link(cookies)
        link_id = core.link_id
        secret = replace_secret(core.record.token, cookies)
        store_link(cookies, LinkIds.new(@state).after(link_id), secret)
      rescue Redis::CommandError => e
        return link_for(cookies, link_id, secret) if secret && Connection.refusal?(e)

        end_own_secrets
        raise
      end

      # Like #replace_link, for a resumed device whose data the server has refused. Returns nil if it has no secret now.
      def replace_secret_only(token, cookies)
        link = cookies.first.link.dup
        link.secret = replace_secret(token, cookies)
        link
      rescue NoSession, Redis::CommandError => e
        end_own_secrets
        @state.browser.warn("a remember cookie has ended with its copies: #{e.message}")
        nil
      end

      def sent_secret(link_id) = @links.sent_cookies.find { |cookie| cookie.link_id == link_id }&.link&.secret

      # The secrets of its own device with which the request arrived.
      def own_secrets = own_links.map(&:secret)

      # Ends the copies of the browser's cookies, if it cannot get new ones.
      def end_own_secrets = own_links.each { |link| @devices.end_secret(link) }

      private

      def core = @state.core

      def own_links = @links.sent_cookies.filter_map(&:link).select { |link| link.secret && @links.own_link?(link) }

      def replace_secret(token, cookies) = @devices.secrets.replace(token, cookies.map(&:seconds_left).max, own_secrets)

      def store_link(cookies, link_id, secret)
        since = link_id == core.link_id ? core.linked_since : Time.now.to_i
        core.store_link(LinkMeta.dump(link_id, cookies.map(&:period).max, secret, since))
        link_for(cookies, link_id, secret)
      end

      def link_for(cookies, link_id, secret)
        RememberCookie::Link.new(core.user, link_id, secret, @shared_cookies.site_for(cookies))
      end
    end
  end
end
