# frozen_string_literal: true

module Cloakroom
  module Session
    # A mixin for Rack and Rails session objects that notifies the store whenever the application reads or changes them.
    #
    # During an OrdinaryRequest, the framework's own Hash, which each class exposes as +decoded_values+, has only the
    # keys that were used. So every method that looks at that Hash has a hook, even one that a later Rack or Rails adds.
    module SessionHooks
      KEY_READERS = %i[[] fetch dig key? has_key? include?].freeze
      KEY_WRITERS = %i[[]= store].freeze
      HASH_WRITERS = %i[update merge! replace clear].freeze
      # These do not look at the values, or have their own hook below.
      OTHERS = %i[id id= id_was options enabled? exists? loaded? destroy delete empty? inspect].freeze
      private_constant :KEY_READERS, :KEY_WRITERS, :HASH_WRITERS, :OTHERS

      attr_accessor :request_state

      # Hooks only the methods that exist, which differ between Rack, Rails and their versions.
      def self.included(type)
        classes = type.superclass.ancestors.grep(Class) - [Object, BasicObject]
        names = classes.flat_map { |each| each.public_instance_methods(false) }.uniq - OTHERS
        names.each do |name|
          case name
          when *KEY_READERS then hook_key_reader(type, name)
          when *KEY_WRITERS then hook_key_writer(type, name)
          when *HASH_WRITERS then hook_hash_writer(type, name)
          else hook_hash_reader(type, name)
          end
        end
      end

      def self.hook_key_reader(type, name)
        type.define_method(name) do |key, *rest, &block|
          load_for_read!
          @request_state.key_read(key.to_s)
          super(key, *rest, &block)
        end
      end

      def self.hook_key_writer(type, name)
        type.define_method(name) do |key, value|
          load_for_write!
          @request_state.changes.change(assigned: key.to_s) { super(key, value) }
        end
      end

      def self.hook_hash_writer(type, name)
        merges = %i[update merge!].include?(name)
        type.define_method(name) do |*hashes|
          merges && hashes.all?(Hash) ? load_for_write! : @request_state.hand_over
          @request_state.all_read # These methods return the whole Hash.
          keys = hashes.grep(Hash).flat_map(&:keys).map(&:to_s)
          @request_state.changes.change(written: keys) { super(*hashes) }
        end
      end

      def self.hook_hash_reader(type, name)
        type.define_method(name) do |*args, &block|
          load_for_read!
          @request_state.all_read
          super(*args, &block)
        end
        type.send(:ruby2_keywords, name)
      end
      private_class_method :hook_key_reader, :hook_key_writer, :hook_hash_writer, :hook_hash_reader

      def delete(key)
        load_for_write!
        @request_state.changes.change(deleted: key.to_s) { super }
      end

      def empty? = super && !@request_state.undecoded_keys?

      def inspect
        @request_state.all_read
        super
      end

      def id = @request_state.id

      # Runs a block that decodes values.
      def decoding = yield

      private

      def load! = @request_state.loading(self) { super }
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
