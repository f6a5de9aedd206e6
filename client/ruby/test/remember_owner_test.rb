# frozen_string_literal: true

require_relative "devise_steps"

# Tests that the store keeps whom Devise keeps, for as long, and that it keeps no device or copy beyond that.
class RememberOwnerTest < Minitest::Test
  include DeviseSteps

  COOKIE = "remember_user_token"
  END_OTHERS = proc { |cloakroom| current_user && cloakroom.end_other_devices }

  def expiry(browser)
    lines = Array(browser.response.headers["Set-Cookie"]).join("\n")
    Time.parse(lines[/#{COOKIE}=.*?expires=([^;]*)/, 1])
  end

  def without_memory
    @client.call("CONFIG", "SET", "maxmemory", 1)
    yield
  ensure
    @client.call("CONFIG", "SET", "maxmemory", 0)
  end

  def lasting_a_day
    User.define_method(:remember_expires_at) { 1.day.from_now.to_datetime }
    yield
  ensure
    User.remove_method(:remember_expires_at)
  end

  def test_rejected_cookie_ends_a_timed_out_device_but_no_running_session
    advance(3600)
    running = device.log_in(@user)
    @user.update!(remember_created_at: nil)
    assert_equal [false, false, 1, true], [@laptop.in?, running.copy(COOKIE).in?, handles.size, running.in?]
  end

  def test_device_stays_while_the_cookie_of_another_scope_is_valid
    phone = device.log_in(@user).log_in(@admin)
    @laptop.log_in(@admin)
    advance(3600)
    @admin.update!(password: "a new one")
    assert_equal [false, true], [@laptop.run { admin_signed_in? }, @laptop.restart.in?]
    @user.update!(password: "a new one")
    assert_equal [[], false], [handles, phone.in?]
  end

  def test_cookie_that_the_application_deletes_ends_its_copies
    copy = @laptop.copy(COOKIE)
    @laptop.run { cookies.delete(COOKIE).nil? }
    assert_equal [false, true], [copy.in?, @laptop.in?]
  end

  def test_database_outage_is_no_rejection
    advance(3600)
    User.stub(:serialize_from_cookie, ->(*) { raise IOError }) { assert_raises(IOError) { @laptop.in? } }
    assert_predicate @laptop, :in?
  end

  def test_rejected_cookie_fails_no_request_without_the_right_to_end_it
    @user.update!(remember_created_at: nil)
    refusing_secrets("NOPERM no") { assert_equal false, @laptop.copy(COOKIE).in? }
  end

  def test_logout_by_the_cookie_alone_needs_no_memory
    [->(it) { it.delete "/users/sign_out" }, ->(it) { it.run { sign_out(current_user) } }].each do |log_out|
      copy = @laptop.log_in(@user).copy(COOKIE)
      advance(3600)
      without_memory { log_out.call(@laptop) }
      assert_equal [[], false], [handles, copy.in?]
    end
  end

  def test_logout_that_needs_a_user_needs_no_memory
    copy = @laptop.copy(COOKIE)
    advance(3600)
    without_memory { @laptop.run { authenticate_user! && sign_out && flash[:notice] = "bye" } }
    assert_equal [[], false, false], [handles, @laptop.in?, copy.in?]
  end

  def test_login_without_memory_leaves_the_visitors_data
    visitor = device.tap { |browser| browser.run { session[:cart] = 1 } }
    visitor.cookies[COOKIE] = @laptop.cookies[COOKIE]
    without_memory { assert_predicate visitor, :in? }
    assert_equal([true, 1], visitor.run { [user_signed_in?, session[:cart]] })
  end

  def test_cookies_wait_while_memory_is_full
    browsers = [@laptop.log_in(@admin).restart, remembered_elsewhere]
    without_memory { assert_equal([true, false], browsers.map { |each| each.run { signed_in? || admin_signed_in? } }) }
    assert_equal [true, true, true], [*browsers.map(&:in?), @laptop.run { admin_signed_in? }]
  end

  def test_older_cookie_waits_at_the_session_limit
    cap(1, "reject")
    older = remembered_elsewhere
    User.stub(:extend_remember_period, true) do
      assert_equal([nil, nil, 1], older.run { [current_user, current_user, session[:cart] = 1] })
    end
    advance(3600)
    assert_predicate older, :in?
  end

  def test_tabs_share_the_session_of_an_older_cookie_but_computers_do_not
    first = remembered_elsewhere
    tab, computer = Array.new(2) { first.copy(COOKIE) }
    first.run { session[:cart] = current_user && 1 }
    cart = proc { current_user && [session[:cart]] }
    assert_equal [[1], [nil]], [tab.run(&cart), computer.run("HTTP_USER_AGENT" => "another", &cart)]
    assert_equal [[1], 3], [first.run(&cart), handles.size]
  end

  def test_tabs_with_an_older_cookie_fit_under_the_session_limit
    cap(2, "reject")
    first = remembered_elsewhere
    tab = first.copy(COOKIE)
    assert_equal [true, 2], [first.run { current_user && Thread.new { tab.in? }.value }, handles.size]
    assert_equal [true, true], [first.restart.in?, tab.restart.in?]
  end

  def test_failed_request_with_an_older_cookie_leaves_no_device
    older = remembered_elsewhere
    assert_raises(IOError) { older.run { current_user && raise(IOError) } }
    assert_equal [1, true], [handles.size, older.in?]
  end

  def test_duplicate_login_without_the_box_leaves_the_cookie_of_the_first
    first = device.tap { |browser| browser.run { session[:cart] = 1 } }
    second = first.copy("sid")
    first.log_in(@user)
    second.log_in(@user, remember: false)
    assert_predicate first.restart, :in?
  end

  def test_login_after_a_reset_keeps_the_browser_remembered
    copy = @laptop.copy(COOKIE)
    user = User.find(@user.id)
    @laptop.restart.run { reset_session.then { sign_in(user) } }
    assert_equal [false, true, 1], [copy.in?, @laptop.restart.in?, handles.size]
  end

  def test_cookie_keeps_the_expiry_that_the_model_has_chosen
    older = remembered_elsewhere
    lasting_a_day do
      @laptop.restart.log_in(@user)
      older.in?
    end
    assert_in_delta 1.day.from_now - 10, expiry(older), 3
    chosen = expiry(@laptop)
    assert_in_delta 1.day.from_now, chosen, 3
    @laptop.run(&END_OTHERS)
    assert_equal chosen, expiry(@laptop)
    assert_in_delta chosen, @client.devices(@user.id).first.deadline, 3
  end

  def test_ending_other_devices_ends_the_copies_of_all_scopes
    chosen = expiry(@laptop.log_in(@admin))
    copy = @laptop.copy(COOKIE, "remember_admin_token")
    @laptop.run(&END_OTHERS)
    assert_equal [chosen, false], [expiry(@laptop), copy.run { signed_in? }]
    assert_equal [true, true, 1], [@laptop.restart.run { admin_signed_in? }, @laptop.in?, handles.size]
  end

  def test_request_from_before_ending_other_devices_leaves_the_new_cookie
    late = @laptop.copy("sid", COOKIE)
    @laptop.run(&END_OTHERS)
    refute_predicate late, :in?
    assert_equal [nil, true], [late.response.headers["Set-Cookie"].to_s[COOKIE], @laptop.copy(COOKIE).in?]
  end

  def test_ending_other_devices_ends_a_copy_of_both_cookies
    %i[itself restart].each do |step|
      advance(11)
      copy = @laptop.copy("sid", COOKIE).send(step).tap(&:in?) # After a restart, the copy looks like a second tab.
      @laptop.send(step).run(&END_OTHERS)
      assert_equal [false, false, true], [copy.in?, copy.restart.in?, @laptop.in?]
      assert_equal [true, 1], [@laptop.restart.in?, handles.size]
    end
  end

  # Loses the reply to a call that has kept the session's id, because the server has refused a new one.
  def lose_reply_that_keeps_the_id
    store = @laptop.request.env["cloakroom"].client.connection
    real = store.method(:insist)
    picky = lambda do |*args, **options|
      args.first == "SESSION.ROTATE" ? raise(Redis::CommandError, "QUOTA no room") : real.call(*args, **options)
    end
    store.stub(:insist, picky) { @laptop.copy("sid", COOKIE).run(&END_OTHERS) }
  end

  def test_running_session_gets_the_cookie_of_a_lost_reply
    copy = @laptop.copy(COOKIE)
    lose_reply_that_keeps_the_id
    assert_equal [false, true], [copy.in?, @laptop.in?]
    assert_equal [false, true, 1], [copy.in?, @laptop.restart.in?, handles.size]
  end

  def test_cookie_of_a_lost_reply_is_sent_for_10_seconds_only
    lose_reply_that_keeps_the_id
    Time.stub(:now, Time.now + 11) { assert_predicate @laptop, :in? }
    refute_predicate @laptop.restart, :in?
  end

  def test_ending_other_devices_ends_the_copies_at_full_memory
    %i[itself restart].each do |step|
      advance(11)
      copy = @laptop.copy(COOKIE)
      later(0) do # In each new second, Devise stores the time of the request, which needs memory.
        assert_predicate @laptop, :in?
        without_memory { assert_equal 0, @laptop.send(step).run(&END_OTHERS) }
      end
      assert_equal [false, true, true, 1], [copy.in?, @laptop.in?, @laptop.restart.in?, handles.size]
    end
  end

  def test_copies_end_even_if_full_memory_fails_the_page
    copy = @laptop.copy(COOKIE)
    page = proc { |cloakroom| session[:note] = current_user && cloakroom.end_other_devices }
    without_memory { assert_raises(Redis::CommandError) { @laptop.run(&page) } }
    assert_equal [false, true], [copy.in?, @laptop.in?]
  end

  def test_ending_other_devices_fits_a_full_quota_unless_the_secret_is_new
    advance(20) # The server stores when it has issued a secret, and a later time may take another byte.
    [[11, true], [0, false]].each do |age, stays_remembered|
      copy = @laptop.tap { _1.run(&END_OTHERS) }.copy(COOKIE)
      advance(age)
      @client.call("SESSION.POLICY", "site", "SET", "max-memory", 100)
      assert_equal 0, @laptop.run(&END_OTHERS)
      @client.call("SESSION.POLICY", "site", "SET", "max-memory", 0)
      assert_equal [false, true, stays_remembered], [copy.in?, @laptop.in?, @laptop.restart.in?]
    end
  end

  def test_late_tab_with_only_the_earlier_cookie_leaves_the_new_one
    user = @user
    [END_OTHERS, proc { sign_in(user) }].each do |step|
      tab = @laptop.restart.copy(COOKIE)
      @laptop.run(&step)
      refute_predicate tab, :in?
      assert_empty tab.response.headers["Set-Cookie"].to_s.scan(COOKIE)
    end
    assert_predicate @laptop.restart, :in?
  end

  def test_password_change_ends_the_copies_of_a_cookie_that_devise_keeps
    User.define_method(:rememberable_value) { "a remember token" }
    copy = @laptop.restart.log_in(@user).copy(COOKIE)
    @laptop.run { current_user.update!(password: "a new one") && bypass_sign_in(current_user) }
    assert_equal [false, true], [copy.in?, @laptop.restart.in?]
  ensure
    User.remove_method(:rememberable_value)
  end
end
