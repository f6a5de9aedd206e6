# frozen_string_literal: true

require_relative "lifetime"
require_relative "record"

module Cloakroom
  module Session
    # Finds the sessions in which a user is logged in as a secondary user, such as in a second Warden scope.
    #
    # The server lists a session only under its primary user, the owner. So the session's metadata names its other
    # users, and each of them has an index entry that names the owner. An entry is an empty session under a reserved
    # user name, so it expires by itself and needs no ACL key permissions. Stale or duplicate entries do no harm,
    # because each lookup also checks the session's metadata.
    class ScopeIndex
      META_KEY = "cloakroom.scopes"

      # The value of META_KEY in a session whose secondary users are +users+.
      def self.dump(users) = users.map { |user| user.b.dump }.sort!.join("\n")

      def self.names?(value, user) = value.to_s.split("\n").include?(user.to_s.b.dump)

      def initialize(client)
        @client = client
      end

      # Adds an index entry from each of +users+ to +owner+, for as long as the +settings+ of the session demand.
      def add(users, owner, settings)
        users.each do |user|
          name = Client.reserved("scope", user)
          entry = Record.create_internal(@client, name, "IDLE", Lifetime::LONGEST, "META", 1, "owner", owner)
          settings.fit_index_entry(entry)
        end
      end

      # Indexes a session's secondary +users+ before they are saved, and again whenever the session may live longer.
      def update(users, owner, settings, may_live_longer)
        wanted = ScopeIndex.dump(users)
        needs_longer_entries = may_live_longer && users.any?
        return if wanted == settings[META_KEY] && !needs_longer_entries

        settings[META_KEY] = wanted
        add(users, owner, settings)
      end

      # Returns the handles of the sessions that have +user+ in a secondary scope, by owner.
      def find(user)
        owners = @client.meta_by_handle(Client.reserved("scope", user)).values.map { |meta| meta["owner"] }.uniq
        owners.filter_map do |owner|
          handles = @client.meta_by_handle(owner).select { |_, meta| ScopeIndex.names?(meta[META_KEY], user) }.keys
          [owner, handles] if handles.any?
        end
      end
    end
  end
end
