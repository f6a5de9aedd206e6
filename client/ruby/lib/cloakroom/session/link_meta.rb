# frozen_string_literal: true

module Cloakroom
  module Session
    # The entry in a session's metadata that describes its linked remember cookies. Its value is one of:
    #
    #   "LINK_ID secret SINCE SECONDS"  the cookies last SECONDS, and contain the session's secret. SINCE is the Unix
    #                                   time at which the session got the link id. It may be missing
    #   "LINK_ID SECONDS"               no secret, because the account lacks SESSION.REMEMBER
    #   ""                              no cookie is linked
    #
    # The link id is also in the cookies.
    module LinkMeta
      KEY = "cloakroom.remember"
      UNLINKED = ""

      # Only the presence of +secret+ is stored.
      def self.dump(link_id, seconds, secret, since)
        secret ? "#{link_id} secret #{since} #{seconds}" : "#{link_id} #{seconds}"
      end

      # Returns 0 if the value has no such time.
      def self.since(value) = value.split[2...-1]&.first.to_i

      def self.link_id(value) = value&.split&.first

      def self.link_id?(value, link_id) = value&.start_with?("#{link_id} ")

      # The part of a link id that tells which unlinked cookie has led to it, if any has.
      def self.origin(link_id) = link_id[0, 16]

      def self.seconds(value) = value.split.last&.to_i

      def self.linked_without_secret?(value) = value.split.size == 2
    end
  end
end
