# frozen_string_literal: true

require "digest/sha2"
require_relative "lifetime"
require_relative "state"

module Cloakroom
  module Session
    # Tracks the session ids that renewals have replaced, and the data that requests with those ids can read during
    # their grace period. Instances are immutable.
    #
    # A request that renews the id may be completing two-factor authentication. So by the rule "a renewal hides new
    # data", a replaced id must not reveal what is written from then on. Each write therefore saves the values that it
    # overwrites in a snapshot per replaced id, and requests with that id read the saved values instead.
    #
    # The snapshots are stored in the lifetime field (Lifetime::FIELD), whose format is:
    #
    #   cookie_resend_time[:id_digest ...][:~snapshot;...] [custom_lifetime]
    #
    # A snapshot is "id_digest,expiry,name.value,...", with names and values in Base64, and no ".value" for an absent
    # key. When a snapshot is deleted, its digest is prefixed with "!", and that id no longer opens the session.
    class Grace
      # The snapshot for one replaced id. +fields+ has the values that requests with that id read instead of the current
      # ones, with nil for an absent key. +expiry+ is the Unix time after which the snapshot can be deleted.
      Snapshot = Struct.new(:expiry, :fields) do
        def self.parse(expiry, *pairs)
          fields = pairs.to_h do |pair|
            name, value = pair.split(".", -1).map { |part| part.unpack1("m") }
            [Client.text(name || ""), value]
          end
          new(expiry.to_i, fields)
        end

        def dump
          pairs = fields.map { |pair| pair.compact.map { |part| [part].pack("m0") }.join(".") }
          [expiry, *pairs].join(",")
        end
      end
      IDS = /:\S*/
      IDS_MAX = 8 # How many replaced ids the server remembers per session.
      CLOCK_SKEW = 60
      private_constant :Snapshot, :IDS, :IDS_MAX, :CLOCK_SKEW

      def self.parse(field)
        return NONE unless field&.include?(":")

        parts = field[IDS].split(":").drop(1)
        snapshot_parts, digests = parts.partition { |part| part.start_with?("~") }
        snapshots = snapshot_parts.join.delete_prefix("~").split(";").to_h do |text|
          digest, *rest = text.split(",", -1)
          [digest, Snapshot.parse(*rest)]
        end
        new(digests, snapshots)
      end

      # Returns the lifetime field without the replaced ids and their snapshots.
      def self.strip(field) = field&.sub(IDS, "")

      def initialize(digests, snapshots)
        @digests = digests
        @snapshots = snapshots
      end

      NONE = new([], {}).freeze

      def none? = @digests.empty?

      # Whether a replaced id still has a snapshot, so that writes must preserve the values that they overwrite.
      def snapshots? = !@snapshots.empty?

      # Returns SUPERSEDED if a renewal has replaced +token+, or ENDED if its snapshot has also been deleted. Returns
      # nil for any other token.
      def state_of(token)
        return if none?

        digest = digest_of(token)
        return State::SUPERSEDED if @digests.include?(digest)

        State::ENDED if @digests.include?("!#{digest}")
      end

      # Returns the values that are preserved for the replaced id +token+, with nil for an absent key.
      def values_for(token)
        snapshot = @snapshots[digest_of(token)] if snapshots?
        snapshot ? snapshot.fields : {}
      end

      # Starts a grace period of +seconds+ for +token+. Its snapshot begins with +values+.
      def add(token, seconds, values)
        return self if state_of(token) == State::ENDED

        digest = digest_of(token)
        digests = (@digests | [digest]).last(IDS_MAX)
        expiry = (Lifetime.real_time + seconds).ceil + CLOCK_SKEW
        snapshot = Snapshot.new(expiry, values.merge(values_for(token)))
        Grace.new(digests, @snapshots.merge(digest => snapshot).slice(*digests))
      end

      # Adds +values+ to the snapshots before a write overwrites them. A value that a snapshot already has stays.
      def preserve(values, except: nil)
        edit(@snapshots.except(digest_of(except))) { |preserved| values.merge(preserved) }
      end

      # Applies +changes+ to the preserved values, so that all replaced ids see them too, or +only+ one.
      def reveal(changes, only: nil)
        snapshots = only ? @snapshots.slice(digest_of(only)) : @snapshots
        edit(snapshots) { |preserved| preserved.merge(changes.slice(*preserved.keys)) }
      end

      # Deletes the snapshot of each replaced id whose grace period ended before +time+.
      def expire(time = Lifetime.real_time)
        expired = @snapshots.select { |_, snapshot| snapshot.expiry < time }.keys
        digests = @digests.map { |digest| expired.include?(digest) ? "!#{digest}" : digest }
        Grace.new(digests, @snapshots.except(*expired))
      end

      # Returns the lifetime field +field+ with these replaced ids and their snapshots.
      def dump(field)
        return Grace.strip(field) if none?

        resend_time, *custom_lifetime = Grace.strip(field || "0").split
        parts = [resend_time, *@digests]
        parts << "~#{dump_snapshots}" if snapshots?
        [parts.join(":"), *custom_lifetime].join(" ")
      end

      private

      def dump_snapshots = @snapshots.map { |digest, snapshot| "#{digest},#{snapshot.dump}" }.join(";")

      # Returns a Grace in which the block has replaced the fields of each of +snapshots+.
      def edit(snapshots)
        edited = snapshots.transform_values { |snapshot| Snapshot.new(snapshot.expiry, yield(snapshot.fields)) }
        Grace.new(@digests, @snapshots.merge(edited))
      end

      def digest_of(token) = token && Digest::SHA256.hexdigest(token)[0, 8]
    end
  end
end
