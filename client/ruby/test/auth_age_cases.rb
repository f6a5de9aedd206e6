# frozen_string_literal: true

require_relative "duplicate_login_cases"

# Tests how a login tells the server when its request began.
module AuthAgeCases
  include Browsing

  def let_time_pass = @redis.call("BLPOP", "nothing", 0.01).nil?

  def test_authage_ignores_a_stubbed_clock
    revoke && let_time_pass
    visit { |session, cloakroom| Process.stub(:clock_gettime, 1e12) { (session[USER] = 7) && cloakroom.save } }
    assert_equal 1, handles.size
  end

  def test_begin_login_makes_assigning_the_same_user_a_login
    @options[:user] = :id
    visit { |session| session[:id] = 7 }
    visit { |session, store| session[:id] && revoke && let_time_pass && (store.begin_login || session[:id] = 7) }
    assert_equal [{ "id" => 7 }, 1], [data, handles.size]
  end

  def test_begin_login_forgets_the_requests_own_revocation
    log = warnings do
      assert_raises(Cloakroom::Session::NoSession) do
        visit do |session, cloakroom|
          @client.end_all_devices(7)
          cloakroom.begin_login
          session[USER] = let_time_pass && revoke && 7
        end
      end
    end
    assert_match(/REVOKED.*begin_login/, log)
  end

  DuplicateLoginCases::LOGINS.each do |name, form|
    define_method("test_login_from_before_a_revocation_joins_no_later_login_with_#{name}") do
      with_secret
      # The server takes a request to be younger by the time that its command was under way.
      slow = proc do |own, *rest|
        own.to_hash && sleep(0.1) && revoke(8) && let_time_pass
        visit(&form).then { form.call(own, *rest) }
      end
      [method(:fill_cart), method(:log_in)].each do |start|
        @cookie = nil
        start.call
        assert_raises(Cloakroom::Session::NoSession) { visit(@cookie, &slow) }
        assert_equal [8, 1], [data[USER], handles(8).size]
      end
    end
  end
end
