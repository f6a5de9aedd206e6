# frozen_string_literal: true

require_relative "client"
require_relative "codec"
require_relative "concurrent_changes"
require_relative "config"
require_relative "cookie_delivery"
require_relative "core_saves"
require_relative "ids"
require_relative "label"
require_relative "lifetime"
require_relative "login"
require_relative "login_marker"
require_relative "login_writer"
require_relative "placeholder"
require_relative "record"
require_relative "request_cookie"
require_relative "save_kind"
require_relative "secrets"
require_relative "session_settings"
require_relative "sockets/socket_access"
require_relative "sockets/watcher"
require_relative "storage"
require_relative "takeover"
require_relative "users"

module Cloakroom
  module Session
    # Raised when a change needs a new cookie that the response cannot set. The stored session is unchanged.
    class NoCookie < StandardError
      def initialize(message = "this change of the session needs a new cookie, which the response cannot set") = super
    end

    # The session of one request, independent of the framework. It decides what to store, and Storage stores it.
    #
    # #remove_user, #reset and #log_out need no new cookie, so they reach the server at once. #schedule_login and
    # #schedule_renewal only choose the next #id, and #commit stores it. If the application raises in between, the
    # response has no cookie, so the browser's id must still be valid.
    class Core
      include CoreSaves

      # The #link_id that the session had when the request read it.
      attr_reader :loaded_link_id

      # Reads the session of +id+. +browser+ provides +cookie+, +meta+ for the device list, and +warn+ for logging.
      # Record#reload describes +extension+.
      def self.open(config, id, browser, extension = :now)
        request_cookie = RequestCookie.new(config, browser, id)
        record = request_cookie.find_session(extension)
        new(config, record, request_cookie)
      end

      def initialize(config, record, request_cookie)
        @config = config
        @storage = Storage.new(config, record, request_cookie)
        @next_ids = {} # The id that the next login or renewal gets, by user. The application may have seen it.
        @loaded_link_id = link_id
        @loaded_record = @storage.record
      end

      # Returns a copy for another middleware. Returns nil if no browser has the id yet, because #close may end it.
      def copy(config, browser)
        return if @storage.undelivered?

        Core.new(config, record.dup, request_cookie.copy_for(browser))
      end

      def inspect = "#<#{self.class}>"

      def record = @storage.record

      def lifetime = settings.lifetime

      # The logged-in user, as recorded on the server.
      def user = @storage.record.user

      # The customer whom that user impersonates, or nil.
      def acting_as = (@storage.settings.acting_as if @storage.record.user)

      # The users whose device the session is, if it has +data+: its owner, and those of other Warden scopes.
      def users_of(data) = [*user] | (@config.users.names(data) - [acting_as])

      # Whether the request still has the session that it has read, and has sent no change.
      def untouched? = record.equal?(@loaded_record) && !record.written?

      # Whether the request is late: the server has replaced its cookie id. The browser may or may not get the new one.
      def cookie_was_replaced? = request_cookie.cookie_was_replaced?

      # Whether #reset has moved the session to an id that no browser knows.
      def was_reset? = @storage.was_reset?

      # Returns a copy of the stored data. It has no user keys unless the server has a logged-in user.
      def data
        data = @config.codec.load(was_reset? ? {} : @storage.fields)
        user ? data : @config.users.strip(data)
      end

      def changed?(data) = dump(data) != @storage.fields

      # Reads the session again. Storage#refresh describes the result.
      def refresh = @storage.refresh

      # Applies the request's own Update to its copy of the session, if the update has reached that session.
      def apply_update(update)
        @storage.apply_update(update) if user && users_of(data).include?(update.user)
      end

      # The id that the browser will have after #commit.
      def id
        return record.token if keeps_id?

        @next_ids[next_user] ||= choose_next_id
      end

      # Whether +token+ is the session's current id, or one that #id has announced.
      def id?(token) = token == record.token || @next_ids.value?(token)

      # Schedules a Login under a new id, even if its user is logged in already. The old id gets no grace period.
      def schedule_login(login)
        @login = login
      end

      # Schedules a renewal of the id. The old id stays valid for +grace+ more seconds.
      def schedule_renewal(grace)
        @renewal_grace = grace
      end

      # Lets #commit replace the id without a grace period, by the rule "other devices include copies". A login
      # replaces it instead, and an id that no browser has been sent needs no replacement.
      def schedule_end_of_copies
        @ends_copies = true
      end

      def ends_copies? = @ends_copies && !user.nil? && (was_reset? || !@storage.undelivered?)

      # Withdraws the scheduled login or renewal.
      def cancel_scheduled
        @login = nil
        @renewal_grace = nil
      end

      # Whether the scheduled login is for a user who does not own the session yet.
      def new_user? = !@login.nil? && @login.user != user

      # Whether #commit will replace the id. An id that an early #save has stored is new enough for any renewal.
      def new_id?
        return true if new_user?

        scheduled? && (was_reset? || !@storage.undelivered?)
      end

      def needs_cookie?(data) = new_id? || (record.token.nil? && data.any?)

      # Ends the login and deletes +keys+, but keeps the id and the other data.
      def remove_user(keys)
        return @storage.log_out if was_reset?

        # The application may already have seen the user's next id, so the anonymous session takes it over.
        @next_ids[nil] = @next_ids.delete(user)
        @storage.remove_user(keys)
      rescue NoSession
        log_out
      end

      # Deletes the +keys+ of a Warden scope whose user does not own the session. The owner stays logged in.
      def remove_scope(keys)
        return @storage.log_out if was_reset?

        @storage.remove_scope(keys)
      rescue Redis::CommandError => e
        # On a full disk, only the end of the whole session can log that scope out.
        raise unless e.is_a?(NoSession) || Connection.disk_full?(e)

        log_out
      end

      # Invalidates the id and drops the data, as for +reset_session+. Applications call that both to log out and before
      # a login, so the session only moves to an id that no browser knows. A login or renewal in this request continues
      # it as the same device. Otherwise it ends with the request.
      def reset
        return log_out unless record.token

        @storage.reset
        clear_scheduled
      rescue Redis::CommandError
        log_out
      end

      # Ends the session.
      def log_out
        @storage.log_out
        clear_scheduled
      end

      # The identifier that the session shares with its linked remember cookies, or nil.
      def link_id
        settings.link_id if user && !new_user?
      end

      # The Unix time at which the session got its #link_id, or 0.
      def linked_since = LinkMeta.since(settings[LinkMeta::KEY])

      # Continues with the Record of a remembered device, whose user +data+ name.
      def resume_device(found, data = nil)
        @storage.resume_device(found)
        settings.label(user, data) if data
        clear_scheduled
      end

      # Records that the session of #resume_device is a new login, which the browser's tabs share.
      def record_shared_login = @storage.record_shared_login

      # Stores a LinkMeta value in the committed session. That can lengthen its life, so its scopes are indexed again.
      def store_link(link_meta)
        @storage.store_link(link_meta)
        ScopeIndex.new(@config.client).add(users_of(data) - [user], user, settings)
      end

      # Saves before the commit. A new user is logged in to a separate session, so that the server can refuse the login
      # right away, and #close can still undo it. Any other change of the id waits for #commit.
      def save(data)
        fields = dump(data)
        case classify_early_save(fields)
        when SaveKind::LOG_IN then log_in_early(fields)
        when SaveKind::CREATE then create(fields)
        when SaveKind::MERGE then @storage.merge(fields)
        end
      end

      # Stores everything, and returns whether the response must set the cookie. Raises NoSession if another request has
      # ended the session or its login. A login with a credential then starts a new session instead, but it too raises
      # NoSession if its user was logged out everywhere after the credential's check began.
      #   seconds     the cookie lifetime that the application has set, if any; 0 lasts until the browser closes
      #   keep_empty  stores a new session even if it has no data
      def commit(data, seconds: nil, keep_empty: false)
        @storage.log_out if was_reset? && !scheduled?
        lifetime_changed = prepare_settings(data, seconds)
        fields = dump(data)
        kind = classify_save(fields, lifetime_changed, keep_empty)
        cookie_extended = send_save(kind, fields, lifetime_changed)
        end_copies(id, fields) if ends_copies?
        has_new_id = @storage.deliver
        has_new_id || (cookie_extended && !record.id_unusable?)
      end

      # Ends the session if its id was never sent to a browser.
      def close = @storage.close

      private

      def request_cookie = @storage.request_cookie

      def settings = @storage.settings

      def scheduled? = !(@login || @renewal_grace).nil?

      def dump(data) = @config.codec.dump(data, @storage.baseline)

      # The user who will own the session after #commit.
      def next_user
        return @login.user if @login
        return if was_reset? && !@renewal_grace

        user
      end

      def keeps_id?
        return false if record.token.nil? || was_reset?
        return true unless new_id? || ends_copies?

        # By the rule "a superseded request can finish", its renewal saves the data but issues no id.
        record.superseded? && !@login
      end

      def choose_next_id
        derived_id = request_cookie.derived_id_for(@login) if @login
        derived_id || Ids.generate(next_user || record.token)
      end

      # Brings the timeouts and metadata up to date for the commit. Returns whether the cookie's lifetime has changed.
      def prepare_settings(data, seconds)
        @storage.settings = settings.after_login(anonymous: !user) if new_user?
        settings.acting_as = @login.acting_as if @login
        owner = next_user
        lifetime_changed = settings.choose_lifetime(seconds, keep_short: owner && (!@login || @login.switch?))
        index_scopes(owner, data, @login || lifetime_changed) if owner
        lifetime_changed
      end

      def index_scopes(owner, data, may_live_longer)
        return if settings[ScopeIndex::META_KEY].empty? && !@config.users.scopes?

        others = @config.users.names(data) - [owner, settings.acting_as]
        ScopeIndex.new(@config.client).update(others, owner, settings, may_live_longer)
      end

      # Forgets the scheduled login or renewal and its id, once a write has made them obsolete.
      def clear_scheduled
        @next_ids.clear
        cancel_scheduled
      end
    end
  end
end
