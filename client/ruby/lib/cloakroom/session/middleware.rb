# frozen_string_literal: true

require "rack/session/abstract/id"
require_relative "cable"
require_relative "core"
require_relative "adapter/browser"
require_relative "adapter/changes"
require_relative "adapter/contents"
require_relative "adapter/credentials"
require_relative "adapter/edits"
require_relative "adapter/exchange"
require_relative "adapter/hooks"
require_relative "adapter/logins"
require_relative "adapter/other_session"
require_relative "adapter/own_calls"
require_relative "adapter/response"
require_relative "adapter/visit"

module Cloakroom
  module Session
    # Implements Rack's PersistedSecure hooks for both the Rack and the Rails store. Each defines +session_class+ and
    # +new_options+.
    #
    # Applications also call the public methods themselves: with any id, and with requests that have not passed through
    # the middleware, and so have no session state.
    module Middleware
      ENV_KEYS = [Rack::RACK_SESSION, Rack::RACK_SESSION_OPTIONS, Exchange::KEY, Visit::KEY].freeze
      private_constant :ENV_KEYS

      def initialize(app, options = {})
        super(app, options.except(:meta, *Config::OPTIONS))
        @config = Config.new(options)
        @meta = options.fetch(:meta, Browser::META)
        @setup = [self.class, options.dup]
      end

      # Handles a request. With mounted applications or Rack::Cascade, the same request may arrive here several times.
      def context(env, app = @app)
        browser = Browser.new(make_request(env), self, @meta)
        earlier = env[Exchange::KEY]
        return app.call(env) if earlier&.serves?(browser)

        outer = env.slice(*ENV_KEYS) if earlier&.surrounds?(browser)
        exchange = env[Exchange::KEY] = Exchange.new(@config, browser, earlier&.core_for(@config, browser))
        env[Visit::KEY] = Visit.new(exchange)
        Client.reporting_to(OwnCalls.new(exchange)) { super }
      ensure
        exchange&.close
        env.update(outer) if outer
      end

      def load_session(request)
        exchange = exchange(request)
        exchange ? exchange.load { super } : super
      end

      def commit_session(request, response)
        exchange = exchange(request)
        exchange ? exchange.commit(response) { super } : super
      end

      def find_session(request, id)
        exchange = exchange(request)
        return [id, exchange.core.data] if exchange&.own?(id)

        data = OtherSession.of(@config, request, id).data
        data ? [id, data] : [generate_sid, {}]
      end

      def write_session(request, id, data, _options = nil)
        exchange = exchange(request)
        return OtherSession.of(@config, request, id).write(data) && id unless exchange&.own?(id)

        data = Contents.storable(data)
        exchange.committing? ? write(request, data) : exchange.contents.restore(data).then { exchange.save }
        exchange.stored_id || generate_sid
      end

      # Deletes a session. Rack continues with the commit as long as this returns any id.
      def delete_session(request, id, options)
        exchange = exchange(request)
        (exchange&.own?(id) ? exchange : OtherSession.new(@config, id)).delete
        generate_sid unless options[:drop]
      end

      private

      attr_reader :setup

      def namespace = @config.client.namespace

      def secret = @config.secret

      def exchange(request) = request&.get_header(Exchange::KEY)

      def prepare_session(request)
        outer = request.get_header(Rack::RACK_SESSION)
        exchange = exchange(request)
        earlier = outer.exchange if outer.is_a?(SessionHooks)
        data = outer&.to_hash if !earlier || outer.loaded? || earlier.surrounds?(exchange.browser)
        session = begin_session(request, exchange)
        return unless data

        session.clear if earlier&.browser&.same?(exchange.browser)
        session.update(data)
      end

      def begin_session(request, exchange)
        session = request.set_header(Rack::RACK_SESSION, session_class.new(self, request))
        session.exchange = request.set_header(Rack::RACK_SESSION_OPTIONS, new_options).exchange = exchange
        session
      end

      # An unknown session cookie is treated as if there were no cookie.
      def current_session_id(request)
        exchange = exchange(request)
        exchange ? exchange.stored_id : super
      end

      def force_options?(options) = super || options[:reauth]

      def write(request, data) = exchange(request).write(data)

      def set_cookie(request, response, cookie)
        exchange = exchange(request)
        return unless exchange&.cookie?

        exchange.response.personal!
        seconds = exchange.core.lifetime.seconds
        expires = exchange.contents.options[:expires] || (seconds && Lifetime.cookie_end(seconds))
        super(request, response, cookie.merge(expires: expires, max_age: cookie[:max_age] && seconds))
      end
    end
  end
end
