# frozen_string_literal: true

module Cloakroom
  module Session
    # The entry in a session's metadata that describes its linked remember cookies. Its value is one of:
    #
    #   "LINK_ID secret SECONDS"  the cookies last SECONDS, and contain the session's secret
    #   "LINK_ID SECONDS"         the same without a secret, because the server or the account lacks SESSION.REMEMBER
    #   ""                        no cookie is linked
    #
    # The link id is also in the cookies. Workers before version 0.6.0 read only the first and the last part.
    module LinkMeta
      KEY = "cloakroom.remember"
      UNLINKED = ""

      # Only the presence of +secret+ is stored.
      def self.dump(link_id, seconds, secret) = secret ? "#{link_id} secret #{seconds}" : "#{link_id} #{seconds}"

      def self.link_id(value) = value&.split&.first

      def self.link_id?(value, link_id) = value&.start_with?("#{link_id} ")

      def self.seconds(value) = value.split.last&.to_i

      def self.linked_without_secret?(value) = value.split.size == 2
    end
  end
end
