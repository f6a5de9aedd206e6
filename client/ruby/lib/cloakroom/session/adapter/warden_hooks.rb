# frozen_string_literal: true

# Warden's event +:authentication+ is a strategy's success, or a +set_user+ that passes this event. It is no switch.
Warden::Manager.prepend_after_authentication do |_, warden, options|
  logins = warden.env[Cloakroom::Session::RequestState::KEY]&.logins
  logins.impersonation.record_authentication("warden.user.#{options[:scope]}.key") if logins&.impersonation?
end
