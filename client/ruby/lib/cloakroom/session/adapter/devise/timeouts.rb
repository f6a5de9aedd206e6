# frozen_string_literal: true

module Cloakroom
  module Session
    # Tells when Devise's module +timeoutable+ will log a user out. It also applies the timeout of an employee who
    # impersonates, because Devise sees only his customer.
    module DeviseTimeouts
      LAST_REQUEST = "last_request_at"
      private_constant :LAST_REQUEST

      # Returns the seconds that are left to each user of the session's +data+ who can time out.
      def self.seconds_left(request, data)
        return [] if request.get_header("devise.skip_timeoutable")

        keys = ::Devise.mappings.values.select(&:timeoutable?).map { |mapping| "warden.user.#{mapping.name}.key" }
        users = keys.map { |key| WardenUser.new(key, data[key]) } << WardenUser.employee_in(data)
        users.compact.filter_map { |user| of_user(request, user, data) }
      end

      # Does for the employee what Devise does for the user of +scope+, whom Warden has just fetched.
      def self.check_employee(warden, scope)
        request = warden.request
        session = warden.raw_session
        employee = WardenUser.employee_in(session)
        return if employee.nil? || warden.env["devise.skip_timeoutable"]
        return unless ::Devise.mappings[employee.scope]&.timeoutable?

        time_out(warden, scope) if !warden.env["devise.skip_timeout"] && of_user(request, employee, session)&.<=(0)
        record_request(warden, employee, scope)
      end

      def self.time_out(warden, scope)
        ::Devise::Hooks::Proxy.new(warden).sign_out
        throw :warden, scope: scope, message: :timeout
      end

      # In a scope that he shares with the customer, Devise has yet to check her time, and then records the request.
      def self.record_request(warden, employee, scope)
        return if warden.env["devise.skip_trackable"] || employee.scope == scope

        (warden.raw_session[employee.data_key] ||= {})[LAST_REQUEST] = Time.now.to_i
      end

      # A user with a valid remember cookie does not time out. Old versions of Devise have stored the time as text.
      def self.of_user(request, user, data)
        last_request = data[user.data_key]&.[](LAST_REQUEST)
        record = user.fetch(request) if last_request
        return unless record.try(:timeout_in)
        return if ::Devise::Hooks::Proxy.new(request.get_header("warden")).remember_me_is_active?(record)

        last_request = Time.parse(last_request) if last_request.is_a?(String)
        last_request.to_f + record.timeout_in.to_f - Time.now.to_f
      end
      private_class_method :time_out, :record_request, :of_user
    end
  end
end
