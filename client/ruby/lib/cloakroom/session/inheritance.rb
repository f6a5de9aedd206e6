# frozen_string_literal: true

module Cloakroom
  module Session
    # Selects the data that a login copies into a new session, without restoring outdated values.
    class Inheritance
      # +record+ is the session as the request has read it. +current+ is its present state, or nil if its id is invalid.
      def initialize(record, current, login)
        @record = record
        @current = current
        @login = login
      end

      # Returns the fields to copy, with the server's current values for keys that the request has not changed.
      def fields(wanted)
        return from_visitor(wanted) unless @record.user

        @current ? from_user(wanted) : wanted.except(*outdated(wanted))
      end

      private

      def same_user? = @login.user == @record.user

      def changed(wanted) = wanted.reject { |name, bytes| @record.fields[name] == bytes }

      def from_visitor(wanted)
        @current ? @current.fields.except(*(@record.fields.keys - wanted.keys)).merge(changed(wanted)) : wanted
      end

      # The keys that the login only carries over. Warden's are not among them, since its hooks change them in place.
      def carried(wanted) = without_warden(wanted.keys - changed(wanted).keys - @login.written)

      def without_warden(names) = names.reject { |name| name.start_with?("warden.") }

      def from_user(wanted)
        names = carried(wanted) | (same_user? ? @record.learn_updates : [])
        wanted.except(*names).merge(@current.fields.slice(*names))
      end

      # The keys that have changed on the server. An invalid id must not learn their new values, so they are dropped.
      def outdated(wanted)
        names = same_user? ? without_warden(wanted.keys & @record.fields.keys) : carried(wanted)
        stored = @record.fields_by_handle if names.any?
        stored ? names.reject { |name| [@record.fields[name], wanted[name]].include?(stored[name]) } : []
      end
    end
  end
end
