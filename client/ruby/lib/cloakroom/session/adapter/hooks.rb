# frozen_string_literal: true

module Cloakroom
  module Session
    # For the subclasses of Rack's and Rails's session objects: reports their changes to the Exchange.
    module SessionHooks
      attr_accessor :exchange

      # The two classes and their versions have different methods.
      def self.included(type)
        (%i[[]= store] & type.instance_methods).each do |name|
          type.define_method(name) do |key, value|
            @exchange.changes.change(assigned: key.to_s) { super(key, value) }
          end
        end
        (%i[clear update merge! replace] & type.instance_methods).each do |name|
          type.define_method(name) do |*hashes|
            @exchange.changes.change(written: hashes.grep(Hash).flat_map(&:keys)) { super(*hashes) }
          end
        end
      end

      def delete(key) = @exchange.changes.change(deleted: key.to_s) { super }

      def id = @exchange.id
    end

    # The same for the session's options. A copy that Hash#merge has made has no Exchange.
    module OptionHooks
      attr_writer :exchange

      def []=(name, value)
        @exchange ? @exchange.changes.option(name, value) { super } : super
      end
    end

    # For a String or Hash in the environment that refers to the Exchange. Error reporters and job queues serialize
    # such values, and get the +plain+ one, without the session's id and data.
    module Plain
      def marshal_dump = plain

      def marshal_load(plain) = replace(plain)

      def encode_with(coder) = coder.represent_object(nil, plain)
    end
  end
end
