# frozen_string_literal: true

# Tests resets, renewals and logouts.
module LogoutCases
  include Browsing

  def test_reset_with_the_same_user_is_a_renewal_without_a_grace_period
    old = log_in("cart" => 1) && @cookie
    before = handles
    visit { |session| renew_by_reset(session) }
    assert_equal [before, [USER], {}], [handles, data.keys, data(old)]
  end

  def test_reset_cannot_undo_a_logout
    log_in
    visit do |session, cloakroom|
      revoke(cloakroom.user)
      renew_by_reset(session)
    end
    assert_equal [nil, []], [@sent, handles]
  end

  def test_reset_takes_effect_even_if_the_application_raises
    log_in
    assert_raises(IOError) { visit { |session| session.destroy.then { raise IOError } } }
    assert_empty handles
  end

  def test_drop_option_ends_a_session_that_was_not_loaded
    log_in
    visit { |session| session.options[:drop] = true }
    assert_empty handles
  end

  def test_logout_takes_effect_before_the_commit
    [->(session) { session.destroy }, ->(session) { session.delete(USER) }].each do |out|
      log_in
      visit { |session| out.call(session).then { assert_empty data(@cookie) } }
    end
  end
end
