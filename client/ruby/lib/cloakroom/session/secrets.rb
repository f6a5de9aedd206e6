# frozen_string_literal: true

module Cloakroom
  module Session
    # The server's commands for the secrets of remember cookies. Each returns nil if the account lacks it. Any other
    # error is raised, so that an outage does not look like an ended secret.
    class Secrets
      def initialize(client, namespace = client.namespace)
        @client = client
        @namespace = namespace
      end

      # Lets the session of +token+ be resumed for +seconds+, and returns its secret. A new secret replaces the previous
      # one, unless +kept+ is that one. With 0 seconds, the session has no secret any more.
      def remember(token, seconds, kept = nil)
        options = kept ? ["SECRET", kept] : []
        reply = call_for_map("SESSION.REMEMBER", token, seconds, *options, "NS", @namespace)
        reply&.fetch("secret")
      end

      # Gives the session a secret that is none of +old+, and returns it. Replacing a secret usually fits a full quota.
      # But for 10 seconds the server returns the same one again, unless that is ended first.
      def replace(token, seconds, old)
        secret = remember(token, seconds)
        return secret unless old.include?(secret)

        remember(token, 0)
        remember(token, seconds)
      end

      # Whether the server says that the secret has ended. It is false if the account may not ask.
      def ended?(secret)
        @client.connection.insist("SESSION.RESUME", @namespace, secret, "PEEK").nil?
      rescue Redis::CommandError => e
        raise unless Connection.forbidden?(e)

        false
      end

      # Returns the user and handle of the secret's session, or nil.
      def peek(secret)
        reply = call_for_map("SESSION.RESUME", @namespace, secret, "PEEK")
        return unless reply

        reply.values_at("user", "handle").map { |bytes| Client.text(bytes) }
      end

      # Gives the secret's session a new token, and returns it. Tabs that resume together get the same one.
      def resume(secret, user, *options)
        reply = call_for_map("SESSION.RESUME", @namespace, secret, "TO", Ids.generate(user), *options)
        reply&.fetch("token")
      end

      # Ends the secret's session, and returns whether it had one.
      def forget(secret) = call("SESSION.FORGET", @namespace, secret) == 1

      # Ends the secret. A session whose id has timed out ends with it, but a running one stays.
      def end_secret(secret) = call("SESSION.FORGET", @namespace, secret, "KEEP")

      private

      def call_for_map(*args)
        reply = call(*args)
        Client.pairs(reply) if reply
      end

      def call(*args)
        @client.connection.insist(*args)
      rescue Redis::CommandError => e
        raise unless Connection.forbidden?(e)

        nil
      end
    end
  end
end
