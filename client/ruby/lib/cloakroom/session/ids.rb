# frozen_string_literal: true

require "openssl"
require "securerandom"

module Cloakroom
  module Session
    # Makes session ids. In a cluster, a user's ids must hash to the slot of the user's name.
    module Ids
      FORMAT = /\A[\w-]{22,1024}\z/

      CRC = Array.new(256) { |byte| 8.times.reduce(byte << 8) { |bits, _| (bits << 1) ^ (bits[15] * 0x11021) } }.freeze

      # The cluster slot of a name: the CRC16 of the name or of its {hash tag}, cut to 14 bits.
      def self.slot(name)
        hash_tag = name.b[/\A[^{]*\{([^}]+)\}/, 1]
        slot_of_bytes((hash_tag || name).bytes)
      end

      def self.slot_of_bytes(bytes)
        crc = 0
        bytes.each { |byte| crc = ((crc & 0xff) << 8) ^ CRC[(crc >> 8) ^ byte] }
        crc & 0x3fff
      end

      # Two-character id suffixes, indexed by the bits of the cluster slot that they flip. The CRC is linear, so a
      # suffix flips the same bits for every id.
      SUFFIXES = [*"0".."9", *"A".."Z", *"a".."z"].map(&:ord).repeated_permutation(2).to_h { [slot_of_bytes(_1), _1] }
      private_constant :CRC, :SUFFIXES
      private_class_method :slot_of_bytes

      # Generates an id with more than 192 random bits, in the same cluster slot as +slot_key+ if that is given.
      def self.generate(slot_key = nil)
        return SecureRandom.urlsafe_base64(27) unless slot_key

        in_slot(slot_key) { SecureRandom.urlsafe_base64(27) }
      end

      # Derives an id from +parts+, in the cluster slot of +slot_key+. Without +secret+, it looks like a generated one.
      def self.derive(secret, parts, slot_key)
        quoted = parts.map { |part| part.to_s.b.dump }.join(" ")
        hmac = OpenSSL::HMAC.new(secret, "SHA256")
        in_slot(slot_key) do |attempt|
          message = %("cloakroom session id" "#{attempt}" #{quoted})
          [hmac.dup.update(message).digest[0, 27]].pack("m0").tr("+/", "-_")
        end
      end

      # Returns an id in the cluster slot of +slot_key+, made of the block's result and a suffix. Not every result has a
      # suffix that fits, so the block is called with 0, 1 and so on until one has.
      def self.in_slot(slot_key)
        wanted = slot(slot_key)
        0.step do |attempt|
          id = yield attempt
          suffix = SUFFIXES[slot_of_bytes(id.bytes.push(0, 0)) ^ wanted]
          return id + suffix.pack("U*") if suffix
        end
      end
    end
  end
end
