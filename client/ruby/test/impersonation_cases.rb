# frozen_string_literal: true

# Tests the option impersonator with a site that keeps its user in a key. tests/stores has the cases with Warden.
module ImpersonationCases
  include Browsing

  ENTER = ->(session, *) { session.update(by: session[:user_id], user_id: "ana") }
  LEAVE = ->(session, *) { session[:user_id] = session.delete(:by) }

  def log_in_sam
    @options.update(user: :user_id, impersonator: :by, secret: "s" * 32)
    visit { |session| session[:user_id] = "sam" }
  end

  def impersonate = log_in_sam && visit(&ENTER)

  def acting_as(user = "sam") = @client.devices(user).map(&:acting_as)

  def block_sam = @client.call("SESSION.BLOCK", @client.namespace, "sam")

  def test_impersonator_must_be_a_key_of_its_own
    id = ->(value) { value }
    [5, "", id, :user_id, [], [:by, 5], [:by, id], { key: :by }, { key: :by, id: 5 }, { key: :by, id: id, more: 1 },
     { key: :user_id, id: id }].each do |value|
      @options.update(user: :user_id, impersonator: value)
      assert_match(/\Aimpersonator must/, assert_raises(ArgumentError) { data }.message)
    end
  end

  def test_request_tells_the_customer_and_the_impersonator
    log_in_sam
    names = ->(_, cloakroom, *) { [cloakroom.user, cloakroom.impersonator] }
    assert_equal ["sam", nil], visit(&names)
    assert_equal(%w[ana sam], visit { |session, cloakroom| ENTER.call(session) && names.call(session, cloakroom) })
    assert_equal %w[ana sam], visit(&names)
  end

  def test_impersonation_needs_the_impersonators_own_session
    log_in_sam
    [@cookie, "none"].each do |cookie|
      assert_raises(Cloakroom::Session::NoSession) { visit(cookie) { |own| own.update(by: "tom", user_id: "ana") } }
    end
    assert_equal [{ "user_id" => "sam" }, []], [data, acting_as("ana")]
  end

  def test_nested_impersonation_keeps_the_first_employee
    impersonate
    visit { |session| session.update(by: session[:user_id], user_id: "bob") }
    assert_equal [{ "by" => "sam", "user_id" => "bob" }, ["bob"]], [data, acting_as]
    visit(&LEAVE)
    assert_equal [{ "user_id" => "sam" }, [nil]], [data, acting_as]
  end

  def test_impersonation_may_reset_the_session_first
    before = log_in_sam && handles("sam")
    visit { |session| session.destroy.then { session.update(by: "sam", user_id: "ana") } }
    assert_equal [before, ["ana"]], [handles("sam"), acting_as]
    visit { |session| renew_by_reset(session) }
    visit { |session| session.destroy.then { session[:user_id] = "sam" } }
    assert_equal [before, [nil]], [handles("sam"), acting_as]
  end

  def test_deleting_only_the_marker_does_not_give_the_session_to_the_customer
    impersonate
    visit { |session| session.delete(:by) }
    assert_equal [{ "user_id" => "ana" }, ["ana"], []], [data, acting_as, acting_as("ana")]
  end

  def test_reauth_on_the_customers_pages_is_no_password_check
    impersonate
    old = @cookie
    advance(100)
    visit { |_, cloakroom| cloakroom.reauth }
    details = Cloakroom::Session::Client.pairs(@client.call("SESSION.GET", @cookie, "MAXAUTHAGE", 50))
    assert_equal [{}, 1, ["ana"]], [data(old), details["reauth"], acting_as]
  end

  def test_entering_and_leaving_can_be_sent_twice
    log_in_sam
    [[ENTER, "ana"], [LEAVE, nil]].each do |step, customer|
      old = @cookie
      first = visit { |session| step.call(session) && visit(old, &step) && @sent }
      assert_equal [first[/sid=([^;]*)/, 1], [customer]], [@cookie, acting_as]
    end
  end

  def test_switch_to_another_customer_is_no_duplicate
    log_in_sam
    old = @cookie
    warnings { visit { |session| session.update(by: "sam", user_id: "bob") && visit(old, &ENTER) } }
    assert_equal [nil, ["ana"]], [@sent, acting_as]
  end

  def test_failed_request_leaves_the_employee_his_session
    log_in_sam
    assert_raises(IOError) do
      visit { |session| session.update(by: session.delete(:user_id), user_id: "ana") && raise(IOError) }
    end
    assert_equal [{ "user_id" => "sam" }, [nil]], [data, acting_as]
  end

  def test_logout_leaves_no_customer_and_no_label
    @options[:label] = ->(user) { user }
    impersonate
    visit { |session| session.delete(:user_id) && session[:cart] = 1 }
    pairs = Cloakroom::Session::Client.method(:pairs)
    meta = pairs.call(pairs.call(@client.call("SESSION.GET", @cookie))["meta"])
    assert_equal ["", { "cart" => 1 }], [meta.values_at("acting_as", "user_label").join, data]
  end

  # Such a session belongs to the customer, as after a migration.
  def test_way_back_from_the_customers_own_session_ends_with_the_employees_revocation
    first, second = Array.new(2) do
      @cookie = nil
      @options[:user] = :user_id
      visit { |session| session.update(by: "sam", user_id: "ana") } && @cookie
    end
    @options[:impersonator] = :by
    visit(first, &LEAVE)
    assert_equal 1, advance(1) && revoke("sam")
    warnings { advance(1) && visit(second, &LEAVE) }
    assert_empty handles("sam")
  end

  def test_own_update_of_the_employee_grants_nothing_on_the_customers_page
    impersonate
    role = visit do |session, cloakroom|
      session[:role] = "owner"
      cloakroom.client.update_all_devices("sam", set: { role: "admin" }) && session[:role]
    end
    assert_equal [nil, nil], [role, data["role"]]
    assert_raises(ArgumentError) { visit { |_, cloakroom| cloakroom.update_all_devices(remove: :by) } }
  end
end
