# frozen_string_literal: true

module Cloakroom
  module Session
    # What a request has checked to authenticate its users, and since when. "Log out everywhere" refuses a login whose
    # check began before it.
    class Credentials
      NONE = [].freeze
      private_constant :NONE

      # The users whose password the request has checked or set.
      attr_reader :passwords

      def initialize
        @began = AuthAge.now
        @passwords = @revoked = NONE
      end

      # Restarts the request's age for all users.
      def begin_login
        @began = AuthAge.now
        @restarts = nil
        @revoked = NONE
        @announced = true
      end

      # Whether the application has said that a login follows.
      def announced? = @announced

      # Notes a correct password. +began+ is a time at which it was certainly the current one.
      def password(users, began = nil)
        @passwords |= users
        @restarts = @restarts.to_h.merge(users.to_h { |user| [user, began] }) if began
      end

      # Notes the request's own "log out everywhere", which must not refuse its login.
      def revoked(user) = @revoked |= [user]

      def revoked?(user) = @revoked.include?(user)

      # The time for Login#began, or nil if no revocation applies. +cookie_time+ is the issue of a "remember me" cookie.
      def began(user, cookie_time = nil) = (cookie_time || @restarts&.[](user) || @began unless revoked?(user))
    end
  end
end
