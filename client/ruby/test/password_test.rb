# frozen_string_literal: true

require_relative "devise_steps"

# Tests what the store learns from Devise's password checks.
class PasswordTest < Minitest::Test
  include DeviseSteps

  PASSWORD = "for tests"
  ACCOUNT_FORM = proc { current_user.valid_password?(PASSWORD) && bypass_sign_in(current_user) && session[:notice] = 1 }

  # Returns a step with which another service logs the user out everywhere, well after the request has begun.
  def revocation
    lambda do
      @client.call("BLPOP", "nothing", 0.05)
      @client.call("SESSION.REVOKE", "site", @user.id, "ALL")
    end
  end

  def log_in_by_password(browser, before: -> {}, after: -> {})
    form = { email: @user.email, password: PASSWORD }
    browser.run do
      request.params[:user] = form
      allow_params_authentication!
      before.call
      warden.authenticate!(:database_authenticatable, scope: :user).then { after.call }
    end
    browser
  end

  def test_password_strategy_restarts_the_age_before_it_reads_the_hash
    assert_predicate log_in_by_password(device, before: revocation), :in?
    assert_raises(Cloakroom::Session::NoSession) { log_in_by_password(device, after: revocation) }
  end

  def test_password_strategy_does_not_restart_the_age_after_an_earlier_check
    earlier = -> { @user.valid_password?(PASSWORD) && revocation.call }
    assert_raises(Cloakroom::Session::NoSession) { log_in_by_password(device, before: earlier) }
  end

  def test_password_reset_restarts_the_age
    form = { reset_password_token: @user.send(:set_reset_password_token), password: "a new one" }
    revoke = revocation
    (phone = device).run { revoke.call && sign_in(User.reset_password_by_token(form)).nil? }
    assert_predicate phone, :in?
  end

  def test_password_change_restarts_the_age_unless_the_password_stays
    change = lambda do |password, revoke = revocation|
      @laptop.run do
        current_user && revoke.call
        current_user.update_with_password(current_password: PASSWORD, password: password)
        bypass_sign_in(current_user).then { session[:notice] = password }
      end
    end
    assert_equal [PASSWORD, true], [change.call(PASSWORD), @laptop.in?]
    assert_raises(Cloakroom::Session::NoSession) { change.call("") }
  end

  def test_account_form_that_checks_the_password_can_be_sent_twice
    first = @laptop.copy("sid", "remember_user_token")
    @laptop.run { current_user && Thread.new { first.run(&ACCOUNT_FORM) }.value && instance_exec(&ACCOUNT_FORM) }
    assert_equal([[true, true]] * 2, [first, @laptop].map { |each| [each.copy("sid").in?, handles.one?] })
    assert_predicate first.restart, :in?
  end

  def test_password_change_ends_a_device_that_a_thief_has_resumed_meanwhile
    thief = @laptop.copy("remember_user_token")
    @laptop.run do |cloakroom|
      current_user && Thread.new { thief.in? }.value
      current_user.update_with_password(current_password: PASSWORD, password: "a new one")
      cloakroom.end_other_devices && bypass_sign_in(current_user)
    end
    assert_equal [true, false, 1], [@laptop.in?, thief.in?, handles.size]
  end
end
