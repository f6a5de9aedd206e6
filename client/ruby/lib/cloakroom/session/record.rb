# frozen_string_literal: true

module Cloakroom
  module Session
    # One session in the server, as far as this request knows it. +token+ is nil until it is stored, and +user+ is nil
    # if it is anonymous. Writes take all fields as they shall be, and send the difference. They raise Gone if the
    # session has ended. Each is safe to resend, except for #increment, which is never resent.
    class Record
      attr_reader :token, :user, :handle, :notes
      attr_accessor :fields

      def self.find(client, token, from = nil) = new(client, token).reload(from)

      # Makes a session that no browser gets, and to which the cap does not apply.
      def self.internal(client, user, *options)
        reply = client.connection.call("SESSION.CREATE", client.namespace, user, "MAX", 0, "EVICT", *options)
        new(client, Client.pairs(reply)["token"], user)
      end

      # The arguments for META or FIELDS.
      def self.counted(keyword, hash)
        hash.empty? ? [] : [keyword, hash.size, *hash.flatten]
      end

      def initialize(client, token = nil, user = nil)
        @client = client
        @connection = client.connection
        @token = token
        @user = user
        @fields = {}
        @notes = {}
      end

      # Returns nil if the session has ended. The session records the address +from+.
      def reload(from = nil)
        elements = read(from) or return
        user, @version, handle, meta_size = elements.shift(4)
        @user = (user.force_encoding(Encoding::UTF_8) unless user.empty?)
        @handle = handle.force_encoding(Encoding::UTF_8)
        @notes = named(elements.shift(2 * meta_size.to_i)).slice(*Client::NOTES)
        @fields = named(elements)
        self
      end

      # The session as the server has it now, or nil.
      def current = Record.find(@client, token)

      def held? = false

      def inspect = "#<#{self.class} #{handle}>"

      # The id is random, so a reply of nil means that an earlier attempt has stored the session.
      def create(id, user, fields, *options)
        reply = @connection.insist("SESSION.PUT", @client.namespace, id, user, "NX", *options, *difference(fields))
        stored({ "token" => id, "version" => 1 }.merge(Client.pairs(reply || [])), user, fields)
      rescue Redis::CommandError => e
        Record.new(@client, id).destroy if e.message.start_with?("NOREPLICAS") # it is stored in spite of the error
        raise
      end

      def rotate(user, fields, *options)
        reply = versioned(options + difference(fields)) do |words|
          @connection.insist(*command("ROTATE", *words), despite: %w[UNCERTAIN NOREPLICAS])
        end
        stored(Client.pairs(reply), user, fields)
      end

      # Returns whether nobody else has changed the session since it was loaded.
      def update(fields, *options)
        known = @version.to_i
        @version = versioned(options + difference(fields)) { |words| call("SET", *words) }
        @fields = fields
        @deadline = nil
        @version <= known + 1
      end

      # Like #update, but disregards what others have changed in any field except +name+.
      def update_watching(name, fields, *options)
        @version = call("SET", "SINCE", @version, "UNCHANGED", 1, name, *options, *difference(fields))
        @fields = fields
        @deadline = nil
        true
      rescue Redis::CommandError => e
        e.message.start_with?("VERCONFLICT") ? update(fields, *options) : raise
      end

      def log_out(fields, *options)
        begin
          @version = call("SET", "LOGOUT", *options, *difference(fields))
        rescue Redis::CommandError => e
          # An earlier attempt or another request has logged out already.
          @version = Integer(e.message[/\AVERCONFLICT (\d+)/, 1] || raise)
        end
        @fields = fields
        @user = @handle = nil
      end

      def increment(name, step)
        @connection.once(*command("INCR", name, step)).tap { |value| @fields = fields.merge(name => value.to_s) }
      end

      # Returns whether the session was live. The handle reaches it even if other requests have replaced the token.
      def destroy
        return true if @connection.insist(*command("DESTROY")).positive?
        return false unless user && handle

        @client.log_out_handles(user, [handle]).positive?
      end

      def live? = !head.nil?

      # Whether the user still has this session, under any token.
      def device?
        user && handle && !@connection.call("SESSION.CHECK", @client.namespace, "USERS", 1, user, handle).first.nil?
      end

      # Moves the absolute end if it comes within +seconds+. Returns false if a preset does not let the session live so
      # long. Only the decision to ask the server depends on the clock of this machine.
      def last_for(seconds)
        enough = (seconds - [seconds / 20.0, 60].min) * 1000
        return true if @deadline && @deadline >= (Lifetime.real_time * 1000) + enough

        times = head
        update(fields, "ABS", age(times) + seconds) if times && times["deadline"] == times["abs"]
        call("TOUCH") >= enough
      end

      def command(name, *words) = ["SESSION.#{name}", token, *words, "NS", @client.namespace]

      private

      def read(from) = @client.reader.read(token, from: from)

      # Makes a hash of names and values, and uses up +elements+.
      def named(elements)
        hash = {}
        hash[elements.shift.force_encoding(Encoding::UTF_8).freeze] = elements.shift until elements.empty?
        hash
      end

      # Seconds from the login to the last use.
      def age(times)
        ((times["seen"] - times.values_at("created", "auth_at").max) / 1000.0).ceil
      end

      def stored(reply, user, fields)
        @token, @handle, @version, @deadline = reply.values_at("token", "handle", "version", "deadline")
        @user = user
        @fields = fields
        self
      end

      def deleted(wanted) = fields.keys - wanted.keys

      def changed(wanted) = wanted.reject { |name, value| @fields[name] == value }

      def difference(wanted)
        names = deleted(wanted)
        words = Record.counted("FIELDS", changed(wanted))
        names.empty? ? words : ["DEL", names.size, *names, *words]
      end

      # A session that has been logged out takes only the writes of requests that have loaded it afterwards.
      def versioned(words, retried: false, &block)
        yield words
      rescue Redis::CommandError => e
        raise unless e.message.start_with?("VERCONFLICT")
        raise Gone, "the session has been logged out" if retried

        versioned([*words, "IFVER", @version], retried: true, &block)
      end

      def head = call("GET", "NODATA")&.then { |reply| Client.pairs(reply) }

      def call(*words) = @connection.call(*command(*words))
    end
  end
end
