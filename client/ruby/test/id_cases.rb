# frozen_string_literal: true

# Tests that the application sees the same session id as the cookie, and that an old cookie gains no privileges.
module IdCases
  include Browsing

  ID_STEPS = [
    proc { |session| session.clear }, proc { |session| session[:cart] = 1 }, proc { |session| session[USER] = 7 },
    proc { |session| session.options[:renew] = true }, proc { |session| renew_by_reset(session) },
    proc { |session| session[USER] = 8 }, proc { |session| session.destroy }, proc { |session| session[USER] = 7 },
    proc { |session| session.options[:renew] = session.clear }
  ].freeze

  def test_session_id_matches_the_cookie
    ID_STEPS.each do |step|
      seen = visit { |session| instance_exec(session, &step).then { session.id.to_s } }
      assert_equal [seen, seen], [@cookie, visit { |session| session.id.to_s }]
    end
  end

  def test_login_hook_sees_the_final_session_id
    seen = nil
    Warden::Manager.after_set_user { |_, warden| seen = warden.raw_session.id.to_s }
    visit { |_, cloakroom, warden| warden.set_user(7) && cloakroom.save }
    assert_equal @cookie, seen
  ensure
    Warden::Manager._after_set_user.pop
  end

  def test_session_id_is_in_the_slot_of_its_user
    ids = Cloakroom::Session::Ids
    assert_equal([0x31c3] * 2, ["123456789", "é{123456789}"].map { |name| ids.slot(ids.generate(name)) })
  end

  def test_internal_user_name_is_in_the_slot_of_its_user
    names = [123_456_789, "é{123456789}"].map { |user| Cloakroom::Session::Client.reserved("scope", user) }
    assert_equal([0x31c3] * 2, names.map { |name| Cloakroom::Session::Ids.slot(name) })
  end

  # The browser may have logged in since it sent the invalid cookie, so the response must not overwrite the cookie.
  def test_read_only_page_does_not_replace_an_invalid_cookie
    assert_equal [nil, nil], [visit("a" * 32) { |session| session[:cart] || session.id }, @sent]
  end

  def test_repeated_login_ends_old_ids_without_a_grace_period
    visit { |_, _, warden| warden.set_user(7) }
    cookies = [@cookie, visit { |session| session.options[:renew] = true } && @cookie]
    before = handles
    visit { |_, _, warden| warden.set_user(7, run_callbacks: false) }
    assert_equal [[{}, {}], before], [cookies.map { |old| data(old) }, handles]
  end

  def test_custom_user_key_counts_as_a_new_login_only_with_renew
    @options[:user] = :account
    old = visit { |session| session[:account] = 7 } && @cookie
    assert_nil visit { |session| session[:account] = 7 } && @sent
    visit { |session| session.options[:renew] = session[:account] = 7 }
    assert_empty data(old)
  end

  # Devise's bypass_sign_in assigns the same value, and does not set renew.
  def test_second_factor_with_bypass_sign_in_invalidates_old_cookies
    cookies = [log_in("factors" => []) && @cookie, visit { |session| session.options[:renew] = true } && @cookie]
    assert_nil visit { |session| session[USER] = [[7], "salt"] } && @sent
    visit { |session| session[USER] = (session["factors"] << "otp") && [[7], "salt"] }
    assert_equal [[{}, {}], ["otp"]], [cookies.map { |old| data(old) }, data["factors"]]
  end

  def test_password_change_invalidates_the_old_cookie
    old = log_in && @cookie
    visit { |session| session[USER] = [[7], "pepper"] }
    assert_equal [{}, 1], [data(old), handles.size]
  end

  def test_login_in_a_failed_request_leaves_the_cookie_valid
    fill_cart
    %i[save user].each do |call|
      assert_raises(IOError) do
        visit { |_, cloakroom, warden| warden.set_user(7) && cloakroom.send(call).then { raise IOError } }
      end
      assert_equal [{ "cart" => 1 }, []], [data, handles]
    end
  end

  def test_api_logins_make_no_session
    visit { |_, _, warden| warden.set_user(7, store: false) }
    visit { |session, _, warden| session.options[:skip] = warden.set_user(7) }
    @options[:secure] = true
    assert_raises(Cloakroom::Session::NoCookie) do
      visit do |_, cloakroom, warden|
        warden.set_user(7) && cloakroom.save
      end
    end
    assert_equal [nil, []], [@cookie, handles]
  end

  def test_defer_option_still_sends_a_new_session_id
    fill_cart
    visit { |session| session.options[:defer] = session[USER] = 7 }
    assert_equal({ "cart" => 1, USER => 7 }, data)
  end
end
