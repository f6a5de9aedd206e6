# frozen_string_literal: true

require "digest/sha2"
require_relative "lifetime"
require_relative "state"

module Cloakroom
  module Session
    # A session's old ids, and what they see during their grace period. Instances are immutable.
    #
    # A request that renews the id may be passing a second factor, and later requests build on that. So each write
    # keeps the values that it replaces, and an old id sees those.
    #
    # Earlier versions would show a new field to the application, so this is part of the field of the Lifetime:
    #
    #   due[:digest ...][:~view;...] [chosen]
    #
    # A view is "digest,expiry,name.value,...", with names and values in Base64, and no ".value" for an absent key.
    # When a view is deleted, its digest gets a "!", and that id opens no session. Versions 0.3.0 and 0.4.0 keep the
    # views but add none, and 0.2.0 reads only the numbers.
    class Grace
      # +expiry+ is in Unix seconds. +earlier+ has the values that the old id sees instead of the stored ones.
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

      # Removes the grace-period data from the lifetime field.
      def self.strip(field) = field&.sub(IDS, "")

      def initialize(digests, views)
        @digests = digests
        @views = views
      end

      NONE = new([], {}).freeze

      def none? = @digests.empty?

      # Whether writes must keep the values that they replace.
      def views? = !@views.empty?

      # Returns SUPERSEDED or ENDED if +token+ is one of the old ids, and nil otherwise.
      def state_of(token)
        return if none?

        own = digest(token)
        @digests.include?(own) ? State::SUPERSEDED : (State::ENDED if @digests.include?("!#{own}"))
      end

      # The values that +token+ sees instead of the stored ones, with nil for an absent key.
      def earlier(token) = (views? && @views[digest(token)]&.earlier) || {}

      # Adds an id that stays valid for +seconds+.
      def add(token, seconds, earlier)
        return self if state_of(token) == State::ENDED

        own = digest(token)
        digests = (@digests | [own]).last(IDS_MAX)
        view = View.new((Lifetime.real_time + seconds).ceil + CLOCK_SKEW, earlier.merge(earlier(token)))
        Grace.new(digests, @views.merge(own => view).slice(*digests))
      end

      # Keeps +values+, which a write is about to replace, for each old id that still sees them.
      def keep(values, except: nil) = edit(@views.except(digest(except))) { |earlier| values.merge(earlier) }

      # Lets old ids see +changes+ instead of earlier values.
      def show(changes, only: nil)
        edit(only ? @views.slice(digest(only)) : @views) { |earlier| earlier.merge(changes.slice(*earlier.keys)) }
      end

      # Deletes the earlier values of old ids whose grace period has ended by +time+.
      def expire(time = Lifetime.real_time)
        expired = @views.select { |_, view| view.expiry < time }.keys
        Grace.new(@digests.map { |each| expired.include?(each) ? "!#{each}" : each }, @views.except(*expired))
      end

      # Returns the lifetime field with its grace-period data replaced by this object's.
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
