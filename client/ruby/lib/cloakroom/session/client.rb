# frozen_string_literal: true

require "redis"

module Cloakroom
  # The session store for Rack and Rails.
  module Session
    # The user has as many sessions as the policy allows, and the policy rejects another login.
    class LimitReached < Redis::CommandError; end

    # The session has ended, or its user was logged out, since the request began.
    class Gone < Redis::CommandError; end

    # A session in the list of a user.
    Device = Struct.new(:handle, :current, :created, :seen, :deadline, :meta)

    # A session that has ended, as the policy +history+ remembers it.
    Ending = Struct.new(:user, :handle, :reason, :by, :created, :seen, :ended, :meta)

    # The sessions of one namespace. It needs no request, so jobs and admin pages can use it.
    class Client
      ERRORS = { "SESSLIMIT" => LimitReached, "NOSESSION" => Gone, "REVOKED" => Gone }.freeze
      # Seconds between attempts while a login moves the session to another shard.
      PAUSES = [0.01, 0.05, 0.25].freeze
      TIMES = %i[created seen deadline ended].freeze
      private_constant :ERRORS, :PAUSES, :TIMES

      attr_reader :namespace

      def initialize(redis, namespace)
        @redis = redis
        @namespace = namespace
      end

      # The sessions of a user, the last used first. +current+ is the token of "this device".
      def devices(user, current: nil)
        cursor = "0"
        found = []
        loop do
          cursor, page = call("SESSION.LIST", namespace, user, "CURSOR", cursor, *(["CURRENT", current] if current))
          found.concat(page.map { |reply| build(Device, reply) })
          return found.sort_by(&:seen).reverse! if cursor.to_s == "0"
        end
      end

      def end_device(user, handle)
        call("SESSION.REVOKE", namespace, user, "HANDLE", 1, handle).positive?
      end

      # Returns how many sessions have ended. +except+ is the token of one that stays.
      def end_all(user, except: nil)
        call("SESSION.REVOKE", namespace, user, "ALL", *(["EXCEPT", except] if except))
      end

      def why(token)
        reply = call("SESSION.WHY", token, "NS", namespace)
        build(Ending, reply) if reply
      end

      def ended(user)
        call("SESSION.ENDED", namespace, user).map { |reply| build(Ending, reply) }
      end

      # Sends any command. The words go as bytes, because redis-rb 4 cannot join text with binary strings.
      def call(*words)
        pauses = PAUSES.dup
        begin
          with { |redis| redis.call(*words.map { |word| word.to_s.b }) }
        rescue Redis::CommandError => e
          code = e.message[/\A\w+/]
          retry if code == "TRYAGAIN" && pauses.any? && sleep(pauses.shift)
          raise ERRORS.key?(code) ? ERRORS[code].new(e.message) : e
        end
      end

      # Named values are a flat array in RESP2, and a hash in RESP3.
      def self.pairs(reply)
        reply.is_a?(Hash) ? reply : reply.each_slice(2).to_h
      end

      def self.text(bytes)
        bytes.dup.force_encoding(Encoding::UTF_8)
      end

      private

      def with(&block)
        @redis.respond_to?(:with) ? @redis.with(&block) : yield(@redis)
      end

      def build(type, reply)
        values = Client.pairs(reply)
        type.new(*type.members.map { |name| convert(name, values.fetch(name.to_s)) })
      end

      def convert(name, value)
        case name
        when *TIMES then Time.at(0, value, :millisecond)
        when :current then value == 1
        when :meta then value.to_a.flatten.map { |bytes| Client.text(bytes).scrub }.each_slice(2).to_h
        else Client.text(value)
        end
      end
    end
  end
end
