# frozen_string_literal: true

module Cloakroom
  module Session
    # The option +label+, which gives a login a text by which operators find its user.
    class Label
      def initialize(rule, users)
        unless rule.nil? || rule.respond_to?(:call) || (rule in String | Symbol)
          raise ArgumentError, "label must be the name of an attribute or a lambda, not #{rule.inspect}"
        end

        @rule = rule
        @users = users
      end

      # Returns the label of +user+, whom the session's +data+ name, or nil. An error does not fail the login. Its
      # message is not logged, because it may quote the user's record.
      def of(user, data, browser)
        return unless @rule

        text = Meta.short_text(@rule.respond_to?(:call) ? @rule.call(user) : attribute(user, data, browser))
        text unless text.empty?
      rescue StandardError => e
        browser.warn("a login has no label, because the option label raises #{e.class} at #{e.backtrace&.first}")
        nil
      end

      private

      # An attribute of Warden's user. Without Warden, the session itself must have the label.
      def attribute(user, data, browser)
        stored = @users.warden_user(data, user)
        return data[@rule.to_s] unless stored

        record = stored.fetch(browser.request)
        record.is_a?(Hash) ? record.transform_keys(&:to_s)[@rule.to_s] : record&.public_send(@rule)
      end
    end
  end
end
