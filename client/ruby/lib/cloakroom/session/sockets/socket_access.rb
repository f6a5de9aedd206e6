# frozen_string_literal: true

module Cloakroom
  module Session
    # Adapts a Record to a WebSocket or a stream, which keeps the id of its handshake while the browser gets newer ones.
    #
    # With the option FOLLOW, that id keeps working after renewals, and never counts as token reuse. Reading does not
    # extend the session, and raises Replaced if the id has lost access, as after a login.
    module SocketAccess
      def socket_access? = true

      # Raises NoSession if the id was already superseded at the handshake and its grace period is over. Such an id may
      # be stolen, so it must not follow the session.
      def check_grace
        return unless superseded?

        elements = read
        raise NoSession, "the session has ended" unless elements
      end

      # Ends the session, and returns whether it was live. If the socket is anonymous and its browser has logged in
      # since, nothing ends, and the read that follows raises Replaced.
      def destroy
        was_live = super
        return was_live if was_live || user

        !read_details.nil?
      end

      def command(name, *args)
        return super if name == "ROTATE"

        super(name, *args, "FOLLOW")
      end

      private

      # A socket sees what is saved after later renewals, unless its id was already superseded at the handshake. The
      # first read finds that out.
      def snapshot_id
        is_first_read = @version.nil?
        token if is_first_read || superseded?
      end

      def copy
        record = clone
        record.forget_updates
        record
      end

      def read(address = nil, _extension = nil)
        options = ["NOTOUCH", snapshot_id ? "NOREUSE" : "FOLLOW"]
        options += ["FROM", address] if address
        @client.reader.read(token, options)
      end
    end

    # A WebSocket's copy of its session.
    class SocketRecord < Record
      include SocketAccess
    end
  end
end
