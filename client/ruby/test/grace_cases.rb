# frozen_string_literal: true

# Tests what requests with the old session id can read and write after a renewal.
module GraceCases
  include Browsing

  BEFORE = { "pending" => true, "level" => 1, "" => "", "é:~;,. " => "\xFF".b }.freeze
  AFTER = BEFORE.transform_values { nil }.merge("level" => 2, "factor" => true).freeze

  # Renews the session with the given changes, and returns its old id.
  def renew(changes = {}, cookie = nil)
    @cookie.tap { visit(cookie) { |session| session.options[:renew] = session.update(changes) && true } }
  end

  def seen(cookie = nil) = data(cookie).except(USER)

  {
    the_renewal: proc { renew(AFTER) },
    a_later_request: proc { renew && visit { |session| session.update(AFTER) } },
    a_later_renewal: proc { renew && renew(AFTER) },
    a_superseded_renewal: proc { renew(AFTER, renew) },
    an_early_save: proc { visit { |each, store| each.update(AFTER) && store.save.then { each.options[:renew] = 1 } } },
    an_increment: proc { renew(AFTER.except("level")) && visit { |_, cloakroom| cloakroom.increment(:level) } },
    concurrent_writes: proc do
      renew && visit { |slow| slow.update(AFTER.except("level")) && visit { |fast| fast[:level] = 2 } }
    end,
    a_renewal_during_a_new_lifetime: proc do
      visit { |slow| slow.options[:expire_after] = slow[USER] && renew(AFTER) && 9000 }
    end
  }.each do |name, steps|
    define_method("test_grace_period_hides_changes_from_#{name}") do
      old = log_in(BEFORE) && @cookie
      instance_exec(&steps)
      assert_equal [BEFORE, AFTER.compact], [seen(old), seen]
    end
  end

  def test_grace_period_never_reveals_the_new_id
    old = log_in && renew
    %i[renew expire_after].each do |name|
      assert_equal [old, nil], [visit(old) { |session| (session.options[name] = 9000) && session.id.to_s }, @sent]
    end
  end

  def test_grace_period_lets_a_replaced_id_see_its_own_writes_and_update_all_devices
    old = log_in && renew("a" => 1, "b" => 1, "n" => 10)
    assert_equal(1, visit(old) { |session, cloakroom| (session[:a] = 2) && cloakroom.increment(:n) })
    @client.update_all_devices(7, set: { b: 3 })
    assert_equal([[2, 3, 1], [2, 3, 11]], [old, @cookie].map { |id| data(id).values_at("a", "b", "n") })
  end

  def test_grace_period_hides_a_counter_from_a_request_that_read_before_the_renewal
    old = log_in("n" => 1) && @cookie
    assert_equal(2, visit(old) { |session, cloakroom| session[:n] && renew("n" => 100) && cloakroom.increment(:n) })
    assert_equal [2, 101], [data(old)["n"], data["n"]]
  end

  def test_grace_period_does_not_keep_a_scope_that_has_logged_out
    old = log_in && visit { |_, _, warden| warden.set_user(1, scope: :staff) } && renew
    visit { |_, _, warden| warden.logout(:staff) }
    assert_equal [USER], data(old).keys
  end

  def test_grace_period_hides_new_data_from_a_login_with_the_old_id
    policy("max", 1, "on-limit", "reject")
    [proc { |session| session.options[:reauth] = true }, proc { |session| session.options[:renew] = session[USER] = 7 },
     proc { |session| renew_by_reset(session) }].each do |step|
      @cookie = log_in(BEFORE) && renew(AFTER)
      visit(&step)
      assert_equal [BEFORE, 1], [seen, handles.size]
    end
  end

  def test_grace_period_hides_new_data_from_a_socket_with_the_old_id
    old = log_in && renew(AFTER)
    @env = { "HTTP_UPGRADE" => "websocket" }
    assert_equal([USER], visit(old) { |session| 2.times { session.send(:load!) } && session.keys })
  end

  def test_grace_period_ends_if_the_snapshot_for_the_replaced_id_exceeds_max_bytes
    policy("max-bytes", 2000)
    old = log_in("a" => "x" * 1000) && renew("a" => "y" * 1000)
    assert_equal [{}, { "a" => "y" * 1000 }], [data(old), seen]
  end

  def test_grace_period_ends_when_a_write_deletes_the_snapshot_for_the_replaced_id
    old = log_in(BEFORE) && renew(AFTER)
    Cloakroom::Session::Lifetime.stub(:real_time, Time.now.to_f + 600) { fill_cart }
    assert_empty data(old)
    assert_match(/\A\d+:!\h{8}\z/, @client.reader.by_handle("7", handles.first).fields["cloakroom.cookie"])
  end

  def test_stream_reads_and_writes_after_the_grace_period_of_a_renewal
    policy("on-reuse", "revoke")
    log_in
    session, = visit { |*objects| objects.tap { objects[0][USER] } }
    old = @cookie
    @cookie = @client.call("SESSION.ROTATE", old, "GRACE", 1).then { Cloakroom::Session::Client.pairs(_1)["token"] }
    assert_raises(Cloakroom::Session::Replaced) { loop { @client.connection.call("SESSION.GET", old, "NOREUSE") } }
    fill_cart
    session.send(:load!)
    session[:cart] += 1
    assert_equal 2, data["cart"]
  end

  def test_stream_with_a_superseded_id_does_not_follow_the_renewal
    log_in
    old = @cookie
    visit { |session| session.options[:renew] = true }
    session, = visit(old) { |*objects| objects.tap { objects[0][USER] } }
    refusing("FOLLOW" => "ERR this option outlasts the grace period") { session[:cart] = 1 }
    assert_equal 1, data["cart"]
  end
end
