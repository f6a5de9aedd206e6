# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks the session cookie's lifetime, and decides when to resend the cookie.
    #
    # Rack resends a persistent cookie with every response, so a slow response can restore a replaced token. This store
    # keeps the next resend time in a field, and only the request that advances it sends the cookie. The field also
    # holds any custom lifetime, as for "remember me". A lifetime of 0 lasts until the browser closes.
    #
    # The field holds the resend time in Unix seconds, optionally followed by a space and the custom lifetime. The Grace
    # class stores replaced session ids in the same field.
    class Lifetime
      FIELD = "cloakroom.cookie"
      LONGEST = 315_360_000

      # Returns the real Unix time in seconds, to match the server's clock even if a test has stubbed Time.now.
      def self.real_time = Process.clock_gettime(Process::CLOCK_REALTIME)

      # Computes a cookie's expiry from the later of the real and the mocked clock, since a test may use either.
      def self.cookie_end(seconds) = [Time.now, Time.at(real_time)].max + seconds

      def self.of(options)
        (options[:max_age] || options[:expire_after])&.to_i&.clamp(1, LONGEST) || 0
      end

      def initialize(default, field = nil)
        @default = default
        @due, chosen = field&.split
        @chosen = chosen&.to_i
      end

      def seconds
        (@chosen || @default).nonzero?
      end

      def short? = (@chosen || @default) < @default

      # Sets a custom lifetime, and returns whether it differs from the current one.
      def choose(wanted)
        return false if wanted.nil? || wanted == (@chosen || @default)

        @chosen = (wanted unless wanted == @default)
        true
      end

      def due?
        seconds && Time.now.to_i >= @due.to_i
      end

      # Returns the lifetime field for a cookie that is sent now. The next resend is scheduled after +grace+, because
      # until then requests may still use the old session id.
      def stamp(grace = 0)
        return {} unless seconds || @chosen || grace.positive?

        @due = Time.now.to_i + [seconds.to_i / 20, grace.ceil + 1].max
        { FIELD => [@due, *@chosen].join(" ") }
      end
    end
  end
end
