# frozen_string_literal: true

require_relative "devise_steps"

# Tests labels and the history's details with Devise.
class DeviseHistoryTest < Minitest::Test
  include DeviseSteps

  def setup
    super
    @client.call("SESSION.POLICY", "site", "SET", "history", 60)
  end

  def details = @client.ended_devices(@user.id).map(&:detail)

  def test_label_is_an_attribute_of_the_user_also_after_a_login_by_cookie
    label = Cloakroom::Session::Label.new(:email, Cloakroom::Session::Users.new(nil))
    with_option(:label, label) { [device.log_in(@user), remembered_elsewhere, @laptop.restart].each(&:in?) }
    assert_equal([@user.email] * 3, @client.devices(@user.id).map { |each| each.meta["user_label"] })
  end

  def test_history_tells_a_password_change_from_a_logout
    device.log_in(@user, remember: false).run { sign_out(:user) && current_user }
    advance(1)
    @user.update!(password: "a new one")
    assert_equal [false, ["password changed", nil]], [@laptop.in?, details]
  end

  def test_revocation_after_a_password_change_says_so
    device.log_in(@user)
    @laptop.run do |cloakroom|
      current_user.update_with_password(current_password: "for tests", password: "a new one")
      cloakroom.end_other_devices
    end
    assert_equal ["password changed"], details
  end
end
