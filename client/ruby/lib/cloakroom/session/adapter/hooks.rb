# frozen_string_literal: true

module Cloakroom
  module Session
    # A mixin for Rack and Rails session objects that notifies the store whenever the application reads or changes them.
    module SessionHooks
      attr_accessor :request_state

      # Hooks only the methods that exist, which differ between Rack, Rails and their versions.
      def self.included(type)
        hook_readers(type)
        (%i[[]= store] & type.instance_methods).each do |name|
          type.define_method(name) do |key, value|
            @request_state.changes.change(assigned: key.to_s) { super(key, value) }
          end
        end
        (%i[clear update merge! replace] & type.instance_methods).each do |name|
          type.define_method(name) do |*hashes|
            keys = hashes.grep(Hash).flat_map(&:keys).map(&:to_s)
            @request_state.changes.change(written: keys) { super(*hashes) }
          end
        end
      end

      def self.hook_readers(type)
        (%i[[] fetch dig key? has_key? include?] & type.instance_methods).each do |name|
          type.define_method(name) do |key, *rest, &block|
            @request_state.logins.key_read(key)
            super(key, *rest, &block)
          end
        end
      end
      private_class_method :hook_readers

      def delete(key) = @request_state.changes.change(deleted: key.to_s) { super }

      def id = @request_state.id
    end

    # Notifies the store when a session option changes. Copies made by Hash#merge are not tracked.
    module OptionHooks
      attr_writer :request_state

      def []=(name, value)
        if @request_state
          @request_state.changes.option(name, value) { super }
        else
          super
        end
      end
    end

    # Makes a String or Hash in the Rack environment serialize as its +plain+ value, without the store's request state.
    # Error reporters and job queues serialize such values, and must not get the session's id or data.
    module Plain
      def marshal_dump = plain

      def marshal_load(plain) = replace(plain)

      def encode_with(coder) = coder.represent_object(nil, plain)
    end
  end
end
