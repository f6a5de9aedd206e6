# frozen_string_literal: true

require "json"
require_relative "watch_list"

module Cloakroom
  module Session
    # Tells sockets when their sessions end. A Pub/Sub message only triggers a check with the server, whose result
    # determines whether a socket closes. Periodic checks make up for lost messages. Threads and connections start with
    # a process's first watch.
    class Watcher
      PAUSE = 0.25
      PROBES_PER_OUTAGE = 60
      # Seconds of silence after which the subscription is renewed, because its connection may be dead.
      SILENCE = 60
      TRANSIENT = %w[TRYAGAIN UNCERTAIN PARTIAL CLUSTERDOWN LOADING].freeze
      # The result of SESSION.CHECK for a session whose shard does not answer.
      UNKNOWN = 0
      private_constant :PAUSE, :PROBES_PER_OUTAGE, :SILENCE, :TRANSIENT, :UNKNOWN

      def initialize(client, check_every: 10, max_outage: 30)
        @client = client
        @check_every = check_every.to_f
        @max_outage = max_outage.to_f
        raise ArgumentError, "check_every and max_outage must be positive" if [@check_every, @max_outage].min <= 0

        @starting = Mutex.new
        @warnings = Set.new
      end

      # Calls the block at most once, with "ended", "reauth" or "unavailable". Returns nil if nothing is watched. An
      # anonymous session is not watched, because its handle could later belong to a logged-in user.
      def watch(record, &on_end)
        return unless record.user

        reply = insist(*record.command("GET", "NODATA", "NOTOUCH", "MARK"))
        user, handle, mark = Client.pairs(reply || []).values_at("user", "handle", "mark")
        return end_at_once("ended", on_end) unless user&.b == record.user.b

        add(user, handle, mark, on_end)
      rescue Replaced
        end_at_once("reauth", on_end)
      end

      # Like #watch, for a socket that has no token.
      def watch_device(user, handle, &on_end)
        mark = insist("SESSION.CHECK", @client.namespace, "USERS", 1, user, handle).first
        add(user, handle, mark, on_end)
      end

      # Restarts the session's idle timeout, and returns whether the server has confirmed the login.
      def touch(watch)
        marks = check(@client.connection, [watch], "TOUCH")
        marks == [watch.mark]
      end

      # Returns whether the watch was still active.
      def stop(watch) = @list.delete(watch)

      private

      def insist(*args) = @client.connection.insist(*args, despite: TRANSIENT)

      def end_at_once(reason, on_end)
        on_end.call(reason)
        nil
      end

      def add(user, handle, mark, on_end)
        return end_at_once("ended", on_end) unless mark

        @starting.synchronize { start unless @pid == Process.pid }
        watch = WatchList::Watch.new(user, handle, mark, on_end)
        @list.add(watch)
        watch
      end

      def start
        @list = WatchList.new
        subscriber, *checkers = Array.new(3) { @client.connection.new_redis }
        forever { listen(subscriber) }
        %i[prompt sweep].zip(checkers) { |queue, redis| forever { work(queue, Connection.new(redis)) } }
        start_timers
        @pid = Process.pid
      end

      def start_timers
        forever(@check_every) { @list.sweep }
        forever([@max_outage / PROBES_PER_OUTAGE, PAUSE].max) { @list.probe } if @max_outage.finite?
        forever(PAUSE) { @list.overdue(@max_outage).each { |watch| finish(watch, "unavailable") } }
      end

      # Runs the block in a new thread, again and again.
      def forever(interval = nil)
        Thread.new do
          loop do
            sleep(interval) if interval
            yield
          rescue StandardError => e
            report(e)
            sleep(2 * PAUSE)
          end
        end
      end

      # Subscribes to session events. Checks all sessions when the subscription starts or ends, as events may be lost.
      def listen(redis)
        subscribed = false
        redis.subscribe_with_timeout(SILENCE, "__sessions__:#{@client.namespace}") do |on|
          on.subscribe do
            @list.sweep
            subscribed = true
          end
          on.message { |_, text| receive(text) }
        end
      rescue Redis::TimeoutError
        nil
      ensure
        @list.sweep if subscribed
        redis.close
      end

      def receive(text)
        case JSON.parse(text, symbolize_names: true)
        in { event: "check" } then @list.sweep
        in { handle: } then @list.prompt(handle)
        end
      rescue JSON::ParserError, EncodingError, NoMatchingPatternError
        nil # Ignore messages that the server did not publish.
      end

      # Checks one batch of sessions. Pauses after a periodic check, to space out retries and so that messages from
      # several shards cause only one full check.
      def work(queue, connection)
        batch = @list.take(queue)
        marks = check(connection, batch)
        return unless queue == :sweep

        is_last_batch = batch.size < WatchList::BATCH_MAX
        sleep(rand(0.5..1) * [PAUSE, @check_every].min) if is_last_batch || marks.all?(UNKNOWN)
      end

      # Checks a batch of sessions. Each result is a number that changes on reauthentication, nil if the session has
      # ended, or UNKNOWN if the server cannot tell.
      def check(connection, batch, *options)
        marks = ask(connection, batch, options)
        batch.zip(marks) do |watch, mark|
          case mark
          when watch.mark then @list.answered(watch)
          when UNKNOWN then @list.check_again(watch)
          else finish(watch, mark ? "reauth" : "ended")
          end
        end
        marks
      end

      def ask(connection, batch, options)
        pairs = batch.flat_map { |watch| [watch.user, watch.handle] }
        connection.call("SESSION.CHECK", @client.namespace, *options, "PARTIAL", "USERS", batch.size, *pairs)
      rescue StandardError => e
        report(e)
        [UNKNOWN] * batch.size
      end

      def finish(watch, reason)
        was_active = stop(watch)
        watch.on_end.call(reason) if was_active
      rescue StandardError => e
        report(e)
      end

      # Logs each kind of error once, except for temporary errors.
      def report(error)
        return if error.is_a?(Redis::BaseConnectionError) || error.message.start_with?(*TRANSIENT)

        is_new = @warnings.add?(error.message[0, 20])
        warn("cloakroom: watching sockets: #{error.message}") if is_new
      end
    end
  end
end
