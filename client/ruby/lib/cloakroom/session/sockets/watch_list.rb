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

      # A watched login. It has no token, since tokens get replaced. +mark+ is the server's number for the login, which
      # changes whenever the user reauthenticates, or an impersonation begins or ends.
      Watch = Struct.new(:user, :handle, :mark, :on_end)
      BATCH_MAX = 1000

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
          @by_handle[watch.handle] ||= Set.new.compare_by_identity
          @by_handle[watch.handle] << watch
          enqueue(:prompt, [watch])
        end
      end

      # Removes a watch, and returns whether it was in the list.
      def delete(watch)
        synchronize do
          siblings = @by_handle[watch.handle]
          next false unless siblings&.include?(watch)

          siblings.delete(watch)
          @by_handle.delete(watch.handle) if siblings.empty?
          @unanswered.delete(watch)
          @queues.each_value { |queue| queue.delete(watch) }
          true
        end
      end

      # Queues a check of the session that a message has named.
      def prompt(handle) = synchronize { enqueue(:prompt, @by_handle.fetch(handle, [])) }

      # Queues a check of all sessions.
      def sweep = synchronize { enqueue(:sweep, @by_handle.values.flat_map(&:to_a)) }

      # Queues a check of one session, to detect an unresponsive server before the next periodic check. If the
      # previous probe is still unanswered, checks all sessions instead, once, so that their outage counts from now.
      def probe
        synchronize do
          @misses = @unanswered.key?(@probed) ? @misses + 1 : 0
          case @misses
          when 0 then start_probe
          when 1 then sweep
          end
        end
      end

      # Waits for the next batch of a queue.
      def take(name)
        synchronize do
          @queued.wait_while { @queues[name].empty? }
          batch = @queues[name].first(BATCH_MAX)
          @queues[name].subtract(batch)
          batch
        end
      end

      def answered(watch) = synchronize { @unanswered.delete(watch) }

      def check_again(watch) = synchronize { enqueue(:sweep, [watch]) if @by_handle[watch.handle]&.include?(watch) }

      # Returns the watched sessions whose check has gone unanswered for +seconds+.
      def overdue(seconds) = synchronize { @unanswered.take_while { |_, since| since < now - seconds }.map(&:first) }

      private

      def start_probe
        @probed = @by_handle.each_value.first&.first
        enqueue(:sweep, [@probed]) if @probed
      end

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
