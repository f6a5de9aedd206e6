# frozen_string_literal: true

module Cloakroom
  module Session
    # Decides what a login copies from the request's session into a new one, so that no outdated value comes back.
    class Inheritance
      def initialize(client, record)
        @client = client
        @record = record
      end

      # Returns +wanted+, with the server's present state of the keys that the request has left alone.
      def fields(wanted, login)
        return wanted unless login && @record.token
        return from_user(wanted, login) if @record.user

        found = current
        found ? found.fields.except(*(@record.fields.keys - wanted.keys)).merge(changed(wanted)) : wanted
      end

      private

      def current = (@record.current unless State.lost?(@record.state))

      def changed(wanted) = wanted.reject { |name, bytes| @record.fields[name] == bytes }

      # The next user may be another one, so what the login has assigned stays. Warden's hooks assign inside its values.
      # A token that no longer reaches the session may not learn new values, so it loses the keys that have changed.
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
        e.message.match?(/\A(?:ERR|NOPERM)|needs version/) ? [] : raise # update_all_devices is unavailable too
      end
    end
  end
end
