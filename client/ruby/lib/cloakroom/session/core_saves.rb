# frozen_string_literal: true

require_relative "ids"
require_relative "invariant"
require_relative "save_kind"

module Cloakroom
  module Session
    # The methods of Core that decide which SaveKind a save is, and send it.
    module CoreSaves
      private

      def classify_early_save(fields)
        return SaveKind::LOG_IN if new_user?
        return SaveKind::NOTHING if was_reset? || new_id?
        return SaveKind::MERGE if record.token

        fields.any? ? SaveKind::CREATE : SaveKind::NOTHING
      end

      def classify_save(fields, lifetime_changed, keep_empty)
        return classify_first_save(fields, keep_empty) if record.token.nil?
        return @login ? SaveKind::LOG_IN : SaveKind::RENEW if new_id?
        return SaveKind::CHANGE_LIFETIME if lifetime_changed
        return SaveKind::EXTEND if settings.meta_changed? || lifetime.resend_due?

        SaveKind::MERGE
      end

      def classify_first_save(fields, keep_empty)
        return SaveKind::LOG_IN if @login

        fields.any? || keep_empty ? SaveKind::CREATE : SaveKind::NOTHING
      end

      # Returns whether the cookie must be sent again, with the same id, because its lifetime was extended.
      def send_save(kind, fields, lifetime_changed)
        case kind
        when SaveKind::MERGE then @storage.merge(fields)
        when SaveKind::CREATE then create(fields)
        when SaveKind::LOG_IN then log_in(fields)
        when SaveKind::RENEW then renew_as_scheduled(fields, lifetime_changed)
        when SaveKind::EXTEND then return extend_lifetime(fields)
        when SaveKind::CHANGE_LIFETIME then return change_lifetime(fields)
        end
        false
      end

      def create(fields)
        @storage.create(id, fields)
        clear_scheduled
      end

      def log_in(fields)
        @ends_copies = false
        # Another user's login begins a new session, and so does not continue the one that was reset.
        changes_user = user && new_user?
        @storage.continue_after_reset(fields, @login) if was_reset? && !changes_user
        @login.switch? ? @storage.switch_user(id, fields) : @storage.log_in(id, fields, @login)
        clear_scheduled
      end

      def log_in_early(fields)
        @storage.log_in_early(id, fields, @login)
        clear_scheduled
      end

      def renew_as_scheduled(fields, lifetime_changed)
        Invariant.check(@login.nil?, "a scheduled login is never stored as a renewal")
        @storage.continue_after_reset(fields, @login) if was_reset?
        renew(fields)
        settings.fit_lifetime(record) if lifetime_changed
      end

      # Unless the application has already seen the next id, an id with a grace period stays in its cluster slot,
      # because a move to another shard allows no grace period.
      def renew(fields)
        Invariant.check(@renewal_grace, "only a scheduled renewal is stored")
        may_change_slot = user && @renewal_grace.zero?
        slot_key = may_change_slot ? user : record.token
        new_id = @next_ids[user] || Ids.generate(slot_key)
        has_new_id = ends_copies? && end_copies(new_id, fields)
        @storage.renew(new_id, fields, @renewal_grace) unless has_new_id
        clear_scheduled
      end

      # Returns whether the session has got +new_id+.
      def end_copies(new_id, fields)
        @ends_copies = false
        @next_ids.clear
        !record.superseded? && @storage.end_copies(new_id, fields)
      end

      # Returns whether to resend the cookie. If another request may have replaced the id meanwhile, this response must
      # not bring the old id back, by the rule "a late response keeps the newer cookie".
      def extend_lifetime(fields)
        is_due = lifetime.resend_due?
        id_is_current = @storage.merge_with_settings(fields)
        is_due && id_is_current
      end

      # Like #extend_lifetime, for a lifetime that the application has just chosen. The browser must learn of that one,
      # so if the id cannot be resent, the session gets a new id.
      def change_lifetime(fields)
        id_is_current = @storage.merge_with_settings(fields)
        settings.fit_lifetime(record)
        return id_is_current if id_is_current || @storage.undelivered?

        schedule_renewal(@config.grace)
        renew(fields)
        false
      end
    end
  end
end
