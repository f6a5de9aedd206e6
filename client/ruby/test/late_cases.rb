# frozen_string_literal: true

# Tests the session in a streamed body or on a WebSocket, where no cookie can be set.
module LateCases
  include Browsing

  def socket = visit { |*objects| objects }

  def assert_no_cookie(&block) = assert_raises(Cloakroom::Session::NoCookie, &block)

  def test_writes_after_the_response_are_stored
    log_in("cart" => 1)
    session, cloakroom = socket
    session[:lang] = "pt"
    session.delete(:cart)
    session.update(list: [])
    session[:list] << cloakroom.increment(:n)
    cloakroom.save
    session[:list] <<= 2
    assert_equal({ "lang" => "pt", "list" => [1, 2], "n" => 1 }, data.except(USER))
  end

  def test_login_after_the_response_raises_and_loses_no_data
    before = log_in("cart" => 1)
    session, _, warden = socket
    assert_no_cookie { warden.set_user(1, scope: :staff) }
    assert_nil warden.user(:staff)
    assert_no_cookie { session[USER] = 8 }
    %i[renew reauth expire_after].each { |name| assert_no_cookie { session.options[name] = 1 } }
    assert_equal [before, before, @cookie], [session.to_hash, data, session.id.to_s]
  end

  def test_write_after_the_response_cannot_create_a_session
    session, = socket
    assert_no_cookie { session[:cart] = 1 }
    session[:_csrf_token] = "of a streamed layout"
    assert_equal ["_csrf_token"], session.keys
  end

  def test_write_after_the_response_raises_if_the_session_has_ended
    session = visit { |each| each.tap { each[USER] = 7 } }
    revoke
    assert_raises(Cloakroom::Session::NoSession) { session[:cart] = 1 }
  end

  def ways_to_log_out
    [proc { |session| session.destroy }, proc { |session| session.clear }, proc { |_, store| store.end_all_devices },
     proc { |session| session.options[:drop] = true }, proc { |_, _, warden| warden.logout(:user) }]
  end

  def test_logout_after_the_response_works_even_if_the_id_has_changed
    policy("tombstone", 0)
    ways_to_log_out.each do |out|
      log_in
      objects = socket.tap { |session, _| session[USER] }
      visit { |session| session.options[:reauth] = true }
      refute_nil @sent
      out.call(*objects)
      assert_empty handles
    end
  end

  def test_reload_shows_what_other_requests_have_stored
    log_in
    session, = socket
    [1, 2].each do |round|
      visit { |other| other[:cart] = round }
      session.send(:load!)
      assert_equal round, session[:cart]
    end
    revoke
    session.send(:load!)
    assert_empty session.to_hash
  end

  def test_reload_raises_after_an_id_change_but_logout_still_works
    @options[:expire_after] = 9000
    log_in
    session, = socket
    visit { |other| other.options[:reauth] = true }
    assert_raises(Cloakroom::Session::NoSession) { session.send(:load!) }
    session.delete(USER)
    assert_empty handles
  end

  def test_first_read_after_an_id_change_returns_the_data_already_fetched
    log_in
    session, = visit { |*objects| objects.tap { objects[1].user } }
    visit { |other| other.options[:reauth] = true }
    assert_equal [USER], session.keys
  end

  def test_commit_after_the_response_saves_nested_changes_without_a_cookie
    @options[:expire_after] = 9000
    log_in("list" => [])
    session, _, _, env = socket
    session[:list] << 1
    later(1000) { middleware(nil).commit_session(request_for(env), Rack::Response.new) }
    assert_equal [[1], true], later(1000) { [data["list"], !@sent.nil?] }
  end

  def test_login_raises_after_a_rack_hijack
    fill_cart
    assert_no_cookie { visit { |_, _, warden, env| warden.set_user(7) && env["rack.hijack"].call } }
    visit do |session, _, warden, env|
      env["rack.hijack"].call
      assert_no_cookie { warden.set_user(7) }
      session[:cart] = 2
    end
    assert_equal [{ "cart" => 2 }, []], [data, handles]
  end

  def test_error_page_can_use_the_session
    kept = nil
    assert_raises(IOError) { visit { |session| (kept = session) && raise(IOError) } }
    assert_equal 1, kept[:cart] = 1
  end
end
