# frozen_string_literal: true

require_relative "guarded_write"

module Cloakroom
  module Session
    # The methods that write a stored session. They take the desired fields, and send only the difference. They raise
    # Gone if the session has ended. Each is safe to resend, except for #increment, which is never resent.
    module RecordWrites
      # Creates the session. Its id is random, so a nil reply means that an earlier attempt already stored it.
      def create(id, user, fields, *options, began: nil)
        reply = @connection.insist("SESSION.PUT", @client.namespace, id, user, "NX", *options,
                                   *Record.counted("FIELDS", fields), began: began)
        stored({ "token" => id, "version" => 1 }.merge(Client.pairs(reply || [])), user, fields)
      rescue Redis::CommandError => e
        # After NOREPLICAS, the session is stored despite the error.
        Record.new(@client, id).destroy if e.message.start_with?("NOREPLICAS")
        raise
      end

      # Replaces the session id, and invalidates all earlier ids immediately.
      def rotate(id, user, fields, *options, began: nil)
        stored(versioned(options + without_grace(fields)) { |words| rotate_to(id, words, began) }, user, fields)
      end

      # Replaces the session id. For +seconds+, the old id still gives access to the data from before the renewal.
      def renew(id, seconds, fields, *options)
        write = guarded(changes(fields), seconds)
        reply = write.run do |version, words|
          rotate_to(id, ["GRACE", (seconds * 1000).ceil, "IFVER", version, *options, *words])
        end
        stored(reply, user, fields)
        @revision = write.result(@version)
      end

      # Saves the changed fields. Returns false if a concurrent request changed the cookie lifetime field, which means
      # that it may have replaced the session id.
      #
      # If two requests renew the id at once, the loser saves through this method and passes its grace period in seconds
      # as +grace+. Its changes are then hidden from requests that use the replaced id.
      def update(fields, *options, grace: nil)
        changes = changes(fields)
        if grace || @revision.grace.views? || options.any? || changes.key?(Lifetime::FIELD)
          base = set(guarded(changes, grace), changes.keys, options)
        else
          @version = versioned(Record.changing(changes)) { |words| call("SET", *words) }
        end
        alone = base.nil? || [@fields, fields].any? { |each| each[Lifetime::FIELD] == base.stamp }
        written(fields, changes)
        alone
      end

      def log_out(fields, *options)
        begin
          @version = call("SET", "LOGOUT", *options, *without_grace(fields))
        rescue Redis::CommandError => e
          # A version conflict means that an earlier attempt or another request has already logged the user out.
          @version = Integer(e.message[/\AVERCONFLICT (\d+)/, 1] || raise)
        end
        @revision = Revision.new(@version, @fields = fields)
        @user = @handle = @earlier = nil
        @state = State::ANONYMOUS unless superseded?
      end

      def increment(name, step)
        seen = prepare_increment(name, step) if @revision.grace.views?
        total = @connection.once(*command("INCR", name, step))
        change = { name => (seen || total).to_s }
        written(fields.merge(change), change)
        seen || total
      end

      private

      # Returns the changed fields. A nil value deletes its field.
      def changes(wanted)
        changes = wanted.reject { |name, value| @fields[name] == value }
        (@fields.keys - wanted.keys).each { |name| changes[name] = nil }
        changes
      end

      def without_grace(wanted) = Record.changing(@revision.with_grace(changes(wanted), Grace::NONE))

      # Builds a conditional write whose changes are hidden from requests that use a replaced session id. There are two
      # exceptions: a logout is visible to all ids, and a write that is not a renewal is visible to the id that made it.
      # A renewal passes its grace period as +seconds+.
      def guarded(changes, seconds)
        logouts = changes.select { |name, value| value.nil? && @client.users.key?(name) }
        writer = viewer unless seconds
        GuardedWrite.new(self, @revision, changes) do |base|
          grace = seconds ? base.grace.add(token, seconds, replaced_values) : base.grace
          grace = grace.show(changes, only: writer) if writer
          grace.keep(base.values(changes.keys), except: writer).show(logouts)
        end
      end

      # Returns the previous values of the keys that this request overwrote. Omits the keys that identify a logged-in
      # user, so that a logout also applies to requests with the replaced session id.
      def replaced_values = @earlier.to_h.reject { |name, _| name == Lifetime::FIELD || @client.users.key?(name) }

      # Saves a counter's current value before an increment, because requests with a replaced session id must keep
      # seeing it. If this request uses such an id and has a saved value, adds +step+ to that value and returns it.
      def prepare_increment(name, step)
        seen = nil
        write = GuardedWrite.new(self, @revision, {}) do |base|
          grace = base.grace.keep(base.values([name]), except: viewer)
          earlier = grace.earlier(viewer)
          seen = (earlier[name].to_i + step if earlier.key?(name))
          seen ? grace.show({ name => seen.to_s }, only: viewer) : grace
        end
        set(write, [], [])
        seen
      end

      # Sends a SESSION.SET that applies only if the fields in +names+ and the cookie lifetime field are unchanged, and
      # retries on a conflict. Returns the session as it was read before the write.
      def set(write, names, options)
        names |= [Lifetime::FIELD]
        @version = write.run do |version, words|
          call("SET", "SINCE", version, "UNCHANGED", names.size, *names, *options, *words)
        end
        @revision = write.result(@version)
        write.base
      end

      def rotate_to(id, words, began = nil)
        words = command("ROTATE", "TO", id, *words)
        Client.pairs(@connection.insist(*words, despite: %w[UNCERTAIN NOREPLICAS], began: began))
      rescue Redis::BaseConnectionError
        @state = State::UNKNOWN
        raise
      end

      # Runs a write, and retries it once with IFVER after a version conflict. Once a session is logged out, the server
      # requires its version as proof that the request read the session after the logout.
      def versioned(words, retried: false, &block)
        yield words
      rescue Redis::CommandError => e
        raise unless e.message.start_with?("VERCONFLICT")
        raise Gone, "the session has been logged out" if retried

        versioned([*words, "IFVER", @version], retried: true, &block)
      end
    end
  end
end
