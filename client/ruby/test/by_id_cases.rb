# frozen_string_literal: true

# Sessions that the application names by their id.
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

  def test_a_call_for_an_id_concerns_that_id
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

  def test_a_write_by_id_logs_out_and_never_in
    other = stranger
    store = middleware(nil)
    assert_raises(Cloakroom::Session::NoCookie) { store.write_session(nil, other, { USER => 7 }, {}) }
    store.write_session(nil, other, { "cart" => 1 }, {})
    assert_raises(Cloakroom::Session::NoCookie) { store.write_session(nil, other, { USER => 8 }, {}) }
    assert_equal [{ "cart" => 1 }, []], [data(other.to_s), handles(8)]
  end

  def test_an_unknown_id_is_neither_found_nor_adopted
    log_in
    unknown = sid("a" * 32)
    with_store do |store, request|
      id, found = store.find_session(request, unknown)
      assert_equal [false, {}], [id.to_s == unknown.to_s, found]
      refute store.write_session(request, unknown, { "cart" => 1 }, {})
    end
  end

  def test_a_write_for_the_request_s_own_id_is_stored_at_once
    log_in
    with_store do |store, request, session|
      store.write_session(request, session.id, session.to_hash.merge(cart: 1), {})
      assert_equal 1, data(@cookie)["cart"]
    end
    assert_equal 1, data["cart"]
  end

  def test_deleting_the_request_s_own_id_logs_out
    log_in("cart" => 1)
    with_store { |store, request, session| store.delete_session(request, session.id, {}) }
    assert_equal [{}, []], [data, handles]
  end

  def test_a_resumed_session_gets_its_cookie_and_the_earlier_one_stays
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

  def test_an_id_in_a_parameter_gets_its_cookie
    @options[:cookie_only] = false
    id = stranger
    page = ->(env) { [200, {}, [env["rack.session"][USER].to_s]] }
    response = Rack::MockRequest.new(store(page)).get("/?sid=#{id}")
    assert_equal ["8", id.to_s], [response.body, Array(response["set-cookie"]).join[/sid=([^;]*)/, 1]]
  end

  def test_a_page_without_session_has_its_body_left_alone
    @options[:cookie_only] = false
    page = ->(env) { [200, {}, [env["rack.input"].read]] }
    assert_equal "a=%", Rack::MockRequest.new(store(page)).post("/", input: "a=%").body
  end
end
