# frozen_string_literal: true

module Cloakroom
  module Session
    # A user as Warden stores her: the session +key+ of a scope, and its +value+.
    WardenUser = Struct.new(:key, :value) do
      # The employee who impersonates in a session with these +data+, or nil.
      def self.employee_in(data) = data[ImpersonationKeys::EMPLOYEE]&.then { |pair| new(*pair) }

      def scope = key[Users::WARDEN_KEY, 1].to_sym

      # Devise's mapping for the scope, or nil.
      def mapping = (::Devise.mappings[scope] if defined?(::Devise))

      # The session key of Warden's other data for the scope.
      def data_key = "warden.user.#{scope}.session"

      # Returns the application's object for the user, or nil if it rejects the value. Unlike Warden's +user+, this runs
      # no callbacks, and changes neither the session nor Warden's cache.
      def fetch(request)
        return value unless defined?(::Warden::SessionSerializer)

        ::Warden::SessionSerializer.new(request.env.merge(Rack::RACK_SESSION => { key => value })).fetch(scope)
      end

      # Whether Devise has the user, but with another password than when it wrote the value.
      def password_changed?
        return false unless mapping && (value in [Array, String])

        record = mapping.to.to_adapter.get(value.first)
        !record.nil? && record.authenticatable_salt != value.last
      end
    end
  end
end
