# frozen_string_literal: true

module Cloakroom
  module Session
    # Validates the changes of one update_all_devices call, and applies them to all of the user's sessions.
    class Update
      # A session that the update reaches. +acting_as+ is the customer whom its owner impersonates, or nil.
      Target = Struct.new(:owner, :handle, :acting_as)
      private_constant :Target

      attr_reader :user

      def initialize(client, user, set, remove)
        raise ArgumentError, "set must be a hash, not #{set.class}" unless set.respond_to?(:to_hash)

        @client = client
        @users = client.users
        @user = user
        values = set.to_hash.transform_keys { |key| name(key) }
        # Setting a key to nil removes it, because Rack does not store nil values.
        @fields = client.codec.dump(values.compact)
        @removed = Array(remove).map { |key| name(key) } | (values.keys - @fields.keys)
      end

      # Applies the update, and returns the number of updated sessions.
      def run
        check_keys
        own = targets_of(user)
        shared = shared_targets
        check_sessions(own + shared)
        count = store_in_all(own, shared)
        (own + shared).each { |target| reveal_to_replaced_ids(target) }
        count
      rescue Redis::CommandError => e
        raise unless Connection.forbidden?(e)

        advice = "For update_all_devices, grant the account +session.list +session.read +session.update"
        raise e.exception("#{e.message}. #{advice}"), cause: nil
      end

      # Applies the update, without any checks, to the sessions that have the user in a second scope, except for the one
      # with the handle +except+.
      def run_in_shared_sessions(except)
        targets = shared_targets.reject { |target| target.handle == except }
        store_in_each(targets)
        targets.each { |target| reveal_to_replaced_ids(target) }
      end

      # The keys that the update sets or removes.
      def keys = @fields.keys + @removed

      def apply(fields) = fields.except(*@removed).merge(@fields)

      def apply_to_data(data) = data.except(*@removed).merge(values)

      # The update for a session in which the user impersonates somebody. It must grant nothing on the customer's pages,
      # so it removes the keys that it sets elsewhere.
      def for_impersonation = Update.new(@client, user, {}, keys)

      protected

      def changes = @removed.to_h { |name| [name, nil] }.merge(@fields)

      private

      def name(key)
        return Client.text(key.to_s) if [String, Symbol, Integer].any? { |type| key.is_a?(type) }

        raise ArgumentError, "a session's key must be a string or a symbol, not #{key.class}"
      end

      # The sessions of +owner+: all of them, or those with +handles+.
      def targets_of(owner, handles = nil)
        metas = @client.meta_by_handle(owner)
        metas = metas.slice(*handles) if handles
        metas.map { |handle, meta| Target.new(owner, handle, Meta.acting_as(meta)) }
      end

      def shared_targets = ScopeIndex.new(@client).find(user).flat_map { |owner, handles| targets_of(owner, handles) }

      # The new values, decoded as a request will load them.
      def values = @client.codec.load(@fields)

      def check_keys
        raise ArgumentError, "update_all_devices needs a key to set or to remove" if keys.empty?

        refuse(keys & [Lifetime::FIELD], "it belongs to the store")
        refuse(keys.select { |key| @users.impersonation_keys.holds_any?(key) }, "it names the session's impersonator")
        refuse(@fields.keys & @removed, "it is both set and removed")
        refuse(keys.select { |key| @users.key?(key) || names_user?(values.slice(key)) })
      end

      # Whether this subset of the session data identifies a user. A callable +user+ option may raise on a subset.
      def names_user?(part)
        @users.names(part) != @users.names({})
      rescue StandardError
        false
      end

      # Validates the changes against each stored session. Only real data reveals which keys the +user+ option reads,
      # and whether the serializer is the right one.
      def check_sessions(targets)
        targets.each do |target|
          fields = @client.reader.by_handle(target.owner, target.handle)&.fields.to_h.except(Lifetime::FIELD)
          check_user(decode(fields, target)) if fields.any?
        end
      end

      def check_user(data)
        after = apply_to_data(data)
        return if same_users?(data, after)

        refuse(keys.reject { |key| same_users?(data, data.except(key).merge(after.slice(key))) })
        refuse(keys) # Reject all keys, because together they change the session's user, although none does alone.
      end

      def same_users?(before, after)
        @users.names(before) == @users.names(after)
      rescue StandardError
        false
      end

      def decode(fields, target)
        data = @client.codec.load(fields)
        raise KeyError, "no key names the user" if (@users.names(data) & [target.owner, target.acting_as]).empty?

        data
      rescue StandardError
        raise ArgumentError, "update_all_devices cannot read the user of session #{target.handle}: give Client.new " \
                             "the store's options user: and serializer:, or end the session if another store wrote it"
      end

      # Raises an ArgumentError if there are any +names+.
      def refuse(names, reason = "it names the session's user")
        return if names.empty?

        raise ArgumentError, "update_all_devices cannot change #{names.map(&:inspect).join(", ")}: #{reason}"
      end

      def changes_for(target) = target.acting_as ? for_impersonation.changes : changes

      def store_in_all(own, shared)
        return store_in_each(own + shared) if own.any?(&:acting_as)

        store(changes, user, "ALL") + store_in_each(shared)
      end

      def store_in_each(targets)
        targets.sum { |target| store(changes_for(target), target.owner, "HANDLE", target.handle) }
      end

      # Applies the update to the Grace snapshots too. By the rule "an update of all sessions stays", a superseded id
      # must see it.
      def reveal_to_replaced_ids(target)
        owner, handle = target.to_a
        ConditionalWrite.retry_on_conflict do
          stored = @client.reader.by_handle(owner, handle)
          next unless stored

          change = stored.with_grace({}, stored.grace.reveal(changes_for(target)))
          store(change, owner, "HANDLE", handle, "IFVER", stored.version) if change.any?
        end
      end

      def store(changes, owner, *which)
        @client.connection.call("SESSION.UPDATE", @client.namespace, owner, *which, *Record.change_args(changes))
      end
    end
  end
end
