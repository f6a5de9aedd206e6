# frozen_string_literal: true

module Cloakroom
  module Session
    # A conditional write that also updates the data preserved for replaced session ids. It retries on a conflict.
    class GuardedWrite
      ATTEMPTS = 50
      private_constant :ATTEMPTS

      # The session revision to which the write was applied.
      attr_reader :base

      # Runs the block again while it fails with VERCONFLICT, and tells it whether it is a retry.
      def self.retrying
        1.step do |attempt|
          return yield attempt > 1
        rescue Redis::CommandError => e
          raise unless e.message.start_with?("VERCONFLICT") && attempt < ATTEMPTS

          sleep(rand * attempt / 500) if attempt > 1
        end
      end

      # In +changes+, nil deletes a field. The block receives the stored session and the changes that may be written. It
      # returns a Grace with the values that requests with a replaced session id should see after the write.
      def initialize(record, base, changes, &grace)
        @record = record
        @base = base
        @changes = changes
        @grace = grace
      end

      # Runs the write. Yields the expected version and the field arguments, and returns the reply.
      def run(&block)
        GuardedWrite.retrying do |again|
          @base = @record.latest if again
          @changes = @record.writable(@changes)
          attempt(@grace.call(base, @changes).expire, &block)
        end
      end

      # Returns the Revision after the write. If another write intervened, returns the earlier Revision, so that the
      # next write conflicts and rereads the session.
      def result(version) = version > base.version + 1 ? base : Revision.new(version, base.fields.merge(@sent).compact)

      private

      # Tries the write. If the server has no room for the values preserved for replaced session ids, retries without
      # them, which ends the grace period of those ids early.
      def attempt(grace)
        @sent = base.with_grace(@changes, grace)
        yield base.version, Record.changing(@sent)
      rescue Redis::CommandError => e
        raise unless grace.views? && e.message.start_with?("TOOBIG", "QUOTA", "OOM")

        grace = grace.expire(Float::INFINITY)
        retry
      end
    end
  end
end
