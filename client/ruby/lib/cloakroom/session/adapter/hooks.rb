# frozen_string_literal: true

module Cloakroom
  module Session
    # For the subclasses of Rack's and Rails's session objects: reports their changes to the Exchange.
    module SessionHooks
      attr_writer :exchange

      # The two classes and their versions have different methods.
      def self.included(type)
        (%i[[]= store] & type.instance_methods).each do |name|
          type.define_method(name) { |key, value| @exchange.change(assigned: key.to_s) { super(key, value) } }
        end
        (%i[clear update merge! replace] & type.instance_methods).each do |name|
          type.define_method(name) { |*arguments| @exchange.change { super(*arguments) } }
        end
      end

      def delete(key) = @exchange.change(deleted: key.to_s) { super }

      def id = @exchange.id
    end

    # The same for the session's options.
    module OptionHooks
      attr_writer :exchange

      def []=(name, value)
        @exchange.synchronize do
          @exchange.option(name, value)
          super
        end
      end
    end
  end
end
