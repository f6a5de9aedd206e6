# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks the session cookie's lifetime, and decides when to resend the cookie.
    #
    # Rack resends a persistent cookie with every response, so a slow response can restore a replaced id. This store
    # keeps the next resend time in a field, and only the request that advances it sends the cookie, by the rule "a late
    # response keeps the newer cookie". A lifetime of 0 lasts until the browser closes.
    #
    # The field has the resend time in Unix seconds. A space and a custom lifetime may follow, as for "remember me".
    # Grace stores replaced session ids in the same field.
    class Lifetime
      FIELD = "cloakroom.cookie"
      LONGEST = 315_360_000

      # Returns the real Unix time in seconds, to match the server's clock even if a test has stubbed Time.now.
      def self.real_time = Process.clock_gettime(Process::CLOCK_REALTIME)

      # Computes a cookie's expiry from the later of the real and the mocked clock, since a test may use either.
      def self.cookie_end(seconds) = [Time.now, Time.at(real_time)].max + seconds

      # The lifetime in Rack's session options.
      def self.of(options)
        seconds = options[:max_age] || options[:expire_after]
        seconds.nil? ? 0 : seconds.to_i.clamp(1, LONGEST)
      end

      def initialize(default, field = nil)
        @default = default
        @resend_at, custom = field&.split
        @custom = custom&.to_i
      end

      # The cookie's lifetime, or nil if it ends with the browser.
      def seconds = (@custom || @default).nonzero?

      def shortened? = (@custom || @default) < @default

      # Sets the lifetime, unless +wanted+ is nil. Returns whether it has changed.
      def choose(wanted)
        return false if wanted.nil? || wanted == (@custom || @default)

        @custom = wanted == @default ? nil : wanted
        true
      end

      def resend_due? = !seconds.nil? && Time.now.to_i >= @resend_at.to_i

      # The seconds until the browser drops the cookie that was sent last, or nil if that is not known.
      def cookie_seconds_left(resent_if_due:)
        return seconds if resent_if_due && resend_due?

        @resend_at.to_i - (seconds / 20) + seconds - Time.now.to_f if seconds && @resend_at
      end

      # Schedules the next resend for a cookie that is sent now, and returns the lifetime field as a Hash. The next
      # resend comes after +grace+, because until then requests may still use the old id.
      def next_field(grace = 0)
        return {} unless seconds || @custom || grace.positive?

        @resend_at = Time.now.to_i + [seconds.to_i / 20, grace.ceil + 1].max
        { FIELD => [@resend_at, *@custom].join(" ") }
      end
    end
  end
end
