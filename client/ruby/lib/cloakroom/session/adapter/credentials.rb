# frozen_string_literal: true

module Cloakroom
  module Session
    # What a request has checked to authenticate its users, and since when. By the rule "a revocation refuses earlier
    # logins", "log out everywhere" refuses a login whose check began before it, since that may have used the old
    # password.
    class Credentials
      NONE = [].freeze
      private_constant :NONE

      # The users whose password the request has checked or set.
      attr_reader :passwords

      # +began+ is the AuthAge.now of the request's start.
      def initialize(began)
        @began = began
        @passwords = NONE
        @own_revocations = NONE
      end

      # Restarts the request's age for all users.
      def begin_login
        @began = AuthAge.now
        @password_times = nil
        @own_revocations = NONE
        @login_announced = true
      end

      # Whether the application has called #begin_login.
      def login_announced? = @login_announced

      # Records a correct password. +began+ is an AuthAge.now at which it was certainly the current one.
      def record_password(users, began = nil)
        @passwords |= users
        return unless began

        @password_times ||= {}
        users.each { |user| @password_times[user] = began }
      end

      # Records that the request has given +users+ a new password.
      def record_new_password(users)
        record_password(users, AuthAge.now)
        @new_passwords = [*@new_passwords, *users]
      end

      def new_password?(user) = @new_passwords&.include?(user)

      # Records the request's own "log out everywhere", which must not refuse its login.
      def record_own_revocation(user)
        @own_revocations |= [user]
      end

      def own_revocation?(user) = @own_revocations.include?(user)

      def any_own_revocation? = @own_revocations.any?

      # The time for Login#began, or nil if no revocation applies. +cookie_time+ is when a remember cookie was issued.
      def began(user, cookie_time = nil)
        return if own_revocation?(user)

        cookie_time || @password_times&.[](user) || @began
      end
    end
  end
end
