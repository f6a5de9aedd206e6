# frozen_string_literal: true

require_relative "conditional_write"

module Cloakroom
  module Session
    # The methods of Record that write the session. They take the wanted fields, and send only the difference. Each is
    # safe to resend, except for #increment, which is never resent.
    #
    # A write never brings back what another request has ended, by the rule "what has ended stays ended". It raises
    # NoSession, or its subclass Replaced:
    #
    #   The other request's logout         Its command          The reply to this request's write
    #   Core#log_out                       SESSION.DESTROY      NOSESSION
    #   Core#reset, while it still runs    SESSION.ROTATE       NOSESSION, or REPLACED to a command with NOREUSE
    #   Core#reset, once it has finished   SESSION.DESTROY      NOSESSION
    #   Core#remove_user, keeping the id   SESSION.SET LOGOUT   VERCONFLICT
    #
    # #with_logout_check turns VERCONFLICT into NoSession, and so does Record#latest for a ConditionalWrite.
    module RecordWrites
      # Creates the session. With NX, it is safe to resend after a lost reply: the server then answers nil, and
      # #already_existed? is true. If no reply arrives at all, the connection error fails the request. The browser keeps
      # its cookie. A session that the server may have stored just expires, unless it has a login's derived id and the
      # user sends the form again within seconds. LoginWriter#join_duplicate then continues in it.
      def create(id, user, fields, *options, began: nil)
        Invariant.check(token.nil?, "only a blank record is created")
        reply = @connection.insist("SESSION.PUT", @client.namespace, id, user, "NX", *options,
                                   *Record.counted("FIELDS", fields), began: began)
        @already_existed = reply.nil?
        adopt_reply({ "token" => id, "version" => 1 }.merge(Client.pairs(reply || [])), user, fields)
        self
      rescue Redis::CommandError => e
        # After NOREPLICAS, the session is stored despite the error.
        Record.new(@client, id).destroy if e.message.start_with?("NOREPLICAS")
        raise
      end

      # Whether #create has found a session under its id.
      def already_existed? = @already_existed

      # Records a further password check, and keeps the data. Raises NoSession if the user was revoked after +began+.
      # A revocation that has followed the session's own login, and has spared it, does not count.
      def confirm_login(began)
        check = ["SESSION.PUT", @client.namespace, token, user, "XX"]
        logged_in_at = authenticated_at
        begin
          @connection.insist(*check, "AUTHAT", AuthAge.milliseconds(logged_in_at)) if logged_in_at
        rescue NoSession => e
          return if e.revoked?
        end
        @connection.insist(*check, began: began)
      end

      # Makes +fields+ the ones from which later writes take their difference.
      def assume_fields(fields)
        @fields = fields.merge(@fields.slice(Lifetime::FIELD))
      end

      # Lets this record save the changes of a request that has read the record +earlier+.
      def continue_from(earlier)
        assume_fields(earlier.fields.except(Lifetime::FIELD))
        return unless earlier.seen && earlier.handle == handle

        @seen = earlier.seen
        @updated = earlier.updated
        learn_updates
      end

      # Saves the changed fields. Returns false if another request has changed the lifetime field meanwhile, which means
      # that it may have replaced the id.
      #
      # If two requests renew the id at once, the second saves through this method, and passes its grace period in
      # seconds as +grace+. Its changes are then hidden from the replaced id, like those of the first.
      def update(fields, *options, grace: nil, changes: changes_for(fields))
        is_conditional = grace || options.any? || @revision.grace.snapshots? || changes.key?(Lifetime::FIELD)
        return update_conditionally(fields, changes, options, grace) if is_conditional

        @version = with_logout_check(Record.change_args(changes)) { |args| send_set(args) }
        adopt_write(fields, changes)
        true
      end

      # Like #update, for a caller that knows the difference. A nil value deletes its field.
      def change(changes) = update(@fields.merge(changes).compact, changes: changes)

      # Ends the login, but keeps the id. The session is left with +fields+.
      def remove_user(fields, *options)
        Invariant.check(user, "only a user's session is logged out")
        @version = send_logout(fields, options)
        @written = true
        @fields = fields
        @revision = Revision.new(@version, fields)
        @user = nil
        @handle = nil
        @overwritten = nil
        @updated = nil
        @seen = @version
        @state = State::ANONYMOUS unless superseded?
      end

      # Adds +step+ to a counter on the server, and returns the total that this request may see.
      def increment(name, step)
        check_token
        snapshot_total = increment_snapshot(name, step) if @revision.grace.snapshots?
        total = @connection.once(*command("INCR", name, step))
        # An unexpected total means that another request has changed the counter. If that request has also renewed the
        # id, this one is superseded by now, and may only see the total in its snapshot.
        is_unexpected = user && total != fields[name].to_i + step
        snapshot_total = increment_snapshot(name, step) if is_unexpected && snapshot_total.nil?
        visible_total = snapshot_total || total
        change = { name => visible_total.to_s }
        adopt_write(fields.merge(change), change)
        visible_total
      end

      private

      # Returns the fields that differ in +wanted+. A nil value deletes its field.
      def changes_for(wanted)
        changes = wanted.reject { |name, value| @fields[name] == value }
        removed = @fields.except(*wanted.keys).keys
        removed.each { |name| changes[name] = nil }
        # If SESSION.UPDATE has written a user's key, SEEN would make the server skip its deletion. A logout must always
        # take effect, so the request catches up first.
        learn_updates if user && removed.any? { |name| @client.users.key?(name) }
        without_updated(changes)
      end

      # The arguments that store +wanted+, and delete the snapshots of all replaced ids.
      def change_args_without_grace(wanted) = Record.change_args(@revision.with_grace(changes_for(wanted), Grace::NONE))

      # Records a write. It also keeps the overwritten values, which the old id must see if the request renews later.
      def adopt_write(fields, changes)
        @overwritten ||= {}
        changes.each_key { |name| @overwritten[name] = @fields[name] unless @overwritten.key?(name) }
        @fields = fields
        @deadline = nil
        @written = true
      end

      def update_conditionally(fields, changes, options, grace)
        write = grace ? renewal_write(changes, grace) : ordinary_write(changes)
        run_set(write, changes.keys, options)
        stored_lifetime = write.base.lifetime_field
        # The server has the value that this request has read, or the one that an earlier attempt of it has written.
        undisturbed = [@fields[Lifetime::FIELD], fields[Lifetime::FIELD]].include?(stored_lifetime)
        adopt_write(fields, changes)
        undisturbed
      end

      # Builds a write that is hidden from all replaced ids, except for the one that makes it. Logouts are not hidden.
      def ordinary_write(changes)
        own_id = snapshot_id
        ConditionalWrite.new(self, @revision, changes) do |base, allowed|
          grace = base.grace
          grace = grace.reveal(allowed, only: own_id) if own_id
          grace.preserve(base.values(allowed.keys), except: own_id).reveal(logouts_in(allowed))
        end
      end

      # Builds a write that starts a grace period of +seconds+ for the request's id, and is hidden from all replaced
      # ids, by the rule "a renewal hides new data". Logouts are not hidden.
      def renewal_write(changes, seconds)
        ConditionalWrite.new(self, @revision, changes) do |base, allowed|
          grace = base.grace.add(token, seconds, overwritten_values)
          grace.preserve(base.values(allowed.keys)).reveal(logouts_in(allowed))
        end
      end

      def logouts_in(changes) = changes.select { |name, value| value.nil? && @client.users.key?(name) }

      # The values that this request's earlier saves have overwritten. The keys that name a user are left out, so that a
      # logout also applies to the replaced id.
      def overwritten_values
        without_updated(@overwritten.to_h).reject { |name, _| name == Lifetime::FIELD || @client.users.key?(name) }
      end

      # Preserves a counter's current value for the replaced ids. If this request has such an id and its snapshot has
      # the counter, adds +step+ there and returns the total. Otherwise returns nil.
      def increment_snapshot(name, step)
        total = nil
        write = ConditionalWrite.new(self, @revision, {}) do |base|
          grace = base.grace.preserve(base.values([name]), except: snapshot_id)
          snapshot = grace.values_for(snapshot_id)
          total = snapshot.key?(name) ? snapshot[name].to_i + step : nil
          total ? grace.reveal({ name => total.to_s }, only: snapshot_id) : grace
        end
        run_set(write)
        total
      end

      # Runs a ConditionalWrite as a SESSION.SET that applies only if the lifetime field and +names+ are unchanged.
      def run_set(write, names = [], options = [])
        names |= [Lifetime::FIELD]
        @version = write.run do |version, args|
          send_set(["SINCE", version, "UNCHANGED", names.size, *names, *options, *args])
        end
        @revision = write.result(@version)
      end

      # Returns the new version. A conflict means that an earlier attempt or another request has logged the user out.
      def send_logout(fields, options)
        send_set(["LOGOUT", *options, *change_args_without_grace(fields)])
      rescue Redis::CommandError => e
        version = e.message[/\AVERCONFLICT (\d+)/, 1]
        raise unless version

        Integer(version)
      end

      def send_set(args)
        check_token
        call("SET", *args, *seen_option)
      end

      # Yields the arguments of a write. Raises NoSession if the user was logged out since the request read the session.
      #
      # Once a session's user has been removed, the server answers each write that names no version with VERCONFLICT. So
      # the write is sent again with the version that this request knows. If the request has read the session after the
      # logout, that version is current and the write succeeds. If it has read it before, the write fails again.
      def with_logout_check(args, &block)
        yield args
      rescue Redis::CommandError => e
        raise unless e.message.start_with?("VERCONFLICT")

        resend_with_version(args, &block)
      end

      def resend_with_version(args)
        yield [*args, "IFVER", @version]
      rescue Redis::CommandError => e
        raise unless e.message.start_with?("VERCONFLICT")

        raise NoSession, "the session has been logged out"
      end
    end
  end
end
