# frozen_string_literal: true

require "json"
require "logger"
require "minitest/autorun"
require "minitest/mock"
require "rack"
require "rack/mock"
require "tmpdir"
require "action_dispatch"
require "cloakroom/session"

# What tests/stores does not reach through HTTP, against a real server.
module Server
  FOLDER = Dir.mktmpdir
  PATH = File.join(FOLDER, "socket")
  BUILD = ENV.fetch("CLOAKROOM_BUILD", File.expand_path("../../../build/release", __dir__))
  LOG = IO.popen(["#{BUILD}/cloakroom-server", "--port", "0", "--unixsocket", PATH, "--dir", FOLDER],
                 err: %i[child out])
  Minitest.after_run do
    Process.kill(:KILL, LOG.pid)
    LOG.close
    FileUtils.remove_entry(FOLDER)
  end
  LOG.each_line.find { |line| line.match?(/ready/i) } or abort "the server has not started"
end

# One browser before a store. A block is the application.
module Browsing
  USER = "warden.user.user.key"

  def setup
    @redis = Redis.new(path: Server::PATH)
    @client = Cloakroom::Session::Client.new(@redis, "#{self.class}.#{name}")
    @options = { redis: @redis, namespace: @client.namespace, key: "sid", same_site: :lax }
  end

  def teardown = @redis.close

  # Returns what the block returns. The browser takes a new cookie unless +cookie+ is another one's.
  def visit(cookie = nil)
    result = nil
    app = lambda do |env|
      result = yield(env["rack.session"], env["cloakroom"])
      [200, {}, []]
    end
    sent = Rack::MockRequest.new(store(app)).get("/", "HTTP_COOKIE" => "sid=#{cookie || @cookie}")["set-cookie"]
    @sent = sent && Array(sent).join
    @cookie = @sent[/sid=([^;]*)/, 1] if @sent && !cookie
    result
  end

  def data(cookie = nil) = visit(cookie) { |session, _| session.to_hash }

  def log_in(more = {}) = visit { |session| session.update(more.merge(USER => [[7], "salt"])) }

  def handles(user = 7) = @client.devices(user).map(&:handle)

  def version = Cloakroom::Session::Client.pairs(@client.call("SESSION.GET", @cookie))["version"]

  def policy(*words) = @client.call("SESSION.POLICY", @client.namespace, "SET", *words)

  def later(seconds, &block) = Time.stub(:now, Time.now + seconds, &block)

  def renew_by_reset(session)
    kept = session.to_hash.except("cart")
    session.destroy
    session.update(kept)
  end
end

# Logins, renewals and logouts.
module LoginCases
  include Browsing

  def test_a_reset_with_the_same_user_is_a_renewal_without_grace
    old = log_in("cart" => 1) && @cookie
    before = handles
    visit { |session| renew_by_reset(session) }
    assert_equal [before, [USER], {}], [handles, data.keys, data(old)]
  end

  def test_a_reset_cannot_undo_a_logout
    log_in
    visit do |session, cloakroom|
      @client.end_all(cloakroom.user)
      renew_by_reset(session)
    end
    assert_equal [nil, []], [@sent, handles]
  end

  def test_a_reset_holds_if_the_application_raises
    log_in
    assert_raises(IOError) { visit { |session| session.destroy.then { raise IOError } } }
    assert_empty handles
  end

  def test_drop_ends_a_session_that_was_not_loaded
    log_in
    visit { |session| session.options[:drop] = true }
    assert_empty handles
  end

  def test_a_login_form_is_sent_twice
    visit { |session| session[:cart] = 1 }
    visit do |session|
      session[USER] = 7
      visit(@cookie) { |first| first[USER] = 7 }
    end
    assert_equal({ "cart" => 1, USER => 7 }, data)
  end

  def test_two_renewals_at_once_keep_both_writes
    old = log_in && @cookie
    visit do |slow|
      slow[:a] = slow.options[:renew] = true
      visit(old) { |fast| fast[:b] = fast.options[:renew] = true }
    end
    refute_equal old, @cookie
    assert_equal [%w[a b], 1], [data.except(USER).keys.sort, handles.size]
  end

  def test_a_logout_wins_against_a_renewal
    [->(session) { session.destroy }, ->(session) { session[:flash] = session.delete(USER) && "bye" }].each do |out|
      @cookie = nil
      log_in
      visit do |slow|
        visit(@cookie) { |fast| fast.options[:renew] = true } if slow[USER]
        out.call(slow)
      end
      assert_empty handles
    end
  end

  def test_a_login_follows_log_out_everywhere_in_one_request
    log_in("cart" => 1)
    visit { |session, cloakroom| session[USER] = 7 if cloakroom.end_all == 1 }
    assert_equal [{ USER => 7 }, 1], [data, handles.size]
  end

  def test_a_field_names_nobody_without_the_server
    log_in("cart" => 1)
    @client.call("SESSION.SET", @cookie, "LOGOUT")
    assert_equal [{ "cart" => 1 }, []], [data, handles]
  end

  def test_a_second_scope_gets_a_new_id_without_grace
    old = log_in && @cookie
    visit { |session| session["warden.user.admin.key"] = [[7], "salt"] }
    assert_equal [{}, 1], [data(old), handles.size]
    visit { |session| session.delete(USER) }
    assert_equal [0, 1], [handles.size, handles("admin:7").size]
  end

  def test_no_grace_where_rights_may_be_gained
    old = visit { |session| session[:cart] = 1 } && @cookie
    visit { |session| session[:admin] = session.options[:renew] = true }
    assert_empty data(old)
    old = log_in && @cookie
    visit { |session| session.options[:reauth] = session.key?(USER) }
    assert_equal [{}, 1], [data(old), handles.size]
  end

  def test_the_option_user
    [:account, ->(data) { data["account"] }].each_with_index do |rule, id|
      @options[:user] = rule
      visit { |session| session[:account] = "zoë#{id}" }
      assert_equal("zoë#{id}", visit { |_, cloakroom| cloakroom.user })
    end
  end

  def test_a_rejected_login_raises_without_an_early_save
    policy("max", 1, "on-limit", "reject")
    log_in
    assert_raises(Cloakroom::Session::LimitReached) { visit("other") { |session| session[USER] = 7 } }
  end

  def test_the_history
    policy("history", 60)
    log_in
    handle, = handles
    assert @client.end_device(7, handle)
    why = visit { |_, cloakroom| cloakroom.why }
    assert_equal [["7", handle, "revoked"], [why]], [why.to_a.first(3), @client.ended(7)]
    assert_in_delta Time.now, why.ended, 60
  end
end

# Data and cookies.
module DataCases
  include Browsing

  def test_values_come_back_and_are_not_written_again
    shared = "é"
    values = { "ключ" => "\xFF".b, "n" => -(2**70), "text" => "12", "no" => false, "deep" => [shared, shared, 0.5] }
    log_in(values)
    assert_equal [values, 1], [data.except(USER), version]
    visit { |session| session["deep"] << :more }
    assert_equal :more, data["deep"].last
  end

  def test_another_serializer
    @options[:serializer] = JSON
    log_in("cart" => { "é" => 1 })
    assert_includes @client.call("SESSION.GET", @cookie, "BRIEF"), '{"é":1}'
    assert_equal({ "é" => 1 }, data["cart"])
  end

  def test_increment_begins_a_session
    assert_equal([2, 5], [2, 3].map { |step| visit { |_, cloakroom| cloakroom.increment(:n, step) } })
    assert_equal({ "n" => 5 }, data)
  end

  def test_odd_cookies_are_no_session
    @options[:take_over] = true
    private_id = Rack::Session::SessionId.new(id = SecureRandom.hex(16)).private_id
    @redis.set("rack:session:#{private_id}", Marshal.dump("cart" => 1))
    ["", "x", "%FF" * 30, "a" * 2000, private_id].each { |cookie| assert_empty data(cookie) }
    assert_equal({ "cart" => 1 }, data(id))
  end

  def test_a_key_of_an_early_redis_rack_without_prefix_and_end
    @options[:take_over] = { prefix: nil }
    @redis.set(id = SecureRandom.hex(16), Marshal.dump(USER => 7))
    assert_equal [{ USER => 7 }, 1, nil], [data(id), handles.size, @redis.get(id)]
  end

  def test_the_cookie_is_prolonged_now_and_then_by_what_was_chosen
    visit { |session| session[USER] = session.options[:expire_after] = 20_000 }
    later(900) { assert_nil data && @sent }
    later(1100) do
      assert_in_delta Time.now + 20_000, Time.parse((data && @sent)[/expires=([^;]*)/, 1]), 2
      assert_nil data && @sent
    end
  end

  def test_a_slow_request_does_not_prolong_a_replaced_cookie
    @options[:expire_after] = 20_000
    log_in
    later(1100) do
      visit { |slow| visit(@cookie) { |fast| fast.options[:renew] = true } if slow[USER] }
    end
    assert_nil @sent
  end

  def test_a_lifetime_is_chosen_during_another_write
    log_in
    visit do |slow|
      visit(@cookie) { |fast| fast[:cart] = 1 } if slow[USER]
      slow.options[:expire_after] = 20_000
    end
    assert_match(/expires=/, @sent)
    assert_equal 1, data["cart"]
  end

  def test_a_lifetime_is_chosen_after_the_login
    log_in
    visit { |session| session.options[:expire_after] = 90 * 86_400 }
    assert_match(/expires=/, @sent)
    assert_in_delta Time.now + (90 * 86_400), @client.devices(7).first.deadline, 60
  end
end

# The store of Rack.
class RackTest < Minitest::Test
  include LoginCases
  include DataCases

  def store(app) = Rack::Session::Cloakroom.new(app, @options)
end

# The store of Rails, whose session is another class.
class RailsTest < Minitest::Test
  include LoginCases
  include DataCases

  def store(app) = ActionDispatch::Cookies.new(ActionDispatch::Session::CloakroomStore.new(app, @options))
end
