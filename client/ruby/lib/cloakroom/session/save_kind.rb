# frozen_string_literal: true

module Cloakroom
  module Session
    # What a save sends to the server. Core decides this before it sends the session.
    module SaveKind
      NOTHING = :nothing                 # There is nothing to store, or it has to wait for the commit.
      CREATE = :create                   # Stores a new anonymous session.
      MERGE = :merge                     # Sends the keys that the request has changed.
      EXTEND = :extend                   # Merges, and extends the session because its cookie or metadata are due.
      CHANGE_LIFETIME = :change_lifetime # Merges, and stores the lifetime that the application has chosen.
      RENEW = :renew                     # Replaces the id, and keeps the user.
      LOG_IN = :log_in                   # Stores a login under a new id.
    end
  end
end
