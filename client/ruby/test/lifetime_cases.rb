# frozen_string_literal: true

# For how long a lifetime holds that a request has chosen.
module LifetimeCases
  include Browsing

  def test_a_clock_in_the_past_ends_no_session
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

  def test_a_login_does_not_inherit_the_lifetime_of_an_anonymous_session
    @options[:expire_after] = 9000
    [300, 90_000, nil].product([proc {}, :save.to_proc]) do |seconds, early|
      @cookie = nil
      choose(seconds)
      visit { |session, cloakroom| (session[USER] = 7) && early.call(cloakroom) }
      assert_lasts 9000
    end
  end

  def test_a_short_lifetime_counts_for_a_login_only_if_it_follows_it
    @options[:expire_after] = 9000
    visit { |session| session[USER] = (session.options[:expire_after] = 300) && 7 }
    assert_lasts 9000
    visit { |session| session.options[:expire_after] = (session[USER] = 8) && 300 }
    assert_lasts 300
    later(100) { data }
    assert_in_delta 300, @client.call("SESSION.TOUCH", @cookie) / 1000, 60
  end

  def test_a_short_lifetime_ends_with_a_second_factor_and_a_long_one_stays
    @options[:expire_after] = 9000
    { 300 => 9000, 90_000 => 90_000 }.each do |chosen, after|
      log_in && choose(chosen)
      visit { |session| session.options[:reauth] = true }
      assert_lasts after
    end
  end

  def test_a_short_lifetime_of_an_anonymous_session_holds_for_one_request
    @options[:expire_after] = 9000
    choose(300)
    assert_lasts 300
    data
    assert_lasts 9000
  end

  def test_the_configured_lifetime_can_be_chosen_again
    @options[:expire_after] = 9000
    log_in
    [300, 90_000].each do |seconds|
      choose(seconds) && choose(9000)
      assert_lasts 9000
    end
  end

  def test_the_policy_decides_again_without_a_lifetime
    log_in && choose(300) && choose(nil)
    refute_match(/expires/, @sent)
    assert_in_delta 1800, @client.call("SESSION.TOUCH", @cookie) / 1000, 60
  end

  def test_the_cookie_keeps_the_option_expires
    time = Time.now + 500
    visit { |session| session[:cart] = session.options[:expires] = time }
    assert_in_delta time, Time.parse(@sent[/expires=([^;]*)/, 1]), 2
  end
end
