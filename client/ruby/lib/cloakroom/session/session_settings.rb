# frozen_string_literal: true

module Cloakroom
  module Session
    # The timeouts and metadata that a session should have, and the command options that set them.
    class SessionSettings
      attr_reader :lifetime

      # +private_meta+ are the store's own entries in the session's metadata.
      def initialize(config, browser, lifetime = Lifetime.new(config.lifetime), private_meta: {})
        @config = config
        @browser = browser
        @lifetime = lifetime
        @private_meta = private_meta
        @unsaved_meta = {}
      end

      # Returns the default settings for a new login. Metadata survives a logout, so an +anonymous+ session may still
      # have the private entries of its previous user. The login clears them.
      def after_login(anonymous:)
        settings = SessionSettings.new(@config, @browser)
        @private_meta.each { |name, value| settings[name] = "" unless value.empty? } if anonymous
        settings
      end

      # The server empties the customer and the label by itself.
      def after_logout
        SessionSettings.new(@config, @browser, private_meta: @private_meta.except(Meta::ACTING_AS, Meta::LABEL))
      end

      # Reads an entry of the private metadata.
      def [](name) = @private_meta.fetch(name, "")

      def []=(name, value)
        @private_meta = @private_meta.merge(name => value)
        @unsaved_meta[name] = value
      end

      # Like #[]=, but sends nothing if the entry has this value.
      def change(name, value)
        self[name] = value if self[name].b != value.b
      end

      # The customer whom the session's owner impersonates, or nil.
      def acting_as = Meta.acting_as(@private_meta)

      def acting_as=(customer)
        change(Meta::ACTING_AS, customer.to_s)
      end

      # Gives the session the label of its owner +user+, whom +data+ name, if the option +label+ finds one.
      def label(user, data)
        text = @config.label.of(user, data, @browser)
        change(Meta::LABEL, text) if text
      end

      def meta_changed? = @unsaved_meta.any?

      # Makes the next commit write, even if nothing has changed. The LinkMeta is not sent, because another tab may
      # replace it meanwhile.
      def force_write
        self[ScopeIndex::META_KEY] = self[ScopeIndex::META_KEY]
      end

      # Prepares the metadata for a new session, to which no remember cookie is linked yet.
      def prepare_new_session
        @private_meta = @private_meta.except(LinkMeta::KEY).reject { |_, value| value.empty? }
        @unsaved_meta = @private_meta.dup
      end

      # Continues with the private metadata of another session, and keeps this request's changes.
      def adopt_meta(private_meta)
        @private_meta = private_meta.merge(@unsaved_meta)
      end

      # The identifier that the session shares with its linked remember cookies, or nil.
      def link_id = LinkMeta.link_id(@private_meta[LinkMeta::KEY])

      # Applies the lifetime that the request has set, if any, and returns whether the lifetime has changed. Otherwise
      # an earlier custom lifetime stays, unless it is shorter than the default and +keep_short+ is false.
      def choose_lifetime(seconds, keep_short:)
        seconds = @config.lifetime if seconds.nil? && !keep_short && lifetime.shortened?
        changed = lifetime.choose(seconds)
        @returns_to_policy = lifetime.seconds.nil? if changed
        changed
      end

      # Returns +fields+ with the lifetime field for a cookie that is sent now.
      def with_lifetime_field(fields, grace = 0) = fields.except(Lifetime::FIELD).merge(lifetime.next_field(grace))

      # Builds the options for the timeouts and metadata. An anonymous session has no absolute timeout, so that it lasts
      # as long as its cookie.
      def options(user, meta = {})
        seconds = idle_seconds(user)
        options = idle_option(user, seconds)
        options += ["ABS", Lifetime::LONGEST] if seconds && !user
        options + Record.counted("META", meta.merge(@unsaved_meta))
      end

      # Like #options, with the browser's details for the device list.
      def options_for_new_id(user, meta = {}) = options(user, @browser.meta.merge(meta))

      # Extends the absolute timeout of +record+ if it would end the session before its cookie.
      def fit_lifetime(record) = @config.fit_lifetime(record, idle_seconds(record.user), @browser)

      # Lets an entry of the ScopeIndex last as long as the session can be used or resumed.
      def fit_index_entry(entry)
        seconds = [lifetime.seconds, LinkMeta.seconds(self[LinkMeta::KEY])].compact.max
        @config.fit_lifetime(entry, seconds, @browser)
      end

      private

      # The session's idle timeout, or nil for the policy's. Remember cookies without a secret work only while their
      # session exists, so it must last as long as they do.
      def idle_seconds(user)
        link_meta = self[LinkMeta::KEY]
        return lifetime.seconds unless user && LinkMeta.linked_without_secret?(link_meta)

        [lifetime.seconds, LinkMeta.seconds(link_meta)].compact.max
      end

      # A session keeps its idle timeout until a command names another, so a return to the policy's must be explicit.
      def idle_option(user, seconds)
        seconds = @config.policy_idle(user) if seconds.nil? && @returns_to_policy
        seconds ? ["IDLE", seconds] : []
      end
    end
  end
end
