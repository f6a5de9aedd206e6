# frozen_string_literal: true

require_relative "feature"

module Cloakroom
  module Session
    # Tells the server when a login's request began, so that a later "log out everywhere" refuses the login.
    class AuthAge
      # The real clock. Timecop and stubs replace only the singleton method Process.clock_gettime.
      CLOCK = Process.instance_method(:clock_gettime).bind(Process)
      private_constant :CLOCK

      # Returns the monotonic time in milliseconds.
      def self.now = CLOCK.call(Process::CLOCK_MONOTONIC, :float_millisecond)

      # Converts a time to an argument for AUTHAT, which must be positive.
      def self.milliseconds(time) = [(time.to_r * 1000).ceil, 1].max

      def initialize
        @feature = Feature.new(/\AERR (?:unknown option 'AUTHAGE'|(?!unknown ).*AUTHAGE)/)
      end

      # Yields the option for +began+, which is an AuthAge.now, a Time or nil. Yields again if the server lacks AUTHAGE.
      def with_option(redis, began)
        case began
        when nil then yield []
        when Time then yield ["AUTHAT", AuthAge.milliseconds(began)]
        else @feature.use { |supported| yield supported ? ["AUTHAGE", age(began)] : auth_at(redis, began) }
        end
      end

      private

      def age(began) = (AuthAge.now - began).floor

      # Builds the AUTHAT option. A revocation in the request's first millisecond counts as preceding the request.
      def auth_at(redis, began)
        elapsed = age(began)
        ["AUTHAT", server_time(redis) - elapsed + 1]
      end

      # Returns the server's time in milliseconds, or the local time if the account may not run TIME.
      def server_time(redis)
        seconds, microseconds = redis.call("TIME").map(&:to_i)
        (seconds * 1000) + (microseconds / 1000)
      rescue Redis::CommandError => e
        e.message.start_with?("NOPERM", "ERR") ? CLOCK.call(Process::CLOCK_REALTIME, :millisecond) : raise
      end
    end
  end
end
