# frozen_string_literal: true

require_relative "devise_steps"

# Tests a socket that Devise's "remember me" cookie alone has authenticated. tests/stores has the other cases.
class CableTest < Minitest::Test
  # A stub for the methods that Action Cable calls when it opens a connection.
  Base = Struct.new(:env, :reasons) do
    def handle_open = env["warden"].authenticate(scope: :user) && send_welcome_message

    def send_welcome_message = reasons << "welcome"

    def close(reason:, **) = reasons << reason

    def websocket = self

    def alive? = true
  end

  Connection = Class.new(Base) { include Cloakroom::Session::Cable }

  def test_action_cable_closes_when_a_remembered_device_is_logged_out
    user = User.create!(email: "cable@example.org", password: "for tests")
    browser = DeviseSteps::Device.new(Rails.application).log_in(user).restart
    reasons = Queue.new
    browser.run("HTTP_UPGRADE" => "websocket") { Connection.new(request.env, reasons).send(:handle_open).nil? }
    browser.run { |cloakroom| cloakroom.client.end_all_devices(user.id) }
    Timeout.timeout(30) { assert_equal %w[welcome ended], [reasons.pop, reasons.pop] }
  end
end
