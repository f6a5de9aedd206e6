# frozen_string_literal: true

require "action_dispatch"
require "action_dispatch/middleware/session/abstract_store"
require "cloakroom/session/middleware"

module ActionDispatch
  module Session
    # The session store for Rails: <tt>config.session_store :cloakroom_store, namespace: "shop"</tt>
    class CloakroomStore < AbstractSecureStore
      include Cloakroom::Session::Middleware

      # Rails 8.2 has renamed the class.
      RailsSession = defined?(Http::Session) ? Http::Session : Request::Session
      private_constant :RailsSession

      # The class of request.session.
      class SessionHash < RailsSession
        include Cloakroom::Session::SessionHooks

        def decoded_values = @delegate

        def decoding(&block) = @by.stale_session_check!(&block)

        # Hides the session id, which Rails would otherwise show, even in a NoMethodError's message.
        def inspect = loaded? ? to_hash.inspect : super
      end

      # The class of request.session_options, through which Rails also exposes the session id.
      class Options < RailsSession::Options
        include Cloakroom::Session::OptionHooks

        def [](name) = name == :id ? id(nil) : super

        def []=(name, value)
          @request_state.switch_to_id(value) if name == :id
          super
        end

        def id(_request) = @request_state.id

        def inspect = to_hash.except(:id).inspect
      end

      def initialize(app, options = {})
        ExceptionWrapper.rescue_responses = with_statuses(ExceptionWrapper.rescue_responses)
        @devise = defined?(::Devise)
        require "cloakroom/session/adapter/remember_me" if @devise
        super
        # Devise uses the store that Rails creates while the application starts.
        Cloakroom::Session::DeviseAccounts.watch(@config.client) if @devise && Rails.application&.initialized? == false
      end

      def delete_session(request, id, options)
        state = request_state(request)
        # During the commit, Rack also deletes a session to renew it.
        is_logout = state&.own_id?(id) && (!state.committing? || options[:drop])
        new_id = super
        remember_me(request)&.log_out if is_logout
        new_id
      end

      def commit_session(request, response)
        finish_devise(request) if remember_me(request)
        super
      end

      private

      # Returns a copy of +statuses+, which Rails 8.2 freezes, with the store's errors. Rails matches errors by name, so
      # it would ignore an entry for a name that no longer exists.
      def with_statuses(statuses)
        { "LimitReached" => "SessionLimit", "Gone" => "NoSession" }.each do |removed, successor|
          next unless statuses.key?("Cloakroom::Session::#{removed}")

          raise ArgumentError, "rescue_responses: Cloakroom::Session::#{removed} is now named #{successor}"
        end
        defaults = %w[SessionLimit Blocked NoSession Replaced].to_h { ["Cloakroom::Session::#{_1}", :conflict] }
        statuses.merge(defaults) { |_, chosen, _| chosen }
      end

      # The request's RememberMe, or nil without Devise.
      def remember_me(request)
        request.get_header(Cloakroom::Session::RememberMe::KEY) if @devise
      end

      def finish_devise(request)
        warn_of_customizations(request) unless @customizations_checked
        request_state(request).settle
        remember_me(request).complete_logout
        remember_me(request).unlink_deleted_cookies
      end

      # Devise knows its models only once the routes are loaded, so the first request checks them.
      def warn_of_customizations(request)
        Cloakroom::Session::DeviseHooks.customizations.each do |text|
          request_state(request).browser.warn("#{text}, so its remember cookies may log an ended device in again")
        end
        @customizations_checked = true
      end

      def session_class = SessionHash

      def new_options = Options.new(self, default_options)

      def prepare_session(request)
        super
        return unless @devise

        remember_me = Cloakroom::Session::RememberMe.new(request_state(request))
        request.set_header(Cloakroom::Session::RememberMe::KEY, remember_me)
      end

      def ordinary_commit?(request) = remember_me(request).nil? || remember_me(request).links.none?

      def write_at_commit(request, data)
        return super unless @devise

        remember_me(request).links.commit { super }
      end
    end
  end
end
