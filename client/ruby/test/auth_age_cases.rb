# frozen_string_literal: true

# Tests how a login tells the server when its request began.
module AuthAgeCases
  include Browsing

  OLD_SERVER = { "AUTHAGE" => "ERR unknown option 'AUTHAGE'" }.freeze

  def let_time_pass = @redis.call("BLPOP", "nothing", 0.01).nil?

  def test_authage_ignores_a_stubbed_clock
    [{}, OLD_SERVER, OLD_SERVER.merge("TIME" => "NOPERM no permission")].each do |errors|
      revoke && let_time_pass
      refusing(errors) do
        visit do |session, cloakroom|
          Process.stub(:clock_gettime, 1e12) { (session[USER] = 7) && cloakroom.save }
        end
      end
      assert_equal 1, handles.size
    end
  end

  def test_authage_refuses_a_login_whose_request_began_before_the_revocation
    fill_cart
    Cloakroom::Session::AuthAge.stub(:now, -> { @now }) do
      [{}, OLD_SERVER, OLD_SERVER.merge("TIME" => "NOPERM no permission")].each do |errors|
        @now = 0
        assert_raises(Cloakroom::Session::NoSession) do
          refusing(errors) { visit { |_, _, warden| (@now = 60_000) && revoke && warden.set_user(7) } }
        end
      end
    end
    assert_equal({ "cart" => 1 }, data)
  end

  def test_authage_is_computed_again_for_a_retry
    ages = []
    real = @redis.method(:call)
    lossy = lambda do |*words|
      words.include?("AUTHAGE") && (ages << words.last).one? ? raise(Redis::TimeoutError) : real.call(*words)
    end
    @redis.stub(:call, lossy) { log_in }
    assert_operator ages[0], :<, ages[1]
  end
end
