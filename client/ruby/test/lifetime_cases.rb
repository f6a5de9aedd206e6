# frozen_string_literal: true

# Tests how long a custom session lifetime stays in effect.
module LifetimeCases
  include Browsing

  def test_mocked_clock_in_the_past_does_not_end_sessions
    @options[:expire_after] = seconds = 90 * 86_400
    revoke
    later(-365 * 86_400) { log_in }
    assert_in_delta Time.now + seconds, @client.devices(7).first.deadline, 60
    assert_in_delta Time.now + seconds, Time.parse(@sent[/expires=([^;]*)/, 1]), 60
  end

  def choose(seconds) = visit { |session| session[:chosen] = [session.options[:expire_after] = seconds] }

  def assert_lasts(seconds)
    assert_in_delta Time.now + seconds, Time.parse(@sent[/expires=([^;]*)/, 1]), 60
    assert_in_delta seconds, @client.call("SESSION.TOUCH", @cookie) / 1000, 60
  end

  def test_login_does_not_inherit_the_lifetime_of_an_anonymous_session
    @options[:expire_after] = 9000
    [300, 90_000, nil].product([proc {}, :save.to_proc]) do |seconds, early|
      @cookie = nil
      choose(seconds)
      visit { |session, cloakroom| (session[USER] = 7) && early.call(cloakroom) }
      assert_lasts 9000
    end
  end

  def test_short_lifetime_applies_to_a_login_only_if_set_after_it
    @options[:expire_after] = 9000
    visit { |session| session[USER] = (session.options[:expire_after] = 300) && 7 }
    assert_lasts 9000
    visit { |session| session.options[:expire_after] = (session[USER] = 8) && 300 }
    assert_lasts 300
    later(100) { data }
    assert_in_delta 300, @client.call("SESSION.TOUCH", @cookie) / 1000, 60
  end

  def test_reauth_resets_a_short_lifetime_but_keeps_a_long_one
    @options[:expire_after] = 9000
    { 300 => 9000, 90_000 => 90_000 }.each do |chosen, after|
      log_in && choose(chosen)
      visit { |session| session.options[:reauth] = true }
      assert_lasts after
    end
  end

  def test_short_lifetime_of_an_anonymous_session_applies_to_one_request
    @options[:expire_after] = 9000
    choose(300)
    assert_lasts 300
    data
    assert_lasts 9000
  end

  def test_expire_after_can_be_reset_to_the_configured_value
    @options[:expire_after] = 9000
    log_in
    [300, 90_000].each do |seconds|
      choose(seconds) && choose(9000)
      assert_lasts 9000
    end
  end

  def test_expire_after_nil_restores_the_idle_timeout_of_the_policy
    log_in && choose(300) && choose(nil)
    refute_match(/expires/, @sent)
    assert_in_delta 86_400, @client.call("SESSION.TOUCH", @cookie) / 1000, 60
  end

  def test_cookie_respects_the_expires_option
    time = Time.now + 500
    visit { |session| session[:cart] = session.options[:expires] = time }
    assert_in_delta time, Time.parse(@sent[/expires=([^;]*)/, 1]), 2
  end
end
