# frozen_string_literal: true

module Cloakroom
  module Session
    module Compat
      # Workers before version 0.5.0 record the migration of a redis-rack key in a plain key beside it, and do not know
      # the marker session of Takeover. So that neither kind of worker migrates a key twice, both markers are kept.
      module PlainMigrationMarker
        def self.write(connection, old_key, seconds) = connection.call("SET", "#{old_key}:moved", 1, "EX", seconds)

        def self.exists?(connection, old_key) = !connection.call("GET", "#{old_key}:moved").nil?
      end
    end
  end
end
