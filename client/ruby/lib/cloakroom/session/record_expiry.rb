# frozen_string_literal: true

module Cloakroom
  module Session
    # The methods of Record that tell when the session ends, and that extend it.
    module RecordExpiry
      # The milliseconds that the session had left, if the read has left an extension to #extend_idle_timeout. Or nil.
      attr_reader :ttl_at_read

      # Does what the read has left undone. A session that has ended or has another id needs no extension.
      def extend_idle_timeout(connection = @connection)
        connection.call(*command("GET", "NODATA", "NOREUSE")) unless id_unusable?
      rescue NoSession
        nil
      end

      # Returns the seconds until the session ends, or nil if it has ended. This extends nothing, but with +as_extended+
      # it answers as if it had.
      def seconds_left(as_extended:)
        times = peek("WITHTTL") if token && !id_unusable?
        return unless times

        deadline, seen, absolute, ttl = times.values_at("deadline", "seen", "abs", "ttl")
        now = deadline - ttl
        deadline = [deadline + now - seen, absolute].min if as_extended && ttl_at_read
        (deadline - now) / 1000.0
      end

      # Extends the absolute timeout if it would expire within +seconds+. Returns false if a preset does not let the
      # session live so long. Only the decision to ask the server depends on the clock of this machine.
      def fit_lifetime(seconds)
        tolerance = [seconds / 20.0, 60].min
        enough_ms = (seconds - tolerance) * 1000
        return true if lasts_for?(enough_ms)

        extend_absolute_timeout(seconds)
        remaining_ms = call("TOUCH")
        remaining_ms >= enough_ms
      end

      private

      # Whether the session is known to last long enough. An anonymous session is checked without TOUCH, which would
      # count as its first read and so lift the policy's +anon-unread+.
      def lasts_for?(milliseconds)
        return true if @deadline && @deadline >= (Lifetime.real_time * 1000) + milliseconds
        return false if user

        times = read_details("NOTOUCH")
        lifetime_ms = times ? times["deadline"] - times["seen"] : 0
        lifetime_ms >= milliseconds
      end

      # Moves the absolute timeout to +seconds+ from now, if it is what limits the session. ABS counts from the login.
      def extend_absolute_timeout(seconds)
        times = read_details
        return unless times && times["deadline"] == times["abs"]

        login_time = times.values_at("created", "auth_at").max
        age = ((times["seen"] - login_time) / 1000.0).ceil
        with_logout_check(["ABS", age + seconds]) { |args| call("SET", *args) }
      end
    end
  end
end
