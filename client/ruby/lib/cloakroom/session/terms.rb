# frozen_string_literal: true

module Cloakroom
  module Session
    # The lifetimes and the meta of one session, as options for the commands that store it.
    class Terms
      attr_reader :lifetime

      # +notes+ are the store's own entries in the session's meta.
      def initialize(config, browser, lifetime = Lifetime.new(config.lifetime), notes: {})
        @config = config
        @browser = browser
        @lifetime = lifetime
        @notes = notes
        @changes = {}
      end

      # A login keeps the lifetime that a visitor has chosen. Meta outlives a logout, so the notes are blanked.
      def after_login(visitor:)
        return Terms.new(@config, @browser) unless visitor

        Terms.new(@config, @browser, lifetime).tap { |terms| @notes.each_key { |name| terms[name] = "" } }
      end

      def after_logout = Terms.new(@config, @browser, notes: @notes)

      def [](name) = @notes.fetch(name, "")

      def []=(name, value)
        @notes = @notes.merge(name => value)
        @changes[name] = value
      end

      def notes_changed? = @changes.any?

      # The seconds for which the session lives without use, or nil for those of the policy.
      def idle(user) = [*lifetime.seconds, *(self[Client::REMEMBER].split.last&.to_i if user)].max

      # The absolute end limits a login. A visitor has none, and keeps the session as long as the cookie.
      def options(user, meta = {})
        seconds = idle(user)
        [*(["IDLE", seconds] if seconds), *(["ABS", Lifetime::LONGEST] if seconds && !user),
         *Record.counted("META", meta.merge(@changes))]
      end

      def options_for_new_id(user) = options(user, @browser.meta)

      # Moves the absolute end of +record+ if that would cut the lifetime.
      def cover(record) = @config.cover(record, idle(record.user), @browser)
    end
  end
end
