# frozen_string_literal: true

module Cloakroom
  module Session
    # The methods of Record that replace the session's id. Like those of RecordWrites, they send only the changed
    # fields.
    module RecordRotations
      # The error replies after which the rotation may have been stored, so that it is sent again as after a lost reply.
      #   UNCERTAIN   a cluster node has forwarded the command, and has got no reply from the primary
      #   NOREPLICAS  too few replicas have confirmed the write, which the primary may keep all the same
      UNCONFIRMED = %w[UNCERTAIN NOREPLICAS].freeze
      private_constant :UNCONFIRMED

      # Replaces the id, and invalidates all earlier ids at once. A login passes +began+, as described in Login.
      def rotate(id, user, fields, *options, began: nil)
        # While old ids have snapshots, update_all_devices also writes the lifetime field that contains them. SEEN would
        # then make the server skip this rotation's change of that field, so the request catches up first.
        learn_updates if @revision.grace.snapshots?
        args = options + change_args_without_grace(fields)
        reply = with_logout_check(args) { |all_args| rotate_to(id, all_args, began) }
        adopt_reply(reply, user, fields)
        self
      end

      # Replaces the id. For +seconds+, the old id still gives access to the data from before the renewal.
      def renew(id, seconds, fields, *options)
        Invariant.check(seconds.positive?, "a renewal without a grace period is a rotation")
        write = renewal_write(changes_for(fields), seconds)
        reply = write.run do |version, args|
          rotate_to(id, ["GRACE", (seconds * 1000).ceil, "IFVER", version, *options, *args])
        end
        adopt_reply(reply, user, fields)
        @revision = write.result(@version)
      end

      private

      # Sends SESSION.ROTATE, and records what a failure means for the old id.
      #
      # A connection error or an UNCONFIRMED reply gets here only after Connection#insist has given up. The new id is
      # then unconfirmed, and the request fails without a cookie:
      #
      # - If the server has stored the rotation, the browser has lost its session. That is a known limit, which
      #   docs/frameworks/store-rules.md lists as "an unknown outcome can lose the session".
      # - If it has not, the browser's old id still works. The exception is a login after +reset_session+, because
      #   that call has already invalidated the old id.
      #
      # Only a connection error sets State::UNKNOWN, because an application can rescue it from +reset_session+ and go on
      # with this record. After an error reply nothing goes on: the save fails, or Core#reset ends the session.
      def rotate_to(id, args, began = nil)
        check_token
        reply = send_rotation(command("ROTATE", "TO", id, *args, *seen_option), began)
        Client.pairs(reply)
      rescue Replaced
        mark_replaced
        raise
      rescue Redis::BaseConnectionError
        @state = State::UNKNOWN
        raise
      end

      # The server accepts a repeated rotation from the same old id to the same new id, and applies no changes for it.
      # That makes the resend after a lost reply safe. But a duplicate login sends the same two ids, and must not lose
      # its changes that way. So the first attempt has NOREUSE. As in Reader::PEEK, an old id that is replaced already
      # then gets REPLACED, which here reveals the duplicate. A resend leaves it out, to be accepted as a repeat.
      def send_rotation(args, began)
        @connection.insist(*args, despite: UNCONFIRMED, began: began, first_attempt_option: "NOREUSE")
      end
    end
  end
end
