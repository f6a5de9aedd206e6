# frozen_string_literal: true

require_relative "devise_steps"

# Tests passive requests with Devise's timeouts and remember cookies.
class DevisePassiveTest < Minitest::Test
  include DeviseSteps

  def test_polling_does_not_restart_devises_timeout
    @client.call("SESSION.POLICY", "site", "SET", "idle", "1d")
    phone = device.log_in(@user, remember: false)
    [10, 20].each { |minutes| assert_in_delta (30 - minutes) * 60, later(minutes) { poll(phone) }, 60 }
    refute later(31) { phone.in? }
  end

  def test_ends_in_ignores_devises_timeout_for_a_remembered_browser
    @client.call("SESSION.POLICY", "site", "SET", "idle", "1d")
    assert_operator poll(device.log_in(@user)), :>, 3600
  end

  def test_passive_request_neither_uses_nor_deletes_a_remember_cookie
    [false, true].each do |has_ended|
      @client.end_all_devices(@user.id) if has_ended
      @laptop.restart.run { |cloakroom| cloakroom.passive! || authenticate_user! }
      assert_equal [302, nil], [@laptop.response.status, @laptop.response.headers["Set-Cookie"].presence]
      assert_equal !has_ended, @laptop.in?
    end
  end

  def test_what_devise_writes_in_a_passive_request_causes_no_warning
    browsers = [@laptop, device.log_in(@user).restart, remembered_elsewhere.log_in(@admin, remember: false)]
    @laptop.request.env["cloakroom.request_state"].instance_variable_get(:@config).stub(:warn_once, ->(*) { flunk }) do
      browsers.each { |browser| assert later(10) { poll(browser) } }
      assert_nil(device.run { |cloakroom| cloakroom.passive! || authenticate_user! })
    end
  end

  def test_cookie_that_a_passive_request_issues_is_linked
    phone = device.log_in(@user, remember: false)
    phone.run { |cloakroom| cloakroom.passive! || Devise::Hooks::Proxy.new(warden).remember_me(current_user) }
    assert_equal [true, 2], [phone.restart.in?, handles.size]
  end
end
