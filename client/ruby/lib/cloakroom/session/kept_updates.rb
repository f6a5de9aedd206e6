# frozen_string_literal: true

module Cloakroom
  module Session
    # Keeps a Record's writes from undoing what SESSION.UPDATE has changed since the request read the session.
    #
    # Each write passes the version +seen+, and the server leaves out the fields that were updated after it. A request
    # that needs their names asks for them, which advances +seen+. From then on, it leaves those fields out itself.
    module KeptUpdates
      attr_accessor :seen

      # Returns the names of the updated fields. +own+ names those that the request has updated, and so may write again.
      def learn_updates(own = [])
        reply = @connection.seen.use { |supported| peek("SEEN", @seen) if supported }
        @seen = reply["version"] if reply
        names = @updated.to_a | (reply ? reply["updated"].map { |name| Client.text(name) } : [])
        @updated = (names - own).reject { |name| name == Lifetime::FIELD || @client.users.key?(name) }
      end

      # Returns +changes+ without the fields that are known to be updated.
      def writable(changes) = @updated ? changes.except(*@updated) : changes

      def forget_updates = @seen = @updated = nil

      protected

      attr_reader :updated

      private

      # Yields the arguments of a write, with SEEN if the server has that option.
      def keeping_updates(words)
        @connection.seen.use { |supported| yield supported && @seen ? words + ["SEEN", @seen.to_s] : words }
      end
    end
  end
end
