# frozen_string_literal: true

module Cloakroom
  module Session
    # The empty session that stays for a few seconds after a login has moved from the cookie id to a new session.
    #
    # The server reports an id as replaced only while its session lives. If the login just destroyed the previous
    # session, a late request would find nothing, start an anonymous session, and overwrite the login's cookie. So the
    # login empties the previous session and rotates it to an id that no browser can send.
    class Placeholder
      def initialize(client, cookie_id)
        @client = client
        @cookie_id = cookie_id
      end

      # Turns +previous+ into the placeholder, for +seconds+. Its metadata names +successor+, the login's new session.
      # If that fails, +previous+ is destroyed, because it must end either way.
      def store(previous, successor, seconds)
        handle = successor.handle || successor.latest.handle
        meta = Record.counted("META", { "user" => successor.user, "handle" => handle })
        previous.remove_user({}) if previous.user
        previous.rotate(id, nil, {}, "REAUTH", "IDLE", seconds, *meta)
      rescue Redis::BaseError
        previous.destroy
      end

      # Whether the session that has replaced the cookie id still exists. Call this once the server has reported the id
      # as replaced. Without a placeholder, that report is proof enough. A placeholder, however, outlives a logout from
      # the new session, so the device that it names is looked up.
      def login_still_exists?
        reply = @client.connection.call("SESSION.GET", id, "NOTOUCH", "NS", @client.namespace)
        return true if reply.nil?

        meta = Client.pairs(Client.pairs(reply)["meta"])
        @client.device?(meta["user"], meta["handle"])
      end

      private

      # No cookie can match this id, because valid session ids have no colon.
      def id
        Ids.in_slot(@cookie_id) { |attempt| "retired:#{Digest::SHA256.hexdigest("#{attempt} #{@cookie_id}")}" }
      end
    end
  end
end
