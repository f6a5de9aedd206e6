# frozen_string_literal: true

module Cloakroom
  module Session
    # A write that also updates the Grace snapshots of replaced ids. The snapshots are computed from one Revision, so
    # the write applies only while that revision is current. After a conflict, it reads the session and tries again.
    class ConditionalWrite
      ATTEMPTS = 50
      NO_SPACE = %w[TOOBIG QUOTA OOM].freeze
      private_constant :ATTEMPTS, :NO_SPACE

      # The Revision to which the write was applied.
      attr_reader :base

      # Runs the block again while it fails with VERCONFLICT. Yields the number of the attempt, from 1.
      def self.retry_on_conflict
        1.step do |attempt|
          return yield attempt
        rescue Redis::CommandError => e
          raise unless e.message.start_with?("VERCONFLICT") && attempt < ATTEMPTS

          sleep(rand * attempt / 500) if attempt > 1
        end
      end

      # In +changes+, nil deletes a field. The block receives the stored Revision and the changes that may be written.
      # It returns the Grace that the session should have after the write.
      def initialize(record, base, changes, &next_grace)
        @record = record
        @base = base
        @changes = changes
        @next_grace = next_grace
      end

      # Yields the expected version and the arguments for the fields. The block sends them, and its reply is returned.
      def run(&block)
        ConditionalWrite.retry_on_conflict do |attempt|
          @base = @record.latest if attempt > 1
          @changes = @record.without_updated(@changes)
          grace = @next_grace.call(base, @changes).expire
          send_with(grace, &block)
        end
      end

      # Returns the Revision after the write, whose new +version+ the server has reported. If another write came in
      # between, returns the earlier Revision, so that the next write meets a conflict and reads the session again.
      def result(version)
        return base if version > base.version + 1

        Revision.new(version, base.fields.merge(@sent).compact)
      end

      private

      # If the server has no space for the snapshots, the write is sent without them. That ends their grace period
      # early.
      def send_with(grace)
        @sent = base.with_grace(@changes, grace)
        yield base.version, Record.change_args(@sent)
      rescue Redis::CommandError => e
        raise unless grace.snapshots? && e.message.start_with?(*NO_SPACE)

        grace = grace.expire(Float::INFINITY)
        retry
      end
    end
  end
end
