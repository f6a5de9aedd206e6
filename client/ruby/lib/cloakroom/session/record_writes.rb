# frozen_string_literal: true

require_relative "guarded_write"

module Cloakroom
  module Session
    # The methods that write a stored session. They take the desired fields, and send only the difference. They raise
    # Gone if the session has ended. Each is safe to resend, except for #increment, which is never resent.
    module RecordWrites
      # Creates the session. If its id is random, a nil reply means that an earlier attempt already stored it.
      def create(id, user, fields, *options, began: nil)
        reply = @connection.insist("SESSION.PUT", @client.namespace, id, user, "NX", *options,
                                   *Record.counted("FIELDS", fields), began: began)
        @existed = reply.nil?
        stored({ "token" => id, "version" => 1 }.merge(Client.pairs(reply || [])), user, fields)
      rescue Redis::CommandError => e
        # After NOREPLICAS, the session is stored despite the error.
        Record.new(@client, id).destroy if e.message.start_with?("NOREPLICAS")
        raise
      end

      # Records a further password check, and keeps the data. Raises Gone if the user was revoked after +began+.
      def confirm_login(began) = @connection.insist("SESSION.PUT", @client.namespace, token, user, "XX", began: began)

      # Whether #create has found a session under its id.
      def existed? = @existed

      # Makes +wanted+ the fields from which later writes take their difference.
      def assume(wanted) = @fields = wanted.merge(@fields.slice(Lifetime::FIELD))

      # Lets this record save the changes of a request that has read +earlier+.
      def continue(earlier)
        assume(earlier.fields.except(Lifetime::FIELD))
        return unless earlier.seen && earlier.handle == handle

        @seen = earlier.seen
        @updated = earlier.updated
        learn_updates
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
          @version = versioned(Record.changing(changes)) { |words| send_set(words) }
        end
        alone = base.nil? || [@fields, fields].any? { |each| each[Lifetime::FIELD] == base.stamp }
        written(fields, changes)
        alone
      end

      def log_out(fields, *options)
        begin
          @version = send_set(["LOGOUT", *options, *without_grace(fields)])
        rescue Redis::CommandError => e
          # A version conflict means that an earlier attempt or another request has already logged the user out.
          @version = Integer(e.message[/\AVERCONFLICT (\d+)/, 1] || raise)
        end
        @revision = Revision.new(@version, @fields = fields)
        @user = @handle = @earlier = @updated = nil
        @seen = @version
        @state = State::ANONYMOUS unless superseded?
      end

      def increment(name, step)
        check_token
        own = prepare_increment(name, step) if @revision.grace.views?
        total = @connection.once(*command("INCR", name, step))
        # Another request has changed the counter. It may have renewed the id, and the total is then hidden from it.
        own ||= prepare_increment(name, step) if user && total != fields[name].to_i + step
        change = { name => (own || total).to_s }
        written(fields.merge(change), change)
        own || total
      end

      private

      # Returns the changed fields. A nil value deletes its field.
      def changes(wanted)
        changes = wanted.reject { |name, value| @fields[name] == value }
        removed = @fields.except(*wanted.keys).keys
        removed.each { |name| changes[name] = nil }
        # SEEN must not keep a user's key, even if SESSION.UPDATE has written it.
        learn_updates if user && removed.any? { |name| @client.users.key?(name) }
        writable(changes)
      end

      def without_grace(wanted) = Record.changing(@revision.with_grace(changes(wanted), Grace::NONE))

      # Builds a conditional write whose changes are hidden from requests that use a replaced session id. There are two
      # exceptions: a logout is visible to all ids, and a write that is not a renewal is visible to the id that made it.
      # A renewal passes its grace period as +seconds+.
      def guarded(changes, seconds)
        writer = viewer unless seconds
        GuardedWrite.new(self, @revision, changes) do |base, allowed|
          logouts = allowed.select { |name, value| value.nil? && @client.users.key?(name) }
          grace = seconds ? base.grace.add(token, seconds, replaced_values) : base.grace
          grace = grace.show(allowed, only: writer) if writer
          grace.keep(base.values(allowed.keys), except: writer).show(logouts)
        end
      end

      # Saves a counter's current value before an increment, because requests with a replaced session id must keep
      # seeing it. If this request uses such an id and has a saved value, adds +step+ to that value and returns it.
      def prepare_increment(name, step)
        own = nil
        write = GuardedWrite.new(self, @revision, {}) do |base|
          grace = base.grace.keep(base.values([name]), except: viewer)
          earlier = grace.earlier(viewer)
          own = (earlier[name].to_i + step if earlier.key?(name))
          own ? grace.show({ name => own.to_s }, only: viewer) : grace
        end
        set(write, [], [])
        own
      end

      # Sends a SESSION.SET that applies only if the fields in +names+ and the cookie lifetime field are unchanged, and
      # retries on a conflict. Returns the session as it was read before the write.
      def set(write, names, options)
        names |= [Lifetime::FIELD]
        @version = write.run do |version, words|
          send_set(["SINCE", version, "UNCHANGED", names.size, *names, *options, *words])
        end
        @revision = write.result(@version)
        write.base
      end

      def send_set(words)
        check_token
        keeping_updates(words) { |all| call("SET", *all) }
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
