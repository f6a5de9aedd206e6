# frozen_string_literal: true

require_relative "grace"

module Cloakroom
  module Session
    # One stored version of a session, including the changes that are hidden from requests with a replaced id.
    class Revision
      attr_reader :version, :fields, :grace, :user, :handle, :private_meta

      # Parses the result of Reader#read, consuming the array.
      def self.parse(elements)
        user, version, handle, meta_size = elements.shift(4)
        meta = take_meta(elements, meta_size.to_i)
        fields = take_pairs(elements)
        user = user.empty? ? nil : user.force_encoding(Encoding::UTF_8)
        new(version.to_i, fields, user, handle.force_encoding(Encoding::UTF_8), meta)
      end

      # Empties an array of names and values into a Hash.
      def self.take_pairs(elements)
        hash = {}
        until elements.empty?
          name = elements.shift.force_encoding(Encoding::UTF_8).freeze
          hash[name] = elements.shift
        end
        hash
      end

      # Removes +count+ pairs from the array, and returns those that a request needs.
      def self.take_meta(elements, count)
        meta = {}
        count.times do
          name = elements.shift
          value = elements.shift
          meta[Client.text(name)] = value if Client::REQUEST_META.include?(name)
        end
        meta
      end
      private_class_method :take_pairs, :take_meta

      def initialize(version, fields, user = nil, handle = nil, private_meta = nil)
        @version = version
        @fields = fields
        @user = user
        @handle = handle
        @private_meta = private_meta
        @grace = Grace.parse(fields[Lifetime::FIELD])
      end

      NONE = new(0, {}.freeze).freeze

      # Returns the lifetime field, without the replaced ids that are stored in it.
      def lifetime_field = Grace.strip(fields[Lifetime::FIELD])

      # Returns the fields that are visible to a request that uses +token+.
      def fields_for(token)
        return fields if grace.none?

        fields.merge(grace.values_for(token), { Lifetime::FIELD => lifetime_field }).compact
      end

      # Returns the stored values of the given session keys, with nil for an absent key.
      def values(names) = (names - [Lifetime::FIELD]).to_h { |name| [name, fields[name]] }

      # Returns +changes+, plus the change of the lifetime field that stores +grace+.
      def with_grace(changes, grace)
        field = grace.dump(changes.fetch(Lifetime::FIELD, lifetime_field))
        return changes.except(Lifetime::FIELD) if field == fields[Lifetime::FIELD]

        changes.merge(Lifetime::FIELD => field)
      end
    end
  end
end
