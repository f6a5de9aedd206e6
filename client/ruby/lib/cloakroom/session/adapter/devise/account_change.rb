# frozen_string_literal: true

module Cloakroom
  module Session
    # A write of a user's record that may make Devise reject her logins. Applications override the methods by which
    # Devise decides that, so this class asks those methods, about the record before and after the write.
    class AccountChange
      PASSWORD = "encrypted_password"
      # A database role without connections.
      NO_DATABASE = :cloakroom_no_database
      private_constant :PASSWORD, :NO_DATABASE

      # Returns the change that +record+ has just saved, or nil for an ordinary save.
      def self.of_update(record, changes = record.saved_changes)
        old_values = changes.transform_values(&:first)
        effects = new(record, old_values, []).effects if old_values.any?
        new(record, old_values, effects) if effects&.any?
      end

      # A touch writes only times. After <tt>increment!(touch: true)</tt>, +saved_changes+ are those of an earlier save.
      def self.of_touch(record) = of_update(record, record.saved_changes.select { |_, (_, new)| new.acts_like?(:time) })

      # +effects+ are any of :deleted, :deactivated and :new_salt.
      def initialize(record, old_values, effects)
        @record = record
        @old_values = old_values
        @effects = effects
        @before = effects.include?(:new_salt) ? copy(record, old_values) : record
      end

      # What the update seems to have done. An ordinary one causes no query.
      def effects = [(:deactivated if deactivated?), (:new_salt if new_salt?)].compact

      # Whether the user can log in again at once.
      def only_salt? = @effects == [:new_salt]

      # Returns the WardenUser that the user's sessions had in +scope+, and the reason if Devise now rejects it. This
      # reads the record as a request would, because a later write may have undone the change, or a deletion is soft.
      def rejected_login(scope)
        serializer = ::Warden::SessionSerializer.new(Rack::RACK_SESSION => session = {})
        serializer.store(@before, scope)
        [WardenUser.new(*session.first), reason(serializer.fetch(scope))]
      end

      private

      # +found+ is the record that an earlier login leads to, or nil.
      def reason(found)
        return "user deleted" if @effects.include?(:deleted) && found.nil?
        return "user deactivated" if @effects.include?(:deactivated) && (found.nil? || !admitted?(found))
        return unless @effects.include?(:new_salt) && found.nil? && !remembered?

        @old_values.key?(PASSWORD) ? Client::PASSWORD_CHANGED : "logged out everywhere"
      end

      def deactivated?
        without_database { !@record.active_for_authentication? && !admitted?(@record) } &&
          admitted?(@record, @old_values)
      end

      # An application can add a token of its own to the salt, and replace that to log the user out everywhere.
      def new_salt?
        return true if @old_values.key?(PASSWORD)
        return false if @record.method(:authenticatable_salt).owner.name&.start_with?("Devise::Models::")

        without_database { copy(@record, @old_values).authenticatable_salt != @record.authenticatable_salt }
      end

      # Whether Devise admits +record+ with these +values+, now or once its time limits have passed.
      def admitted?(record, values = {})
        lifted = @old_values.select { |name, _| @record[name].try(:future?) }
        lifted["locked_at"] = nil if record.try(:unlock_strategy_enabled?, :time)
        other = copy(record, values.merge(lifted))
        return true if other.active_for_authentication?

        # An earlier write may have set a time limit too.
        passed = other.attributes.select { |_, value| value.try(:future?) }.transform_values { 1.day.ago }
        passed.any? && copy(other, passed).active_for_authentication?
      end

      # With the column +remember_token+, a remember cookie outlasts the salt.
      def remembered?
        @record.respond_to?(:remember_me?) && @record.remember_me?(@before.rememberable_value, Time.now)
      rescue RuntimeError
        false # Devise raises this for a user without a password, who cannot have a cookie.
      end

      # +dup+ leaves out the id and the timestamps.
      def copy(record, values)
        record.dup.tap do |other|
          record.attributes.merge(values).each { |name, value| other[name] = value unless other[name] == value }
        end
      end

      # Returns the block's result, or nil if that needs a query, or anything else that only a request has.
      def without_database(&block)
        ::ActiveRecord::Base.connected_to(role: NO_DATABASE, &block)
      rescue StandardError
        nil
      end
    end
  end
end
