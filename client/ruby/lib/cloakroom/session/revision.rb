# frozen_string_literal: true

require_relative "grace"

module Cloakroom
  module Session
    # One stored version of a session, including the changes that are hidden from requests with a replaced id.
    class Revision
      attr_reader :version, :fields, :grace, :user, :handle, :notes

      # Parses the result of Reader#read, consuming the array.
      def self.parse(elements)
        user, version, handle, meta_size = elements.shift(4)
        notes = named(elements.shift(2 * meta_size.to_i)).slice(*Client::NOTES)
        new(version.to_i, named(elements), (user.force_encoding(Encoding::UTF_8) unless user.empty?),
            handle.force_encoding(Encoding::UTF_8), notes)
      end

      def self.named(elements)
        hash = {}
        hash[elements.shift.force_encoding(Encoding::UTF_8).freeze] = elements.shift until elements.empty?
        hash
      end
      private_class_method :named

      def initialize(version, fields, user = nil, handle = nil, notes = nil)
        @version = version
        @fields = fields
        @user = user
        @handle = handle
        @notes = notes
        @grace = Grace.parse(fields[Lifetime::FIELD])
      end

      NONE = new(0, {}.freeze).freeze

      # Returns the cookie's resend time and custom lifetime, without the replaced session ids that share their field.
      def stamp = Grace.strip(fields[Lifetime::FIELD])

      # Returns the fields that are visible to a request that uses +token+.
      def view(token) = grace.none? ? fields : fields.merge(grace.earlier(token), { Lifetime::FIELD => stamp }).compact

      # Returns the stored values of the given session keys, with nil for an absent key.
      def values(names) = (names - [Lifetime::FIELD]).to_h { |name| [name, fields[name]] }

      # Returns +changes+, plus the field change that stores the replaced session ids and snapshots in +grace+.
      def with_grace(changes, grace)
        field = grace.dump(changes.fetch(Lifetime::FIELD, stamp))
        field == fields[Lifetime::FIELD] ? changes.except(Lifetime::FIELD) : changes.merge(Lifetime::FIELD => field)
      end
    end
  end
end
