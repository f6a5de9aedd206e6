# frozen_string_literal: true

module Cloakroom
  module Session
    # The session keys that are an employee's way back from an impersonation: that of the option +impersonator+, those
    # of devise_masquerade, and one of the store's own.
    class ImpersonationKeys
      MASQUERADE_PREFIX = "devise_masquerade_"
      # devise_masquerade writes this key before it switches the user, whether it keeps the employee in the session or
      # in the cache.
      MASQUERADE = "#{MASQUERADE_PREFIX}masquerading_resource_class".freeze
      # The employee's WardenUser as an array, by which the store notices that his password has changed.
      EMPLOYEE = "cloakroom.impersonator"

      # The key of the option +impersonator+, or nil.
      attr_reader :option

      def initialize(option, users)
        unless option.nil? || ((option in String | Symbol) && !option.empty?)
          raise ArgumentError, "impersonator must be the name of a session key, not #{option.inspect}"
        end

        @option = option&.to_s
        raise ArgumentError, "impersonator must not be the user's key" if @option && users.key?(@option)
      end

      # Whether the application writes +key+ to say that an impersonation begins.
      def marker?(key) = [@option, MASQUERADE].include?(key)

      # Whether +data+ have such a key.
      def marked?(data) = (@option && data[@option]) || data[MASQUERADE]

      def key?(key) = key == @option || key == EMPLOYEE || key.start_with?(MASQUERADE_PREFIX)

      def strip(data) = data.reject { |key, _| key?(key) }
    end
  end
end
