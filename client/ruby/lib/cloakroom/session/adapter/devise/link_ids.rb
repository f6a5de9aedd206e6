# frozen_string_literal: true

module Cloakroom
  module Session
    # Computes link ids. They are not random, so that overlapping requests of one browser choose the same one.
    class LinkIds
      def initialize(state)
        @state = state
      end

      # The link id that follows +previous+ in the request's session. After a login, +previous+ is nil, because the
      # session's new id makes the difference.
      def after(previous) = digest("mark #{@state.core.record.token} #{previous}")

      # The link id for all tabs that log in with +cookie+. Another computer with a copy of an unlinked cookie gets its
      # own, because a link id stands for one device, and the two would end each other's sessions.
      def for_automatic_login(cookie)
        return cookie.link_id if cookie.link

        computer = @state.browser.meta.to_h { |name, value| [name.to_s.b, value.b] }
        return cookie.fingerprint unless used_by_another?(cookie.fingerprint, computer)

        origin = LinkMeta.origin(cookie.fingerprint)
        origin + digest("#{cookie.fingerprint} #{computer.flatten.map(&:dump).join(" ")}")[origin.size..]
      end

      private

      def digest(text) = Digest::SHA256.hexdigest(text)[0, 32]

      def used_by_another?(link_id, computer)
        @state.client.meta_by_handle(@state.core.user).each_value.any? do |meta|
          LinkMeta.link_id?(meta[LinkMeta::KEY], link_id) && computer.any? { |name, value| meta[name].to_s.b != value }
        end
      end
    end
  end
end
