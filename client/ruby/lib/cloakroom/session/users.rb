# frozen_string_literal: true

module Cloakroom
  module Session
    # Finds who is logged in, by the option +user+: a key, a callable, or nil for Warden.
    class Users
      WARDEN_KEY = /\Awarden\.user\.(.+)\.key\z/
      MAIN_SCOPES = %w[default user].freeze
      private_constant :WARDEN_KEY, :MAIN_SCOPES

      def initialize(rule)
        @key = rule.to_s unless rule.nil? || rule.respond_to?(:call)
        @rule = @key ? ->(data) { data[@key] } : rule
      end

      # Whether logins write this key, and logouts delete it.
      def key?(key) = key == @key || warden_key?(key)

      def warden_key?(key) = WARDEN_KEY.match?(key.scrub)

      # Warden can have one name for each scope.
      def names(data)
        (@rule ? [(@rule.call(data) || "").to_s] : warden(data)).reject(&:empty?)
      end

      # The data without the keys that name a user.
      def strip(data)
        return data if names(data).empty?

        rest = data.select { |key, value| names(key => value).empty? }
        names(rest).empty? ? rest : {}
      end

      private

      def warden(data)
        data.filter_map do |key, value|
          scope = key.scrub[WARDEN_KEY, 1]
          next unless scope && value

          MAIN_SCOPES.include?(scope) ? id(value) : "#{scope}:#{id(value)}"
        end
      end

      # Devise stores [[id], salt].
      def id(value)
        case value
        when String, Symbol, Integer then value.to_s
        when Array then (value.grep(Array).first || value).join(":")
        when Hash then id(value[:id] || value["id"])
        else
          return value.id.to_s if value.respond_to?(:id)

          raise ArgumentError, "Warden's user has no id: give the session store the option user:"
        end
      end
    end
  end
end
