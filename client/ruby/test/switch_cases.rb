# frozen_string_literal: true

# Tests logins during an impersonation that do not assign the key of the option impersonator, without Devise.
module SwitchCases
  include ImpersonationCases

  READS = [->(session, _) { session[:by] ||= session[:user_id] }, ->(session, _) { session.key?("by") },
           ->(session, _) { session.fetch(:by, nil) }, ->(_, cloakroom) { cloakroom.impersonator }].freeze

  def test_login_that_may_be_a_switch_stays_the_employees_without_a_way_back
    READS.each do |read|
      impersonate
      log = warnings { visit { |session, cloakroom| read.call(session, cloakroom) && session[:user_id] = "bob" } }
      assert_equal [{ "user_id" => "bob" }, ["bob"], []], [data, acting_as, acting_as("bob")]
      assert_equal 1, log.scan("may be a switch").size
      @cookie = nil
      revoke("sam") && advance(1)
    end
  end

  def test_block_ends_the_last_of_several_switches
    impersonate
    %w[bob eve].product(READS).each do |user, read|
      visit { |session, cloakroom| read.call(session, cloakroom).then { session[:user_id] = user } }
      assert_equal [{ "user_id" => user }, [user]], [data, acting_as]
    end
    assert_equal [1, {}], [block_sam, data]
  end

  def test_announced_login_is_her_own_although_it_reads_the_key
    { "bob" => :begin_login.to_proc, "eve" => :reauth.to_proc }.each do |user, announce|
      impersonate
      visit { |session, cloakroom| session[:by] && (session[:user_id] = user) && announce.call(cloakroom) }
      assert_equal [{ "user_id" => user }, [], [nil]], [data, acting_as, acting_as(user)]
    end
  end

  def test_login_after_a_reset_is_her_own_although_it_reads_the_key
    impersonate
    visit { |session| session[:by] && session.destroy.then { session[:user_id] = "bob" } }
    assert_equal [{ "user_id" => "bob" }, [], [nil]], [data, acting_as, acting_as("bob")]
  end

  # As Sorcery's login does, against session fixation.
  def copy_into_new_session(session)
    copy = session.to_hash
    session.destroy
    copy.each { |key, value| session[key] = value }
  end

  def test_login_that_copies_the_session_gains_no_way_back
    impersonate
    log = warnings { visit { |session| copy_into_new_session(session) && session[:user_id] = "bob" } }
    assert_equal [{ "user_id" => "bob" }, ["bob"], 1], [data, acting_as, log.scan("may be a switch").size]
  end

  def test_announced_login_is_her_own_although_it_copies_the_session
    %w[begin_login reauth].each do |call|
      impersonate
      visit { |session, own| copy_into_new_session(session) && (session[:user_id] = call) && own.public_send(call) }
      assert_equal [{ "user_id" => call }, [], [nil]], [data, acting_as, acting_as(call)]
    end
  end

  def test_switch_that_puts_a_nested_key_back_after_a_reset_stays_the_employees
    @options.update(user: :user_id, impersonator: %i[support by])
    visit { |session| session[:user_id] = "sam" }
    visit { |session| session.update(support: { "by" => "sam" }, user_id: "ana") }
    warnings do
      visit do |session|
        support = session[:support]
        session.destroy
        session.update(support: support, user_id: "bob")
      end
    end
    assert_equal [["bob"], []], [acting_as, acting_as("bob")]
  end

  def test_switch_may_assign_the_key_after_it_has_copied_the_session
    impersonate
    visit { |session| copy_into_new_session(session) && session.update(by: "sam", user_id: "bob") }
    assert_equal [{ "by" => "sam", "user_id" => "bob" }, ["bob"]], [data, acting_as]
  end

  def impersonate_with_warden
    @options[:impersonator] = :by
    visit { |_, _, warden| warden.set_user("sam") }
    visit { |session, _, warden| (session[:by] = "sam") && warden.set_user("ana") }
  end

  def test_set_user_without_devise_may_be_a_switch_or_a_login
    impersonate_with_warden
    visit { |session, _, warden| (session[:by] ||= "ana") && warden.set_user("bob") }
    assert_equal [nil, ["bob"]], [data["by"], acting_as]
  end

  def test_strategys_login_is_no_switch
    Warden::Strategies.add(:as_eve) { define_method(:authenticate!) { success!("eve") } }
    impersonate_with_warden
    visit { |session, _, warden| session[:by] && warden.logout(:default).then { warden.authenticate!(:as_eve) } }
    assert_equal [nil, [], [nil]], [data["by"], acting_as, acting_as("eve")]
  end
end
