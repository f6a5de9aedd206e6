# frozen_string_literal: true

require "forwardable"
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

      KEY = "cloakroom.exchange"

      attr_reader :logins, :changes, :contents, :browser, :response

      def_delegators :@config, :client, :users, :watcher, :lifetime

      def initialize(config, browser, core = nil)
        @lock = Monitor.new
        @config = config
        @browser = browser
        @core = core
        @response = Response.new(browser.request)
        @contents = Contents.new(browser.request, config.users)
        @logins = Logins.new(config, self)
        @changes = Changes.new(self)
        @stage = :open
      end

      def inspect = "#<#{self.class} #{@stage}>"

      def synchronize(&block) = @lock.synchronize(&block)

      # After a successful response, only a stream or a socket still uses the session.
      def core = @stage == :sent && !response.error? ? opened_core.tap { _1.record.start_socket_access } : @core || opened_core

      def opened? = !@core.nil?

      def committing? = @stage == :committing

      def sent? = @stage != :failed && response.over?

      def cookie_possible? = @stage == :open && !response.over? && browser.takes_cookie?

      # Whether the response must set the session cookie, as determined when the session was committed.
      def cookie? = @cookie

      # Whether a nested middleware can share this middleware's session.
      def serves?(browser) = @stage == :open && @browser.identical?(browser)

      # Whether a nested middleware uses a different session while this one is still open.
      def surrounds?(browser) = @stage == :open && !@browser.same?(browser)

      # Copies the session state for a second middleware that uses the same cookie. If that middleware reread the
      # session after a concurrent logout, it would mistake the data it inherits for a new login.
      def core_for(config, browser) = (@core&.copy(config, browser) if @browser.same?(browser))

      # Wraps Rack's session load, which returns the id and the data. Rereads the session from the server on a socket
      # and on a repeated load, except for the load that Rails makes at the end of a session reset.
      def load
        synchronize do
          outcome = core.refresh if opened? && (@loaded || sent?)
          raise Gone, "the session has another id" if outcome == :id_replaced && @loaded

          again = outcome == :refreshed
          yield.tap do |_, data|
            logins.loaded(data) if again || !@loaded
            @loaded = true
          end
        end
      end

      # Returns the session id for the response's cookie, or nil. Once the application has read the id, the session is
      # stored even if it is empty.
      def id
        synchronize do
          next stored_id if committing? || !cookie_possible? || !(contents.session.loaded? || core.record.token)

          logins.declare
          @shown = true
          Rack::Session::SessionId.new(core.id)
        end
      end

      def stored_id = (token = core.record.token) && Rack::Session::SessionId.new(token)

      # Whether +id+ refers to this request's session. During the commit, Rack may pass another middleware's id.
      def own?(id) = committing? || id.nil? || core.id?(id.to_s)

      # Switches to the session that has this id. An unknown id is not adopted: a loaded session is renewed instead.
      def resume(id)
        synchronize do
          next if opened? && core.id?(id&.to_s)

          found = Core.open(@config, id.to_s, browser)
          found.record.token || !contents.session.loaded? ? switch(found) : contents.options[:renew] = true
        end
      end

      # Deletes the session. Rack calls this for session.destroy, and at commit for the options +drop+ and +renew+.
      def delete
        synchronize do
          next if committing? && !contents.options[:drop]

          contents.restore({}) if contents.session.loaded?
          cookie_possible? ? core.reset : core.log_out
          @shown = false
        end
      end

      # Saves the session before the commit. A rejected login is also removed from the session object.
      def save
        synchronize do
          data = contents.data
          logins.prepare(data, keep_empty: @shown)
          raise NoCookie if !cookie_possible? && core.needs_cookie?(data)

          core.save(data)
        rescue LimitReached, Blocked, Gone, NoCookie => e
          changes.save_failed(e, data)
        end
      end

      # Runs Rack's session commit, which calls #write unless the session is skipped. A socket may commit many times.
      def commit(rack_response, &block)
        synchronize do
          previous = @stage
          @stage = :committing
          @cookie = @written = nil
          response.finish(rack_response, &block)
          settle
        ensure
          @stage = previous if committing?
        end
      end

      # Saves the session at commit. If it has ended meanwhile, returns false, or raises if the request logged in.
      def write(data)
        logins.prepare(@written = data, keep_empty: @shown)
        return changes.without_cookie(data) if response.over? || (contents.options[:defer] &&= !core.new_id?)

        @cookie = core.commit(data, seconds: changes.lifetime(@config.lifetime), keep_empty: @shown)
        true
      rescue Gone => e
        changes.commit_failed(e, data)
      end

      def close
        synchronize do
          next if @stage == :sent

          @stage = :failed
          @core&.close
        end
      end

      # Empties the session object after this request has logged out its own device.
      def discard
        synchronize do
          contents.restore({})
          logins.stored({})
          core.log_out
          @shown = false
        end
      end

      private

      def opened_core = @core || synchronize { @core ||= Core.open(@config, browser.id, browser) }

      def switch(found)
        @core&.close
        @core = found
        @loaded = @shown = false
        contents.reload if found.record.token
      end

      def settle
        @core&.close
        logins.stored(@written || contents.data) if @loaded
        contents.forget_renewal
        @stage = :sent
      end
    end
  end
end
