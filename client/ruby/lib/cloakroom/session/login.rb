# frozen_string_literal: true

module Cloakroom
  module Session
    # A login that is not stored yet.
    #   proof    what authenticates the user:
    #              :credential  the request has checked one, such as a password
    #              :reauth      the session, and a further credential that the request has checked
    #              :session     only the session
    #              :cookie      a "remember me" cookie
    #   began    when the check began, as an AuthAge.now or a Time; a later "log out everywhere" refuses the login
    #   capped   whether the session limit applies; false if the login replaces another session of the user
    #   written  the keys that the request has assigned, even if their values did not change
    Login = Struct.new(:user, :proof, :began, :capped, :written, keyword_init: true) do
      # Whether the request has checked a credential itself. Only such a login can be or have a twin.
      def checked? = %i[credential reauth].include?(proof)

      # Whether the login holds although the id of the request's +record+ is no longer valid.
      def outlives?(record) = proof == :reauth ? record.device? : proof != :session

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
