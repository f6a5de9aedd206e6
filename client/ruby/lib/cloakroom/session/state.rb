# frozen_string_literal: true

module Cloakroom
  module Session
    # What a request knows about its session. All packages use these names, which docs/stores.md defines.
    module State
      NEW = :new               # not stored yet
      ANONYMOUS = :anonymous
      LOGGED_IN = :logged_in
      SUPERSEDED = :superseded # another request has renewed the id
      ENDED = :ended           # somebody else has ended it, or has replaced the id without a grace period
      UNKNOWN = :unknown       # the reply to a login or renewal was lost

      # The state of a stored session under its current id.
      def self.of(user) = user ? LOGGED_IN : ANONYMOUS

      # Whether the id is invalid or may be. Sending it again could count as token reuse.
      def self.lost?(state) = [ENDED, UNKNOWN].include?(state)
    end
  end
end
