# frozen_string_literal: true

require "monitor"
require "set"

module Cloakroom
  module Session
    # The watched sessions of one process, and which of them need a check. Any thread may call it.
    #
    # Checks wait in two queues: :prompt for handles that a message has named, and :sweep for periodic checks and
    # retries, which may be slow while a shard is down.
    class WatchList
      include MonitorMixin

      # A watched login. It holds no token, since tokens get replaced. +mark+ changes whenever the user reauthenticates.
      Watch = Struct.new(:user, :handle, :mark, :on_end)
      PAIRS_MAX = 1000

      def initialize
        super
        @by_handle = {}
        @unanswered = {}.compare_by_identity # The start time of each session check that still awaits a reply.
        @queues = %i[prompt sweep].to_h { |name| [name, Set.new.compare_by_identity] }
        @queued = new_cond
      end

      # Adds a watch and queues an immediate check, because the session may already have ended.
      def add(watch)
        synchronize do
          (@by_handle[watch.handle] ||= Set.new.compare_by_identity) << watch
          enqueue(:prompt, [watch])
        end
      end

      # Removes a watch, and returns whether it was in the list.
      def delete(watch)
        synchronize do
          siblings = @by_handle[watch.handle]
          next false unless siblings&.delete?(watch)

          @by_handle.delete(watch.handle) if siblings.empty?
          [@unanswered, *@queues.values].each { |each| each.delete(watch) }
          true
        end
      end

      def prompt(handle) = synchronize { enqueue(:prompt, @by_handle.fetch(handle, [])) }

      def sweep = synchronize { enqueue(:sweep, @by_handle.values.flat_map(&:to_a)) }

      # Queues a check of one session, to detect an unresponsive server before the next periodic check.
      def probe
        synchronize do
          @misses = @unanswered.key?(@probed) ? @misses + 1 : 0
          sweep if @misses == 1
          enqueue(:sweep, [@probed]) if @misses.zero? && (@probed = @by_handle.each_value.first&.first)
        end
      end

      # Waits for the next batch of a queue.
      def take(name)
        synchronize do
          @queued.wait_while { @queues[name].empty? }
          @queues[name].first(PAIRS_MAX).tap { |batch| @queues[name].subtract(batch) }
        end
      end

      def answered(watch) = synchronize { @unanswered.delete(watch) }

      def again(watch) = synchronize { enqueue(:sweep, [watch]) if @by_handle[watch.handle]&.include?(watch) }

      # Returns the watched sessions whose check has gone unanswered for +seconds+.
      def overdue(seconds) = synchronize { @unanswered.take_while { |_, since| since < now - seconds }.map(&:first) }

      private

      def enqueue(name, watches)
        return if watches.empty?

        watches.each { |watch| @unanswered[watch] ||= now }
        @queues[name].merge(watches)
        @queued.broadcast
      end

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end
  end
end
