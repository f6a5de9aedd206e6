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

      # Meta outlives a logout, so the notes of an anonymous session are blanked.
      def after_login(anonymous:)
        Terms.new(@config, @browser).tap { |terms| @notes.each_key { |name| terms[name] = "" } if anonymous }
      end

      def after_logout = Terms.new(@config, @browser, notes: @notes)

      def [](name) = @notes.fetch(name, "")

      def []=(name, value)
        @notes = @notes.merge(name => value)
        @changes[name] = value
      end

      # Takes the lifetime that a request has chosen, if any, and returns whether the lifetime changes. An earlier
      # choice stays, but one below the default only with +keep_short+.
      def choose(seconds, keep_short:)
        return false unless lifetime.choose(seconds || (@config.lifetime if !keep_short && lifetime.short?))

        @to_policy = lifetime.seconds.nil?
        true
      end

      # For a new session that continues this one.
      def resend_notes = @changes = @notes.dup

      def notes_changed? = @changes.any?

      # The seconds for which the session lives without use, or nil for those of the policy.
      def idle(user) = [*lifetime.seconds, *(self[Client::REMEMBER].split.last&.to_i if user)].max

      # The absolute end limits a login. An anonymous session has none, and lasts as long as the cookie.
      def options(user, meta = {})
        seconds = idle(user)
        timeout = seconds || (@config.policy_idle(user) if @to_policy)
        [*(["IDLE", timeout] if timeout), *(["ABS", Lifetime::LONGEST] if seconds && !user),
         *Record.counted("META", meta.merge(@changes))]
      end

      def options_for_new_id(user) = options(user, @browser.meta)

      # Moves the absolute end of +record+ if that would cut the lifetime.
      def cover(record) = @config.cover(record, idle(record.user), @browser)
    end
  end
end
