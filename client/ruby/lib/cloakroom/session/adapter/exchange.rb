# frozen_string_literal: true

require "monitor"

module Cloakroom
  module Session
    # Connects Rack's session object to the core, for one request and its response. Its stages are:
    #
    #   :open        the application runs, and its changes wait for the commit
    #   :committing  Rack commits the session
    #   :sent        no cookie can be set any more, so each change is stored at once or raises
    #   :failed      the application has raised, and only logouts have an effect
    #
    # ActionController::Live and Action Cable use the session in other threads during the commit, hence the lock.
    class Exchange
      include MonitorMixin

      KEY = "cloakroom.exchange"
      COOKIE_OPTIONS = %i[renew reauth expire_after max_age].freeze
      private_constant :COOKIE_OPTIONS

      attr_reader :logins, :browser

      def initialize(config, browser)
        super()
        @config = config
        @browser = browser
        @logins = Logins.new(config)
        @stage = :open
        @shown = false
      end

      def inspect = "#<#{self.class} #{@stage}>"

      def client = @config.client

      def users = @config.users

      def core = synchronize { @core ||= Core.open(@config, browser.cookie, browser) }

      def session = browser.request.session

      def data = session.to_hash.compact.transform_keys(&:to_s)

      def sent? = @stage == :sent || (@stage != :failed && browser.hijacked?)

      def cookie_possible? = @stage == :open && browser.takes_cookie?

      # Whether the commit has found that the response must set the cookie.
      def cookie? = @cookie

      # The data for Rack's session object. Rails loads again after a reset.
      def load
        core.data.tap do |loaded|
          logins.stored(loaded) unless @loaded
          @loaded = true
        end
      end

      # The id that the browser has after the response, or nil. Once it is shown, even an empty session is stored.
      def id
        synchronize do
          next stored_id unless cookie_possible? && (session.loaded? || core.record.token)

          declare
          @shown = true
          Rack::Session::SessionId.new(core.id)
        end
      end

      def stored_id = core.record.token&.then { |token| Rack::Session::SessionId.new(token) }

      # Returns the user that the session is to have.
      def declare = logins.declare(core, data, options)

      # Runs a method that changes the session object.
      def change(assigned: nil, deleted: nil)
        synchronize do
          next yield if @restoring

          before = data if sent? && @stage != :committing && !options[:skip]
          yield.tap do
            logins.assigned(assigned) if assigned
            log_out(deleted) if deleted && users.key?(deleted)
            write_through(before) if before
          end
        end
      end

      # Runs before the application sets an option of the session.
      def option(name, value)
        return unless value && sent?

        session.destroy if name == :drop
        browser.forget_users if name == :renew
        raise NoCookie if COOKIE_OPTIONS.include?(name)
      end

      # Rack asks for this at session.destroy, and during the commit for the options +drop+ and +renew+.
      def delete
        synchronize do
          next if @stage == :committing && !options[:drop]

          cookie_possible? ? core.reset : core.destroy
          @shown = false
        end
      end

      # Stores the session ahead of the commit. A refused login leaves the session object too.
      def save
        synchronize do
          prepare
          raise NoCookie if !cookie_possible? && needs_cookie?

          core.save(data)
        rescue LimitReached, Gone, NoCookie => e
          next if e.is_a?(Gone) && !logins.made?(data, options) && !(sent? && data.any?)

          withdraw
          raise
        end
      end

      # Runs Rack's commit, which calls #write unless the session is skipped.
      def commit
        synchronize do
          @stage = :committing
          yield
          @core&.close
          logins.stored(data) if @loaded
          options[:renew] = options[:reauth] = false unless options.frozen?
          @stage = :sent
        end
      end

      # Returns false if the session has ended meanwhile. Only a login makes that an error.
      def write
        prepare
        options[:defer] &&= !core.new_id?
        return write_without_cookie if options[:defer] || browser.hijacked?

        @cookie = core.commit(data, seconds: Lifetime.of(options), keep_empty: @shown)
        true
      rescue Gone
        logins.made?(data, options) ? raise : false
      end

      def close
        synchronize do
          next if @stage == :sent

          @stage = :failed
          @core&.close
        end
      end

      # The token under which the server knows +id+, if that is this session's.
      def stored_token(id) = (core.record.token if core.id?(id))

      def device_ended(handle)
        discard if @core && handle == core.record.handle
      end

      def all_ended(user, except)
        logins.revoked(user)
        discard if @core && [core.user, *users.names(data)].include?(user) && !(except && core.id?(except))
      end

      private

      def options = browser.request.session_options

      def needs_cookie? = core.new_id? || (core.record.token.nil? && data.any?)

      def write_without_cookie
        raise NoCookie if core.new_id?

        core.save(data) if core.record.token
        false
      end

      def log_out(key)
        return unless core.user && core.record.fields.key?(key)

        rest = data
        @logged_out = users.names(rest).none?(core.user)
        core.logout([key, key.sub(/\.key\z/, ".session")] - rest.keys, partly: !@logged_out)
        restore(users.strip(rest)) if sent? && @logged_out # the other scopes would need a new id
      end

      # Completes a logout that has not deleted the user's key, but cleared or overwritten it.
      def prepare
        return if declare || !(core.user || @logged_out)

        if data.empty? && !@shown then core.destroy
        elsif core.user then core.logout(core.record.fields.keys - data.keys)
        end
        declare
      end

      # Rails makes a CSRF token for each layout, also for a streamed one, and expects no error.
      def write_through(before)
        save if core.record.token ? core.changed?(data) : data.except("_csrf_token") != before.except("_csrf_token")
      rescue NoCookie, Redis::BaseError
        restore(core.user ? before : users.strip(before))
        raise
      end

      def withdraw
        restore(logins.undo(data, core))
        logins.stored(data)
        options[:renew] = options[:reauth] = false
      end

      def discard
        synchronize do
          restore({})
          logins.stored({})
          core.destroy
          @shown = false
        end
      end

      def restore(wanted)
        @restoring = true
        browser.forget_users if users.names(data) != users.names(wanted)
        session.clear
        session.update(wanted)
      ensure
        @restoring = false
      end
    end
  end
end
