# frozen_string_literal: true

# Tests logins, and whom a session belongs to.
module LoginCases
  include Browsing

  def test_login_succeeds_after_end_all_in_the_same_request
    log_in("cart" => 1)
    visit { |session, cloakroom| session[USER] = 7 if cloakroom.end_all_devices == 1 }
    assert_equal [{ USER => 7 }, 1], [data, handles.size]
  end

  def test_login_succeeds_after_the_request_ended_all_sessions_by_user_id
    2.times do
      visit { |_, _, warden| warden.user.then { @client.end_all_devices(7) } && warden.set_user(7) }
      assert_equal [7, 1], [visit { |_, _, warden| warden.user }, handles.size]
    end
  end

  def test_login_after_a_logout_in_one_request_starts_a_fresh_session
    visit { |session| session[USER] = (session.options[:expire_after] = 9000) && 7 }
    before = handles
    visit { |session| session[USER] = session.delete(USER) }
    assert_equal [1, []], [handles.size, handles & before]
    refute_match(/expires/, @sent)
  end

  def test_device_methods_see_a_login_from_the_same_request
    @client.call("SESSION.CREATE", @client.namespace, 7)
    assert_equal(1, visit { |_, cloakroom, warden| warden.set_user(7) && cloakroom.end_other_devices })
    visit { |session, _, warden| warden.set_user(7) && @client.end_all_devices(7, except: session.id) }
    assert_equal(["7", 1], visit { |_, cloakroom| [cloakroom.user, handles.size] })
  end

  def test_rejected_user_switch_keeps_the_first_user
    policy("max", 1, "on-limit", "reject")
    @client.call("SESSION.CREATE", @client.namespace, 8)
    before = log_in("cart" => 1)
    visit do |session, cloakroom|
      (session[USER] = 8) && assert_raises(Cloakroom::Session::SessionLimit) do
        cloakroom.save
      end
    end
    assert_equal [before, nil], [data, @sent]
  end

  def test_early_save_keeps_a_concurrent_change
    fill_cart
    visit do |session, cloakroom|
      session[USER] = 7
      visit(@cookie) { |other| other[:cart] = 2 }
      cloakroom.save
    end
    assert_equal({ "cart" => 2, USER => 7 }, data)
  end

  def test_user_key_is_ignored_after_a_logout_on_the_server
    log_in("cart" => 1)
    @client.call("SESSION.SET", @cookie, "LOGOUT")
    assert_equal [{ "cart" => 1 }, []], [data, handles]
  end

  def test_renewal_has_no_grace_period_if_it_may_grant_privileges
    old = fill_cart
    visit { |session| session[:admin] = session.options[:renew] = true }
    assert_empty data(old)
    old = log_in && @cookie
    visit { |session| session.options[:reauth] = session.key?(USER) }
    assert_equal [{}, 1], [data(old), handles.size]
  end

  def test_rejected_login_raises_without_an_early_save
    policy("max", 1, "on-limit", "reject")
    log_in
    assert_raises(Cloakroom::Session::SessionLimit) { visit("other") { |session| session[USER] = 7 } }
  end

  def test_history_reports_why_a_session_ended
    policy("history", 60)
    log_in
    handle, = handles
    assert @client.end_device(7, handle)
    why = visit { |_, cloakroom| cloakroom.why_ended }
    assert_equal [["7", handle, "revoked"], [why]], [why.to_a.first(3), @client.ended_devices(7)]
    assert_in_delta Time.now, why.ended, 60
  end
end
