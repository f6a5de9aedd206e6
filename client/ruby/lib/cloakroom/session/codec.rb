# frozen_string_literal: true

module Cloakroom
  module Session
    # Turns the top-level keys of a session into fields and back. Integers are stored in decimal, for SESSION.INCR.
    class Codec
      # Unlike Marshal, another serializer may return text, and may change or keep the strings that pass through it.
      Copying = Struct.new(:serializer) do
        def dump(value) = serializer.dump(value).b

        def load(bytes) = serializer.load(bytes.dup)
      end
      private_constant :Copying

      def initialize(serializer)
        @serializer = serializer == Marshal ? serializer : Copying.new(serializer)
      end

      def load(fields)
        fields.transform_values { |bytes| decode(bytes) }
      end

      # A value that equals the one in +stored+ keeps its bytes, though Marshal may write it differently after a load.
      def dump(data, stored = {})
        fields = {}
        data.each do |name, value|
          bytes = encode(value)
          old = stored[name]
          fields[name] = old && (old == bytes || same_value?(old, bytes)) ? old : bytes
        end
        fields
      end

      private

      # Compares decoded values too, because an encrypting serializer never writes the same bytes twice.
      def same_value?(old, bytes)
        value = decode(old)
        again = encode(value)
        again == bytes || (again != old && Marshal.dump(value) == Marshal.dump(decode(bytes)))
      rescue TypeError
        false # Marshal cannot dump every value.
      end

      def encode(value) = value.is_a?(Integer) ? value.to_s.b : @serializer.dump(value)

      def decode(bytes) = bytes.match?(/\A-?\d+\z/) ? bytes.to_i : @serializer.load(bytes)
    end
  end
end
