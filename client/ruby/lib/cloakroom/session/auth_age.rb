# frozen_string_literal: true

module Cloakroom
  module Session
    # Tells the server when a login's request began, so that a later "log out everywhere" refuses the login.
    class AuthAge
      # The real clock. Timecop and stubs replace only the singleton method Process.clock_gettime.
      CLOCK = Process.instance_method(:clock_gettime).bind(Process)
      # How many milliseconds to wait before retrying AUTHAGE on a server that rejected it, in case of an upgrade.
      PAUSE = 60_000
      private_constant :CLOCK, :PAUSE

      # Returns the monotonic time in milliseconds.
      def self.now = CLOCK.call(Process::CLOCK_MONOTONIC, :float_millisecond)

      # Yields the AUTHAGE option for a request's start time. Yields again with AUTHAT if the server is too old.
      def with_option(redis, began)
        return yield auth_at(redis, began) if @refused_at && AuthAge.now < @refused_at + PAUSE

        begin
          yield ["AUTHAGE", (AuthAge.now - began).floor]
        rescue Redis::CommandError => e
          raise unless e.message.b.match?(/\AERR (?:unknown option|(?!unknown command).*AUTHAGE)/)

          @refused_at = AuthAge.now
          yield auth_at(redis, began)
        end
      end

      private

      # Builds the AUTHAT option. A revocation in the request's first millisecond counts as preceding the request.
      def auth_at(redis, began)
        age = (AuthAge.now - began).floor
        ["AUTHAT", server_time(redis) - age + 1]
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
