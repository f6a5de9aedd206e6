# frozen_string_literal: true

module Cloakroom
  module Session
    # The session object of a request, as the store reads and corrects it.
    class Contents
      def initialize(request, users)
        @request = request
        @users = users
      end

      def session = @request.session

      def options = @request.session_options

      def data = session.to_hash.compact.transform_keys(&:to_s)

      # Whether it is the store that is changing the session object.
      def restoring? = @restoring

      def restore(wanted)
        @restoring = true
        forget_users if @users.names(data) != @users.names(wanted)
        session.clear
        session.update(wanted)
      ensure
        @restoring = false
      end

      # Makes Warden read its users from the session again. It caches a user before the session accepts the login, and
      # Devise skips the login of a cached user. Warden has no public call for this.
      def forget_users = @request.get_header("warden")&.instance_variable_get(:@users)&.clear
    end
  end
end
