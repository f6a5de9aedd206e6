# frozen_string_literal: true

require "action_dispatch"
require "action_dispatch/middleware/session/abstract_store"
require "cloakroom/session/middleware"

module ActionDispatch
  module Session
    # config.session_store :cloakroom_store, namespace: "shop"
    class CloakroomStore < AbstractSecureStore
      include Cloakroom::Session::Middleware

      def initialize(app, options = {})
        statuses = ExceptionWrapper.rescue_responses
        error = Cloakroom::Session::LimitReached.name
        statuses[error] = :conflict unless statuses.key?(error)
        super
      end
    end
  end
end
