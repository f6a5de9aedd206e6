# frozen_string_literal: true

module Cloakroom
  module Session
    # The methods of Record that uphold the rule "an update of all sessions stays".
    #
    # A request reads a role, update_all_devices takes it away, and the request then writes the role back. To prevent
    # that, each write passes the version +seen+ that the request has read, and the server skips the fields that
    # SESSION.UPDATE has changed since. A request that needs the names of those fields asks for them, which advances
    # +seen+. From then on, it leaves them out itself.
    module KeptUpdates
      attr_accessor :seen

      # Returns the names of the updated fields. +own+ names those that this request has updated, and so may write
      # again.
      def learn_updates(own = [])
        reply = peek("SEEN", @seen)
        names = @updated.to_a
        if reply
          @seen = reply["version"]
          names |= reply["updated"].map { |name| Client.text(name) }
        end
        @updated = (names - own).reject { |name| name == Lifetime::FIELD || @client.users.key?(name) }
      end

      # Returns +changes+ without the fields that are known to be updated.
      def without_updated(changes) = @updated ? changes.except(*@updated) : changes

      def forget_updates
        @seen = nil
        @updated = nil
      end

      protected

      attr_reader :updated

      private

      # The option with which a write leaves out the updated fields.
      def seen_option = @seen ? ["SEEN", @seen] : []
    end
  end
end
