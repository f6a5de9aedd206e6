# frozen_string_literal: true

module Cloakroom
  module Session
    # The methods of Record that track what other requests have done to its id. Once the id is invalid, they reach the
    # session by its handle.
    module RecordState
      attr_accessor :state

      def superseded? = @state == State::SUPERSEDED

      # Whether the id is invalid, or may be after a lost reply.
      def id_unusable? = State.id_unusable?(@state)

      # Asks the server whether the id still opens the session.
      def live? = !current.nil?

      # Asks the server whether the user still has this session, under any id.
      def device_exists?
        return false unless user && handle

        @client.device?(user, handle)
      end

      # Whether the session lives on although no rotation has replaced its id, as after SESSION.RESUME. Call this once
      # the id is known to be invalid.
      def resumed_elsewhere?
        return false if @replaced

        device_exists?
      end

      # Records that the session has another id. Only a login or a logout can still reach it.
      def mark_replaced(handle = @handle)
        @handle = handle
        @state = State::ENDED
        @replaced = true
      end

      # Like Record#current, but also updates this record's state. Returns nil if the session has another user by now.
      def recheck
        return if token.nil? || id_unusable?

        found = copy.reload
        found = nil if found && found.user != user
        @state = found ? found.state : State::ENDED
        found
      rescue Replaced
        mark_replaced
        nil
      end

      # Like Record#reload, but keeps the updates that the request has not seen. Does nothing if the id is invalid.
      def reread
        return if id_unusable?

        found = reload
        learn_updates if found
      rescue Replaced
        mark_replaced
      end

      # Does nothing, because the server checks the grace period of an ordinary request. SocketAccess overrides it.
      def check_grace = nil

      # Ends the session, and returns whether it was live. If another request has replaced the id, a user's session is
      # still found by its handle, by the rule "a logout ends all ids".
      def destroy
        return destroy_by_token unless user && handle
        return destroy_by_handle if @replaced

        was_live = destroy_by_token
        return true if was_live

        destroy_by_handle
      end

      # The stored fields, even if the id is invalid. Returns nil if the session has ended, or without SESSION.READ.
      def fields_by_handle
        @client.reader.by_handle(user, handle)&.fields
      rescue Redis::CommandError => e
        raise unless Connection.forbidden?(e)

        nil
      end

      private

      # With FOLLOW, a replaced id does not count as token reuse. SocketAccess#command adds that option itself.
      def destroy_by_token
        options = @replaced && !socket_access? ? ["FOLLOW"] : []
        @connection.insist(*command("DESTROY", *options)).positive?
      end

      def destroy_by_handle = @client.log_out_handles(user, [handle]).positive?

      # Raises NoSession instead of sending an id that is known to be invalid, which could count as token reuse.
      def check_token
        raise Replaced, "the session has another id" if @replaced

        check_grace
      end
    end
  end
end
