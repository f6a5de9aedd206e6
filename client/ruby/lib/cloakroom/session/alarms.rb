# frozen_string_literal: true

module Cloakroom
  module Session
    # Runs blocks after a delay. Most are cancelled long before, so they share one thread, which starts with the first.
    class Alarms
      def initialize
        @lock = Mutex.new
        @earlier_alarm = ConditionVariable.new
        @times = {}.compare_by_identity
        @wakes_at = Float::INFINITY
      end

      # Runs the block in +seconds+, and returns what #cancel takes. The block must not raise.
      def set(seconds, &block)
        time = now + seconds
        @lock.synchronize do
          start unless @thread&.alive? # A thread does not survive a fork.
          @times[block] = time
          @earlier_alarm.signal if time < @wakes_at
        end
        block
      end

      def cancel(alarm) = @lock.synchronize { @times.delete(alarm) }

      SHARED = new

      private

      def start
        @times.clear
        @thread = Thread.new { loop { next_due.call } }
      end

      # Waits until an alarm is due, and removes it.
      def next_due
        @lock.synchronize do
          loop do
            alarm, time = @times.min_by(&:last)
            seconds = time && (time - now)
            break alarm.tap { @times.delete(alarm) } if seconds && seconds <= 0

            @wakes_at = time || Float::INFINITY
            @earlier_alarm.wait(@lock, seconds)
          end
        end
      end

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end
  end
end
