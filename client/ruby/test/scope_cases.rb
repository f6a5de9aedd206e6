# frozen_string_literal: true

# Tests sessions with several scopes of Warden.
module ScopeCases
  include Browsing

  # Logs in a new browser as user 7, and returns its cookie.
  def log_in_both
    @cookie = nil
    log_in
    visit { |_, _, warden| warden.set_user(1, scope: :staff) } && @cookie
  end

  def test_second_scope_login_does_not_revive_an_ended_session
    log_in
    assert_raises(Cloakroom::Session::NoSession) do
      visit do |_, cloakroom, warden|
        @client.call("SESSION.DESTROY", @cookie) if cloakroom.user
        warden.set_user(1, scope: :staff)
      end
    end
    assert_empty handles
  end

  def test_second_scope_login_replaces_the_id_without_a_grace_period
    old = log_in && @cookie
    visit { |session| session["warden.user.admin.key"] = [[7], "salt"] }
    assert_equal [{}, 1], [data(old), handles.size]
    visit { |session| session.delete(USER) }
    assert_equal [0, 1], [handles.size, handles("admin:7").size]
  end

  def test_end_all_finds_a_user_in_a_second_scope
    cookies = [log_in && @cookie, log_in_both, log_in_both]
    assert_equal [0, 1], [@client.end_all_devices("staff:"), @client.end_all_devices("staff:1", except: @cookie)]
    assert_equal([1, 0, 2], cookies.map { |cookie| data(cookie).size })
  end

  def test_end_all_keeps_a_session_after_that_scope_has_logged_out
    log_in_both
    visit { |_, _, warden| warden.logout(:staff) }
    assert_equal [0, [USER]], [@client.end_all_devices("staff:1"), data.keys]
  end

  def test_second_scope_is_indexed_for_as_long_as_the_session_lives
    log_in_both
    visit { |session| session.options[:expire_after] = 90 * 86_400 }
    assert_in_delta Time.now + (90 * 86_400), @client.devices("cloakroom.scope:{staff:1}").map(&:deadline).max, 60
  end

  def test_reading_with_two_scopes_sends_one_command
    log_in_both
    real = @redis.method(:call)
    sent = []
    @redis.stub(:call, ->(*args) { (sent << args.first) && real.call(*args) }) { data }
    assert_equal ["SESSION.GET"], sent
  end
end
