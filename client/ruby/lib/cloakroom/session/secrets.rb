# frozen_string_literal: true

module Cloakroom
  module Session
    # The server's commands for the secrets of "remember me" cookies. Each returns nil if the server or the account
    # lacks it. Any other error is raised, so that an outage does not look like an ended secret.
    class Secrets
      def initialize(client)
        @client = client
        @namespace = client.namespace
      end

      # Lets the session of +token+ be resumed for +seconds+, and returns its secret. A new secret replaces the previous
      # one, unless +kept+ is that one. With 0 seconds, the session has no secret any more.
      def remember(token, seconds, kept = nil)
        map("SESSION.REMEMBER", token, seconds, *(["SECRET", kept] if kept), "NS", @namespace)&.fetch("secret")
      end

      # Returns the user and handle of the secret's session, or nil.
      def peek(secret)
        reply = map("SESSION.RESUME", @namespace, secret, "PEEK")
        reply&.values_at("user", "handle")&.map { |bytes| Client.text(bytes) }
      end

      # Gives the secret's session a new token, and returns it. Tabs that resume together get the same one.
      def resume(secret, user, *options)
        map("SESSION.RESUME", @namespace, secret, "TO", Ids.generate(user), *options)&.fetch("token")
      end

      # Ends the secret's session, and returns whether it had one.
      def forget(secret) = call("SESSION.FORGET", @namespace, secret) == 1

      private

      def map(*words) = call(*words)&.then { |reply| Client.pairs(reply) }

      def call(*words)
        @client.connection.insist(*words)
      rescue Redis::CommandError => e
        raise unless Connection::UNAVAILABLE.match?(e.message)
      end
    end
  end
end
