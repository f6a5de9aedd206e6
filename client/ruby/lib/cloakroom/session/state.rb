# frozen_string_literal: true

module Cloakroom
  module Session
    # The states of a request's session. docs/frameworks/store-rules.md#states defines them for all packages.
    module State
      NEW = :new               # The session is not stored yet.
      ANONYMOUS = :anonymous
      LOGGED_IN = :logged_in
      SUPERSEDED = :superseded # Another request has renewed the id.
      ENDED = :ended           # Someone else has ended the session, or replaced its id without a grace period.
      UNKNOWN = :unknown       # The reply to a login or renewal was lost, so the new id is unconfirmed.

      # The state of a stored session under its current id.
      def self.of(user) = user ? LOGGED_IN : ANONYMOUS

      # Whether the id is or may be invalid. Sending it again could count as token reuse.
      def self.id_unusable?(state) = [ENDED, UNKNOWN].include?(state)
    end
  end
end
