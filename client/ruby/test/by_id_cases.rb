# frozen_string_literal: true

# Tests access to sessions by id.
module ByIdCases
  include Browsing

  def sid(id) = Rack::Session::SessionId.new(id)

  # Logs in another browser with this user, and returns its id.
  def stranger(user = 8)
    visit("none") { |session| session.update(USER => user, "cart" => 8) } && sid(@sent[/sid=([^;]*)/, 1])
  end

  def with_store
    visit { |session, _, _, env| yield middleware(nil), request_for(env), session }
  end

  def test_store_calls_by_id_affect_only_that_session
    log_in
    other = stranger
    with_store do |store, request|
      assert_equal [other, { USER => 8, "cart" => 8 }], store.find_session(request, other)
      assert_equal other, store.write_session(request, other, { USER => 8, "cart" => 9 }, {})
      assert_equal 9, data(other.to_s)["cart"]
      store.delete_session(request, other, {})
    end
    assert_equal [[USER], []], [data.keys, handles(8)]
  end

  def test_write_session_can_log_out_but_not_log_in
    other = stranger
    store = middleware(nil)
    assert_raises(Cloakroom::Session::NoCookie) { store.write_session(nil, other, { USER => 7 }, {}) }
    store.write_session(nil, other, { "cart" => 1 }, {})
    assert_raises(Cloakroom::Session::NoCookie) { store.write_session(nil, other, { USER => 8 }, {}) }
    assert_equal [{ "cart" => 1 }, []], [data(other.to_s), handles(8)]
  end

  def test_find_session_neither_finds_nor_adopts_an_unknown_id
    log_in
    unknown = sid("a" * 32)
    with_store do |store, request|
      id, found = store.find_session(request, unknown)
      assert_equal [false, {}], [id.to_s == unknown.to_s, found]
      refute store.write_session(request, unknown, { "cart" => 1 }, {})
    end
  end

  def test_write_session_saves_the_current_session_at_once
    log_in
    with_store do |store, request, session|
      store.write_session(request, session.id, session.to_hash.merge(cart: 1), {})
      assert_equal 1, data(@cookie)["cart"]
    end
    assert_equal 1, data["cart"]
  end

  def test_delete_session_with_the_current_id_logs_out
    log_in("cart" => 1)
    with_store { |store, request, session| store.delete_session(request, session.id, {}) }
    assert_equal [{}, []], [data, handles]
  end

  def test_resuming_a_session_sets_its_cookie_and_keeps_the_previous_session
    [proc {}, proc { |session| session[:cart] }].each do |first|
      cart = (@cookie = nil) || fill_cart
      other = stranger
      seen = visit { |session| first.call(session).then { resume(session, other) && [session[USER], session.id.to_s] } }
      assert_equal [[8, other.to_s], other.to_s, { "cart" => 1 }], [seen, @cookie, data(cart)]
    end
  end

  def test_resuming_an_unknown_id_begins_or_renews_a_session
    unknown = sid("a" * 32)
    old = log_in && @cookie
    visit { |session| session[USER] && resume(session, unknown) }
    assert_equal [[USER], []], [data.keys, [@cookie] & [old, unknown.to_s]]
    visit { |session| session[:cart] = resume(session, unknown) && 1 }
    assert_equal [{ "cart" => 1 }, false], [data, @cookie == unknown.to_s]
  end

  def test_session_id_from_a_parameter_is_set_as_the_cookie
    @options[:cookie_only] = false
    id = stranger
    page = ->(env) { [200, {}, [env["rack.session"][USER].to_s]] }
    response = Rack::MockRequest.new(store(page)).get("/?sid=#{id}")
    assert_equal ["8", id.to_s], [response.body, Array(response["set-cookie"]).join[/sid=([^;]*)/, 1]]
  end

  def test_request_body_is_not_parsed_unless_the_session_is_used
    @options[:cookie_only] = false
    page = ->(env) { [200, {}, [env["rack.input"].read]] }
    assert_equal "a=%", Rack::MockRequest.new(store(page)).post("/", input: "a=%").body
  end
end
