# frozen_string_literal: true

require_relative "client"
require_relative "codec"
require_relative "config"
require_relative "ids"
require_relative "lifetime"
require_relative "record"
require_relative "takeover"
require_relative "users"

module Cloakroom
  module Session
    # The change needs a new cookie, which the response cannot carry. The stored session is as it was.
    class NoCookie < StandardError
      def initialize(message = "this change of the session needs a new cookie, which the response cannot set") = super
    end

    # The session of one request, without a framework.
    #
    # #logout, #reset and #destroy need no cookie, and act at once. #login and #renew settle the next #id, and #commit
    # replaces the stored one: a request that fails in between sends no cookie, so the browser's must stay valid.
    class Core
      Login = Struct.new(:user, :auth_at, :fresh, :capped)
      Renewal = Struct.new(:grace)
      private_constant :Login, :Renewal

      attr_reader :record, :lifetime, :loaded_mark

      # +browser+ has +meta+, the hash for the list of devices, and +warn+, which logs a line.
      def self.open(config, cookie, browser) = new(config, config.find(cookie, browser), browser)

      def initialize(config, record, browser)
        @config = config
        @browser = browser
        @delivered = record&.token # the token that the browser has
        @replaced = []             # records that end when the cookie of their successor is sent
        @ids = {}                  # the next id, for each user
        start(record)
        @loaded_mark = mark
      end

      # Who is logged in according to the server.
      def user = record.user

      # A copy of the stored data. Keys that name a user count only if the server has one.
      def data
        data = @config.codec.load(parked? ? {} : own_fields)
        user ? data : @config.users.strip(data)
      end

      # The id that the browser has after #commit.
      def id
        return record.token if record.token && !parked? && !new_id?

        @ids[next_user] ||= Ids.generate(next_user || record.token)
      end

      def id?(token) = token == record.token || @ids.value?(token)

      # Logs in with a new id and no grace, also if +user+ is logged in already.
      #   auth_at  unix milliseconds; a later "log out everywhere" refuses the login
      #   fresh    false if the login rests on this session, and must fail if that has ended
      #   capped   false if the login replaces another session of the user
      def login(user, auth_at: nil, fresh: true, capped: true)
        @change = Login.new(user, auth_at, fresh, capped)
      end

      # Replaces the id. The old one works for +grace+ more seconds.
      def renew(grace = @config.grace) = @change = Renewal.new(grace)

      # Withdraws a login or renewal that is not stored yet.
      def cancel = @change = nil

      def new_id? = new_user? || (!@change.nil? && (parked? || record.token == @delivered))

      def new_user? = @change.is_a?(Login) && @change.user != user

      def changed?(data) = dump(data) != own_fields

      # Deletes +keys+ and ends the login. The id and the other keys stay. With +partly+ the user stays too.
      def logout(keys, partly: false)
        return end_parked if parked?

        end_replaced
        @config.forget(record.token)
        partly ? record.update(record.fields.except(*keys)) : demote(keys)
      rescue Gone
        destroy
      end

      # Kills the id and drops the data. A user's session is parked under an id that nobody knows, so that #renew or
      # #login can keep the device. Otherwise it ends with the request.
      def reset
        return destroy unless user

        end_replaced
        @config.forget(record.token)
        @parked = record.rotate(user, {}, "TO", Ids.generate(record.token), "GRACE", 0).token
        settle
      rescue Redis::CommandError
        destroy
      end

      def parked? = !@parked.nil? && @parked == record.token

      def destroy
        end_replaced
        @ended_elsewhere = true if record.token && !finish(record)
        settle
        start(nil)
      end

      # The mark that ties "remember me" cookies to the session as it is after #commit, or nil.
      def mark = (@remember || (record.remember if user && !new_user?))&.split&.first

      # Lets the session outlive its own cookie, so that "remember me" cookies with this mark can end with it.
      def remember(mark, seconds)
        @remember = "#{mark} #{seconds}"
      end

      # Stores what can be stored without harm to the browser's cookie. A login of another user is made in a copy of
      # the session, so that it can be refused here, and #close can take it back.
      def save(data)
        fields = dump(data)
        return log_in_copy(fields) if new_user?
        return if parked? || new_id?

        record.token ? update(fields) : (create(fields) if fields.any?)
      end

      # Stores everything, and returns whether the response must set the cookie.
      #   seconds     the lifetime of the cookie; 0 for that of the browser's session
      #   keep_empty  stores a new session even if it has no data
      def commit(data, seconds: @config.lifetime, keep_empty: false)
        end_parked if parked? && !@change
        drop_lifetime_of_other_user
        prolonged = write(dump(data), lifetime.choose(seconds), keep_empty)
        end_replaced
        (prolonged || ![nil, @delivered].include?(record.token)).tap { @delivered = record.token }
      end

      # Ends a session whose id no browser has got.
      def close
        return if [nil, @delivered].include?(record.token)

        record.destroy
        start(@replaced.find { |each| each.token == @delivered })
        (@replaced.slice!(0..) - [record]).each(&:destroy)
      end

      private

      def start(record)
        @record = record || Record.new(@config.client)
        @lifetime = Lifetime.new(@config.lifetime, @record.fields[Lifetime::FIELD])
        @remember = nil
      end

      def next_user
        return @change.user if @change.is_a?(Login)

        user if @change || !parked?
      end

      def own_fields = record.fields.except(Lifetime::FIELD)

      def dump(data) = @config.codec.dump(data, record.fields)

      # Returns whether the cookie has been prolonged.
      def write(fields, chosen, keep_empty)
        if record.token.nil? then create(fields) if fields.any? || keep_empty || new_user?
        elsif new_id? then replace_id(fields, chosen)
        elsif chosen || @remember || lifetime.due? then return prolong(fields, chosen)
        else
          update(fields)
        end
        false
      end

      def update(fields)
        record.update(fields.merge(record.fields.slice(Lifetime::FIELD))) if fields != own_fields
      end

      # After another request's write the token may be an old one, so a cookie that cannot wait needs a new token.
      def prolong(fields, chosen)
        wanted = chosen || lifetime.due?
        current = record.update(fields.merge(lifetime.stamp), *lifetimes(user), *meta({}))
        cover if chosen || @remember
        rotate(fields, renew.grace) if chosen && !current && record.token == @delivered
        wanted && current
      end

      def replace_id(fields, chosen)
        return create(fields) if user && new_user?

        record.reload if parked? # to delete the keys that other requests have added, too
        return log_in(fields) if @change.is_a?(Login)

        rotate(fields, @change.grace)
        cover if chosen || @remember
      end

      # Within a grace, the server derives the same token for every attempt and for concurrent renewals. It cannot if
      # the application has seen the next id. Then one renewal wins, and the others only write.
      def rotate(fields, grace)
        to = grace.positive? ? @ids[user] : id
        @config.forget(record.token)
        record.rotate(user, fields.merge(lifetime.stamp(grace)), *(["TO", to] if to), "GRACE", (grace * 1000).ceil,
                      *description)
        settle
      rescue Gone
        grace.positive? ? update(fields) : raise
      end

      def log_in(fields)
        @config.forget(record.token)
        promote(record, fields.merge(lifetime.stamp))
        settle
        cover
      rescue Gone
        # The session has ended, as when a form is sent twice. A revoked login is refused again.
        @ended_elsewhere = true
        create(fields, replace: parked?)
      end

      # The copy has the changes of concurrent requests. This request has not seen them, and must not undo them.
      def log_in_copy(fields)
        kept = lifetime
        drop_lifetime_of_other_user
        create(record.token && !user ? record.rebase(fields) : fields)
        record.fields = fields.merge(record.fields.slice(Lifetime::FIELD))
      rescue Redis::BaseError
        @lifetime = kept
        raise
      end

      def drop_lifetime_of_other_user
        @lifetime = Lifetime.new(@config.lifetime) if user && new_user?
      end

      def demote(keys)
        @lifetime = Lifetime.new(@config.lifetime)
        @ids[nil] = @ids.delete(user) # a renewal keeps the id that the application has seen
        record.log_out(own_fields.except(*keys).merge(lifetime.stamp), *lifetimes(nil))
      end

      def promote(target, fields)
        target.rotate(next_user, fields, "TO", id, "USER", next_user, *auth_at,
                      *(%w[MAX 0 EVICT] unless @change.capped), *description)
      end

      def create(fields, replace: true)
        raise Gone, "the session has ended" if @change.is_a?(Login) && !@change.fresh && ended?

        successor = put(fields.except(Lifetime::FIELD).merge(lifetime.stamp))
        @replaced << record if replace && record.token
        @record = successor
        settle
        cover
      end

      # PUT always applies the cap, so a login without one begins as a visitor.
      def put(fields)
        blank = Record.new(@config.client)
        return blank.create(id, nil, fields, *description) unless next_user
        return blank.create(id, next_user, fields, *auth_at, *description) if @change.capped

        promote(blank.create(Ids.generate(next_user), nil, {}), fields)
      end

      def ended? = @ended_elsewhere || (record.token && !record.live?)

      def settle
        @ids.clear
        cancel
      end

      # Unlike #destroy, this keeps the next id, which the application may have seen.
      def end_parked
        record.destroy
        start(nil)
      end

      def end_replaced = @replaced.each { |each| finish(each) }.clear

      def finish(target)
        @config.forget(target.token)
        target.destroy
      end

      def cover = @config.cover(record, idle(user), @browser)

      def auth_at = @change.auth_at ? ["AUTHAT", @change.auth_at] : []

      def description = [*lifetimes(next_user), *meta(@browser.meta)]

      # Meta outlives a logout, so the next login blanks the mark.
      def meta(entries)
        remember = @remember || ("" if record.remember && new_user?)
        Record.counted("META", entries.merge({ Client::REMEMBER => remember }.compact))
      end

      def idle(owner)
        remembered = (@remember || record.remember).split.last.to_i if owner && mark
        [*lifetime.seconds, *remembered].max
      end

      # The absolute end limits a login. A visitor has none, and keeps the session as long as the cookie.
      def lifetimes(owner)
        seconds = idle(owner) or return []
        ["IDLE", seconds, *(["ABS", Lifetime::LONGEST] unless owner)]
      end
    end
  end
end
