# frozen_string_literal: true

module Cloakroom
  module Session
    # One session in the server, as far as this request knows it. +user+ is nil for a visitor.
    # Writes take all fields as they shall be, and send the difference.
    class Record
      attr_reader :token, :user, :fields

      def self.find(client, token)
        user, version, *fields = client.call("SESSION.GET", token, "BRIEF", "NS", client.namespace)
        return unless version

        fields = fields.each_slice(2).to_h { |name, value| [Client.text(name), value.b] }
        new(client, token, (Client.text(user) unless user.empty?), version, fields)
      end

      # The arguments for META or FIELDS.
      def self.counted(keyword, hash)
        hash.empty? ? [] : [keyword, hash.size, *hash.flatten]
      end

      def initialize(client, token = nil, user = nil, version = 0, fields = {})
        @client = client
        @token = token
        @user = user
        @version = version
        @fields = fields
      end

      def create(user, fields, *options)
        command = user ? ["SESSION.CREATE", @client.namespace, user] : ["SESSION.ANON", @client.namespace]
        minted(@client.call(*command, *options, *difference(fields)), user, fields)
      end

      def rotate(user, fields, *options)
        minted(write("SESSION.ROTATE", *options, *difference(fields)), user, fields)
      end

      # Returns whether nobody else has changed the session since it was loaded.
      def update(fields, *options)
        known = @version
        @version = write("SESSION.SET", *options, *difference(fields))
        @fields = fields
        @deadline = nil
        @version == known + 1
      end

      def log_out(fields, *options)
        update(fields, "LOGOUT", *options)
        @user = nil
      end

      def increment(name, step)
        call("SESSION.INCR", name, step).tap { |value| @fields = fields.merge(name => value.to_s) }
      end

      def destroy
        call("SESSION.DESTROY")
      end

      # Moves the absolute end if it comes within +seconds+. Returns false if a preset does not let the session live so
      # long. Only the decision to ask the server depends on the clock of this machine.
      def last_for(seconds)
        enough = (seconds - [seconds / 20.0, 60].min) * 1000
        return true if @deadline && @deadline >= (Time.now.to_f * 1000) + enough

        times = Client.pairs(call("SESSION.GET", "NODATA") || [])
        update(fields, "ABS", age(times) + seconds) if times.any? && times["deadline"] == times["abs"]
        call("SESSION.TOUCH") >= enough
      end

      private

      # Seconds from the login to the last use.
      def age(times)
        ((times["seen"] - times.values_at("created", "auth_at").max) / 1000.0).ceil
      end

      def minted(reply, user, fields)
        @token, @version, @deadline = Client.pairs(reply).values_at("token", "version", "deadline")
        @user = user
        @fields = fields
      end

      def difference(wanted)
        deleted = fields.keys - wanted.keys
        changed = wanted.reject { |name, value| fields[name] == value }
        [*(["DEL", deleted.size, *deleted] if deleted.any?), *Record.counted("FIELDS", changed)]
      end

      # A session that has been logged out takes only the writes of requests that have loaded it afterwards.
      def write(*words, prove: false)
        call(*words, *(["IFVER", @version] if prove))
      rescue Redis::CommandError => e
        raise unless e.message.start_with?("VERCONFLICT")
        raise Gone, e.message if prove

        write(*words, prove: true)
      end

      def call(command, *words)
        @client.call(command, token, *words, "NS", @client.namespace)
      end
    end
  end
end
