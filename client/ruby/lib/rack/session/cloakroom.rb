# frozen_string_literal: true

require "cloakroom/session/middleware"
require "cloakroom/session/adapter/refusals"

module Rack
  module Session
    # The session middleware for Rack: <tt>use Rack::Session::Cloakroom, namespace: "shop"</tt>
    class Cloakroom < Abstract::PersistedSecure
      include ::Cloakroom::Session::Middleware

      # The object in env["rack.session"].
      class SessionHash < SecureSessionHash
        include ::Cloakroom::Session::SessionHooks

        def decoded_values = @data

        def id=(id)
          @request_state.switch_to_id(id)
        end
      end

      # The object in env["rack.session.options"].
      class Options < Hash
        include ::Cloakroom::Session::OptionHooks
        include ::Cloakroom::Session::Plain

        alias store []=

        def update(*others, &block)
          merged = merge(*others, &block)
          others.flat_map(&:keys).each { |name| self[name] = merged[name] }
          self
        end
        alias merge! update

        private

        def plain = to_h
      end

      def initialize(app, options = {})
        super
        @answers_refusals = !::Cloakroom::Session::Refusals.leave_to_builder(self)
      end

      def call(env)
        @answers_refusals ? ::Cloakroom::Session::Refusals.answering(env) { super } : super
      end

      private

      def session_class = SessionHash

      def new_options = Options[default_options]
    end
  end
end
