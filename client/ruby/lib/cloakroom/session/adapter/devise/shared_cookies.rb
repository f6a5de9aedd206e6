# frozen_string_literal: true

module Cloakroom
  module Session
    # Recognizes a remember cookie that several hosts share, although each of them has its own session.
    #
    # If such a cookie were linked, each host would resume the device in turn, and so end the session of the other. So
    # it is never linked, and logs in to a new session on each host. If it has a link already, it works for as long as
    # that device exists, but neither resumes nor ends it.
    class SharedCookies
      WARNING = "a remember cookie is shared with hosts that have their own sessions, so it is not linked to a " \
                "device. Give the session cookie the same domain, and all hosts the same key and namespace"
      private_constant :WARNING

      def initialize(state)
        @state = state
        @request = state.browser.request
      end

      def shared?(cookie)
        domain = cookie.domain
        return false unless domain

        is_shared = wider_than_session?(domain) || linked_by_other_host?(cookie.link)
        @state.warn_once(WARNING) if is_shared
        is_shared
      end

      # What a link records about the host that makes it. That is nil if no other host gets the +cookies+.
      def site_for(cookies)
        site if cookies.any?(&:domain)
      end

      # Whether the cookie's device may live in another namespace, or on another server, so that not finding it here
      # proves nothing. That includes a link without a site.
      def may_be_linked_elsewhere?(cookie) = cookie.link && cookie.domain && cookie.link.site != site

      private

      def site = [@state.client.namespace.to_s, @state.browser.cookie_name.to_s]

      def wider_than_session?(domain)
        session_domain = RememberCookie.domain_of(@request.cookie_jar, @request.session_options.to_hash)
        session_domain.nil? || session_domain.end_with?(".#{domain}")
      end

      def linked_by_other_host?(link)
        return false unless link
        return link.site != site if link.site
        return false if link.id == @state.core.loaded_link_id

        # The link names no site. But if another host has the device, its session cookie is in this request too.
        others = @request.cookies.except(@state.browser.cookie_name).values
        others.any? { |value| opens_device?(value.to_s, link) }
      end

      def opens_device?(id, link)
        return false unless Ids::FORMAT.match?(id.b)

        elements = @state.client.reader.read(id, Reader::PEEK)
        elements && LinkMeta.link_id?(Revision.parse(elements).private_meta[LinkMeta::KEY], link.id)
      rescue Replaced
        false
      end
    end
  end
end
