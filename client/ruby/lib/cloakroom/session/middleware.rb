# frozen_string_literal: true

require "rack/session/abstract/id"
require_relative "cable"
require_relative "core"
require_relative "adapter/activity"
require_relative "adapter/browser"
require_relative "adapter/changes"
require_relative "adapter/contents"
require_relative "adapter/credentials"
require_relative "adapter/device_call_listener"
require_relative "adapter/edits"
require_relative "adapter/failed_save"
require_relative "adapter/hooks"
require_relative "adapter/impersonation"
require_relative "adapter/logins"
require_relative "adapter/logouts"
require_relative "adapter/ordinary_request"
require_relative "adapter/other_session"
require_relative "adapter/request_api"
require_relative "adapter/request_state"
require_relative "adapter/response"

module Cloakroom
  module Session
    # Implements Rack's PersistedSecure hooks for both the Rack and the Rails store. Each defines +session_class+ and
    # +new_options+. The hooks pass their work on to the request's RequestState.
    #
    # Applications also call the public methods themselves: with any id, and with requests that have not passed through
    # the middleware, and so have no RequestState.
    module Middleware
      ENV_KEYS = [Rack::RACK_SESSION, Rack::RACK_SESSION_OPTIONS, RequestState::KEY, RequestApi::KEY].freeze
      private_constant :ENV_KEYS

      def initialize(app, options = {})
        super(app, options.except(:meta, *Config::OPTIONS))
        @config = Config.new(options)
        @meta = options.fetch(:meta, Browser::META)
        @setup = [self.class, options.dup]
        # An OrdinaryRequest would bypass a subclass's own versions of these methods.
        @overrides_storage = %i[find_session write_session].any? { |name| method(name).owner != Middleware }
        require_relative "adapter/warden_hooks" if defined?(::Warden::Manager)
      end

      # Handles a request. With mounted applications or Rack::Cascade, the same request may arrive here several times,
      # and then has the RequestState of an earlier middleware.
      def context(env, app = @app)
        browser = Browser.new(make_request(env), self, @meta)
        earlier = env[RequestState::KEY]
        return app.call(env) if earlier&.shared_with?(browser)

        outer_env = env.slice(*ENV_KEYS) if earlier&.surrounds?(browser)
        state = begin_request(env, browser, earlier)
        state.hand_over if @overrides_storage
        browser.mark_passive if @config.passive&.call(browser.request)
        Client.reporting_to(DeviceCallListener.new(state)) { super }
      ensure
        state&.close
        env.update(outer_env) if outer_env
      end

      def load_session(request)
        state = request_state(request)
        return super unless state

        state.load { super }
      end

      def commit_session(request, response)
        state = request_state(request)
        return super unless state

        state.commit(response) { super }
      end

      def find_session(request, id)
        state = request_state(request)
        return [id, state.core.data] if state&.own_id?(id)

        data = OtherSession.of(@config, request, id).data
        data ? [id, data] : [generate_sid, {}]
      end

      # Saves a session. Rack calls this during the commit, and takes a false result for a failure.
      def write_session(request, id, data, _options = nil)
        state = request_state(request)
        return write_other_session(request, id, data) unless state&.own_id?(id)

        data = Contents.storable(data)
        if state.committing?
          is_passive = state.browser.passive? && !state.core.ends_copies? && state.activity.bookkeeping_only?(data)
          write_at_commit(request, data) unless is_passive
        else
          state.contents.restore(data)
          state.save
        end
        # A write that was dropped because the session has ended also counts as a success, since Rack would only log a
        # misleading warning. Rack then calls #set_cookie, which sets none for such a write.
        state.stored_id || generate_sid
      end

      # Deletes a session. Rack continues with the commit as long as this returns any id.
      def delete_session(request, id, options)
        state = request_state(request)
        if state&.own_id?(id)
          state.delete
        else
          OtherSession.new(@config, id).delete
        end
        generate_sid unless options[:drop]
      end

      private

      attr_reader :setup

      def namespace = @config.client.namespace

      def secret = @config.secret

      def request_state(request) = request&.get_header(RequestState::KEY)

      def begin_request(env, browser, earlier)
        state = RequestState.new(@config, browser, earlier&.core_for(@config, browser))
        env[RequestState::KEY] = state
        env[RequestApi::KEY] = RequestApi.new(state)
        state
      end

      # Creates the session object. As in Rack's own stores, it begins with the data of an outer middleware's session.
      def prepare_session(request)
        state = request_state(request)
        outer = request.get_header(Rack::RACK_SESSION)
        outer_state = outer.request_state if outer.is_a?(SessionHooks)
        inherited = inherited_data(outer, outer_state, state) if outer
        session = new_session(request, state)
        return unless inherited

        # If both middlewares have the same session, the outer one's data replace the stored ones, with its deletions.
        session.clear if outer_state&.browser&.same_session?(state.browser)
        session.update(inherited)
      end

      # Returns nil for an unloaded session object of this store that is finished, or that stands for the same session.
      def inherited_data(outer, outer_state, state)
        outer.to_hash if outer_state.nil? || outer.loaded? || outer_state.surrounds?(state.browser)
      end

      def new_session(request, state)
        session = session_class.new(self, request)
        request.set_header(Rack::RACK_SESSION, session)
        options = new_options
        request.set_header(Rack::RACK_SESSION_OPTIONS, options)
        options.request_state = state
        session.request_state = state
        session
      end

      # An unknown session cookie is treated as if there were no cookie.
      def current_session_id(request)
        state = request_state(request)
        return super unless state

        state.stored_id
      end

      # An OrdinaryRequest saves the session here, and leaves Rack nothing to commit.
      def commit_session?(request, session, options)
        super && !(ordinary_commit?(request) && request_state(request)&.write_ordinary(session, options))
      end

      def ordinary_commit?(_request) = true

      def force_options?(options) = super || options[:reauth]

      def write_at_commit(request, data) = request_state(request).write(data)

      def write_other_session(request, id, data)
        is_stored = OtherSession.of(@config, request, id).write(data)
        is_stored ? id : false
      end

      # Rack calls this after each write. The cookie is set only if the commit has asked for it.
      def set_cookie(request, response, cookie)
        state = request_state(request)
        return unless state&.sets_cookie?

        state.response.mark_private
        seconds = state.core.lifetime.seconds
        expires = state.contents.options[:expires] || (seconds && Lifetime.cookie_end(seconds))
        super(request, response, cookie.merge(expires: expires, max_age: cookie[:max_age] && seconds))
      end
    end
  end
end
