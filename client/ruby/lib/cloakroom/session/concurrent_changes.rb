# frozen_string_literal: true

module Cloakroom
  module Session
    # Brings the data that a login copies from the previous session up to date.
    #
    # The request reads the session, another request or update_all_devices changes a key, and then this request's login
    # begins a new session. A plain copy of the request's data would bring the old value back, against the rules
    # "saves merge" and "an update of all sessions stays".
    class ConcurrentChanges
      #   previous  the previous session, as the request has read it
      #   current   its present state on the server, or nil if its id is no longer valid
      def initialize(previous, current, login)
        @previous = previous
        @current = current
        @login = login
      end

      # Returns the fields for the new session. +wanted+ are the fields that the request wants it to have.
      def apply_concurrent_changes(wanted)
        return merge_anonymous_session(wanted) unless @previous.user
        return merge_user_session(wanted) if @current

        drop_outdated(wanted)
      end

      private

      def same_user? = @login.user == @previous.user

      # Applies the request's own changes to what the server has now, if the id still opens the session.
      def merge_anonymous_session(wanted)
        return wanted unless @current

        deleted = @previous.fields.keys - wanted.keys
        @current.fields.except(*deleted).merge(own_changes(wanted))
      end

      # Takes the server's values for the keys that the request only carries over. For the same user, it also takes
      # them for the keys that update_all_devices has changed.
      def merge_user_session(wanted)
        names = carried_keys(wanted)
        names |= @previous.learn_updates if same_user?
        wanted.except(*names).merge(@current.fields.slice(*names))
      end

      # Drops the keys that have changed on the server. A request whose id is invalid must not learn their new values.
      def drop_outdated(wanted)
        names = same_user? ? without_warden(wanted.keys & @previous.fields.keys) : carried_keys(wanted)
        return wanted if names.empty?

        stored = @previous.fields_by_handle
        return wanted unless stored

        outdated = names.select { |name| stored[name] != @previous.fields[name] && stored[name] != wanted[name] }
        wanted.except(*outdated)
      end

      def own_changes(wanted) = wanted.reject { |name, bytes| @previous.fields[name] == bytes }

      # The keys that the request has neither changed nor assigned. Warden's are never among them, because its hooks
      # change their values in place.
      def carried_keys(wanted) = without_warden(wanted.keys - own_changes(wanted).keys - @login.written)

      def without_warden(names) = names.reject { |name| name.start_with?("warden.") }
    end
  end
end
