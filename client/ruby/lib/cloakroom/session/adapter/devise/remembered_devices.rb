# frozen_string_literal: true

module Cloakroom
  module Session
    # Finds, resumes and ends the sessions to which remember cookies are linked.
    #
    # A RememberCookie::Link leads to its session in two ways. Its secret is tried first. Its link id is the fallback,
    # for a link without a secret, and for one whose session another tab has just replaced.
    class RememberedDevices
      # +secret+ is nil if the session was found by its link id, and so cannot be resumed.
      Device = Struct.new(:user, :handle, :secret) do
        def inspect = "#<Device #{handle}>"
      end

      attr_reader :secrets

      def initialize(client)
        @client = client
        @secrets = Secrets.new(client)
      end

      # Returns the Device of a link, or nil. +user+ is the cookie's user, who need not be the link's owner. Another tab
      # may have logged her in with this cookie, and so have moved the link id to a session of her own.
      def find(link, user = nil)
        device = find_by_secret(link.secret) if link.secret
        return device if device

        device = find_by_link_id([link.owner, *user].uniq, link.id)
        device unless device && secret_ended?(link, device)
      end

      # Like #find for a link of a shared cookie, whose Device is never resumed. One in another namespace has no user.
      def find_shared(link)
        return find(link) unless link.secret

        user, handle = secrets_of(link).peek(link.secret)
        return unless user

        namespace_of(link) == @client.namespace.to_s ? Device.new(user, handle) : Device.new
      end

      # Whether the device of an ended link still exists, and has another link. A secret begins with the handle.
      def relinked?(link)
        return false unless link.secret

        @client.meta_by_handle(link.owner).any? do |handle, meta|
          link.secret.start_with?(handle) && LinkMeta.link_id(meta[LinkMeta::KEY])
        end
      end

      # Ends the link's secret, and with it a device whose session has timed out.
      def end_secret(link)
        secrets_of(link).end_secret(link.secret) if link.secret
      end

      # Gives the device's session a new id, and returns its Record. Returns nil if the device has ended.
      #   idle     the session's idle timeout, or nil for the policy's
      #   address  the client's address, or nil
      def resume(device, idle, address)
        options = []
        options += ["IDLE", idle] if idle
        options += ["FROM", address] if address
        token = @secrets.resume(device.secret, device.user, *options)
        read_resumed(device, token) if token
      end

      # Logs the device of a link out. Returns :ended, or :none if there was none.
      def end_device(link, reason = Client::DEVICE_LOGGED_OUT)
        has_ended = @secrets.forget(link.secret) if link.secret
        return :ended if has_ended

        count = end_by_link_id(link.owner, link.id, reason)
        count.positive? ? :ended : :none
      end

      # Ends the sessions with this link id, except for the +keep+ most recently used ones. Returns how many.
      def end_by_link_id(owner, link_id, reason, keep: 0)
        handles = handles_with_link_id(owner, link_id).drop(keep)
        handles.empty? ? 0 : @client.log_out_handles(owner, handles, reason)
      end

      # Whether the user is blocked, or was revoked after the cookie was issued. This takes a trial login, because the
      # server reveals it only by rejecting one.
      def revoked?(user, cookie)
        try_login(user, cookie)
        false
      rescue NoSession, Blocked
        true
      end

      # Whether Client#end_device has ended an unlinked cookie.
      def unlinked_ended?(user, cookie)
        [nil, cookie.fingerprint].any? { |link_id| revoked?(Client.unlinked_cookies_name(user, link_id), cookie) }
      end

      private

      def namespace_of(link) = link.site&.first || @client.namespace.to_s

      def secrets_of(link) = Secrets.new(@client, namespace_of(link))

      def find_by_secret(secret)
        user, handle = @secrets.peek(secret)
        Device.new(user, handle, secret) if user
      end

      # At full memory, "log out other devices" can replace the device's secret, but not its link id.
      def secret_ended?(link, device) = link.secret&.start_with?(device.handle) && @secrets.ended?(link.secret)

      def find_by_link_id(owners, link_id)
        owners.each do |owner|
          handle = handles_with_link_id(owner, link_id).first
          return Device.new(owner, handle) if handle
        end
        nil
      end

      # The handles of the user's sessions with this link id, most recently used first.
      def handles_with_link_id(user, link_id)
        @client.meta_by_handle(user).select { |_, meta| LinkMeta.link_id?(meta[LinkMeta::KEY], link_id) }.keys
      end

      # Two tabs resume the device and get the same +token+. The other tab logs in with a password, which replaces that
      # token, before this one reads the session. This request then continues as a late one.
      def read_resumed(device, token)
        record = Record.new(@client, token, device.user)
        found = record.current
        return found if found

        record.mark_replaced(device.handle)
        record
      end

      def try_login(user, cookie)
        options = ["AUTHAT", AuthAge.milliseconds(cookie.issued), "IDLE", 1, "META", 1, Client::PROBE, 1]
        trial = Record.create_internal(@client, user, *options)
        trial.destroy
        @client.explain(trial.token, "no logout: only a check of a remember cookie")
      end
    end
  end
end
