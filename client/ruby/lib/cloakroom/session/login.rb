# frozen_string_literal: true

module Cloakroom
  module Session
    # A login that is not stored yet. LoginWriter stores it.
    #   proof      what authenticates the user:
    #                :credential  the request has checked one, such as a password
    #                :reauth      the session, and a further credential that the request has checked
    #                :session     only the session
    #                :cookie      a remember cookie
    #                :switch      nothing: the owner begins or ends an impersonation, which Storage#switch_user stores
    #   began      when the check began, as an AuthAge.now or a Time. The server refuses the login if the user was
    #              logged out everywhere since, by the rule "a revocation refuses earlier logins"
    #   limited    whether the session limit applies; false if the login replaces another session of the user
    #   written    the keys that the request has assigned, even if their values did not change
    #   data       session data that name the user, for her Label
    #   acting_as  the customer whom the user impersonates from now on, or nil
    Login = Struct.new(:user, :proof, :began, :limited, :written, :data, :acting_as, keyword_init: true) do
      def switch? = proof == :switch

      # Whether the request has checked no credential. An automatic login never joins a duplicate login.
      def automatic? = %i[session cookie].include?(proof)

      # Whether the login is still justified although the id of the request's +record+ is no longer valid.
      def valid_without?(record)
        case proof
        when :credential, :cookie then true
        when :reauth then record.device_exists?
        when :session then false
        end
      end
    end
  end
end
