# frozen_string_literal: true

module Cloakroom
  module Session
    # The methods of RequestState that read the session, and choose between its two paths.
    #
    # A request begins as an OrdinaryRequest, without a Core or Logins. The first use of either calls #hand_over, so no
    # code of the long path ever sees a session object that lacks keys.
    module RequestPaths
      # The OrdinaryRequest, for as long as it may load, change and save the session. Otherwise nil.
      def ordinary = (@ordinary unless @stage == :failed || response.over?)

      # Continues on the long path, where the session object has all of its keys.
      def hand_over
        return unless @ordinary

        synchronize do
          next unless (short_path = @ordinary)

          short_path.decode_all
          @core = Core.new(@config, @record, @request_cookie) if @record
          @logins = Logins.new(@config, self, @began)
          @ordinary = nil
          short_path.report_to(@logins, @stage == :sent)
        end
      end

      def logins
        hand_over
        @logins
      end

      # Returns the Core. The first call reads the session.
      def core
        hand_over
        read_session unless @core
        # After a successful response, only a stream or a socket still uses the session.
        @core.record.start_socket_access if @stage == :sent && !response.error?
        @core
      end

      # The request's Record. The first call reads the session.
      def record
        read_session unless opened?
        @core ? @core.record : @record
      end

      # Whether the session has been read.
      def opened? = !(@core || @record).nil?

      # Runs before the application reads one key, or all of them.
      def key_read(key)
        record_impersonator_read if key == users.impersonation_keys.option&.key
        synchronize { @ordinary&.decode(key) } if @ordinary
      end

      def all_read = synchronize { @ordinary&.decode_all }

      def undecoded_keys? = @ordinary&.undecoded_keys?

      # Wraps the method with which the +session+ object loads itself, and so calls #load.
      def loading(session)
        synchronize do
          @ordinary&.session ||= session
          yield
        end
      end

      # Lets the OrdinaryRequest save the session during the commit. Returns false if that needs #write instead.
      def write_ordinary(session, options)
        ordinary&.save(session, options)
      rescue NoSession => e
        FailedSave.new(self, e, contents.data).in_commit
        true
      rescue Redis::CommandError => e
        dispensable_write?(e, contents.data) || raise
      end

      # Completes what Logins has put off until the end of the request.
      def settle = synchronize { @logins&.settle }

      private

      # Another thread may have read the session while this one was waiting for the lock. The option +meta+ may do so
      # in the middle of this read.
      def read_session
        synchronize do
          next if opened?

          request_cookie = RequestCookie.new(@config, browser, browser.id)
          found = request_cookie.find_session(extension) || Record.new(client)
          next if opened?

          @request_cookie = request_cookie
          @record = found
          @core = Core.new(@config, found, request_cookie) unless @ordinary
          activity.extend_in_time(found) if found.ttl_at_read
        end
      end

      # When the first read extends the session. After the commit, nothing follows that could do it later.
      def extension
        return :never if browser.passive?

        @stage == :open || committing? ? :later : :now
      end
    end
  end
end
