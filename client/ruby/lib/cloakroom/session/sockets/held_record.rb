# frozen_string_literal: true

module Cloakroom
  module Session
    # The record of a socket, which keeps the token of its handshake. That token follows renewals, and never counts as
    # reuse. Reading does not extend the session, and raises Replaced if the token no longer reaches it.
    class HeldRecord < Record
      def held? = true

      def current
        dup.reload
      rescue Replaced
        nil
      end

      def live? = !current.nil?

      # Ends the session. Raises Replaced if the socket is anonymous and its browser has logged in since.
      def destroy = super || (!user && !head.nil?)

      def command(name, *words)
        name == "ROTATE" || @client.reader.older_server? ? super : super(name, *words, "FOLLOW")
      end

      private

      # A socket sees what later renewals store, unless its id was already an old one at the handshake.
      def viewer = (token if @version.nil? || superseded?)

      def read(from) = @client.reader.read(token, @version ? "FOLLOW" : "NOREUSE", from: from)
    end
  end
end
