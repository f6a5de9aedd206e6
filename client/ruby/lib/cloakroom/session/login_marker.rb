# frozen_string_literal: true

require "digest"

module Cloakroom
  module Session
    # The tombstone that tells a late page that a password login has replaced its anonymous id. A tombstone is in no
    # count of sessions, and no cookie can open it.
    #
    # A user double-clicks a login form. The browser drops the first reply, which has the new cookie, and the second
    # request fails its CSRF check. She is shown a new form, whose token needs a session, but she still has the old id.
    # So that page is exempt from the rule "a replaced id starts no session".
    class LoginMarker
      def initialize(client, cookie_id)
        @client = client
        @cookie_id = cookie_id
      end

      def store(seconds)
        marker = id
        @client.connection.call_all(["SESSION.PUT", @client.namespace, marker, "", "NX", "IDLE", seconds],
                                    ["SESSION.DESTROY", marker, "NS", @client.namespace])
      rescue NoSession, Redis::BaseError
        nil # The login is stored, and must get its cookie.
      end

      # This PUT creates nothing, and only a tombstone makes it fail with NOSESSION.
      def exists?
        @client.connection.call("SESSION.PUT", @client.namespace, id, "", "XX")
        false
      rescue NoSession
        true
      rescue Redis::BaseError
        false
      end

      private

      # All packages use this id. Its hash tag keeps it in the visitor's shard, because any other may be down.
      def id
        hash = Digest::SHA256.hexdigest("#{@client.namespace.to_s.b}\0#{@cookie_id.b}")
        "~login:#{hash}{#{@cookie_id}}"
      end
    end
  end
end
