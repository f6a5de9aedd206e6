# frozen_string_literal: true

require "digest/sha2"
require_relative "lifetime"
require_relative "state"

module Cloakroom
  module Session
    # Tracks the session ids that renewals have replaced, and the data that requests with those ids can read during
    # their grace period. Instances are immutable.
    #
    # A request that renews the id may be completing two-factor authentication, so a replaced id must not reveal what is
    # written from then on. Each write therefore saves the values that it overwrites in a snapshot per replaced id, and
    # requests with that id read the saved values instead.
    #
    # The snapshots are stored in the cookie lifetime field (Lifetime::FIELD), because older versions of this gem would
    # expose a new field to applications. The field's format is:
    #
    #   cookie_resend_time[:id_digest ...][:~snapshot;...] [custom_lifetime]
    #
    # A snapshot is "id_digest,expiry,name.value,...", with names and values in Base64, and no ".value" for an absent
    # key. When a snapshot is deleted, its digest is prefixed with "!", and that id no longer opens the session.
    # Versions 0.3.0 and 0.4.0 keep existing snapshots but add none. Version 0.2.0 reads only the resend time and the
    # lifetime.
    class Grace
      # The snapshot for one replaced session id. +earlier+ holds the values that requests with that id read instead of
      # the current ones. +expiry+ is the Unix time after which the snapshot can be deleted.
      View = Struct.new(:expiry, :earlier) do
        def self.parse(expiry, *pairs)
          pairs = pairs.map { |pair| pair.split(".", -1).map { |part| part.unpack1("m") } }
          new(expiry.to_i, pairs.to_h { |pair| [Client.text(pair[0] || ""), pair[1]] })
        end

        def dump = [expiry, *earlier.map { |pair| pair.compact.map { |part| [part].pack("m0") }.join(".") }].join(",")
      end
      IDS = /:\S*/
      IDS_MAX = 8 # How many replaced ids the server remembers per session.
      CLOCK_SKEW = 60
      private_constant :View, :IDS, :IDS_MAX, :CLOCK_SKEW

      def self.parse(field)
        return NONE unless field&.include?(":")

        views, digests = field[IDS].split(":").drop(1).partition { |part| part.start_with?("~") }
        views = views.join.delete_prefix("~").split(";").map { |view| view.split(",", -1) }
        new((views.map(&:first) - digests) + digests, views.to_h { |digest, *rest| [digest, View.parse(*rest)] })
      end

      # Returns the cookie lifetime field without the replaced session ids and their snapshots.
      def self.strip(field) = field&.sub(IDS, "")

      def initialize(digests, views)
        @digests = digests
        @views = views
      end

      NONE = new([], {}).freeze

      def none? = @digests.empty?

      # Whether a replaced session id still has a snapshot, so that writes must preserve the values they overwrite.
      def views? = !@views.empty?

      # Returns SUPERSEDED if a renewal has replaced +token+, or ENDED if its snapshot has also been deleted. Returns
      # nil for any other token.
      def state_of(token)
        return if none?

        own = digest(token)
        @digests.include?(own) ? State::SUPERSEDED : (State::ENDED if @digests.include?("!#{own}"))
      end

      # Returns the values preserved for requests that use the replaced id +token+, with nil for an absent key.
      def earlier(token) = (views? && @views[digest(token)]&.earlier) || {}

      # Starts a grace period of +seconds+ for a replaced session id.
      def add(token, seconds, earlier)
        return self if state_of(token) == State::ENDED

        own = digest(token)
        digests = (@digests | [own]).last(IDS_MAX)
        view = View.new((Lifetime.real_time + seconds).ceil + CLOCK_SKEW, earlier.merge(earlier(token)))
        Grace.new(digests, @views.merge(own => view).slice(*digests))
      end

      # Preserves +values+ before a write overwrites them, so that requests with a replaced id can still read them.
      def keep(values, except: nil) = edit(@views.except(digest(except))) { |earlier| values.merge(earlier) }

      # Applies +changes+ to the preserved values, so that requests with a replaced session id see them too.
      def show(changes, only: nil)
        edit(only ? @views.slice(digest(only)) : @views) { |earlier| earlier.merge(changes.slice(*earlier.keys)) }
      end

      # Discards the data snapshot of each replaced session id whose grace period ended before +time+.
      def expire(time = Lifetime.real_time)
        expired = @views.select { |_, view| view.expiry < time }.keys
        Grace.new(@digests.map { |each| expired.include?(each) ? "!#{each}" : each }, @views.except(*expired))
      end

      # Serializes the replaced session ids and their snapshots into the cookie lifetime field, and returns its value.
      def dump(field)
        return Grace.strip(field) if none?

        due, *chosen = Grace.strip(field || "0").split
        views = "~#{@views.map { |digest, view| "#{digest},#{view.dump}" }.join(";")}" if views?
        [[due, *@digests, *views].join(":"), *chosen].join(" ")
      end

      private

      def edit(views)
        Grace.new(@digests, @views.merge(views.transform_values { |view| View.new(view.expiry, yield(view.earlier)) }))
      end

      def digest(token) = token && Digest::SHA256.hexdigest(token)[0, 8]
    end
  end
end
