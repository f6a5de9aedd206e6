# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks what other requests have done to a Record's token, and reaches the session by handle once that is invalid.
    module RecordState
      attr_accessor :state

      def superseded? = @state == State::SUPERSEDED

      def lost? = State.lost?(@state)

      def live? = !current.nil?

      # Whether the user still has this session, under any token.
      def device? = user && handle && @client.device?(user, handle)

      # Whether the session lives on although no rotation has replaced its token, as after SESSION.RESUME.
      def resumed_elsewhere? = !@replaced && !@client.reader.older_server? && device?

      # Notes that the session has another token. Only a login or a logout can still reach it.
      def replaced(handle = @handle)
        @handle = handle
        @state = State::ENDED
        @replaced = true
        self
      end

      # Like Record#current, but also updates the state. Returns nil if the user has logged out.
      def recheck
        return if token.nil? || lost?

        found = copy.reload
        found = nil if found&.user != user
        @state = found ? found.state : State::ENDED
        found
      rescue Replaced
        replaced
        nil
      end

      # Like Record#reload, but keeps the updates that the request has not seen. Does nothing if the token is invalid.
      def reread
        found = reload unless lost?
        learn_updates if found
      rescue Replaced
        replaced
      end

      # Raises Gone if a socket's id has outlasted its grace period. The server checks that for any other request.
      def check_grace = nil

      # Ends the session, by handle if its token has been replaced. Returns whether it was live.
      def destroy
        has_handle = user && handle
        ended = destroy_by_token unless @replaced && has_handle
        ended || (has_handle ? @client.log_out_handles(user, [handle]).positive? : false)
      end

      # The stored fields, even if the token is invalid. Returns nil if the session has ended, or without SESSION.READ.
      def fields_by_handle
        @client.reader.by_handle(user, handle)&.fields
      rescue Redis::CommandError => e
        raise unless Connection::UNAVAILABLE.match?(e.message)
      end

      private

      # With FOLLOW, a replaced token does not count as reuse.
      def destroy_by_token = @connection.insist(*command("DESTROY", *("FOLLOW" if @replaced && !held?))).positive?

      # Raises Gone instead of sending a token that is known to be invalid, which could count as reuse.
      def check_token
        raise Replaced, "the session has another id" if @replaced

        check_grace
      end
    end
  end
end
