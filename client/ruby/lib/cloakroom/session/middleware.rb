# frozen_string_literal: true

require "rack/session/abstract/id"
require_relative "cable"
require_relative "core"
require_relative "adapter/browser"
require_relative "adapter/contents"
require_relative "adapter/exchange"
require_relative "adapter/hooks"
require_relative "adapter/logins"
require_relative "adapter/visit"

module Cloakroom
  module Session
    # The hooks of Rack's PersistedSecure, for the store of Rack and that of Rails. Each defines +session_class+ and
    # +new_options+.
    module Middleware
      def initialize(app, options = {})
        super(app, options.except(:meta, *Config::OPTIONS))
        @config = Config.new(options)
        @meta = options.fetch(:meta, Browser::META)
      end

      def context(env, app = @app)
        request = make_request(env)
        browser = Browser.new(request, extract_session_id(request).to_s, @meta) do |options|
          security_matches?(request, options)
        end
        exchange = env[Exchange::KEY] = Exchange.new(@config, browser)
        env[Visit::KEY] = Visit.new(exchange)
        Client.reporting_to(exchange.logins) { super }
      ensure
        exchange&.close
      end

      # By convention, the status -1 says that the application answers on the socket itself.
      def commit_session(request, response)
        exchange(request).browser.hijacked! if response.status.to_i.negative?
        exchange(request).commit { super }
      end

      private

      def exchange(request) = request.get_header(Exchange::KEY)

      def prepare_session(request)
        outer = request.get_header(Rack::RACK_SESSION)&.to_hash
        session = request.set_header(Rack::RACK_SESSION, session_class.new(self, request))
        options = request.set_header(Rack::RACK_SESSION_OPTIONS, new_options)
        session.exchange = options.exchange = exchange(request)
        session.update(outer) if outer
      end

      # A cookie that the server does not know counts as none.
      def current_session_id(request) = exchange(request).stored_id

      def force_options?(options) = super || options[:reauth]

      def find_session(request, id) = [id, exchange(request).load]

      def write_session(request, *)
        write(request)
        current_session_id(request) || generate_sid
      end

      def write(request) = exchange(request).write

      # Rack goes on with the commit if it gets any id.
      def delete_session(request, _id, options)
        exchange(request).delete
        generate_sid unless options[:drop]
      end

      def set_cookie(request, response, cookie)
        return unless exchange(request).cookie?

        seconds = exchange(request).core.lifetime.seconds
        expires = seconds && (Time.now + seconds)
        super(request, response, cookie.merge(expires: expires, max_age: cookie[:max_age] && seconds))
      end
    end
  end
end
