# frozen_string_literal: true

module Cloakroom
  module Session
    # Turns the top-level keys of a session into fields and back. Integers are stored in decimal, for SESSION.INCR.
    class Codec
      def initialize(serializer)
        @serializer = serializer
      end

      def load(fields)
        fields.transform_values { |bytes| decode(bytes) }
      end

      # A value that equals the one in +stored+ keeps its bytes, though Marshal may write it differently after a load.
      def dump(data, stored = {})
        fields = data.transform_values { |value| encode(value) }
        fields.each do |name, bytes|
          old = stored[name]
          fields[name] = old if old && old != bytes && encode(decode(old)) == bytes
        end
      end

      private

      def encode(value)
        (value.is_a?(Integer) ? value.to_s : @serializer.dump(value)).b
      end

      def decode(bytes)
        bytes.match?(/\A-?\d+\z/) ? bytes.to_i : @serializer.load(bytes.dup)
      end
    end
  end
end
