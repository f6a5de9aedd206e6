# frozen_string_literal: true

module Cloakroom
  module Session
    # Gives the store read and write access to the request's Rack session object.
    class Contents
      # Returns a copy of +hash+ with string keys and without nil values.
      def self.storable(hash)
        with_string_keys = hash.keys.all?(String) ? hash.to_h : hash.transform_keys(&:to_s)
        with_string_keys.compact
      end

      def initialize(request, users)
        @request = request
        @users = users
      end

      def session = @request.session

      def options = @request.session_options

      def data = Contents.storable(session.to_hash)

      # Whether the store itself, rather than the application, is changing the session object.
      def restoring? = @restoring

      # Replaces the data of the session object. That does not count as a change by the application.
      def restore(wanted)
        @restoring = true
        forget_users if @users.names(data) != @users.names(wanted)
        session.clear
        session.update(wanted)
      ensure
        @restoring = false
      end

      def reload
        forget_users
        session.send(:load!)
      end

      # Clears the options that ask for a new id.
      def cancel_renewal
        current = options
        return unless current[:renew] || current[:reauth]
        return if current.frozen?

        current[:reauth] = false
        current[:renew] = false
      end

      # Makes Warden read its users from the session again. It caches a user before the session accepts the login, and
      # Devise skips the login of a cached user. Warden has no public call for this.
      def forget_users = @request.get_header("warden")&.instance_variable_get(:@users)&.clear
    end
  end
end
