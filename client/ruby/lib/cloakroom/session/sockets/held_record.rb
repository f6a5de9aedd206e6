# frozen_string_literal: true

module Cloakroom
  module Session
    # Adapts a Record to a WebSocket or a stream. Its token keeps working after renewals, and never counts as token
    # reuse. Reading does not extend the session, and raises Replaced if the token has lost access.
    module Held
      def held? = true

      # An id that was superseded at the handshake may be stolen, so it ends with its grace period.
      def check_grace
        raise Gone, "the session has ended" if superseded? && !read(nil)
      end

      # Ends the session. Raises Replaced if the socket is anonymous and its browser has logged in since.
      def destroy = super || (!user && !head.nil?)

      def command(name, *words)
        name == "ROTATE" || @client.reader.older_server? ? super : super(name, *words, "FOLLOW")
      end

      private

      # A socket sees data saved after later id renewals, unless its id was already replaced at the handshake.
      def viewer = (token if @version.nil? || superseded?)

      def copy = clone.tap(&:forget_updates)

      def read(from)
        @client.reader.read(token, ["NOTOUCH", viewer ? "NOREUSE" : "FOLLOW", *(["FROM", from] if from)])
      end
    end

    # A WebSocket's copy of its session.
    class HeldRecord < Record
      include Held
    end
  end
end
