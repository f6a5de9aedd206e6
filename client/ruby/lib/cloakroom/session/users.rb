# frozen_string_literal: true

require_relative "impersonation_keys"
require_relative "warden_user"

module Cloakroom
  module Session
    # Finds the logged-in users with the +user+ option, which is a session key, a callable, or nil for Warden.
    # Nothing else names a user, by the rule "the user is never guessed".
    class Users
      WARDEN_KEY = /\Awarden\.user\.(.+)\.key\z/
      MAIN_SCOPES = %w[default user].freeze
      private_constant :MAIN_SCOPES

      # Converts a user id to a string. A record's +to_s+ is rejected: two users may share it, and it may change.
      def self.name_of(id)
        return id.to_s if id.is_a?(Integer) || id.respond_to?(:to_str) || value?(id)

        raise ArgumentError, "a user's id must be a string, a number or a value such as a UUID, not #{id.class}"
      end

      # Whether +id+ is a value object with a meaningful +to_s+. Such an object equals its copy, unlike a record.
      def self.value?(id)
        return false if !id || id.is_a?(Hash) || id.is_a?(Array) || id.respond_to?(:id)
        return false if id.respond_to?(:members) && id.members.size > 1

        id.dup == id && !id.to_s.start_with?("#<")
      end
      private_class_method :value?

      attr_reader :impersonation_keys

      def initialize(rule, impersonator = nil)
        @key = rule.to_s unless rule.nil? || rule.respond_to?(:call)
        @rule = @key ? ->(data) { data[@key] } : rule
        @impersonation_keys = ImpersonationKeys.new(impersonator, self)
      end

      # Whether this session key holds a logged-in user.
      def key?(key) = key == @key || warden_key?(key)

      def warden_key?(key) = !scope(key).nil?

      # Whether a session can have several users.
      def scopes? = @rule.nil?

      # Returns the logged-in users. Warden can have one per scope.
      def names(data)
        names = @rule ? [id(@rule.call(data) || "")] : warden_names(data)
        names.delete("")
        names
      end

      # The keys of +fields+ that #names needs. A callable may read any.
      def keys_among(fields)
        return [@key] if @key

        scopes? ? fields.keys.select { |key| warden_key?(key) } : fields.keys
      end

      # Returns the first of the users +names+ who has the id +value+, in any scope.
      def find(value, names)
        wanted = id(value)
        return if wanted.empty?

        names.find { |name| name == wanted || (scopes? && name.partition(":").last == wanted) }
      end

      # Returns the WardenUser in +data+ who is the user +name+, or nil.
      def warden_user(data, name)
        found = data.find { |key, value| warden_key?(key) && names(key => value) == [name] }
        WardenUser.new(*found) if found
      end

      # Returns the session data without the keys that identify a user, or lead back to an impersonator.
      def strip(data)
        return impersonation_keys.without_option(data) if names(data).empty?

        rest = impersonation_keys.strip(data).select { |key, value| names(key => value).empty? }
        names(rest).empty? ? rest : {}
      end

      private

      # The Warden scope whose user is stored in +key+, or nil.
      def scope(key)
        key.scrub[WARDEN_KEY, 1] if key.start_with?("warden.")
      end

      def warden_names(data)
        data.filter_map do |key, value|
          scope = scope(key)
          next unless scope && value

          MAIN_SCOPES.include?(scope) ? id(value) : "#{scope}:#{id(value)}"
        end
      end

      # Extracts the user id. Devise stores [[id], salt], while Warden by default stores the user object.
      def id(value)
        case value
        when String then value
        when Array then id_in_array(value)
        when Hash then Users.name_of(value[:id] || value["id"] || value)
        else id_of_object(value)
        end
      end

      # The id is the first nested array if there is one, and otherwise the whole array.
      def id_in_array(array)
        parts = array.grep(Array).first || array
        parts.map { |element| part(element) }.join(":")
      end

      # A record that has no id yet names no user.
      def id_of_object(object)
        return Users.name_of(object) unless object.respond_to?(:id)

        Users.name_of(object.id || "")
      end

      # Converts one element of a serialized user to a string. Besides the id, it may be a class, a time or a flag.
      def part(value)
        case value
        when Module, Numeric, Time, true, false, nil then value.to_s
        else id(value)
        end
      end
    end
  end
end
