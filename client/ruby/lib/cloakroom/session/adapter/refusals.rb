# frozen_string_literal: true

require "rack"

module Cloakroom
  module Session
    # Answers a refused login that nothing has rescued with status 403. Rack has no error handling of its own, so the
    # server would answer with 500.
    class Refusals
      STORES = :cloakroom_stores_of_builder
      private_constant :STORES

      # Puts Refusals around the whole stack of a config.ru that has the store, so that the application's other
      # middleware can rescue the error first.
      module Builder
        def to_app
          return super if Thread.current[STORES]

          begin
            stores = Thread.current[STORES] = []
            app = super
            stores.empty? ? app : Refusals.new(app)
          ensure
            Thread.current[STORES] = nil
          end
        end
      end
      Rack::Builder.prepend(Builder)

      # Whether a Rack::Builder is creating +store+, and so will answer its refusals.
      def self.leave_to_builder(store) = !Thread.current[STORES]&.push(store).nil?

      def self.answering(env)
        yield
      rescue SessionLimit, Blocked, NoSession => e
        raise if e.is_a?(NoSession) && !e.revoked?

        env["rack.errors"]&.puts("cloakroom-session: a login was refused: #{e.message}")
        [403, { "content-type" => "text/plain" }, env["REQUEST_METHOD"] == "HEAD" ? [] : ["The login was refused"]]
      end

      def initialize(app)
        @app = app
      end

      def call(env) = Refusals.answering(env) { @app.call(env) }
    end
  end
end
