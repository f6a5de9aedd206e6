# frozen_string_literal: true

require "rack/session/redis"

Rack::Request::Helpers.define_method(:multithread?) { true } if Rack.release >= "3" # redis-rack 2 calls it

# Tests passive requests and ends_in. tests/stores has the usual cases.
module PassiveCases
  include Browsing

  POLL = ->(env) { [200, {}, [env["rack.session"][USER].inspect]].tap { env["rack.session.options"][:skip] = true } }

  def begin_session
    @options[:expire_after] = 1000
    log_in
    advance(400)
  end

  def ttl = Cloakroom::Session::Client.pairs(@client.call("SESSION.GET", @cookie, "NOTOUCH", "WITHTTL"))["ttl"] / 1000

  def passively = visit { |session, cloakroom| cloakroom.passive!.then { yield session, cloakroom } }

  def test_option_skip_extends_nothing_as_with_redis_rack
    usual = Rack::Session::Redis.new(POLL, redis_store: Redis::Store.new(path: Server::PATH), expire_after: 1000,
                                           threadsafe: false)
    begin_session
    key = Rack::Session::SessionId.new(@cookie).private_id
    @redis.set(key, Marshal.dump(USER => [[7], "salt"]), ex: 600)
    [usual, store(POLL)].each do |site|
      response = Rack::MockRequest.new(site).get("/", "HTTP_COOKIE" => "sid=#{@cookie}; rack.session=#{@cookie}")
      assert_equal '[[7], "salt"]', response.body
    end
    [@redis.ttl(key), ttl].each { |seconds| assert_in_delta 600, seconds, 60 }
  end

  def test_option_passive_is_known_before_the_read
    begin_session
    @options[:passive] = ->(request) { request.path == "/" }
    read, *others = commands { later(400) { data } }
    assert_equal [true, [], nil], [read.include?("NOTOUCH"), others, @sent]
    @options[:passive] = "/poll"
    assert_raises(ArgumentError) { data }
  end

  def test_failed_request_extends_the_session
    begin_session
    assert_raises(IOError) { visit { |session| session[USER] && raise(IOError) } }
    assert_in_delta 1000, ttl, 60
  end

  def test_write_needs_no_separate_extension
    begin_session
    assert_equal %w[SESSION.GET SESSION.SET], commands { fill_cart }.map(&:first)
    assert_in_delta 1000, ttl, 60
  end

  def test_extension_under_a_replaced_id_is_no_token_reuse
    policy("on-reuse", "revoke")
    begin_session
    old = @cookie
    visit(old) { |session| session[USER] && visit { |_, cloakroom| cloakroom.reauth } && advance(60) }
    assert_equal [USER], data.keys
  end

  def test_passive_request_neither_ages_flash_messages_nor_starts_a_session_for_a_token
    passively { |session| session[:_csrf_token] = session.id.to_s }
    assert_nil @sent
    begin_session
    visit { |session| session[:flash] = { "flashes" => { "notice" => "saved" } } }
    passively { |session| session.delete(:flash) }
    assert_includes data, "flash"
    passively { |session| session[:flash] = { "flashes" => { "notice" => "new" } } }
    assert_equal "new", data.dig("flash", "flashes", "notice")
  end

  def test_passive_request_that_writes_also_extends_the_cookie
    begin_session
    later(400) { passively { |session| session[:cart] = 1 } }
    assert_match(/sid=/, @sent)
    later(800) { passively { |_, cloakroom| cloakroom.increment(:views) } }
    assert_match(/sid=/, @sent)
  end

  def test_passive_request_that_changes_the_session_warns_once_and_names_the_key
    begin_session
    visit { |session| session.update(seen: { "at" => 1 }, views: 1, cart: 1) }
    { "seen" => ->(session, _) { session[:seen]["at"] += 1 }, "views" => ->(_, own) { own.increment(:views) },
      "cart" => ->(session, own) { session.delete(:cart) && own.save } }.each do |key, change|
      assert_match(/\A.*passive.* key "#{key}", .*\n\z/, warnings { passively(&change) })
    end
    assert_equal 1, warnings_of_one_store(%w[a b]).lines.size
  end

  # Sends a passive request for each of +keys+, which writes that key.
  def warnings_of_one_store(keys)
    page = ->(env) { [200, {}, []].tap { env["rack.session"][env["QUERY_STRING"]] = env["cloakroom"].passive! || 1 } }
    site = Rack::MockRequest.new(store(page))
    warnings { keys.each { |key| site.get("/?#{key}", @env) } }
  end

  def test_passive_request_does_not_warn_of_a_login_a_logout_or_the_frameworks_keys
    steps = [->(session) { session.update(USER => [[7], "salt"], "cart" => 1) }, ->(own) { own[:_csrf_token] = "a" },
             ->(session) { session.delete(USER) && session[:notice] = 1 }, :destroy.to_proc]
    assert_empty(warnings { steps.each { |step| passively { |session| step.call(session) } } })
  end

  def test_mark_after_the_response_says_that_it_is_too_late
    assert_match(/passive! has no effect/, warnings { visit { |_, cloakroom| cloakroom }.passive! })
  end

  def test_passive_request_migrates_a_session_with_the_time_that_it_had_left
    @options.update(take_over: true, expire_after: 1000)
    @redis.set("rack:session:#{@cookie = SecureRandom.hex(16)}", Marshal.dump(USER => 7), ex: 300)
    assert_equal(7, passively { |session| session[USER] })
    assert_in_delta 300, ttl, 60
    assert_in_delta 1000, data && ttl, 60
  end

  def test_ends_in_of_an_ordinary_request_includes_its_extension
    begin_session
    assert_in_delta(600, later(400) { passively { |_, cloakroom| cloakroom.ends_in } }, 60)
    assert_in_delta(1000, later(400) { visit { |_, cloakroom| cloakroom.ends_in } }, 60)
  end

  def test_ends_in_counts_the_cookie_if_that_expires_first
    @options[:expire_after] = 100_000
    log_in
    advance(4000)
    assert_in_delta(96_000, later(4000) { data && passively { |_, cloakroom| cloakroom.ends_in } }, 60)
  end
end
