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
        %w[LimitReached Blocked Gone Replaced].map { |name| "Cloakroom::Session::#{name}" }.each do |name|
          statuses[name] = :conflict unless statuses.key?(name)
        end
        @devise = defined?(::Devise)
        require "cloakroom/session/adapter/remember_me" if @devise
        super
      end

      def delete_session(request, id, options)
        exchange = exchange(request)
        # At the commit, Rack also deletes a session to renew it.
        logs_out = exchange&.own?(id) && (!exchange.committing? || options[:drop])
        super.tap { remember_me(request)&.log_out if logs_out }
      end

      def commit_session(request, response)
        finish_devise(request) if remember_me(request)
        super
      end

      private

      def remember_me(request) = (request.get_header(Cloakroom::Session::RememberMe::KEY) if @devise)

      # Devise knows its models only once the routes are loaded, so the first request checks them.
      def finish_devise(request)
        @customizations ||= Cloakroom::Session::DeviseHooks.customizations.each do |text|
          exchange(request).browser.warn("#{text}, so its remember cookies may log an ended device in again")
        end
        remember_me(request).complete_logout
      end

      def session_class = SessionHash

      def new_options = Options.new(self, default_options)

      def prepare_session(request)
        super
        return unless @devise

        request.set_header(Cloakroom::Session::RememberMe::KEY, Cloakroom::Session::RememberMe.new(exchange(request)))
      end

      def write(request, data)
        @devise ? remember_me(request).ties.commit { super } : super
      end
    end
  end
end
