# frozen_string_literal: true

module Cloakroom
  module Session
    # What the application has done to the session's user keys since the session was loaded or stored.
    class Edits
      NONE = [].freeze
      private_constant :NONE

      # All keys that the request has given a value, even if it is the same as before.
      attr_reader :written
      # The data that the session had, and their users.
      attr_reader :before, :users_before

      # +before+ is the baseline for detecting changes. The session object has its own copy.
      def initialize(config, before, users_before = config.users.names(before))
        @config = config
        @users = config.users
        @before = before
        @users_before = users_before
        @assigned = NONE
        @written = NONE
      end

      def record_written(keys)
        @written |= keys
      end

      def record_assigned(key)
        @assigned |= [key] if @users.key?(key)
      end

      # Treats the user in +key+ as one that the session has had from the start, so that assigning it is no login.
      def add_to_baseline(key, value)
        @before = @before.merge(key => value)
        @users_before |= @users.names(key => value)
        @assigned -= [key]
      end

      def new_user?(names) = (names - @users_before).any?

      # The user keys that were assigned, and are still in +data+.
      def assigned(data) = @assigned.empty? ? NONE : @assigned & data.keys

      def changed?(key, data) = dump(data[key]) != dump(@before[key])

      # The users in +data+ whom the loaded session has had. With +except_assigned+, not those who were assigned again.
      def carried_users(data, except_assigned:)
        data = data.except(*@assigned) if except_assigned
        @users.names(data) & @users_before
      end

      private

      def dump(value) = @config.codec.dump("" => value)
    end
  end
end
