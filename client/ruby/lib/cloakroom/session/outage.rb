# frozen_string_literal: true

require_relative "auth_age"

module Cloakroom
  module Session
    # Decides for how long the commands of one Connection are repeated. They all share one outage, so neither the
    # commands of a page nor the pages of a worker wait for it one after another.
    class Outage
      PERIOD_MS = 3000
      PAUSE = 0.02
      PAUSE_MAX = 0.2
      # The error replies of a server that is starting or has no primary. The command has not run.
      UNAVAILABLE = %w[LOADING CLUSTERDOWN MASTERDOWN].freeze
      # redis-rb reports these as a failure to connect.
      DENIED = /WRONGPASS|NOAUTH|NOPERM/
      TIMEOUT = /time(?:d )?out|waited [\d.]+ seconds/i
      WRONG_ADDRESS = /refused|ENOENT|no such file|SocketError|ResolutionError|getaddrinfo|verify|does not match/i
      private_constant :PAUSE, :PAUSE_MAX, :UNAVAILABLE, :DENIED, :TIMEOUT, :WRONG_ADDRESS

      def initialize
        @has_answered = false
        @times = nil # when the outage began, and its latest failure
      end

      def record_reply
        @has_answered = true
        @times = nil
      end

      # Runs the block again while it fails for a reason that may pass, until the outage has lasted for PERIOD_MS. A
      # lost connection is retried at least once, because an idle one may have died long ago.
      #   despite  the error replies that count as a lost reply
      #   insists  whether a timeout counts as a lost reply. Otherwise it is retried once, and only within the period
      def outlast(despite, insists: false)
        sent_at = AuthAge.now
        yield
      rescue Redis::BaseConnectionError, Redis::CommandError => e
        failures ||= []
        failures << classify(e, despite, insists)
        loss ||= e if e.is_a?(Redis::BaseConnectionError)
        unless repeat?(failures, sent_at)
          # The caller must learn that an earlier attempt may have run.
          raise(failures.last == :unavailable && loss ? loss : e)
        end

        sleep([PAUSE * (failures.size - 1), PAUSE_MAX].min)
        retry
      end

      private

      def classify(error, despite, insists)
        message = error.message.b
        if error.is_a?(Redis::CommandError)
          return :lost if message.start_with?(*despite)

          return message.start_with?(*UNAVAILABLE) ? :unavailable : :permanent
        end
        return :permanent if DENIED.match?(message) || (!@has_answered && WRONG_ADDRESS.match?(message))

        !insists && (error.is_a?(Redis::TimeoutError) || TIMEOUT.match?(message)) ? :timeout : :lost
      end

      # A proxy may close the connection to a silent primary only after seconds, and the next attempt then succeeds.
      # After any other failure, the time of the attempt was a wait too.
      def repeat?(failures, sent_at)
        failure = failures.last
        return false if failure == :permanent

        now = AuthAge.now
        began, failed_at = @times
        began = failure == :lost ? now : sent_at unless began && sent_at - failed_at < PERIOD_MS
        @times = [began, now]
        return true if failures == [:lost]

        now - began < PERIOD_MS && failures.count(:timeout) < 2
      end
    end
  end
end
