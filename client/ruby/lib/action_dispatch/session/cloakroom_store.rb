# frozen_string_literal: true

require "action_dispatch"
require "action_dispatch/middleware/session/abstract_store"
require "cloakroom/session/middleware"

module ActionDispatch
  module Session
    # The session store for Rails: <tt>config.session_store :cloakroom_store, namespace: "shop"</tt>
    class CloakroomStore < AbstractSecureStore
      include Cloakroom::Session::Middleware

      # The class of request.session.
      class SessionHash < Request::Session
        include Cloakroom::Session::SessionHooks

        # Hides the session id, which Rails would otherwise show, even in a NoMethodError's message.
        def inspect = loaded? ? to_hash.inspect : super
      end

      # The class of request.session_options, through which Rails also exposes the session id.
      class Options < Request::Session::Options
        include Cloakroom::Session::OptionHooks

        def [](name) = name == :id ? id(nil) : super

        def []=(name, value)
          @exchange.resume(value) if name == :id
          super
        end

        def id(_request) = @exchange.id

        def inspect = to_hash.except(:id).inspect
      end

      def initialize(app, options = {})
        statuses = ExceptionWrapper.rescue_responses
        [Cloakroom::Session::LimitReached, Cloakroom::Session::Blocked, Cloakroom::Session::Gone].each do |error|
          statuses[error.name] = :conflict unless statuses.key?(error.name)
        end
        @devise = defined?(::Devise)
        require "cloakroom/session/adapter/remember_me" if @devise
        super
      end

      private

      def session_class = SessionHash

      def new_options = Options.new(self, default_options)

      def prepare_session(request)
        super
        return unless @devise

        request.set_header(Cloakroom::Session::RememberMe::KEY, Cloakroom::Session::RememberMe.new(exchange(request)))
      end

      def write(request, data)
        @devise ? request.get_header(Cloakroom::Session::RememberMe::KEY).commit { super } : super
      end
    end
  end
end
