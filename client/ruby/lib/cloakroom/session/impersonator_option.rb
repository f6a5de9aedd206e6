# frozen_string_literal: true

module Cloakroom
  module Session
    # The option +impersonator+: where the session keeps the employee, and how that value gives his id. It is a key, an
    # array of keys as for +dig+, or a hash with such a +key+ and the function +id+.
    class ImpersonatorOption
      # The top-level session key.
      attr_reader :key

      def initialize(option)
        case option
        in { key: path, id: function, **nil } if function.respond_to?(:call) then @function = function
        else path = option
        end
        @path = (path.is_a?(Array) ? path : [path]).map { |name| name.to_s if name in String | Symbol }
        @key = @path.first
        return if @key && @path.all?(/./)

        raise ArgumentError, "impersonator must be a session key, an array of nested keys, or " \
                             "{ key: KEY, id: ->(value) { ... } }, not #{option.inspect}"
      end

      def nested? = @path.size > 1

      def function? = !@function.nil?

      # The key's value in the session's +data+, or nil.
      def value(data) = @path.reduce(data) { |hash, name| hash[spelling(hash, name)] if hash.is_a?(Hash) }

      # The employee's id for the key's +value+.
      def id(value) = @function ? @function.call(value) : value

      # Returns +data+ with another +value+ in the key, or without the key for nil. The hashes on the way are copied.
      def with(data, value, path = @path)
        name = spelling(data, path.first)
        return value.nil? ? data.except(name) : data.merge(name => value) if path.one?

        data[name].is_a?(Hash) ? data.merge(name => with(data[name], value, path.drop(1))) : data
      end

      private

      # A nested hash has symbols or strings, depending on the application and the serializer.
      def spelling(hash, name) = hash.key?(name) ? name : name.to_sym
    end
  end
end
