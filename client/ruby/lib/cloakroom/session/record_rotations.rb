# frozen_string_literal: true

module Cloakroom
  module Session
    # The methods that replace a stored session's id. Like those of RecordWrites, they send only the changed fields.
    module RecordRotations
      # Replaces the session id, and invalidates all earlier ids immediately.
      def rotate(id, user, fields, *options, began: nil)
        # An update also sets the field that holds the old ids' values and the lifetime, and SEEN must not keep that.
        learn_updates if @revision.grace.views?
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

      private

      # Returns the previous values of the keys that this request overwrote. Omits the keys that identify a logged-in
      # user, so that a logout also applies to requests with the replaced session id.
      def replaced_values
        writable(@earlier.to_h).reject { |name, _| name == Lifetime::FIELD || @client.users.key?(name) }
      end

      def rotate_to(id, words, began = nil)
        check_token
        Client.pairs(keeping_updates(words) { |all| rotate_once(command("ROTATE", "TO", id, *all), began) })
      rescue Replaced
        replaced
        raise
      rescue Redis::BaseConnectionError
        @state = State::UNKNOWN
        raise
      end

      # Rotates the token unless another request has done so. Without that check, a twin's rotation would look like a
      # retry, which succeeds at any time and saves nothing.
      def rotate_once(words, began)
        @connection.no_reuse.use do |supported|
          raise Gone, "the session has ended" unless supported || read(nil)

          @connection.insist(*words, despite: %w[UNCERTAIN NOREPLICAS], began: began, first: ("NOREUSE" if supported))
        end
      end
    end
  end
end
