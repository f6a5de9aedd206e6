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
      extend Forwardable
      include MonitorMixin

      KEY = "cloakroom.exchange"
      COOKIE_OPTIONS = %i[renew reauth expire_after max_age].freeze
      private_constant :COOKIE_OPTIONS

      attr_reader :logins, :browser

      def_delegators :@config, :client, :users, :watcher
      def_delegators :@contents, :session, :options, :data, :restore
      def_delegators :logins, :declare

      def initialize(config, browser)
        super()
        @config = config
        @browser = browser
        @contents = Contents.new(browser.request, users)
        @logins = Logins.new(config, self)
        @stage = :open
      end

      def inspect = "#<#{self.class} #{@stage}>"

      def core = synchronize { @core ||= Core.open(@config, browser.cookie, browser) }

      def opened? = !@core.nil?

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

      # Runs a method that changes the session object.
      def change(assigned: nil, deleted: nil)
        synchronize do
          next yield if @contents.restoring?

          before = data if sent? && @stage != :committing && !options[:skip]
          yield.tap do
            logins.assigned(assigned) if assigned
            logins.deleted(deleted) if deleted
            write_through(before) if before
          end
        end
      end

      # Runs before the application sets an option of the session.
      def option(name, value)
        return unless value && sent?

        session.destroy if name == :drop
        @contents.forget_users if name == :renew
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
          logins.prepare(keep_empty: @shown)
          raise NoCookie if !cookie_possible? && needs_cookie?

          core.save(data)
        rescue LimitReached, Gone, NoCookie => e
          next if e.is_a?(Gone) && !logins.made? && !(sent? && data.any?)

          logins.withdraw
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
        logins.prepare(keep_empty: @shown)
        options[:defer] &&= !core.new_id?
        return write_without_cookie if options[:defer] || browser.hijacked?

        @cookie = core.commit(data, seconds: Lifetime.of(options), keep_empty: @shown)
        true
      rescue Gone
        logins.made? ? raise : false
      end

      def close
        synchronize do
          next if @stage == :sent

          @stage = :failed
          @core&.close
        end
      end

      # Empties the session after this request has ended its own device.
      def discard
        synchronize do
          restore({})
          logins.stored({})
          core.destroy
          @shown = false
        end
      end

      private

      def needs_cookie? = core.new_id? || (core.record.token.nil? && data.any?)

      def write_without_cookie
        raise NoCookie if core.new_id?

        core.save(data) if core.record.token
        false
      end

      # Rails makes a CSRF token for each layout, also for a streamed one, and expects no error.
      def write_through(before)
        save if core.record.token ? core.changed?(data) : data.except("_csrf_token") != before.except("_csrf_token")
      rescue NoCookie, Redis::BaseError
        restore(core.user ? before : users.strip(before))
        raise
      end
    end
  end
end
