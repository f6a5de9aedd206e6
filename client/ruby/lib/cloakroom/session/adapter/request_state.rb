# frozen_string_literal: true

require "monitor"
require_relative "request_paths"

module Cloakroom
  module Session
    # What the store remembers about one request. It connects Rack's session object to the Core, and goes through these
    # stages:
    #
    #   :open        the application runs, and its changes wait for the commit
    #   :committing  Rack commits the session, which calls #write
    #   :sent        no cookie can be set any more, so each change is stored at once or raises
    #   :failed      the application or the commit has raised, and only logouts have an effect
    #
    # ActionController::Live and Action Cable use the session in other threads during the commit, hence the lock.
    class RequestState
      include RequestPaths

      KEY = "cloakroom.request_state"

      attr_reader :changes, :contents, :browser, :response

      def initialize(config, browser, core = nil)
        @lock = Monitor.new
        @config = config
        @browser = browser
        @core = core
        @response = Response.new(browser.request)
        @contents = Contents.new(browser.request, config.users)
        @changes = Changes.new(self)
        @began = AuthAge.now
        @stage = :open
        @ordinary = OrdinaryRequest.new(self)
        hand_over if core
      end

      def inspect = "#<#{self.class} #{@stage}>"

      def client = @config.client

      def users = @config.users

      def codec = @config.codec

      def watcher = @config.watcher

      def lifetime = @config.lifetime

      def synchronize(&block) = @lock.synchronize(&block)

      def warn_once(text, topic = text) = @config.warn_once(text, browser, topic)

      # The settings of a session that this browser begins.
      def default_settings = SessionSettings.new(@config, browser)

      def activity
        @activity ||= Activity.new(self)
      end

      # Lets #close run the block, whether or not the request has succeeded.
      def on_close(&block)
        @on_close = [*@on_close, block]
      end

      # Records that the application has asked for the employee, as it must before it lets him switch customers.
      def record_impersonator_read
        @impersonator_read = true
      end

      def impersonator_read? = @impersonator_read

      def committing? = @stage == :committing

      def sent? = @stage != :failed && response.over?

      def cookie_possible? = @stage == :open && !response.over? && browser.accepts_cookie?

      # Whether the response must set the session cookie, as the commit has decided.
      def sets_cookie? = @sets_cookie

      # Whether a nested middleware can share this middleware's session.
      def shared_with?(browser) = @stage == :open && @browser.same_request_and_options?(browser)

      # Whether a nested middleware uses a different session while this one is still open.
      def surrounds?(browser) = @stage == :open && !@browser.same_session?(browser)

      # Copies the Core for a second middleware that uses the same cookie, or returns nil.
      #
      # The first middleware reads the session, and another request logs the user out. If the second middleware read the
      # session again, it would find no user, and mistake the data that it inherits from the first for a new login.
      def core_for(config, browser)
        return unless @browser.same_session?(browser)

        hand_over
        @core&.copy(config, browser)
      end

      # Wraps Rack's load of the session, which returns the id and the data.
      def load(&block)
        synchronize do
          data = ordinary&.load
          id_and_data = data ? [stored_id, data] : load_all(&block)
          @loaded = true
          id_and_data
        end
      end

      # Returns the id that the browser will have after the response, or nil. By the rule "the framework works as
      # usual", an id that the application has seen must be valid, so the session is then stored even if it is empty.
      def id
        synchronize do
          next stored_id if committing? || !cookie_possible?
          next stored_id unless contents.session.loaded? || core.record.token

          logins.schedule
          @id_was_seen = true
          Rack::Session::SessionId.new(core.id)
        end
      end

      # The id under which the session is stored now, or nil.
      def stored_id
        token = (ordinary ? record : core.record).token
        return unless token

        @stored_id = Rack::Session::SessionId.new(token) unless @stored_id&.public_id.equal?(token)
        @stored_id
      end

      # Whether +id+ refers to this request's session. During the commit, Rack may pass another middleware's id.
      def own_id?(id) = committing? || id.nil? || core.id?(id.to_s)

      # Switches to the session that has this id. An unknown id is not adopted: a loaded session is renewed instead.
      def switch_to_id(id)
        synchronize do
          next if ordinary && id && id.equal?(@stored_id) # Rails assigns the id that it has just loaded.

          hand_over
          next if opened? && core.id?(id&.to_s)

          found = Core.open(@config, id.to_s, browser)
          if found.record.token || !contents.session.loaded?
            switch_to(found)
          else
            contents.options[:renew] = true
          end
        end
      end

      # Deletes the session. Rack calls this for session.destroy, and during the commit for the options +drop+ and
      # +renew+. A renewal deletes nothing here, because #write replaces the id.
      def delete
        synchronize do
          next if committing? && !contents.options[:drop]

          contents.restore({}) if contents.session.loaded?
          if cookie_possible?
            core.reset
          else
            core.log_out
          end
          @id_was_seen = false
        end
      end

      # Empties the session object after this request has logged out its own device.
      def discard
        synchronize do
          contents.restore({})
          logins.record_stored({})
          core.log_out
          @id_was_seen = false
        end
      end

      # Saves the session before or after the commit. A login that fails is also removed from the session object.
      def save
        synchronize do
          logins.settle
          data = contents.data
          logins.prepare_save(data, keep_empty: @id_was_seen)
          raise NoCookie if !cookie_possible? && core.needs_cookie?(data)

          activity.warn_of_changes(data) if browser.passive?
          core.save(data)
        rescue SessionLimit, Blocked, NoSession, NoCookie => e
          FailedSave.new(self, e, data).outside_commit
        end
      end

      # Runs Rack's commit, which calls #write unless the session is skipped. A socket may commit many times.
      def commit(rack_response, &block)
        synchronize do
          stage_before = @stage
          @logins&.settle
          @stage = :committing
          @sets_cookie = nil
          @written = nil
          response.finish(rack_response, &block)
          finish_commit
        ensure
          @stage = stage_before if committing?
        end
      end

      # Saves the session during the commit. Returns whether it was committed, so that the response may set cookies.
      #
      # If another request has logged the session out meanwhile, the write raises NoSession. By the rule "what has ended
      # stays ended", this request's changes are then dropped, and it responds as usual but without a cookie. A login
      # with a credential starts a new session instead. If a login does raise NoSession, the error fails the request.
      def write(data)
        Invariant.check(committing?, "only the commit writes the session for a response")
        @written = data
        logins.prepare_save(data, keep_empty: @id_was_seen)
        activity.warn_of_changes(data) if browser.passive?
        return write_without_cookie(data) if response.over?
        return write_deferred(data) if contents.options[:defer]

        write_with_cookie(data)
      rescue NoSession => e
        FailedSave.new(self, e, data).in_commit
      end

      # Ends the request. Unless the commit has succeeded, this undoes a login whose cookie will never be sent.
      def close
        synchronize do
          abandon unless @stage == :sent
          @on_close&.each(&:call)
        ensure
          @activity&.finish
        end
      end

      private

      def load_all
        hand_over
        is_refreshed = refresh_before_load == :refreshed
        logins.prepare_load
        id_and_data = yield
        logins.record_loaded(id_and_data.last) if is_refreshed || !@loaded
        id_and_data
      end

      # A request has failed. Its logouts hold, but nothing else is stored.
      def abandon
        @stage = :failed
        @logins&.settle
      ensure
        @core&.close
      end

      # Reads the session again on a socket, and when the application reloads it. Returns the result of Storage#refresh.
      def refresh_before_load
        return :skipped unless opened? && (@loaded || sent?)

        outcome = core.refresh
        raise NoSession, "the session has another id" if outcome == :id_replaced && @loaded

        outcome
      end

      def switch_to(found)
        logins.settle
        @core&.close
        @core = found
        @loaded = false
        @id_was_seen = false
        contents.reload if found.record.token
      end

      def write_with_cookie(data)
        seconds = changes.requested_lifetime(@config.lifetime)
        @sets_cookie = core.commit(data, seconds: seconds, keep_empty: @id_was_seen)
        true
      rescue Redis::CommandError => e
        dispensable_write?(e, data) || raise
      end

      # On a full disk, a request that has changed nothing goes on without its extension.
      def dispensable_write?(error, data)
        Connection.disk_full?(error) && core.record.token && activity.bookkeeping_only?(data)
      end

      # Rack's option +defer+ withholds the cookie. A new id turns it off, because the browser would lose its session.
      def write_deferred(data)
        has_new_id = core.new_id?
        contents.options[:defer] = !has_new_id
        return write_with_cookie(data) if has_new_id

        write_without_cookie(data)
      end

      def write_without_cookie(data)
        raise NoCookie if core.new_id?

        core.save(data) if core.record.token
        false
      end

      def finish_commit
        @core&.close
        @logins&.record_stored(@written || contents.data) if @loaded
        contents.cancel_renewal
        @stage = :sent
      end
    end
  end
end
