# frozen_string_literal: true

module Cloakroom
  module Session
    # What an application finds in <tt>env["cloakroom"]</tt>: the devices of the user, and more, for one request.
    class Visit
      KEY = "cloakroom"
      # What can be the id of a session.
      TOKEN = /\A[\w-]{22,1024}\z/
      private_constant :TOKEN

      def initialize(config, request, cookie)
        @config = config
        @request = request
        @token = cookie if TOKEN.match?(cookie.b)
        @began = (Time.now.to_f * 1000).ceil
      end

      def client = @config.client

      # Who is logged in according to the server, or nil.
      def user = tracker.record.user

      def devices = user ? client.devices(user, current: token) : []

      def end_device(handle) = user ? client.end_device(user, handle) : false

      def end_others
        return 0 unless user

        client.end_all(user, except: token).tap { tracker.revoked }
      end

      def end_all
        return 0 unless user

        client.end_all(user).tap do
          tracker.revoked
          session.clear
          tracker.destroy
        end
      end

      # Why the session of the request's cookie has ended, or nil.
      def why = @token && client.why(@token)

      # The user's sessions that have ended, the newest first.
      def ended = user ? client.ended(user) : []

      # Adds to an integer in the server, so that requests at the same time all count.
      def increment(key, step = 1)
        save
        session[key] = token ? tracker.record.increment(key.to_s, step) : step
      rescue Gone
        session[key] = session[key].to_i + step
      end

      # Saves now instead of after the response is made, so that the application can rescue a refused login.
      def save
        tracker.save(session.to_hash.compact, session.options)
      rescue LimitReached
        (session.keys - @config.users.strip(session.to_hash).keys).each { |key| session.delete(key) }
        session.options[:renew] = false
        raise
      end

      # For the middleware.
      def tracker
        @tracker ||= Tracker.new(@config, @request, find || Record.new(client), @began)
      end

      # For the middleware.
      def close = @tracker&.close

      private

      def session = @request.session

      def token = tracker.record.token

      def find
        @token && (Record.find(client, @token) || take_over)
      end

      def take_over
        seconds = nil
        record = @config.takeover&.move(@token) do |data, ttl|
          seconds = [ttl, @config.lifetime].max.clamp(0, Lifetime::LONGEST).nonzero?
          import(data.transform_keys(&:to_s).compact, seconds)
        end
        @config.cover(record, seconds, @request) if record
        record
      end

      def import(data, seconds)
        [@config.users.names(data).first, *(["IDLE", seconds] if seconds), *@config.meta(@request),
         *Record.counted("FIELDS", @config.codec.dump(data))]
      end
    end
  end
end
