# frozen_string_literal: true

module Cloakroom
  module Session
    # Gives the store read and write access to the request's Rack session object.
    class Contents
      def self.storable(hash) = (hash.keys.all?(String) ? hash.to_h : hash.transform_keys(&:to_s)).compact

      def initialize(request, users)
        @request = request
        @users = users
      end

      def session = @request.session

      def options = @request.session_options

      def data = Contents.storable(session.to_hash)

      # Whether the store itself, rather than the application, is changing the session object.
      def restoring? = @restoring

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

      def forget_renewal
        set = options
        set[:renew] = set[:reauth] = false if (set[:renew] || set[:reauth]) && !set.frozen?
      end

      # Makes Warden read its users from the session again. It caches a user before the session accepts the login, and
      # Devise skips the login of a cached user. Warden has no public call for this.
      def forget_users = @request.get_header("warden")&.instance_variable_get(:@users)&.clear
    end
  end
end
