# frozen_string_literal: true

require "json"
require_relative "codec"
require_relative "connection"
require_relative "link_meta"
require_relative "meta"
require_relative "reader"
require_relative "scope_index"
require_relative "update"
require_relative "users"

module Cloakroom
  # The session store for Rack and Rails.
  module Session
    # Lets a Struct become a JSON object, with times in ISO 8601. Without ActiveSupport, it would become its +inspect+.
    module JsonObject
      def to_json(*args)
        to_h.transform_values { |value| value.is_a?(Time) ? value.getutc.strftime("%FT%T.%LZ") : value }.to_json(*args)
      end
    end

    # An address from which a session was used, and the time of its last use.
    RecentAddress = Struct.new(:address, :seen).include(JsonObject)

    # An entry in a user's list of active sessions.
    Device = Struct.new(:handle, :current, :created, :seen, :deadline, :meta, :bound, :addresses, :acting_as, :name)
                   .include(JsonObject)

    # An ended session, as recorded by the +history+ policy.
    Ending = Struct.new(:user, :handle, :reason, :by, :created, :seen, :ended, :meta, :bound, :addresses, :detail,
                        :name).include(JsonObject)

    # Manages the sessions of one namespace. It works without a request, so jobs and admin pages can use it.
    class Client
      # The metadata key that marks a trial session, created only to check for a revocation.
      PROBE = "cloakroom.probe"
      # The store's own keys in a session's metadata, which the device list hides.
      PRIVATE_META = [LinkMeta::KEY, ScopeIndex::META_KEY].freeze
      # The keys that a request reads with its session.
      REQUEST_META = [*PRIVATE_META, Meta::ACTING_AS, Meta::LABEL].freeze
      PASSWORD_CHANGED = "password changed"
      DEVICE_LOGGED_OUT = "device logged out"
      REPLACED_BY_LOGIN = "replaced by a login"
      TIMES = %i[created seen deadline ended].freeze
      EXPLAIN_PAUSE_MS = 60_000
      private_constant :TIMES, :EXPLAIN_PAUSE_MS

      attr_reader :namespace, :connection, :reader, :users, :codec

      # Reports the device calls that this fiber makes during the block to +listener+. A request's own "log out
      # everywhere" must not refuse its login, by the rule "a revocation refuses earlier logins", but anyone else's
      # must.
      def self.reporting_to(listener)
        outer = Thread.current[:cloakroom_request]
        Thread.current[:cloakroom_request] = listener
        yield
      ensure
        Thread.current[:cloakroom_request] = outer
      end

      # The DeviceCallListener of the request that this fiber serves, or nil.
      def self.listener = Thread.current[:cloakroom_request]

      # The user name for the store's internal records about +user+. A hash tag puts it in that user's slot.
      def self.reserved(purpose, user)
        name = user.to_s.b
        tagged = name.include?("}") ? name : "{#{name}}"
        "cloakroom.#{purpose}:#{tagged}".byteslice(0, 1024)
      end

      # The name whose revocation ends those remember cookies of +user+ that are not linked to a device. With a link id,
      # it ends only the cookie that has led to that link, and its copies.
      def self.unlinked_cookies_name(user, link_id = nil)
        reserved(link_id ? "untied.#{LinkMeta.origin(link_id)}" : "untied", user)
      end

      # +user+, +serializer+ and +impersonator+ are the store's options. Only #update_all_devices needs them.
      def initialize(redis, namespace, user: nil, serializer: Marshal, impersonator: nil)
        @users = Users.new(user, impersonator)
        @codec = Codec.new(serializer)
        @connection = Connection.new(redis)
        @namespace = namespace
        @reader = Reader.new(@connection, namespace)
      end

      # The sessions of a user, most recently used first. +current+ is the token of "this device".
      def devices(user, current: nil)
        user = Users.name_of(user)
        options = current ? ["CURRENT", stored_token(current)] : []
        list(user, *options).map { |reply| build(Device, reply) }
      end

      # The full metadata of a user's sessions by handle, most recently used first.
      def meta_by_handle(user) = list(user).to_h { |device| [device["handle"], Client.pairs(device["meta"])] }

      # Whether the user has a session with this handle.
      def device?(user, handle) = !connection.call("SESSION.CHECK", namespace, "USERS", 1, user, handle).first.nil?

      # Logs one device out. +reason+ becomes the +detail+ in the history.
      def end_device(user, handle, reason: nil)
        user = Users.name_of(user)
        revoke_unlinked_cookies(user, handle)
        ended = revoke(user, ["HANDLE", 1, handle], reason, DEVICE_LOGGED_OUT).positive?
        listener&.device_ended(handle) if ended
        ended
      end

      # Logs a user out everywhere, and returns the number of ended sessions. +except+ is the token of a session to
      # keep, and +handle+ its handle, which stays valid if another request replaces the token.
      def end_all_devices(user, except: nil, handle: nil, reason: nil)
        user = Users.name_of(user)
        kept = except_option(except, handle)
        default = listener&.default_reason(user) || (kept.any? ? "other devices logged out" : "logged out everywhere")
        owned = revoke(user, ["ALL", *kept], reason, default)
        shared = ScopeIndex.new(self).find(user).sum do |owner, handles|
          revoke(owner, ["HANDLE", handles.size, *handles, *kept], reason, default)
        end
        listener&.all_ended(user, except&.to_s)
        owned + shared
      end

      # Ends the logins that the framework no longer accepts. Unlike #end_all_devices, this leaves a session that
      # another scope's user owns, and only removes the +keys+ of the user's scope from it.
      def end_logins(user, keys, reason, keep_current:)
        kept = listener&.handle if keep_current
        revoke(user, ["ALL", *except_option(nil, kept)], reason, nil)
        listener&.logins_ended(user, keep_current)
        removal = Update.new(self, user, {}, keys)
        removal.run_in_shared_sessions(kept)
        listener&.all_updated(removal) unless keep_current
      end

      # Sets and removes keys in all of a user's sessions, and returns how many sessions have the change.
      def update_all_devices(user, set: {}, remove: [])
        update = Update.new(self, Users.name_of(user), set, remove)
        count = update.run
        listener&.all_updated(update)
        count
      end

      # Ends sessions in an ordinary login or logout, and returns how many.
      def log_out_handles(user, handles, reason = DEVICE_LOGGED_OUT)
        connection.insist("SESSION.REVOKE", namespace, user, "HANDLE", handles.size, *handles, "REASON", reason)
      end

      # Tells the history why the store or the framework has just logged a session out. This never fails. If the
      # account lacks the command, it is not sent again for a minute.
      def explain(token, text)
        return if @explain_forbidden_at && AuthAge.since(@explain_forbidden_at) < EXPLAIN_PAUSE_MS

        connection.call("SESSION.EXPLAIN", token, text, "NS", namespace)
      rescue Redis::BaseError => e
        @explain_forbidden_at = AuthAge.now if Connection.forbidden?(e)
        nil
      end

      # The server's secret for the ids that derive from +token+, or nil if the server or the account lacks the command.
      def secret_of(token)
        connection.call("SESSION.SECRET", namespace, token)
      rescue Redis::CommandError
        nil
      end

      def why_ended(token)
        reply = connection.call("SESSION.WHY", token, "NS", namespace)
        build(Ending, reply) if reply
      end

      def ended_devices(user)
        endings = connection.call("SESSION.ENDED", namespace, Users.name_of(user))
        endings.map { |reply| build(Ending, reply) }.reject { |ending| ending.meta.key?(PROBE) }
      end

      # Sends any command, at most once.
      def call(*args) = connection.once(*args)

      # Converts a map reply to a Hash. RESP2 sends a map as a flat array.
      def self.pairs(reply)
        return reply if reply.is_a?(Hash)

        pairs = {}
        (reply.size / 2).times { |at| pairs[reply[2 * at]] = reply[(2 * at) + 1] }
        pairs
      end

      def self.text(bytes)
        bytes.encoding == Encoding::UTF_8 ? bytes : bytes.dup.force_encoding(Encoding::UTF_8)
      end

      private

      # The current request's listener, if that request has a session in this namespace.
      def listener
        current = Client.listener
        current if current && current.namespace.to_s == namespace.to_s
      end

      def revoke(user, which, reason, default_reason)
        text = Meta.short_text(reason)
        call("SESSION.REVOKE", namespace, user, *which, "REASON", text.empty? ? default_reason : text)
      end

      # Maps a request's next id, which the server does not know yet, to the stored token.
      def stored_token(token) = listener&.stored_token(token.to_s) || token

      # The option of SESSION.REVOKE that keeps one session.
      def except_option(token, handle)
        handle = listener&.handle_of(token.to_s) if token && !handle
        return ["EXCEPTHANDLE", handle] if handle

        token ? ["EXCEPT", stored_token(token)] : []
      end

      # Somebody may have a copy of the device's remember cookie from before it was linked. A device without a link may
      # have any of the user's unlinked cookies. This ends them, by recording a revocation time on the server.
      def revoke_unlinked_cookies(user, handle)
        meta = meta_by_handle(user)[handle]
        return unless meta

        name = Client.unlinked_cookies_name(user, LinkMeta.link_id(meta[LinkMeta::KEY]))
        connection.once("SESSION.REVOKE", namespace, name, "ALL")
      end

      def list(user, *options)
        cursor = "0"
        found = []
        loop do
          cursor, page = connection.call("SESSION.LIST", namespace, user, "CURSOR", cursor, *options)
          found.concat(page.map { |reply| Client.pairs(reply) })
          break if cursor.to_s == "0"
        end
        found.sort_by { |device| device.values_at("seen", "handle") }.reverse
      end

      def build(type, reply)
        values = { "bound" => 0, "addresses" => [], "detail" => nil }.merge(Client.pairs(reply))
        meta = Client.pairs(values["meta"])
        values["acting_as"] = Meta.acting_as(meta)
        values["name"] ||= meta.fetch("agent", "") # A node of 0.7.0 sends none.
        type.new(*type.members.map { |name| convert(name, values.fetch(name.to_s)) })
      end

      def convert(name, value)
        case name
        when *TIMES then Time.at(0, value, :millisecond)
        when :current, :bound then value == 1
        when :addresses then recent_addresses(value)
        when :meta then public_meta(value)
        else value && Client.text(value).scrub
        end
      end

      def recent_addresses(reply)
        Client.pairs(reply).map { |address, seen| RecentAddress.new(Client.text(address), convert(:seen, seen)) }
      end

      def public_meta(reply)
        texts = reply.to_a.flatten.map { |bytes| Client.text(bytes).scrub }
        Client.pairs(texts).except(*PRIVATE_META)
      end
    end
  end
end
