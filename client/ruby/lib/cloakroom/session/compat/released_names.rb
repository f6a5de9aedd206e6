# frozen_string_literal: true

module Cloakroom
  module Session
    # Up to version 0.6.0, RequestApi was called Visit. Applications may use that name, and Marshal writes it when a job
    # queue serializes the Rack environment, so an older worker must still be able to load it.
    #
    # Ruby names a class after the first constant to which it is assigned. So the class is created here, and
    # adapter/request_api.rb gives it its methods.
    class Visit < String; end

    RequestApi = Visit

    # Up to version 0.6.0, the session object called its RequestState +exchange+.
    module SessionHooks
      def exchange = request_state
    end
  end
end
