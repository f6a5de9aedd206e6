# frozen_string_literal: true

module Cloakroom
  module Session
    # Tells when Devise's module +timeoutable+ will log a user out.
    module DeviseTimeouts
      # Returns the seconds that are left to each scope of the session's +data+ that can time out.
      def self.seconds_left(request, data)
        return [] if request.get_header("devise.skip_timeoutable")

        ::Devise.mappings.values.select(&:timeoutable?).filter_map do |mapping|
          key = "warden.user.#{mapping.name}.key"
          last_request = data.dig("warden.user.#{mapping.name}.session", "last_request_at")
          record = WardenUser.new(key, data[key]).fetch(request) if last_request
          of_record(request, record, last_request) if record&.timeout_in
        end
      end

      # A user with a valid remember cookie does not time out. Old versions of Devise have stored the time as text.
      def self.of_record(request, record, last_request)
        return if ::Devise::Hooks::Proxy.new(request.get_header("warden")).remember_me_is_active?(record)

        last_request = Time.parse(last_request) if last_request.is_a?(String)
        last_request.to_f + record.timeout_in.to_f - Time.now.to_f
      end
      private_class_method :of_record
    end
  end
end
