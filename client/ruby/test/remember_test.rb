# frozen_string_literal: true

require_relative "devise_steps"

# Cases of RememberTest for cookies and accounts without secrets.
module WithoutSecretCases
  COOKIE = "remember_user_token"
  FORBIDDEN = "NOPERM no permission"

  def elements(browser) = browser.run { cookies.signed[COOKIE] }

  def linked_without_secret = refusing_secrets(FORBIDDEN) { device.log_in(@user) }

  def test_cookie_without_a_secret_gets_one_at_its_next_login
    [linked_without_secret, remembered_elsewhere].each do |browser|
      assert_predicate browser.restart, :in?
      before = handles.sort
      assert_equal [5, true, before], [elements(browser).size, browser.restart.in?, handles.sort]
    end
    assert_equal 3, handles.size
  end

  def test_cookie_without_a_secret_logs_in_at_the_time_of_its_issue
    remembered_elsewhere.in?
    newest = Cloakroom::Session::Client.pairs(@client.call("SESSION.READ", "site", @user.id, handles.first))
    assert_operator newest["auth_at"], :<, newest["created"] - 9000
  end

  def test_cookie_without_a_secret_is_one_device_for_several_tabs
    first = remembered_elsewhere
    tabs = [first, first.copy(COOKIE)].each(&:in?)
    assert_equal [2, [true, true]], [handles.size, tabs.map { |tab| tab.restart.in? }]
  end

  def test_cookie_without_a_secret_survives_its_own_end_other_devices
    phone = linked_without_secret
    2.times { phone.restart.run { |cloakroom| current_user && cloakroom.end_other_devices } }
    assert_equal [true, 1], [phone.restart.in?, handles.size]
  end

  def test_cookie_without_a_secret_can_log_its_device_out
    phone = linked_without_secret
    copy = phone.copy(COOKIE)
    phone.restart.run { reset_session.nil? }
    assert_equal [false, 1], [copy.in?, handles.size]
  end

  def test_cookies_without_a_secret_move_to_the_new_session_together
    phone = refusing_secrets(FORBIDDEN) { device.log_in(@user).log_in(@admin) }
    assert_equal [true, true], [phone.restart.run { admin_signed_in? }, phone.in?]
  end

  def test_account_without_secrets_still_ties_the_cookie
    refusing_secrets(FORBIDDEN) do
      phone = device.log_in(@user)
      advance(3600)
      assert_equal [true, true], [phone.restart.in?, @laptop.restart.in?]
      phone.run { |cloakroom| current_user && cloakroom.end_device(cloakroom.devices.find(&:current).handle) }
      assert_equal [false, 1], [phone.restart.in?, handles.size]
    end
  end

  def test_own_cookie_format_causes_a_warning
    User.define_singleton_method(:serialize_into_cookie) { |record| [*super(record), "more"] }
    assert_equal ["User has its own serialize_into_cookie"], Cloakroom::Session::DeviseHooks.customizations
    assert_predicate device.log_in(@user).restart, :in?
  ensure
    User.singleton_class.remove_method(:serialize_into_cookie)
  end
end

# Tests how Devise's "remember me" uses the server's secrets. The walks of tests/stores have overlapping requests.
class RememberTest < Minitest::Test
  include DeviseSteps
  include WithoutSecretCases

  def test_resuming_keeps_the_device_and_is_no_password_check
    before = handles
    @laptop.run { session[:factor] = true }
    advance(3600)
    assert_equal [true, nil, before], [@laptop.in?, @laptop.run { session[:factor] }, handles]
    reply = @client.call("SESSION.GET", @laptop.cookies["sid"], "MAXAUTHAGE", 86_400)
    assert_equal 1, Cloakroom::Session::Client.pairs(reply)["reauth"]
  end

  def with_a_new_key(&block)
    rotations = ActiveSupport::Messages::RotationConfiguration.new
    rotations.rotate(:signed, Site.key_generator.generate_key("signed cookie"))
    keys = { "action_dispatch.key_generator" => ActiveSupport::KeyGenerator.new("the new key", iterations: 1),
             "action_dispatch.cookies_rotations" => rotations }
    Rails.application.stub(:env_config, Rails.application.env_config.merge(keys), &block)
  end

  # Rails rewrites a cookie that it reads with a previous key, and drops its lifetime and HttpOnly.
  def test_page_leaves_a_cookie_with_a_previous_key_alone
    before = handles
    with_a_new_key do
      assert(@laptop.run { session[:cart] = user_signed_in? })
      refute_includes @laptop.response.headers["Set-Cookie"].to_s, COOKIE
      assert_equal [true, before], [@laptop.restart.in?, handles]
    end
  end

  def test_resuming_keeps_the_data_of_an_anonymous_session
    @laptop.restart.run { session[:cart] = 1 }
    anonymous = @laptop.copy("sid")
    assert_equal [true, 1, false], [@laptop.in?, @laptop.run { session[:cart] }, anonymous.in?]
  end

  def test_server_error_leaves_the_cookie_valid
    refusing_secrets("LOADING not yet") { assert_raises(Redis::CommandError) { @laptop.restart.in? } }
    assert_predicate @laptop, :in?
  end

  def test_logout_after_the_id_has_timed_out_ends_the_device
    [->(it) { it.delete "/users/sign_out" }, ->(it) { it.run { reset_session.nil? } },
     ->(it) { it.run { sign_out(:user) } }].each do |log_out|
      copy = @laptop.log_in(@user).copy(COOKIE)
      advance(3600)
      log_out.call(@laptop)
      assert_equal [[], false, false], [handles, copy.in?, @laptop.in?]
    end
  end

  def test_request_without_its_csrf_token_does_not_end_the_device
    advance(3600)
    strategy = ActionController::RequestForgeryProtection::ProtectionMethods::ResetSession
    @laptop.run { stub(:forgery_protection_strategy, strategy) { handle_unverified_request.nil? } }
    assert_predicate @laptop, :in?
  end

  def test_password_login_continues_the_device_and_ends_copies_of_its_cookie
    cap(1, "reject")
    [true, false].each do |remember|
      before = handles
      copy = @laptop.copy(COOKIE)
      @laptop.restart.log_in(@user, remember: remember)
      assert_equal [before, false, true], [handles, copy.in?, @laptop.restart.in?]
    end
  end

  def test_login_of_another_user_ends_the_remembered_device
    other = User.create!(email: "other@example.org", password: "for tests")
    [-> {}, -> { @laptop.restart }].each do |step|
      copy = @laptop.restart.log_in(@user).copy(COOKIE)
      step.call
      @laptop.log_in(other, remember: false)
      assert_equal [[], false, false], [handles, copy.in?, @laptop.restart.in?]
    end
  end

  def test_refused_login_leaves_no_remember_cookie
    cap(1, "reject")
    user = @user.tap { |each| each.remember_me = true }
    (phone = device).run do |cloakroom|
      sign_in(user) && cloakroom.save
    rescue Cloakroom::Session::SessionLimit
      nil
    end
    assert_nil phone.cookies[COOKIE].presence
  end

  def test_extend_remember_period_extends_the_same_secret
    copy = @laptop.copy(COOKIE)
    before = handles
    advance(10 * 86_400)
    User.stub(:extend_remember_period, true) { assert_predicate @laptop, :in? }
    advance(10 * 86_400)
    assert_equal [true, true, before], [@laptop.in?, copy.in?, handles]
  end

  def test_extend_remember_period_never_unties_the_cookie
    User.stub(:extend_remember_period, true) do
      @laptop.restart.run { request.session_options[:skip] = user_signed_in? }
    end
    @client.end_device(@user.id, handles.first)
    refute_predicate @laptop, :in?
  end

  def test_second_scope_resumes_the_device_of_the_first
    before = @laptop.log_in(@admin) && handles
    advance(3600)
    assert_equal [true, true, before], [@laptop.run { admin_signed_in? }, @laptop.in?, handles]
  end

  def test_second_scope_is_not_given_to_a_copy_of_the_session_cookie
    copy = @laptop.log_in(@admin).restart.tap(&:in?).copy("sid")
    assert_equal [true, false], [@laptop.run { admin_signed_in? }, copy.run { admin_signed_in? }]
  end

  def test_second_scope_becomes_a_new_device_if_only_it_is_remembered
    phone = device.log_in(@user, remember: false).log_in(@admin).restart
    tabs = [phone, phone.copy("remember_admin_token")]
    assert_equal([true, true], tabs.map { |tab| tab.run { admin_signed_in? } })
    assert_equal [false, 1, 1], [phone.in?, handles.size, @client.devices("admin:#{@admin.id}").size]
  end

  def test_logout_of_a_second_scope_ends_copies_of_its_cookie
    copy = @laptop.log_in(@admin).copy("remember_admin_token")
    Admin.stub(:expire_all_remember_me_on_sign_out, false) { @laptop.run { sign_out(:admin) } }
    assert_equal [false, true], [copy.run { admin_signed_in? }, @laptop.restart.in?]
  end
end
