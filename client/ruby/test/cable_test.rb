# frozen_string_literal: true

require_relative "devise_steps"

# Tests a socket that Devise's "remember me" cookie alone has authenticated. tests/stores has the other cases.
class CableTest < Minitest::Test
  # A stub of an Action Cable connection. As in Rails 8.2, it has no +websocket+, and +handle_open+ is public.
  Base = Struct.new(:env, :reasons) do
    def handle_open = env["warden"].authenticate(scope: :user) && send_welcome_message

    def send_welcome_message = reasons << "welcome"

    def close(reason:, **) = reasons << reason

    def handle_close = nil
  end

  Connection = Class.new(Base) { include Cloakroom::Session::Cable }

  def test_action_cable_closes_when_a_remembered_device_is_logged_out
    user = User.create!(email: "cable@example.org", password: "for tests")
    browser = DeviseSteps::Device.new(Rails.application).log_in(user).restart
    reasons = Queue.new
    browser.run("HTTP_UPGRADE" => "websocket") { Connection.new(request.env, reasons).handle_open.nil? }
    browser.run { |cloakroom| cloakroom.client.end_all_devices(user.id) }
    Timeout.timeout(30) { assert_equal %w[welcome ended], [reasons.pop, reasons.pop] }
  end

  def test_socket_that_has_closed_first_is_not_opened
    user = User.create!(email: "closed.cable@example.org", password: "for tests")
    reasons = []
    DeviseSteps::Device.new(Rails.application).log_in(user).run("HTTP_UPGRADE" => "websocket") do
      Connection.new(request.env, reasons).tap(&:handle_close).handle_open.nil?
    end
    assert_empty reasons
  end
end
