# frozen_string_literal: true

require "cloakroom/session/middleware"

module Rack
  module Session
    # use Rack::Session::Cloakroom, namespace: "shop"
    class Cloakroom < Abstract::PersistedSecure
      include ::Cloakroom::Session::Middleware

      # The object in env["rack.session"].
      class SessionHash < SecureSessionHash
        include ::Cloakroom::Session::SessionHooks
      end

      # The object in env["rack.session.options"].
      class Options < Hash
        include ::Cloakroom::Session::OptionHooks
      end

      private

      def session_class = SessionHash

      def new_options = Options.new.update(default_options)
    end
  end
end
