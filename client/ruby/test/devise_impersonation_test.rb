# frozen_string_literal: true

require_relative "devise_steps"

# What holds for every way to impersonate with Devise. The user of @laptop is the employee, and is remembered.
module DeviseImpersonationCases
  include DeviseSteps

  COOKIE = "remember_user_token"

  def setup
    super
    @customer = User.create!(email: "customer.#{name}@example.org", password: "for tests")
  end

  def who(browser = @laptop) = browser.run { current_user&.id }

  def acting_as(user = @user.id) = @client.devices(user).map(&:acting_as)

  def test_employees_log_out_everywhere_leaves_no_way_back
    enter
    assert_equal [@customer.id, [@customer.id.to_s], []], [who, acting_as, acting_as(@customer.id)]
    device.log_in(@user).run { |cloakroom| current_user && cloakroom.end_all_devices }
    assert_nil who
    leave
    assert_nil who
  end

  def test_employee_keeps_his_device_and_his_cookie
    before = [handles, @laptop.cookies[COOKIE]]
    enter
    assert_equal before, [handles, @laptop.cookies[COOKIE]]
    leave
    assert_equal [before, @user.id, [nil]], [[handles, @laptop.cookies[COOKIE]], who, acting_as]
    assert_equal [@user.id, before.first], [who(@laptop.restart), handles]
  end

  def test_cookie_logs_the_employee_in_as_himself
    enter
    assert_equal [@user.id, [nil]], [who(@laptop.restart), acting_as]
    assert_empty @laptop.run { session.to_hash }.keys.grep(/imperson|masquerade/)
  end

  def test_employee_can_enter_in_the_request_that_his_cookie_logs_in
    enter(@laptop.restart)
    assert_equal [@customer.id, [@customer.id.to_s]], [who, acting_as]
  end

  def test_customer_keeps_her_remembered_device_at_the_session_limit
    cap(1)
    phone = device.log_in(@customer)
    enter && leave && enter
    @laptop.run { sign_out }
    assert_equal [@customer.id, nil, []], [who(phone.restart), who, handles]
  end

  def test_nobody_gains_a_cookie_if_the_site_remembers_every_login
    tablet = device.log_in(@user, remember: false)
    @customer.remember_me = true
    [@laptop, tablet].each { |browser| enter(browser) }
    assert_equal [@user.id, nil], [who(@laptop.restart), who(tablet.restart)]
  end

  def test_logout_of_the_scope_ends_his_device_and_his_cookie
    copy = @laptop.copy(COOKIE)
    enter
    assert_nil(@laptop.run { sign_out(:user) && current_user })
    leave
    assert_equal [nil, nil, [], ""], [who, who(copy), handles, @laptop.cookies[COOKIE]]
  end

  def test_logout_holds_if_the_request_raises
    enter
    assert_raises(IOError) { @laptop.run { sign_out(:user) && raise(IOError) } }
    assert_equal [nil, []], [who, handles]
  end

  def test_his_password_change_ends_it
    @client.call("SESSION.POLICY", "site", "SET", "history", 60)
    enter
    @user.update!(password: "a new one")
    leave
    assert_equal [nil, ["password changed"]], [who, @client.ended_devices(@user.id).map(&:detail)]
  end

  def test_her_password_change_elsewhere_costs_him_no_remembered_device
    @client.call("SESSION.POLICY", "site", "SET", "history", 60)
    before = handles
    tablet = device.log_in(@user, remember: false)
    [@laptop, tablet].each { |browser| enter(browser) }
    @customer.update!(password: "a new one")
    assert_equal [@user.id, nil, before, [nil]], [who, who(tablet), handles, acting_as]
    assert_equal [@user.id, before], [who(@laptop.restart), handles]
    assert_equal ["password of the impersonated user changed"], @client.ended_devices(@user.id).map(&:detail)
  end

  def test_remembered_employee_does_not_time_out
    enter && who
    assert_equal [@customer.id, @user.id], later(31) { [who, who(@laptop.restart)] }
  end

  def test_employees_timeout_applies_on_her_pages
    Admin.stub(:timeout_in, 5.minutes) do
      enter(browser = device.log_in(@admin, remember: false), :admin)
      [0, 4, 8].each { |minutes| assert_equal @customer.id, later(minutes) { who(browser) } }
      assert_in_delta 120, later(11) { poll(browser) }, 50
      later(14) { who(browser) }
      assert_equal [nil, []], [who(browser), acting_as("admin:#{@admin.id}")]
    end
  end

  def test_her_password_change_on_her_pages_is_no_login
    enter
    @laptop.run do |cloakroom|
      current_user.update_with_password(current_password: "for tests", password: "a new one")
      cloakroom.end_other_devices && bypass_sign_in(current_user)
    end
    assert_equal [@customer.id, [@customer.id.to_s], []], [who, acting_as, acting_as(@customer.id)]
    assert_equal @user.id, who(@laptop.restart)
  end

  def test_employee_of_another_scope_owns_the_session
    admin = "admin:#{@admin.id}"
    enter(browser = device.log_in(@admin), :admin)
    assert_equal [@customer.id.to_s], acting_as(admin)
    assert_equal [0, @customer.id], [@client.end_all_devices(@customer.id), who(browser)]
    leave(browser, Admin)
    assert_equal [nil, [nil]], [who(browser), acting_as(admin)]
    assert(browser.restart.run { admin_signed_in? })
  end

  def test_block_reaches_an_employee_who_has_logged_in_second
    @admin = Admin.create!(email: "second.#{name}@example.org", password: "for tests") if @admin.id == @user.id
    enter(@laptop.log_in(@admin), :admin)
    assert_equal @customer.id, who
    @client.call("SESSION.BLOCK", "site", "admin:#{@admin.id}")
    refute(@laptop.run { signed_in? })
  end
end

# A site's own code, with the option impersonator.
class OwnImpersonationTest < Minitest::Test
  include DeviseImpersonationCases

  def setup
    super
    @users = @laptop.request.env["cloakroom"].client.users
    use_option(:impersonated_by)
  end

  def teardown = use_option(nil) && super

  def use_option(key)
    @users.instance_variable_set(:@impersonation_keys, Cloakroom::Session::ImpersonationKeys.new(key, @users))
  end

  def enter(browser = @laptop, scope = :user, customer = @customer)
    browser.run { (session[:impersonated_by] = warden.authenticate!(scope: scope).id) && sign_in(customer) }
  end

  def leave(browser = @laptop, model = User)
    browser.run do
      sign_out(:user) if model != User
      session[:impersonated_by] && sign_in(model.find(session.delete(:impersonated_by)))
    end
  end

  def second = @second ||= User.create!(email: "second.#{name}@example.org", password: "for tests")

  def marker = :impersonated_by

  # Enters, and runs the block with the second customer in a request that finds the key already set.
  def go_on(&block)
    enter
    key = marker
    customer = second
    @laptop.run { (session[key] ||= current_user.id) && instance_exec(customer, &block) }
  end

  def test_switch_that_keeps_the_key_stays_the_employees
    go_on { |customer| sign_in(customer) }
    assert_equal [second.id, [second.id.to_s], []], [who, acting_as, acting_as(second.id)]
    leave
    assert_equal [@user.id, [nil]], [who, acting_as]
  end

  def test_block_ends_a_switch_that_keeps_the_key
    go_on { |customer| sign_out(:user) && bypass_sign_in(customer) }
    assert_equal second.id, who
    @client.call("SESSION.BLOCK", "site", @user.id)
    assert_equal [nil, nil], [who, who(@laptop.restart)]
  end

  def assert_own_login
    leave
    assert_equal [second.id, [], [nil]], [who, acting_as, acting_as(second.id)]
  end

  def test_password_check_is_no_switch
    go_on { |customer| customer.valid_password?("for tests") && sign_in(customer) }
    assert_own_login
  end

  def test_wardens_authentication_event_is_no_switch
    go_on { |customer| sign_in(customer, event: :authentication) }
    assert_own_login
  end

  def test_login_that_never_asks_for_the_employee_is_no_switch
    customer = enter && second
    @laptop.run { sign_in(customer) }
    assert_own_login
  end

  def test_key_that_is_assigned_before_the_customers_logout_stays
    enter(@laptop, :user, User.create!(email: "first.#{name}@example.org", password: "for tests"))
    customer = @customer
    @laptop.run { (session[:impersonated_by] = current_user.id) && sign_out(:user) && sign_in(customer) }
    assert_equal [customer.id, [customer.id.to_s]], [who, acting_as]
  end
end

# A site's own code that logs the employee out of all scopes before it writes the key.
class LogoutFirstImpersonationTest < OwnImpersonationTest
  def enter(browser = @laptop, scope = :user, customer = @customer)
    browser.run do
      employee = warden.authenticate!(scope: scope)
      sign_out
      sign_in(customer)
      session[:impersonated_by] = employee.id
    end
  end
end

# A site's own code that keeps a signed token in a nested key, and writes it after the login.
class SignedImpersonationTest < OwnImpersonationTest
  VERIFIER = ActiveSupport::MessageVerifier.new("only for tests")

  def setup
    super
    use_option({ key: %i[support token], id: VERIFIER.method(:verify) })
  end

  def enter(browser = @laptop, scope = :user, customer = @customer)
    browser.run do
      employee = warden.authenticate!(scope: scope)
      sign_in(customer)
      (session[:support] ||= {})[:token] = VERIFIER.generate(employee.id)
    end
  end

  def leave(browser = @laptop, model = User)
    browser.run do
      sign_out(:user) if model != User
      session[:support]&.delete(:token)&.then { |token| sign_in(model.find(VERIFIER.verify(token))) }
    end
  end

  def marker = :support

  # With a function, Devise's sign_in after a logout is a switch even if the request never reads the key.
  def test_next_customer_needs_no_new_token
    customer = enter && second
    @laptop.run { current_user && sign_out(:user) && sign_in(customer) }
    assert_equal [second.id, [second.id.to_s], []], [who, acting_as, acting_as(second.id)]
    assert_equal @user.id, who(@laptop.restart)
  end

  def test_password_login_after_a_logout_removes_the_token
    go_on { |customer| sign_out(:user) && customer.valid_password?("for tests") && sign_in(customer) }
    assert_own_login
  end
end

# devise_masquerade with its default settings, which needs no option.
class MasqueradeTest < Minitest::Test
  include DeviseImpersonationCases

  def setup
    super
    DeviseMasquerade.storage, DeviseMasquerade.bypass = settings
  end

  def settings = [:session, false]

  def enter(browser = @laptop, scope = :user, customer = @customer) = browser.run { begin_masquerade(customer, scope) }

  def leave(browser = @laptop, _model = User) = browser.run { end_masquerade }

  def test_logout_leaves_no_time_that_would_end_his_next_login
    admin = @admin
    enter(browser = device.log_in(admin, remember: false), :admin)
    browser.run { current_user && session[:cart] = 1 }
    browser.run { sign_out(:user) }
    assert(later(31) { browser.run { sign_in(admin) && admin_signed_in? } })
  end

  def test_filter_that_writes_no_marker_impersonates_only_with_an_employee
    customer = @customer
    [@laptop, device].each { |browser| browser.run { masquerade_sign_in(customer) } }
    assert_equal [customer.id, [customer.id.to_s], [nil]], [who, acting_as, acting_as(customer.id)]
  end
end

# devise_masquerade with the employee in the cache.
class CachedMasqueradeTest < MasqueradeTest
  def settings = [:cache, false]
end

# devise_masquerade without Warden's callbacks.
class BypassingMasqueradeTest < MasqueradeTest
  def settings = [:session, true]
end
