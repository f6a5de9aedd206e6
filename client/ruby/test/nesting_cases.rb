# frozen_string_literal: true

# Tests requests that pass the middleware more than once.
module NestingCases
  include Browsing

  def page(status = 200) = ->(env) { yield(env["rack.session"]).then { [status, {}, []] } }

  # Builds Rack stacks in which a request runs the block, and then reaches a second page that reads the session.
  def stacks(&block)
    first = page(404, &block)
    second = page { |session| @seen = session.to_hash }
    same = middleware(second)
    other = Rack::Session::Cloakroom.new(second, @options.merge(grace: 20))
    [[first, same], [first, other], [first, ->(env) { same.call(env.dup) }]]
      .map { |apps| store(Rack::Cascade.new(apps)) } << Rack::Cascade.new([store(first), store(second)])
  end

  def each_stack(action)
    stacks(&action).each do |stack|
      @cookie = nil
      log_in("cart" => 1)
      yield Array(Rack::MockRequest.new(stack).get("/", "HTTP_COOKIE" => "sid=#{@cookie}")["set-cookie"]).join
    end
  end

  def test_nested_middleware_cannot_undo_a_logout
    each_stack(->(session) { session[USER] && revoke }) { |sent| assert_equal ["", []], [sent, handles] }
  end

  def test_nested_middleware_keeps_the_changes_of_other_requests
    each_stack(->(session) { session[USER] && visit { |fast| fast[:cart] = 2 } }) { assert_equal 2, data["cart"] }
  end

  def test_nested_middleware_keeps_a_logout_from_the_first_pass
    [:clear.to_proc, :destroy.to_proc].each do |out|
      each_stack(out) { assert_equal [{}, []], [@seen, handles] }
    end
  end

  def test_login_in_a_rack_cascade_creates_one_device
    stack = Rack::Cascade.new([store(page(404) { |session| session[USER] = 7 }), store(page { nil })])
    @cookie = Array(Rack::MockRequest.new(stack).get("/")["set-cookie"]).join[/sid=([^;]*)/, 1]
    assert_equal [{ USER => 7 }, 1], [data, handles.size]
  end

  def test_nested_store_with_another_cookie_keeps_the_outer_changes
    log_in
    page = page { |session| session[:inner] = session[USER] }
    other = Rack::Session::Cloakroom.new(page, @options.merge(namespace: "other", key: "other"))
    visit do |session, _, _, env|
      session[:before] = 1
      assert_match(/other=/, other.call(env)[1].values.join)
      env["rack.session"][:after] = 2
    end
    assert_equal [USER, "before", "after"], data.keys
  end

  def test_login_works_after_an_inner_application_has_run
    inner = middleware(page { |session| session[:cart] = 1 })
    visit { |_, _, _, env| inner.call(env) && env["rack.session"][USER] = 7 }
    assert_equal({ "cart" => 1, USER => 7 }, data)
  end
end
