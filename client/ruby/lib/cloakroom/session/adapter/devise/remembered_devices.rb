# frozen_string_literal: true

module Cloakroom
  module Session
    # Finds, resumes and ends the sessions to which "remember me" cookies are tied.
    class RememberedDevices
      # +secret+ is nil if the session was found by its mark, and so cannot be resumed.
      Device = Struct.new(:user, :handle, :secret) do
        def inspect = "#<Device #{handle}>"
      end

      attr_reader :secrets

      def initialize(client)
        @client = client
        @secrets = Secrets.new(client)
      end

      # Returns the Device of a tie, or nil. Another tab may have moved the mark to a session of the cookie's +user+.
      def find(tie, user = nil)
        found = @secrets.peek(tie.secret) if tie.secret
        return Device.new(*found, tie.secret) if found

        [tie.owner, *user].uniq.each do |owner|
          handle = marked(owner, tie.mark).first
          return Device.new(owner, handle) if handle
        end
        nil
      end

      # Returns the device's Record under a new token, or nil if it has ended. +idle+ is its timeout, or nil.
      def resume(device, idle, address)
        token = @secrets.resume(device.secret, device.user, *(["IDLE", idle] if idle), *(["FROM", address] if address))
        record = Record.new(@client, token, device.user) if token
        record && (record.current || record.tap { _1.mark_replaced(device.handle) })
      end

      # Logs the device of a tie out.
      def forget(tie)
        ended = tie.secret && @secrets.forget(tie.secret)
        end_marked(tie.owner, tie.mark) unless ended
      end

      # Ends the sessions with this mark, except for the +keep+ most recently used ones.
      def end_marked(owner, mark, keep: 0)
        handles = marked(owner, mark).drop(keep)
        @client.log_out_handles(owner, handles) if handles.any?
      end

      # Whether the user is blocked, or was revoked after the cookie was issued. This takes a trial login, because the
      # server reveals it only by rejecting one.
      def revoked?(user, cookie)
        options = ["AUTHAT", AuthAge.milliseconds(cookie.issued), "IDLE", 1, "META", 1, Client::PROBE, 1]
        names = cookie.tie ? [user] : [user, Client.reserved("untied", user)]
        names.each { |name| Record.create_internal(@client, name, *options).destroy }
        false
      rescue Gone, Blocked
        true
      end

      private

      # The handles of the user's sessions with this mark, most recently used first.
      def marked(user, mark)
        @client.meta_by_handle(user).select { |_, meta| meta[LinkMeta::KEY]&.start_with?("#{mark} ") }.keys
      end
    end
  end
end
