# frozen_string_literal: true

require_relative "devise_steps"

# Tests that the store ends the logins that Devise would reject after a change of the user's record.
class AccountTest < Minitest::Test
  include DeviseSteps

  COOKIE = "remember_member_token"

  def setup
    super
    @client.call("SESSION.POLICY", "site", "SET", "history", 60)
    @member = Member.create!(email: "#{name}@example.org", password: "for tests")
    @phone = device.log_in(@member)
  end

  def member?(browser = @phone) = browser.run { member_signed_in? }

  # The number of a user's devices, and the details of those that have ended.
  def outcome(user = "member:#{@member.id}") = [@client.devices(user).size, @client.ended_devices(user).map(&:detail)]

  def queries(&block)
    sent = []
    record = ->(*, event) { sent << event[:sql][/\w+/] unless %w[SCHEMA TRANSACTION].include?(event[:name]) }
    ActiveSupport::Notifications.subscribed(record, "sql.active_record", &block)
    sent
  end

  def store_client = @phone.request.env["cloakroom"].client

  def test_deletion_ends_the_logins_of_that_scope_only
    other = User.find_by(id: @member.id) || User.create!(id: @member.id, email: "same.#{name}@example.org")
    before = outcome(other.id)
    @member.destroy!
    assert_equal [[0, ["user deleted"]], before], [outcome, outcome(other.id)]
  end

  def test_user_can_delete_her_own_account
    @phone.run { current_member.destroy! && sign_out.then { flash[:notice] = "Bye" } }
    assert_equal [[0, ["user deleted"]], "Bye"], [outcome, @phone.run { flash[:notice] }]
  end

  def test_soft_deletion_that_devise_does_not_notice_ends_nothing
    @member.define_singleton_method(:destroy) { transaction { run_callbacks(:destroy) { true } } }
    @member.destroy
    assert_equal [1, []], outcome
  end

  def test_reactivation_revives_no_cookie
    copies = [@phone.copy("sid"), @phone.copy(COOKIE)]
    @member.update!(closed_at: Time.now)
    @member.update!(closed_at: nil)
    assert_equal [[0, ["user deactivated"]], [false, false]], [outcome, copies.map { member?(_1) }]
    assert member?(advance(1) && device.log_in(@member))
  end

  def test_only_a_lock_without_a_time_limit_ends_logins
    @member.lock_access!(send_instructions: false)
    @member.update!(locked_at: nil, suspended_until: 1.hour.from_now)
    @member.update!(suspended_until: nil)
    assert_equal [[1, []], true], [outcome, member?]
    Member.stub(:unlock_strategy, :none) { @member.lock_access! }
    assert_equal [0, ["user deactivated"]], outcome
  end

  def test_history_names_a_lock_and_no_check_of_the_locked_users_cookie
    older = device
    cookie = Member.serialize_into_cookie(@member)
    older.run { cookies.signed[:remember_member_token] = cookie }
    @member.lock_access!(send_instructions: false)
    2.times { older.run { catch(:warden) { member_signed_in? } } }
    assert_equal [1, []], outcome
    assert_empty @client.call("SESSION.ENDED", "site", "member:#{@member.id}")
    refute member?
    assert_equal [0, ["user deactivated"]], outcome
  end

  def test_user_whose_lock_has_a_time_limit_can_still_be_deactivated
    @member.lock_access!(send_instructions: false)
    @member.update!(closed_at: Time.now)
    assert_equal [0, ["user deactivated"]], outcome
  end

  def test_user_whom_the_application_has_suspended_can_still_be_deactivated
    @member.update!(suspended_until: 1.hour.from_now)
    @member.update!(failed_attempts: 1)
    assert_equal [1, []], outcome
    @member.update!(closed_at: Time.now)
    assert_equal [0, ["user deactivated"]], outcome
  end

  def test_touch_can_deactivate
    @member.touch(:remember_created_at)
    assert_equal [1, []], outcome
    @member.touch(:closed_at)
    assert_equal [0, ["user deactivated"]], outcome
  end

  def test_touch_does_not_repeat_an_earlier_password_change
    @member.update!(password: "a new one")
    tablet = advance(1) && device.log_in(Member.find(@member.id))
    @member.increment!(:failed_attempts, touch: :reset_password_sent_at)
    assert member?(tablet)
  end

  def test_ordinary_save_costs_no_query_and_no_command
    @member.update!(admin: @admin)
    inactive = Member.create!(email: "inactive.#{name}@example.org", closed_at: Time.now)
    records = [Member.find(@member.id), inactive, @user]
    store_client.stub(:end_logins, ->(*, **) { flunk }) do
      assert_equal(["UPDATE"] * 3, queries { records.each { _1.update!(email: "new.#{_1.email}") } })
    end
  end

  def test_logins_end_only_after_the_commit
    Member.transaction do
      Member.find(@member.id).update!(email: "new.#{@member.email}")
      @member.update!(closed_at: Time.now)
      @member.reload.update!(failed_attempts: 1)
      assert_equal [1, []], outcome
    end
    assert_equal [0, ["user deactivated"]], outcome
  end

  def test_change_that_the_transaction_undoes_ends_nothing
    undone = proc do
      Member.transaction(requires_new: true) { Member.find(@member.id).destroy! && raise(ActiveRecord::Rollback) }
    end
    undone.call
    Member.transaction(&undone)
    Member.transaction { @member.update!(closed_at: Time.now) && @member.update!(closed_at: nil) }
    assert_equal [[1, []], true], [outcome, member?]
  end

  def test_password_change_ends_the_other_devices
    tablet = device.log_in(@member)
    @phone.run do
      current_member.update_with_password(current_password: "for tests", password: "a new one")
      bypass_sign_in(current_member).nil?
    end
    assert_equal [[1, ["password changed"]], true, false], [outcome, member?, member?(tablet)]
  end

  def test_new_token_in_the_salt_logs_out_everywhere
    @member.update!(session_token: "new")
    assert_equal [0, ["logged out everywhere"]], outcome
  end

  def test_password_change_ends_nothing_while_devise_accepts_the_remember_cookie
    User.define_method(:rememberable_value) { "a remember token" }
    @laptop.restart.log_in(@user)
    @user.update!(password: "a new one")
    assert_predicate @laptop.restart, :in?
  ensure
    User.remove_method(:rememberable_value)
  end

  def test_session_of_another_scopes_user_loses_only_this_scope
    tablet = device.log_in(@user).log_in(@member)
    @laptop.log_in(@member).run { current_member.update!(closed_at: Time.now) }
    @member.reload.update!(closed_at: nil)
    assert_equal([[false, true]] * 2, [@laptop, tablet].map { |browser| [member?(browser), browser.in?] })
  end

  def test_save_succeeds_with_a_warning_if_the_server_is_unreachable
    log = StringIO.new
    store_client.stub(:call, ->(*) { raise Redis::CannotConnectError }) do
      Rails.stub(:logger, Logger.new(log)) { @member.update!(closed_at: Time.now) }
    end
    assert_match(/logins of Member #{@member.id} were not ended/, log.string)
    assert @member.reload.closed_at
  end
end
