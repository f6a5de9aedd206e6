# frozen_string_literal: true

# Tests that a concurrent request does not undo SESSION.UPDATE.
module UpdateRaceCases
  include Browsing

  ADMIN = { "role" => "admin", "sudo" => true }.freeze
  GUEST = { "role" => 0 }.freeze

  # A serializer that, like an encrypting one, never writes the same bytes twice.
  module Salted
    def self.dump(value) = JSON.dump([SecureRandom.hex, value])

    def self.load(bytes) = JSON.parse(bytes).last
  end

  def demote = @client.call("SESSION.UPDATE", @client.namespace, 7, *%w[ALL DEL 1 sudo FIELDS 1 role 0])

  def rights = data.slice(*ADMIN.keys)

  # Runs the block in a request that has loaded its session before the update, and writes again after the response.
  def during_update(&block)
    @cookie = nil
    log_in(ADMIN)
    session = visit { |each, *rest| each.tap { each[USER] && demote && instance_exec(each, *rest, &block) } }
    session[:late] = 1
  end

  {
    a_write: proc { |session| session[:cart] = 1 },
    a_clear_and_copy: proc { |session| session.update(session.to_hash.tap { session.clear }) },
    a_renewal: proc { |session| session.options[:renew] = true },
    a_new_lifetime: proc { |session| session.options[:expire_after] = 9000 },
    a_repeated_login: proc { |session| session.options[:renew] = session[USER] = 7 },
    a_second_scope: proc { |_, _, warden| warden.set_user(1, scope: :staff) },
    a_logout_and_login: proc { |session| session[USER] = session.delete(USER) },
    resets: proc { |session| 2.times { renew_by_reset(session) } },
    a_reset_and_login: proc { |session| session.options[:reauth] = renew_by_reset(session) && true },
    another_user: proc { |session| session[USER] = 8 },
    a_saved_login: proc { |session, cloakroom| (session[USER] = 8) && cloakroom.save }
  }.each do |name, step|
    define_method("test_session_update_command_is_not_undone_by_#{name}") do
      [Marshal, JSON, Salted].each do |serializer|
        @options[:serializer] = serializer
        during_update(&step)
        assert_equal [GUEST, 1], [rights, data["late"]], serializer
      end
    end
  end

  def test_session_update_command_does_not_override_values_set_by_the_login_of_another_user
    during_update { |session| session.update(USER => 8, role: "admin") && (session[:sudo] = true) }
    assert_equal ADMIN, rights
  end

  def test_session_update_command_is_not_undone_by_a_login_that_is_sent_twice
    during_update do |session|
      visit(@cookie) { |fast| fast.options[:reauth] = true }
      session.options[:renew] = session[USER] = 7
    end
    assert_equal({ USER => 7, "late" => 1, **GUEST }, data)
  end

  def test_session_update_command_adds_a_key_that_survives_a_reset
    log_in("cart" => 1)
    visit { |session| renew_by_reset(session) && demote }
    assert_equal GUEST, data.except(USER)
  end

  def test_session_update_command_is_not_undone_by_a_changed_value
    [proc {}, proc { |session| renew_by_reset(session) }, proc { |session| session.options[:renew] = true },
     proc { |session| visit(@cookie) { |fast| fast.options[:renew] = true } && session.options[:reauth] = true }]
      .each do |step|
      during_update { |session| instance_exec(session, &step).then { session["role"] += "!" } }
      assert_equal GUEST, rights
    end
  end

  def test_session_update_command_is_not_hidden_from_a_superseded_id_by_its_own_write
    old = log_in(ADMIN) && renew("role" => "owner")
    visit(old) { |session| session[:role] += Thread.new { @client.update_all_devices(7, set: GUEST) }.value.to_s }
    assert_equal [0, 0], [data(old)["role"], data["role"]]
  end

  def test_session_update_command_does_not_keep_a_scope_logged_in
    log_in_both
    visit do |session|
      session[USER] && @client.call("SESSION.UPDATE", @client.namespace, 7, *%w[ALL FIELDS 1 warden.user.staff.key 2])
      session.delete("warden.user.staff.key")
    end
    assert_equal [USER], data.keys
  end

  def test_update_all_devices_lets_its_caller_write_only_its_own_keys_again
    during_update do |session, cloakroom|
      cloakroom.update_all_devices(set: { lang: "pt" })
      session.update(lang: "en", role: "owner")
    end
    assert_equal [GUEST, "en"], [rights, data["lang"]]
  end

  def test_session_update_command_is_not_undone_by_write_session
    log_in(ADMIN)
    store = middleware(nil)
    id, found = store.find_session(request = request_for({}), sid(@cookie))
    demote
    [1, 2].each { |cart| store.write_session(request, id, found.merge("cart" => cart), {}) }
    assert_equal GUEST.merge("cart" => 2), data.except(USER)
  end

  def test_update_all_devices_does_not_drop_the_lifetime_of_a_login_during_a_grace_period
    log_in(ADMIN) && renew("role" => "owner")
    visit do |session|
      session[USER] && Thread.new { @client.update_all_devices(7, set: GUEST) }.join
      { reauth: true, expire_after: 9000 }.each { |name, value| session.options[name] = value }
    end
    visit { |session| session.options[:renew] = true }
    assert_match(/expires=/, @sent)
  end

  def test_update_all_devices_does_not_prevent_a_cookie_refresh
    @options[:expire_after] = 20_000
    log_in
    later(1100) { visit { |session| session[USER] && demote } }
    assert_match(/expires=/, @sent)
  end
end
