# frozen_string_literal: true

require_relative "devise_steps"

# Cases of DeviseTest that concern all of a user's sessions.
module DeviseUserCases
  def test_remember_me_cannot_bypass_a_block
    browsers = [@laptop, device.log_in(@user).restart, remembered_elsewhere]
    @client.call("SESSION.BLOCK", "site", @user.id)
    assert_equal([[false, nil]] * 3, browsers.map { |each| [each.in?, each.cookies["remember_user_token"].presence] })
  end

  def test_revokeall_and_flushdb_leave_no_remembered_device
    browsers = [@laptop.restart, remembered_elsewhere]
    @client.call("SESSION.REVOKEALL", "site")
    @client.call("FLUSHDB")
    assert_equal [false, false], browsers.map(&:in?)
  end

  def test_login_with_a_superseded_id_keeps_the_device_remembered
    old = @laptop.cookies["sid"]
    @laptop.run { request.session_options[:renew] = true }
    @laptop.restart.cookies["sid"] = old
    @laptop.run { request.session_options[:reauth] = true }
    assert_equal [1, true], [handles.size, @laptop.restart.in?]
  end

  def test_update_all_devices_keeps_devise_logins
    phone = device.log_in(@user)
    assert_equal(2, phone.run { |cloakroom| current_user && cloakroom.update_all_devices(set: { role: "guest" }) })
    [phone, @laptop].each { |each| assert_equal ["guest", true], [each.run { session[:role] }, each.restart.in?] }
  end
end

# Tests a full Rails application, mainly Devise's "remember me".
class DeviseTest < Minitest::Test
  include DeviseSteps
  include DeviseUserCases

  def test_remember_me_does_not_add_a_device
    cap(1, "reject")
    2.times { assert_predicate @laptop.restart, :in? }
    only, *others = @client.devices(@user.id)
    assert_equal [[], ["ip"]], [others, only.meta.keys]
    assert_in_delta User.remember_for.from_now, only.deadline, 60
    assert_nil @laptop.in? && @laptop.response.headers["set-cookie"].presence
  end

  def test_end_device_invalidates_only_its_own_remember_cookie
    handle, = handles
    phone = device.log_in(@user)
    @client.end_device(@user.id, handle)
    assert_equal [false, true], [@laptop.restart.in?, phone.restart.in?]
  end

  def test_ending_other_or_all_devices_invalidates_their_remember_cookies
    phone = device.log_in(@user)
    assert_equal(1, phone.run { request.env["cloakroom"].end_other_devices })
    assert_equal [false, true], [@laptop.in?, phone.restart.in?]
    refute(phone.run { |cloakroom| current_user && cloakroom.end_all_devices && signed_in?(:user) })
    refute_predicate phone, :in?
  end

  def test_session_limit_eviction_invalidates_the_remember_cookie
    cap(1)
    phone = device.log_in(@user)
    assert_equal [false, true], [@laptop.in?, phone.in?]
  end

  def test_login_after_end_all_does_not_revive_a_copied_remember_cookie
    (copy = device).cookies["remember_user_token"] = @laptop.cookies["remember_user_token"]
    @laptop.run { |cloakroom| current_user.then { |user| cloakroom.client.end_all_devices(user.id) && sign_in(user) } }
    assert_equal [false, true], [copy.in?, @laptop.in?]
  end

  def test_response_that_rewrites_a_remember_cookie_is_private
    phone = device.log_in(@user, remember: false)
    phone.cookies["remember_user_token"] = remembered_elsewhere.cookies["remember_user_token"]
    phone.run { expires_in(60, public: true).then { user_signed_in? } }
    assert_equal "max-age=60, private", phone.response.headers["Cache-Control"]
  end

  def test_remember_cookie_from_the_old_store_works_until_its_device_ends
    used, unused = Array.new(2) { remembered_elsewhere }
    before = handles
    assert_predicate used, :in?
    @client.end_device(@user.id, (handles - before).first)
    refute_predicate used, :in?
    @client.end_all_devices(@user.id)
    refute_predicate unused, :in?
  end

  def test_legacy_remember_cookie_ends_with_any_device_that_may_hold_it
    @client.call("SESSION.POLICY", "site", "SET", "history", 60)
    early, late = Array.new(2) { remembered_elsewhere }
    @client.end_device(@user.id, handles.first)
    assert_predicate early, :in?
    end_an_unlinked_device
    assert_equal [false, true], [late.in?, early.restart.in?]
    assert_equal ["revoked"], @client.ended_devices(@user.id).map(&:reason).uniq
  end

  def test_copy_of_an_older_cookie_ends_with_the_device_that_has_linked_it
    [false, true].each do |has_session|
      before = handles
      older, unused = Array.new(2) { remembered_elsewhere }
      owner = has_session ? device.log_in(@user, remember: false) : device
      owner.cookies["remember_user_token"] = older.cookies["remember_user_token"]
      assert_predicate owner, :in?
      @client.end_device(@user.id, (handles - before).first)
      assert_equal [false, false, true, true], [owner, older, unused, @laptop.restart].map(&:in?)
    end
  end

  # The details of all records, including those that +ended_devices+ leaves out.
  def history
    @client.call("SESSION.ENDED", "site", @user.id).map { |record| Cloakroom::Session::Client.pairs(record)["detail"] }
  end

  def test_history_tells_why_devise_has_logged_a_user_out
    idle = device.log_in(@user, remember: false)
    idle.run { user_session["last_request_at"] = 1 }
    refute_predicate idle, :in?
    assert_equal ["timed out in Devise"], history
  end

  def test_login_by_an_older_cookie_leaves_no_logout_in_the_history
    assert_predicate remembered_elsewhere, :in?
    assert_empty history
  end

  def test_older_cookie_is_deleted_after_a_revocation_or_a_block
    [-> { @client.end_all_devices(@user.id) }, -> { @client.call("SESSION.BLOCK", "site", @user.id) }].each do |ending|
      older = remembered_elsewhere
      ending.call
      assert_equal [false, ""], [older.in?, older.cookies["remember_user_token"]]
    end
  end

  def test_remember_cookie_moves_to_the_session_of_a_password_login
    @laptop.restart.log_in(@user, remember: false)
    assert_equal [1, true], [handles.size, @laptop.restart.in?]
    @client.end_device(@user.id, handles.first)
    refute_predicate @laptop.log_in(@user, remember: false).restart, :in?
  end

  def test_remember_cookies_of_all_scopes_end_with_the_device
    [-> { @client.end_device(@user.id, handles.first) },
     -> { @client.end_all_devices("admin:#{@admin.id}") }].each do |ending|
      @laptop.log_in(@user).log_in(@admin)
      ending.call
      refute(@laptop.run { signed_in? })
    end
  end

  def test_remember_me_works_separately_for_two_scopes
    @laptop.log_in(@admin).restart
    assert_equal [true, true], [@laptop.run { admin_signed_in? }, @laptop.in?]
    @laptop.run { sign_out(:admin) }
    assert_equal [true, false], [@laptop.restart.in?, @laptop.run { admin_signed_in? }]
    @laptop.log_in(@admin)
    @client.end_all_devices(@user.id)
    refute(@laptop.run { signed_in? })
  end

  def test_remember_me_authenticates_a_websocket_without_a_session
    before = handles
    User.stub(:extend_remember_period, true) do
      assert(@laptop.restart.run("HTTP_UPGRADE" => "websocket") { user_signed_in? })
    end
    assert_equal before, handles
    @client.end_device(@user.id, before.first)
    refute_predicate @laptop, :in?
  end

  def test_devise_timeout_ends_only_devices_that_are_not_remembered
    phone = device.log_in(@user, remember: false)
    User.stub(:timeout_in, -1.minute) { assert_equal [true, nil, 1], [@laptop.in?, phone.in?, handles.size] }
  end

  def test_login_of_an_inactive_user_evicts_no_session
    cap(1)
    @user.stub(:active_for_authentication?, false) { device.log_in(@user) }
    assert_predicate @laptop, :in?
  end

  def test_csp_nonce_stays_the_same_after_the_first_page
    nonce = @laptop.response.headers["Content-Security-Policy"]
    assert_includes nonce, "'nonce-#{@laptop.run { content_security_policy_nonce }}'"
  end

  def test_live_action_can_write_before_and_after_the_headers
    sent = Queue.new
    action = proc { session[:late] = response.stream.write(session[:early] = "1").then { sent.pop } }
    _, headers, body = Site.call(Rack::MockRequest.env_for("/live", "test.block" => action))
    sent << "2"
    body.each(&:itself)
    body.close
    assert_equal({ "early" => "1", "late" => "2" }, session_after(headers))
  end
end
