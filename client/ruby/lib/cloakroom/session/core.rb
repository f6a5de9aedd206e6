# frozen_string_literal: true

require_relative "client"
require_relative "codec"
require_relative "config"
require_relative "handover"
require_relative "ids"
require_relative "inheritance"
require_relative "lifetime"
require_relative "login"
require_relative "login_writer"
require_relative "origin"
require_relative "record"
require_relative "secrets"
require_relative "sockets/held_record"
require_relative "sockets/watcher"
require_relative "storage"
require_relative "takeover"
require_relative "terms"
require_relative "users"

module Cloakroom
  module Session
    # Raised when a change needs a new cookie that the response cannot set. The stored session is unchanged.
    class NoCookie < StandardError
      def initialize(message = "this change of the session needs a new cookie, which the response cannot set") = super
    end

    # The framework-independent session of one request.
    #
    # #logout, #reset and #destroy need no cookie, and take effect immediately. #login and #renew only choose the next
    # #id, which #commit stores. A request that fails in between sends no cookie, so the old id must stay valid.
    class Core
      attr_reader :loaded_mark

      # Opens a session. +browser+ provides +cookie+, +meta+ for the device list, and +warn+ for logging.
      def self.open(config, id, browser)
        origin = Origin.new(config, browser, id)
        new(config, origin.open, origin)
      end

      def initialize(config, record, origin)
        @config = config
        @storage = Storage.new(config, record, origin)
        @ids = {} # The next session id to issue for each user.
        @loaded_mark = mark
      end

      # Returns a copy of this object. Returns nil if no browser has the id yet, because #close may end that session.
      def copy(config, browser) = (Core.new(config, record.dup, origin.for(browser)) unless @storage.undelivered?)

      def inspect = "#<#{self.class}>"

      def record = @storage.record

      def origin = @storage.origin

      def lifetime = terms.lifetime

      def parked? = @storage.parked?

      # Applies an Update to the request's copy of the session, if the update affected it.
      def updated(update)
        @storage.updated(update) if user && (user == update.user || @config.users.names(data).include?(update.user))
      end

      def refresh(insist:) = @storage.refresh(insist: insist)

      # Ends the session if its id was never sent to a browser.
      def close = @storage.close

      # The logged-in user, as recorded on the server.
      def user = @storage.record.user

      # Returns a copy of the stored data, without user keys unless the server has a logged-in user.
      def data
        data = @config.codec.load(parked? ? {} : @storage.fields)
        user ? data : @config.users.strip(data)
      end

      # The session id that the browser will have after #commit.
      def id
        return record.token if record.token && !parked? && (!new_id? || (record.superseded? && !@login))

        @ids[next_user] ||= origin.id_for(@login) || Ids.generate(next_user || record.token)
      end

      def id?(token) = token == record.token || @ids.value?(token)

      # Schedules a Login under a new session id, even if its user is already logged in. The old id has no grace period.
      def login(login) = @login = login

      # Schedules a session id renewal. The old id stays valid for +grace+ more seconds.
      def renew(grace = @config.grace) = @grace = grace

      # Withdraws a login or renewal that is not stored yet.
      def cancel = @login = @grace = nil

      def new_id? = new_user? || (pending? && (parked? || !@storage.undelivered?))

      def new_user? = !@login.nil? && @login.user != user

      def needs_cookie?(data) = new_id? || (record.token.nil? && data.any?)

      def changed?(data) = dump(data) != @storage.fields

      # Logs the user out and deletes +keys+, keeping the session id and other data. With +partly+, only deletes +keys+.
      def logout(keys, partly: false)
        return @storage.destroy if parked?

        # The application may already have seen the next session id, so reuse it for the anonymous session.
        @ids[nil] = @ids.delete(user) unless partly
        @storage.log_out(keys, partly: partly)
      rescue Gone
        destroy
      end

      # Invalidates the session id and drops the data. The session moves to an id that no browser knows, so that #renew
      # or #login can continue it as the same device. Otherwise it ends with the request.
      def reset
        record.token ? settle { @storage.park } : destroy
      rescue Redis::CommandError
        destroy
      end

      def destroy = settle { @storage.destroy }

      # The identifier that links "remember me" cookies to the session, or nil.
      def mark = (terms.mark if user && !new_user?)

      # Goes on with the Record of a remembered device.
      def resume(found) = settle { @storage.resume(found) }

      # Stores that "remember me" cookies are tied to the committed session. Terms#remember describes the arguments.
      def remember(...)
        @storage.remember(...)
        ScopeIndex.new(@config.client).add(@config.users.names(data) - [user], user, terms)
      end

      # Saves the changes that do not need a new cookie. A new user is logged in on a copy of the session, so that the
      # server can reject the login right away, and #close can undo it.
      def save(data)
        fields = dump(data)
        return settle { @storage.log_in_copy(id, fields, @login) } if new_user?
        return if parked? || new_id?

        record.token ? @storage.update(fields) : (create(fields) if fields.any?)
      end

      # Stores everything, and returns whether the response must set the cookie.
      #   seconds     the cookie lifetime that the application set, if any; 0 lasts until the browser closes
      #   keep_empty  stores a new session even if it has no data
      def commit(data, seconds: nil, keep_empty: false)
        @storage.destroy if parked? && !pending?
        @storage.terms = terms.after_login(anonymous: !user) if new_user?
        owner = next_user
        chosen = terms.choose(seconds, keep_short: owner && !@login)
        index_scopes(owner, data, chosen) if owner
        prolonged = write(dump(data), chosen, keep_empty)
        @storage.deliver || prolonged
      end

      private

      def terms = @storage.terms

      def pending? = !(@login || @grace).nil?

      def next_user = @login&.user || (user if @grace || !parked?)

      def dump(data) = @config.codec.dump(data, @storage.baseline)

      # Indexes the session's other Warden users before it is saved, and again whenever its lifetime may grow.
      def index_scopes(owner, data, chosen)
        return if !@config.users.scopes? && terms[ScopeIndex::NOTE].empty?

        others = @config.users.names(data) - [owner]
        note = ScopeIndex.dump(others)
        return if note == terms[ScopeIndex::NOTE] && (others.empty? || !(@login || chosen))

        terms[ScopeIndex::NOTE] = note
        ScopeIndex.new(@config.client).add(others, owner, terms)
      end

      # Saves the session, and returns whether the cookie was extended.
      def write(fields, chosen, keep_empty)
        if record.token.nil? && !@login then create(fields) if fields.any? || keep_empty
        elsif new_id? then replace_id(fields, chosen)
        elsif chosen || terms.notes_changed? || lifetime.due? then return prolong(fields, chosen)
        else
          @storage.update(fields)
        end
        false
      end

      # Extends the cookie's lifetime. If another request may have replaced the token, the cookie cannot be resent. In
      # that case, if the application changed the lifetime (+chosen+), the session gets a new id and a new cookie.
      def prolong(fields, chosen)
        wanted = chosen || lifetime.due?
        current = @storage.prolong(fields)
        terms.cover(record) if chosen
        rotate(fields, renew) if chosen && !current && !@storage.undelivered?
        wanted && current
      end

      def replace_id(fields, chosen)
        @storage.unpark(fields, @login) if parked? && !(user && new_user?)
        return settle { @storage.log_in(id, fields, @login) } if @login

        rotate(fields, @grace)
        terms.cover(record) if chosen
      end

      def create(fields) = settle { @storage.create(id, fields) }

      # Renews the session id. Unless the application has already seen the next id, it stays in the same cluster slot,
      # because a move to another shard allows no grace period.
      def rotate(fields, grace)
        settle { @storage.renew(@ids[user] || Ids.generate((user if grace.zero?) || record.token), fields, grace) }
      end

      # Runs a write, and then clears the pending login or renewal.
      def settle
        yield
        @ids.clear
        cancel
      end
    end
  end
end
