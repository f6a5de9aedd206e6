# frozen_string_literal: true

module Cloakroom
  module Session
    # What the application has done to the session's user keys since the session was loaded or stored.
    class Edits
      NONE = [].freeze
      private_constant :NONE

      # The keys that the request has assigned, even if their values did not change.
      attr_reader :written

      # +before+ is the baseline for detecting changes. The session object has its own copy.
      def initialize(config, before)
        @config = config
        @users = config.users
        @before = before
        @names = @users.names(before)
        @assigned = @written = NONE
      end

      def write(keys) = @written |= keys

      def assign(key)
        @assigned |= [key] if @users.key?(key)
      end

      # Makes the user in +key+ count as one that the session has had from the start.
      def restore(key, value)
        @before = @before.merge(key => value)
        @names |= @users.names(key => value)
        @assigned -= [key]
      end

      def new_user?(names) = (names - @names).any?

      # The user keys that were assigned, and are still there.
      def assigned(data) = @assigned.empty? ? NONE : @assigned & data.keys

      def changed?(key, data) = dump(data[key]) != dump(@before[key])

      # The users carried over from the loaded session. With +anew+, a user who was assigned again is not among them.
      def carried(data, anew:) = @users.names(anew ? data.except(*@assigned) : data) & @names

      private

      def dump(value) = @config.codec.dump("" => value)
    end
  end
end
