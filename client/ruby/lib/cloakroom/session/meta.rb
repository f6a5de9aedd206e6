# frozen_string_literal: true

module Cloakroom
  module Session
    # The entries of a session's metadata that the server understands. An empty value counts as none.
    module Meta
      # The customer whom the session's owner impersonates.
      ACTING_AS = "acting_as"
      # The owner's label.
      LABEL = "user_label"
      # Each new value makes the session's sockets reconnect.
      RECONNECT = "_reconnect"
      SHORT_TEXT_BYTES = 200
      private_constant :SHORT_TEXT_BYTES

      # The customer that the Hash +meta+ names, or nil.
      def self.acting_as(meta)
        name = meta[ACTING_AS]
        Client.text(name) unless name.nil? || name.empty?
      end

      # Cuts a label or a reason to what the server takes, at the end of a character.
      def self.short_text(value)
        text = value.to_s
        text = text.encode(Encoding::UTF_8, invalid: :replace, undef: :replace) if text.encoding != Encoding::BINARY
        Client.text(text).byteslice(0, SHORT_TEXT_BYTES).scrub("")
      end
    end
  end
end
