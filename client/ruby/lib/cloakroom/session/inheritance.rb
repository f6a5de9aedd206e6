# frozen_string_literal: true

module Cloakroom
  module Session
    # Selects the data that a login copies into a new session, without restoring outdated values.
    class Inheritance
      def initialize(client, record)
        @client = client
        @record = record
      end

      # Returns the fields to copy, with the server's current values for keys that the request has not changed.
      def fields(wanted, login)
        return wanted unless login && @record.token
        return from_user(wanted, login) if @record.user

        found = current
        found ? found.fields.except(*(@record.fields.keys - wanted.keys)).merge(changed(wanted)) : wanted
      end

      private

      def current = (@record.current unless State.lost?(@record.state))

      def changed(wanted) = wanted.reject { |name, bytes| @record.fields[name] == bytes }

      # Chooses the fields that a login copies from a logged-in session. The request's values win for keys that the
      # login assigned (the user may differ) and for Warden's keys (its hooks change them in place). If the request's
      # token is invalid, keys that changed on the server are dropped, so that their new values do not leak.
      def from_user(wanted, login)
        names = (wanted.keys - changed(wanted).keys - login.written).reject { |name| name.start_with?("warden.") }
        return wanted if names.empty?

        found = current
        found&.user ? wanted.except(*names).merge(found.fields.slice(*names)) : wanted.except(*outdated(names))
      end

      def outdated(names)
        stored = @client.reader.by_handle(@record.user, @record.handle)&.fields or return []
        names.reject { |name| stored[name] == @record.fields[name] }
      rescue Redis::CommandError => e
        # If SESSION.READ is unavailable, update_all_devices is too, so there are no updates to merge.
        e.message.match?(/\A(?:ERR|NOPERM)|needs version/) ? [] : raise
      end
    end
  end
end
