# frozen_string_literal: true

require_relative "devise_steps"

# Tests hosts that share the remember cookie, but not the session.
class SharedCookieTest < Minitest::Test
  include DeviseSteps

  COOKIE = "remember_user_token"

  # A browser that sends exactly the cookies that it has got, whatever their domain.
  class Host < DeviseSteps::Device
    attr_writer :jar

    def jar = @jar ||= {}

    def run(env = {}, &block)
      reset!
      result = super(env.merge("HTTP_COOKIE" => jar.map { |pair| pair.join("=") }.join("; ")), &block)
      Array(response.headers["Set-Cookie"]).join("\n").scan(/^(\w+)=([^;]*)/) { |name, value| jar[name] = value }
      result
    end

    def cart = run { current_user && [session[:cart]] }
  end

  def host(jar = {}) = Host.new(Rails.application).tap { |each| each.jar = jar }

  def with_domain(&block) = User.stub(:rememberable_options, { domain: "example.com" }, &block)

  def store
    stack = Enumerator.produce(Rails.application.app) { |app| app.instance_variable_get(:@app) }
    stack.find { |each| each.is_a?(ActionDispatch::Session::CloakroomStore) }
  end

  # During the block, both cookies have a domain, and the session's has this name.
  def with_session_cookie(name, &block)
    options = store.default_options.merge(domain: "example.com")
    before = store.key
    store.instance_variable_set(:@key, name)
    store.stub(:default_options, options) { with_domain(&block) }
  ensure
    store.instance_variable_set(:@key, before)
  end

  def remembered_in_another_namespace
    token = @client.call("SESSION.CREATE", "help", @user.id).to_a.flatten[1]
    secret = @client.call("SESSION.REMEMBER", token, 600).to_a.flatten[1]
    [token, [*User.serialize_into_cookie(@user), [@user.id.to_s, "id"], secret, { "site" => %w[help sid] }]]
  end

  def shopper = host.log_in(@user).tap { |www| www.run { session[:cart] = 1 } }

  def test_cookie_with_a_wider_domain_stays_unlinked
    with_domain do
      www = shopper
      help = host(www.jar.slice(COOKIE))
      assert_equal [[nil], [1], 3], [help.cart, www.cart, www.run { cookies.signed[COOKIE].size }]
    end
  end

  def test_shared_cookie_outlives_its_own_end_other_devices_but_no_copy_does
    with_domain do
      www = shopper
      copy = host(www.jar.slice(COOKIE))
      www.run { |cloakroom| current_user && cloakroom.end_other_devices }
      assert_equal [false, true], [copy.in?, host(www.jar.slice(COOKIE)).in?]
    end
  end

  def test_cookie_that_is_linked_already_leaves_its_device_alone_and_ends_with_it
    before = handles
    www = shopper
    handle, = handles - before
    with_domain do
      help = host(www.jar.slice(COOKIE))
      assert_equal [[nil], [nil], [1]], [help.cart, help.cart, www.cart]
      @client.end_device(@user.id, handle)
      assert_equal [false, true], [host(www.jar.slice(COOKIE)).in?, help.in?]
    end
  end

  def test_hosts_with_different_session_cookies_keep_their_sessions
    [shopper, with_session_cookie("sid") { shopper }].each do |browser|
      2.times do
        with_session_cookie("help") { assert_equal [nil], browser.cart }
        with_session_cookie("sid") { assert_equal [1], browser.cart }
      end
    end
  end

  def test_cookie_of_another_namespace_logs_in_for_as_long_as_its_device_exists
    with_session_cookie("sid") do
      token, value = remembered_in_another_namespace
      www = host.tap { |each| each.run { cookies.signed[COOKIE] = value } }
      assert_equal [true, value], [www.in?, www.run { cookies.signed[COOKIE] }]
      assert_equal [1, false], [@client.call("SESSION.DESTROY", token), host(www.jar.slice(COOKIE)).in?]
    end
  end

  def test_cookie_that_names_no_site_is_not_deleted_by_another_namespace
    with_session_cookie("sid") do
      token, value = remembered_in_another_namespace
      www = host("help" => token).tap { |each| each.run { cookies.signed[COOKIE] = value.first(5) } }
      assert_equal [false, value.first(5)], [www.in?, www.run { cookies.signed[COOKIE] }]
    end
  end

  def test_hosts_that_share_both_cookies_are_one_device
    with_session_cookie("sid") do
      www = shopper
      before = handles.sort
      assert_equal [true, before], [host(www.jar.slice(COOKIE)).in?, handles.sort]
    end
  end
end
