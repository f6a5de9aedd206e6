# frozen_string_literal: true

require "rack/session/abstract/id"
require_relative "client"
require_relative "codec"
require_relative "config"
require_relative "lifetime"
require_relative "record"
require_relative "takeover"
require_relative "tracker"
require_relative "users"
require_relative "visit"

module Cloakroom
  module Session
    # The hooks of Rack's PersistedSecure, for the store of Rack and that of Rails.
    module Middleware
      # Set while Rack commits, and afterwards. Only then delete_session can mean a renewal.
      COMMITTED = "cloakroom.committed"
      private_constant :COMMITTED

      def initialize(app, options = {})
        super(app, options.except(*Config::OPTIONS))
        @config = Config.new(options)
      end

      def context(env, app = @app)
        request = make_request(env)
        visit = env[Visit::KEY] = Visit.new(@config, request, extract_session_id(request).to_s)
        super
      ensure
        # A logout holds also if the application has raised, or Rack has not saved.
        env[COMMITTED] = :closed
        visit&.close
      end

      def commit_session(request, response)
        request.set_header(COMMITTED, :committing)
        super
      end

      private

      def tracker(request) = request.get_header(Visit::KEY).tracker

      # A session has no token before it is saved, but Rack needs an id.
      def id_of(tracker)
        token = tracker.record.token
        token ? Rack::Session::SessionId.new(token) : generate_sid
      end

      def find_session(request, _id)
        tracker = tracker(request)
        [id_of(tracker), tracker.data]
      end

      def write_session(request, _id, data, options)
        tracker = tracker(request)
        tracker.save(data, options)
        id_of(tracker)
      end

      def delete_session(request, id, options)
        stage = request.get_header(COMMITTED)
        return id if stage == :committing && !options[:drop]

        tracker(request).reset
        tracker(request).close if stage
        generate_sid unless options[:drop]
      end

      def set_cookie(request, response, cookie)
        tracker = tracker(request)
        return unless tracker.cookie?

        seconds = tracker.lifetime.seconds
        expires = seconds && (Time.now + seconds)
        super(request, response, cookie.merge(expires: expires, max_age: cookie[:max_age] && seconds))
      end
    end
  end
end
