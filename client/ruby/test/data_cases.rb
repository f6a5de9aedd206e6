# frozen_string_literal: true

# Tests how session data is stored and when cookies are sent.
module DataCases
  include Browsing

  def test_session_values_round_trip_and_are_not_rewritten
    shared = "é"
    values = { "ключ" => "\xFF".b, "n" => -(2**70), "text" => "12", "no" => false, "deep" => [shared, shared, 0.5] }
    log_in(values)
    assert_equal [values, 1], [data.except(USER), version]
    visit { |session| session["deep"] << :more }
    assert_equal :more, data["deep"].last
  end

  def test_serializer_option_stores_json
    @options[:serializer] = JSON
    log_in("cart" => { "é" => 1 })
    assert_includes @client.call("SESSION.GET", @cookie, "BRIEF"), '{"é":1}'
    assert_equal({ "é" => 1 }, data["cart"])
  end

  def test_increment_creates_a_session
    assert_equal([2, 5], [2, 3].map { |step| visit { |_, cloakroom| cloakroom.increment(:n, step) } })
    assert_equal({ "n" => 5 }, data)
  end

  def test_anonymous_session_has_no_absolute_timeout
    @options[:expire_after] = 1000
    assert_operator Cloakroom::Session::Client.pairs(@client.call("SESSION.GET", fill_cart))["abs"], :>,
                    (Time.now.to_i + (365 * 86_400)) * 1000
  end

  def test_cookie_is_extended_occasionally_by_its_custom_lifetime
    visit { |session| session[USER] = session.options[:expire_after] = 20_000 }
    later(900) { assert_nil data && @sent }
    later(1100) do
      assert_in_delta Time.now + 20_000, Time.parse((data && @sent)[/expires=([^;]*)/, 1]), 2
      assert_nil data && @sent
    end
  end

  def test_slow_request_does_not_extend_a_replaced_cookie
    @options[:expire_after] = 20_000
    log_in
    later(1100) do
      visit { |slow| visit(@cookie) { |fast| fast.options[:renew] = true } if slow[USER] }
    end
    assert_nil @sent
  end

  def test_expire_after_can_change_during_a_concurrent_write
    log_in
    visit do |slow|
      visit(@cookie) { |fast| fast[:cart] = 1 } if slow[USER]
      slow.options[:expire_after] = 20_000
    end
    assert_match(/expires=/, @sent)
    assert_equal 1, data["cart"]
  end

  def test_expire_after_can_change_after_the_login
    log_in
    visit { |session| session.options[:expire_after] = 90 * 86_400 }
    assert_match(/expires=/, @sent)
    assert_in_delta Time.now + (90 * 86_400), @client.devices(7).first.deadline, 60
  end
end
