# frozen_string_literal: true

require "cloakroom/session/middleware"

module Rack
  module Session
    # The session middleware for Rack: <tt>use Rack::Session::Cloakroom, namespace: "shop"</tt>
    class Cloakroom < Abstract::PersistedSecure
      include ::Cloakroom::Session::Middleware

      # The object in env["rack.session"].
      class SessionHash < SecureSessionHash
        include ::Cloakroom::Session::SessionHooks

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

      private

      def session_class = SessionHash

      def new_options = Options[default_options]
    end
  end
end
