# frozen_string_literal: true

module Cloakroom
  module Session
    # The clock that tells the server when a login's request began. With that, the server upholds the rule "a revocation
    # refuses earlier logins". The store sends an age and not a time, so the clocks of the two machines need not agree.
    module AuthAge
      # The real clock. Timecop and stubs replace only the singleton method Process.clock_gettime.
      CLOCK = Process.instance_method(:clock_gettime).bind(Process)
      private_constant :CLOCK

      # Returns the monotonic time in milliseconds.
      def self.now = CLOCK.call(Process::CLOCK_MONOTONIC, :float_millisecond)

      # The whole milliseconds since +began+, which is an AuthAge.now.
      def self.since(began) = (now - began).floor

      # Converts a Time to an argument for AUTHAT, which must be positive.
      def self.milliseconds(time) = [(time.to_r * 1000).ceil, 1].max
    end
  end
end
