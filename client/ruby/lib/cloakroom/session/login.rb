# frozen_string_literal: true

module Cloakroom
  module Session
    # A login that is not stored yet. Core#login describes the members.
    Login = Struct.new(:user, :began, :fresh, :capped, :written) do
      # Stores a new session. PUT always applies the session limit, so an exempt login starts as an anonymous session.
      def create(blank, id, fields, terms)
        return promote(blank.create(Ids.generate(user), nil, {}), id, fields, terms) unless capped

        blank.create(id, user, fields, *terms.options_for_new_id(user), began: began)
      end

      # Logs the user in on an existing session, which gets a new id.
      def promote(record, id, fields, terms)
        options = [*(%w[MAX 0 EVICT] unless capped), *terms.options_for_new_id(user)]
        record.rotate(id, user, fields, "USER", user, *options, began: began)
      end
    end
  end
end
