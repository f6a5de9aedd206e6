# frozen_string_literal: true

# Tests forms that are sent twice and ids that were just replaced, with the ways to log in that only Rack has.
module DuplicateLoginCases
  include Browsing

  LOGINS = {
    a_reset: proc { |session| session.destroy.then { session[USER] = 8 } },
    an_early_save: proc { |session, cloakroom| (session[USER] = 8) && cloakroom.save },
    a_reset_and_an_early_save: proc { |session, store| session.destroy.then { (session[USER] = 8) && store.save } }
  }.freeze

  def with_secret = @options[:secret] = "s" * 32

  def sent_id = @sent && @sent[/sid=([^;]*)/, 1]

  # Sends a form twice with the browser's cookie, and returns the ids of both replies.
  def send_twice(overlap, &form)
    first = (visit(@cookie, &form).then { sent_id } unless overlap)
    visit(@cookie) do |session, *rest|
      session[USER]
      first ||= visit(@cookie, &form).then { sent_id }
      form.call(session, *rest)
    end
    [first, sent_id]
  end

  LOGINS.each do |name, form|
    define_method("test_duplicate_logins_make_one_device_with_#{name}") do
      with_secret
      policy("max", 1, "on-limit", "reject", "on-reuse", "revoke")
      [method(:fill_cart), method(:log_in)].product([true, false]) do |start, overlap|
        @cookie = nil
        start.call
        ids = send_twice(overlap, &form)
        assert_equal [[8, 8], 1, []], [ids.map { |id| data(id)[USER] }, handles(8).size, handles]
        @client.call("SESSION.DESTROY", ids.first)
      end
    end

    define_method("test_replaced_id_starts_no_session_during_a_login_with_#{name}") do
      old = fill_cart
      visit(old) { |slow| slow[:cart] && visit(&form).then { slow.destroy }.then { slow[:flash] = 1 } }
      assert_nil @sent
      assert_equal 8, data[USER]
    end
  end

  def test_only_a_page_starts_a_session_after_a_login
    LOGINS.each_value do |form|
      @cookie = nil
      old = fill_cart
      visit(&form)
      starts = %w[application/json text/html].map do |accept|
        @env = { "HTTP_ACCEPT" => accept }
        visit(old) { |session| session[:csrf] = 1 }
        !@sent.nil?
      end
      assert_equal [[false, true], 8], [starts, data[USER]]
    end
  end

  def test_marker_takes_one_round_trip_except_with_an_old_client
    fill_cart
    pipeline = Minitest::Mock.new
    2.times { pipeline.expect(:call, nil) { |_, *args| args.any?(/~login:/) } } if Redis::VERSION.to_i >= 5
    @redis.stub(:pipelined, nil, pipeline) { log_in }
    assert_mock pipeline
  end

  def test_login_succeeds_without_its_marker
    old = fill_cart
    marker = "~login:#{Digest::SHA256.hexdigest("#{@client.namespace}\0#{old}")}{#{old}}"
    refusing(marker => "QUOTA full") { log_in }
    visit(old) { |session| session[:csrf] = 1 }
    assert_equal [nil, 1], [@sent, handles.size]
  end

  def test_duplicate_login_works_after_its_first_attempt_has_failed
    with_secret
    [LOGINS[:an_early_save], proc { |session| session[USER] = 8 }].each do |form|
      @cookie = nil
      fill_cart
      assert_raises(IOError) { visit { |*objects| LOGINS[:an_early_save].call(*objects).then { raise IOError } } }
      visit(&form)
      assert_equal({ "cart" => 1, USER => 8 }, data)
    end
  end

  def test_duplicate_login_that_fails_leaves_the_first_login
    with_secret
    old = fill_cart
    visit(&LOGINS[:an_early_save])
    assert_raises(IOError) { visit(old) { |*objects| LOGINS[:an_early_save].call(*objects).then { raise IOError } } }
    assert_equal 8, data[USER]
  end

  def test_duplicate_login_must_have_checked_a_credential
    with_secret
    log_in
    assert_raises(Cloakroom::Session::NoSession) do
      send_twice(true) { |session| session[USER] = (session[:seen] = 1) && [[7], "salt"] }
    end
    assert_equal 1, handles.size
  end

  def test_duplicate_logins_need_a_secret_and_leave_each_other_alone_without_one
    log_in
    ids = refusing("SESSION.SECRET" => "NOPERM no permission") { send_twice(true) { |_, cloakroom| cloakroom.reauth } }
    assert_equal [2, [[USER]] * 2], [ids.uniq.size, ids.map { |id| data(id).keys }]
  end

  def test_reauth_cannot_revive_an_ended_device
    log_in
    assert_raises(Cloakroom::Session::NoSession) do
      visit { |session, cloakroom| session[USER] && @client.call("SESSION.DESTROY", @cookie) && cloakroom.reauth }
    end
    assert_empty handles
  end

  def test_socket_that_opened_with_a_superseded_id_cannot_write_after_the_grace_period
    old = log_in && renew
    @env = { "HTTP_UPGRADE" => "websocket" }
    session, cloakroom = visit(old) { |*objects| objects.tap { objects[0][USER] } }
    session[:cart] = 1
    advance(30)
    [-> { session[:cart] = 2 }, -> { cloakroom.increment(:cart) }, -> { cloakroom.end_other_devices }]
      .each { |call| assert_raises(Cloakroom::Session::NoSession, &call) }
    assert_equal 1, data["cart"]
  end

  def test_dropped_write_is_logged
    log_in
    assert_match(/dropped: NOSESSION/, warnings { visit { |session| session[:cart] = session[USER] && revoke } })
  end
end
