# frozen_string_literal: true

require "cloakroom/session/middleware"

module Rack
  module Session
    # use Rack::Session::Cloakroom, namespace: "shop"
    class Cloakroom < Abstract::PersistedSecure
      include ::Cloakroom::Session::Middleware
    end
  end
end
