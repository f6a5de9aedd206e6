# frozen_string_literal: true

module Cloakroom
  module Session
    # Turns the top-level keys of a session into fields and back. Integers are stored in decimal, for SESSION.INCR.
    class Codec
      # Wraps a custom serializer so that it works on binary copies. Unlike Marshal, it may return text, or modify or
      # keep the strings that it handles.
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

      # Encodes the data as fields. An unchanged value reuses its bytes from +stored+, because Marshal may encode the
      # same value differently after loading it.
      def dump(data, stored = {})
        fields = {}
        data.each do |name, value|
          bytes = encode(value)
          old = stored[name]
          is_unchanged = old && (old == bytes || same_value?(old, bytes))
          fields[name] = is_unchanged ? old : bytes
        end
        fields
      end

      private

      # Whether two different encodings stand for the same value. They are also compared after decoding, because an
      # encrypting serializer never writes the same bytes twice.
      def same_value?(old, bytes)
        value = decode(old)
        again = encode(value)
        return true if again == bytes
        return false if again == old # The serializer is deterministic, so different bytes mean a different value.

        Marshal.dump(value) == Marshal.dump(decode(bytes))
      rescue TypeError
        false # Treat a value that Marshal cannot dump as changed.
      end

      def encode(value) = value.is_a?(Integer) ? value.to_s.b : @serializer.dump(value)

      # Marshal's first byte rules out an integer, which saves the slower match.
      def decode(bytes)
        is_integer = bytes.getbyte(0) != Marshal::MAJOR_VERSION && bytes.match?(/\A-?\d+\z/)
        is_integer ? bytes.to_i : @serializer.load(bytes)
      end
    end
  end
end
