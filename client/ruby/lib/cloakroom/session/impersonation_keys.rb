# frozen_string_literal: true

require_relative "impersonator_option"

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

      # The ImpersonatorOption, or nil.
      attr_reader :option

      def initialize(option, users)
        @option = ImpersonatorOption.new(option) unless option.nil?
        @flat_key = @option.key if @option && !@option.nested?
        raise ArgumentError, "impersonator must not be the user's key" if @flat_key && users.key?(@flat_key)
      end

      # Whether the application assigns +key+ to say that an impersonation begins.
      def marker?(key) = [@flat_key, MASQUERADE].include?(key)

      # Whether +data+ have such a key, or the nested one.
      def marked?(data) = @option&.value(data) || data[MASQUERADE]

      # Whether +fields+ have a key that may be such a marker, or contain one.
      def among?(fields) = fields.key?(MASQUERADE) || fields.key?(@option&.key)

      # Whether the request with these Edits has written one. The store sees no assignment inside a value, so a nested
      # key counts if it has changed.
      def written?(data, edits)
        return true if edits.written.any? { |key| marker?(key) && data[key] }

        value = @option.value(data) if @option&.nested?
        value && value != @option.value(edits.before)
      end

      # Returns +data+ in a form that keeps the nested key's value when the application changes it in place.
      def snapshot(data) = @option&.nested? ? @option.with(data, @option.value(data)) : data

      # Whether +key+ holds nothing but the way back.
      def key?(key) = key == @flat_key || key == EMPLOYEE || key.start_with?(MASQUERADE_PREFIX)

      # Whether +key+ holds any part of the way back.
      def holds_any?(key) = key?(key) || key == @option&.key

      def without_option(data) = @option&.value(data).nil? ? data : @option.with(data, nil)

      def strip(data) = without_option(data).reject { |key, _| key?(key) }
    end
  end
end
