# frozen_string_literal: true

require_relative "codec"
require_relative "connection"
require_relative "reader"
require_relative "scope_index"
require_relative "update"
require_relative "users"

module Cloakroom
  # The session store for Rack and Rails.
  module Session
    # An address from which a session was used, and the time of its last use.
    RecentAddress = Struct.new(:address, :seen)

    # An entry in a user's list of active sessions.
    Device = Struct.new(:handle, :current, :created, :seen, :deadline, :meta, :bound, :addresses)

    # An ended session, as recorded by the +history+ policy.
    Ending = Struct.new(:user, :handle, :reason, :by, :created, :seen, :ended, :meta, :bound, :addresses)

    # Manages the sessions of one namespace. It works without a request, so jobs and admin pages can use it.
    class Client
      # The metadata key that ties "remember me" cookies to a session. It holds their identifier and lifetime.
      REMEMBER = "cloakroom.remember"
      # The metadata key that marks a trial session, created only to check for a revocation.
      PROBE = "cloakroom.probe"
      NOTES = [REMEMBER, ScopeIndex::NOTE].freeze
      TIMES = %i[created seen deadline ended].freeze
      private_constant :TIMES

      attr_reader :namespace, :connection, :reader, :users, :codec

      # Reports all revocations that this fiber makes during the block to +request+. A request's own "log out
      # everywhere" must not block its login, whereas anyone else's must.
      def self.reporting_to(request)
        outer = Thread.current[:cloakroom_request]
        Thread.current[:cloakroom_request] = request
        yield
      ensure
        Thread.current[:cloakroom_request] = outer
      end

      # The OwnCalls of the request that this fiber serves, or nil.
      def self.request = Thread.current[:cloakroom_request]

      # The user name for the store's internal records about +user+. A hash tag puts it in that user's slot.
      def self.reserved(purpose, user)
        name = user.to_s.b
        "cloakroom.#{purpose}:#{name.include?("}") ? name : "{#{name}}"}".byteslice(0, 1024)
      end

      # +user+ and +serializer+ are the store's options. Only #update_all_devices needs them.
      def initialize(redis, namespace, user: nil, serializer: Marshal)
        @users = Users.new(user)
        @codec = Codec.new(serializer)
        @connection = Connection.new(redis)
        @namespace = namespace
        @reader = Reader.new(@connection, namespace)
      end

      # The sessions of a user, most recently used first. +current+ is the token of "this device".
      def devices(user, current: nil)
        list(Users.name_of(user), *(["CURRENT", stored(current)] if current)).map { |reply| build(Device, reply) }
      end

      # The full metadata of a user's sessions by handle, most recently used first.
      def meta_by_handle(user) = list(user).to_h { |each| [each["handle"], Client.pairs(each["meta"])] }

      # Whether the user has a session with this handle.
      def device?(user, handle) = !connection.call("SESSION.CHECK", namespace, "USERS", 1, user, handle).first.nil?

      def end_device(user, handle)
        user = Users.name_of(user)
        revoke_untied_cookies(user, handle)
        ended = call("SESSION.REVOKE", namespace, user, "HANDLE", 1, handle).positive?
        request&.device_ended(handle) if ended
        ended
      end

      # Logs a user out everywhere, and returns the number of ended sessions. +except+ is the token of a session to
      # keep, and +handle+ its handle, which stays valid if another request replaces the token.
      def end_all_devices(user, except: nil, handle: nil)
        user = Users.name_of(user)
        kept = spared(except, handle)
        owned = call("SESSION.REVOKE", namespace, user, "ALL", *kept)
        shared = ScopeIndex.new(self).find(user).sum do |owner, handles|
          call("SESSION.REVOKE", namespace, owner, "HANDLE", handles.size, *handles, *kept)
        end
        request&.all_ended(user, except&.to_s)
        owned + shared
      end

      # Sets and removes keys in all of a user's sessions, and returns how many sessions have the change.
      def update_all_devices(user, set: {}, remove: [])
        update = Update.new(self, Users.name_of(user), set, remove)
        update.run.tap { request&.all_updated(update) }
      end

      # Ends sessions in an ordinary login or logout, which does not wait for fsync. Returns how many.
      def log_out_handles(user, handles)
        words = ["SESSION.REVOKE", namespace, user, "HANDLE", handles.size, *handles]
        connection.insist(*words, "NOSYNC")
      rescue Redis::CommandError => e
        e.message.include?("'NOSYNC'") ? connection.insist(*words) : raise # Servers before 0.4.0 lack NOSYNC.
      end

      def why_ended(token)
        reply = connection.call("SESSION.WHY", token, "NS", namespace)
        build(Ending, reply) if reply
      end

      def ended_devices(user)
        endings = connection.call("SESSION.ENDED", namespace, Users.name_of(user))
        endings.map { |reply| build(Ending, reply) }.reject { |ending| ending.meta.key?(PROBE) }
      end

      # Aliases for the method names of version 0.3.0.
      alias end_all end_all_devices
      alias why why_ended
      alias ended ended_devices

      # Sends any command, at most once.
      def call(*words) = connection.once(*words)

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

      def request
        current = Client.request
        current if current && current.namespace.to_s == namespace.to_s
      end

      # Maps a request's pending id, which the server does not know yet, to the stored token.
      def stored(token) = request&.stored_token(token.to_s) || token

      def spared(token, handle)
        handle ||= request&.handle_of(token.to_s) if token
        return ["EXCEPTHANDLE", handle] if handle

        token ? ["EXCEPT", stored(token)] : []
      end

      # If the device's session has no linked "remember me" cookie, the device may hold an unlinked one. So this method
      # revokes all of the user's unlinked cookies, by recording a revocation time on the server.
      def revoke_untied_cookies(user, handle)
        meta = meta_by_handle(user)[handle]
        return unless meta && meta[REMEMBER].to_s.empty?

        connection.call("SESSION.REVOKE", namespace, Client.reserved("untied", user), "ALL")
      end

      def list(user, *options)
        cursor = "0"
        found = []
        loop do
          cursor, page = connection.call("SESSION.LIST", namespace, user, "CURSOR", cursor, *options)
          found.concat(page.map { |reply| Client.pairs(reply) })
          return found.sort_by { |each| each.values_at("seen", "handle") }.reverse! if cursor.to_s == "0"
        end
      end

      def build(type, reply)
        values = { "bound" => 0, "addresses" => [] }.merge(Client.pairs(reply))
        type.new(*type.members.map { |name| convert(name, values.fetch(name.to_s)) })
      end

      def convert(name, value)
        case name
        when *TIMES then Time.at(0, value, :millisecond)
        when :current, :bound then value == 1
        when :addresses then Client.pairs(value).map { |ip, at| RecentAddress.new(Client.text(ip), convert(:seen, at)) }
        when :meta then Client.pairs(value.to_a.flatten.map { |bytes| Client.text(bytes).scrub }).except(*NOTES)
        else Client.text(value)
        end
      end
    end
  end
end
