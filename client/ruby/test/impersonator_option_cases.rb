# frozen_string_literal: true

# Tests the nested key and the function of the option impersonator.
module ImpersonatorOptionCases
  include ImpersonationCases

  TOKEN = { key: :token, id: ->(token) { token.fetch("employee") } }.freeze

  def log_in_sam_with(option, more = {})
    @options.update(user: :user_id, impersonator: option)
    visit { |session| session.update(user_id: "sam", **more) }
  end

  def impersonate_in_place
    log_in_sam_with(%i[support by], support: { ticket: 1 })
    visit { |session| (session[:user_id] = "ana") && session[:support][:by] = "sam" }
  end

  def test_nested_key_may_be_written_and_deleted_in_place
    impersonate_in_place
    assert_equal [["ana"], []], [acting_as, acting_as("ana")]
    assert_raises(ArgumentError) { visit { |_, cloakroom| cloakroom.update_all_devices(set: { support: {} }) } }
    visit { |session| session[:user_id] = session[:support].delete(:by) }
    assert_equal [{ "user_id" => "sam", "support" => { ticket: 1 } }, [nil]], [data, acting_as]
  end

  def test_logout_removes_only_the_nested_key
    impersonate_in_place
    visit { |session| session.delete(:user_id) }
    assert_equal [{ "support" => { ticket: 1 } }, []], [data, acting_as]
  end

  def test_login_that_rewrites_the_outer_key_gains_no_way_back
    impersonate_in_place
    visit { |session| session.update(user_id: "bob", support: session[:support].merge(ticket: 2)) }
    assert_equal [{ "user_id" => "bob", "support" => { ticket: 2 } }, ["bob"]], [data, acting_as]
  end

  def test_block_ends_a_switch_that_assigns_the_nested_key_its_old_value
    impersonate_in_place
    visit { |session| (session[:support][:by] = "sam") && session[:user_id] = "bob" }
    assert_equal ["bob", 1, {}], [data["user_id"], block_sam, data]
  end

  def test_nested_key_keeps_the_first_employee
    impersonate_in_place
    visit { |session| (session[:support][:by] = session[:user_id]) && session[:user_id] = "bob" }
    assert_equal [{ ticket: 1, by: "sam" }, ["bob"]], [data["support"], acting_as]
  end

  def test_function_finds_the_employee_in_the_keys_value
    log_in_sam_with(TOKEN)
    visit { |session| (session[:user_id] = "ana") && session[:token] = { "employee" => "sam" } }
    assert_equal [["ana"], []], [acting_as, acting_as("ana")]
    visit { |session| session[:token] = { "employee" => "sam", "renewed" => true } }
    assert_equal [true, ["ana"]], [data.dig("token", "renewed"), acting_as]
    visit { |session| session[:user_id] = "bob" }
    assert_equal [{ "user_id" => "bob" }, []], [data, acting_as]
  end

  def switch_to(user) = visit { |session| session.delete(:user_id) && session[:user_id] = user }

  def impersonate_with_token
    log_in_sam_with(TOKEN)
    visit { |session| session[:token] = { "employee" => "sam" } }
    switch_to("ana")
  end

  def test_key_that_is_written_once_covers_every_switch
    before = impersonate_with_token && handles("sam")
    [%w[bob bob], ["sam", nil], %w[ana ana]].each do |user, customer|
      switch_to(user)
      assert_equal [user, [customer], before], [data["user_id"], acting_as, handles("sam")]
    end
    @options[:impersonator] = { key: :token, id: ->(_) {} }
    assert_equal ["bob", ["bob"], 1, {}], [switch_to("bob"), acting_as, revoke("sam"), data]
  end

  def test_announced_login_after_a_logout_is_no_switch
    %i[begin_login reauth].each do |call|
      impersonate_with_token
      visit do |session, cloakroom|
        session.delete(:user_id) && session[:user_id] = call.to_s
        cloakroom.public_send(call)
      end
      assert_equal [{ "user_id" => call.to_s }, [], [nil]], [data, acting_as, acting_as(call.to_s)]
    end
  end

  def test_function_that_names_nobody_refuses_the_switch
    @options[:impersonator] = TOKEN
    log_in
    [{}, { "employee" => nil }, { "employee" => "" }, { "employee" => 9 }].each do |token|
      warnings do
        assert_raises(Cloakroom::Session::NoSession) { log_in_as_eight(token) }
      end
    end
    assert_equal [[nil], []], [acting_as(7), acting_as(8)]
  end

  def log_in_as_eight(token) = visit { |session| session.update(USER => [[8], "salt"], "token" => token) }

  def test_function_that_raises_later_leaves_the_session_his_and_the_logout_working
    log_in_sam_with(TOKEN)
    visit { |session| session.update(user_id: "ana", token: { "employee" => "sam" }) }
    @options[:impersonator] = { key: :token, id: ->(_) { raise IOError, "secret" } }
    log = warnings do
      assert_equal [1, ["ana"]], [visit { |session| session[:cart] = 1 }, acting_as]
      visit { |session| session.delete(:user_id) }
    end
    assert_equal [{ "cart" => 1 }, [], false], [data, acting_as, log.include?("secret")]
  end
end
