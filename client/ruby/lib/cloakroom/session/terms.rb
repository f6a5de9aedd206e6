# frozen_string_literal: true

module Cloakroom
  module Session
    # Builds the command options that set a session's timeouts and metadata.
    class Terms
      attr_reader :lifetime

      # +notes+ are the store's own entries in the session's metadata.
      def initialize(config, browser, lifetime = Lifetime.new(config.lifetime), notes: {})
        @config = config
        @browser = browser
        @lifetime = lifetime
        @notes = notes
        @changes = {}
      end

      # Metadata survives a logout, so a login clears the store's own entries from an anonymous session.
      def after_login(anonymous:)
        Terms.new(@config, @browser).tap { |terms| @notes.each_key { |name| terms[name] = "" } if anonymous }
      end

      def after_logout = Terms.new(@config, @browser, notes: @notes)

      def [](name) = @notes.fetch(name, "")

      def []=(name, value)
        @notes = @notes.merge(name => value)
        @changes[name] = value
      end

      # Applies the request's custom lifetime, if any, and returns whether the lifetime changed. An earlier custom
      # lifetime is kept, unless it is shorter than the default and +keep_short+ is false.
      def choose(seconds, keep_short:)
        return false unless lifetime.choose(seconds || (@config.lifetime if !keep_short && lifetime.short?))

        @to_policy = lifetime.seconds.nil?
        true
      end

      # Marks all internal metadata as unsaved.
      def resend_notes = @changes = @notes.dup

      # Prepares the metadata for a successor session. No "remember me" cookie is tied to that yet.
      def start_over
        @notes = @notes.except(Client::REMEMBER)
        resend_notes
      end

      # Goes on with the internal metadata of another session.
      def adopt(notes) = @notes = notes.merge(@changes)

      # The identifier that ties "remember me" cookies to the session, or nil.
      def mark = @notes[Client::REMEMBER]&.split&.first

      # Ties "remember me" cookies that last +seconds+ to the session. The note is "mark [secret] seconds". Versions
      # before 0.6.0 read only its first and last word.
      def remember(mark, seconds, has_secret)
        self[Client::REMEMBER] = mark ? [mark, *("secret" if has_secret), seconds].join(" ") : ""
      end

      # Returns +fields+ with the lifetime field for a cookie that is sent now.
      def stamped(fields, grace = 0) = fields.except(Lifetime::FIELD).merge(lifetime.stamp(grace))

      def notes_changed? = @changes.any?

      # The session's idle timeout in seconds, or nil for the policy's default.
      def idle(user) = [*lifetime.seconds, *(remembered_seconds if user)].max

      # Builds the timeout and metadata options. An anonymous session has no absolute limit and follows its cookie.
      def options(user, meta = {})
        seconds = idle(user)
        timeout = seconds || (@config.policy_idle(user) if @to_policy)
        [*(["IDLE", timeout] if timeout), *(["ABS", Lifetime::LONGEST] if seconds && !user),
         *Record.counted("META", meta.merge(@changes))]
      end

      def options_for_new_id(user) = options(user, @browser.meta)

      # Extends the absolute timeout of +record+ if it would cut the session's lifetime short.
      def cover(record) = @config.cover(record, idle(record.user), @browser)

      # Lets an entry of the ScopeIndex last as long as the session can be used or resumed.
      def cover_index(entry)
        @config.cover(entry, [*lifetime.seconds, *self[Client::REMEMBER].split.last&.to_i].max, @browser)
      end

      private

      # A session without a secret must last as long as its "remember me" cookies, so that ending it invalidates them.
      def remembered_seconds
        words = self[Client::REMEMBER].split
        words.last.to_i if words.size == 2
      end
    end
  end
end
