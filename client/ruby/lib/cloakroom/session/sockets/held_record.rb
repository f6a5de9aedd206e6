# frozen_string_literal: true

module Cloakroom
  module Session
    # Adapts a Record to a WebSocket or a stream. Its token keeps working after renewals, and never counts as token
    # reuse. Reading does not extend the session, and raises Replaced if the token has lost access.
    module Held
      def held? = true

      def current
        clone.reload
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

      # A socket sees data saved after later id renewals, unless its id was already replaced at the handshake.
      def viewer = (token if @version.nil? || superseded?)

      def read(from) = @client.reader.read(token, @version ? "FOLLOW" : "NOREUSE", from: from)
    end

    # A WebSocket's copy of its session.
    class HeldRecord < Record
      include Held
    end
  end
end
