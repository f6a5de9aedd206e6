# frozen_string_literal: true

# Tests what update_all_devices changes and refuses.
module UpdateCases
  include Browsing

  def assert_refused(text, client = @client, **change)
    before = version
    assert_includes assert_raises(ArgumentError) { client.update_all_devices(7, **change) }.message, text
    assert_equal before, version
  end

  def test_update_all_devices_takes_symbols_nil_and_any_value
    log_in("sudo" => 1, "cart" => 1)
    values = { "rôle" => [:guest, "\xFF".b], "n" => 3, "no" => false }
    assert_equal 1, @client.update_all_devices(7, set: { cart: nil, **values }, remove: [:sudo])
    assert_equal values, data.except(USER)
  end

  def test_update_all_devices_reaches_a_second_scope
    cookies = [log_in && @cookie, log_in_both]
    assert_equal 1, @client.update_all_devices("staff:1", set: { role: "guest" })
    assert_equal([nil, "guest"], cookies.map { |cookie| data(cookie)["role"] })
  end

  def test_update_all_devices_is_visible_to_the_caller_and_not_written_again
    log_in("sudo" => 1)
    visit do |session, cloakroom|
      session[:role] = "unsaved"
      assert_equal 1, cloakroom.update_all_devices(set: { role: "guest" }, remove: [:sudo])
      assert_equal({ "role" => "guest" }, session.to_hash.except(USER))
      @client.call("SESSION.UPDATE", @client.namespace, 7, "ALL", "FIELDS", 1, "role", 5)
    end
    assert_equal({ "role" => 5 }, data.except(USER))
  end

  def test_update_all_devices_applies_to_an_unsaved_login_of_that_user_only
    visit do |session|
      session[USER] = 7
      [7, 8].each { |user| @client.update_all_devices(user, set: { role: user }) }
    end
    assert_equal 7, data["role"]
  end

  def test_update_all_devices_rejects_user_keys_internal_fields_and_bad_arguments
    log_in
    [USER, "warden.user.staff.key", "cloakroom.cookie"].each do |key|
      assert_refused(key, set: { "role" => 1, key => 8 })
      assert_refused(key, remove: [key.to_sym])
    end
    assert_refused("both set and removed", set: { role: 1 }, remove: ["role"])
    assert_refused("must be a hash", set: [:role])
    assert_refused("not Array", remove: { role: 1 })
    assert_refused("needs a key")
  end

  def test_update_all_devices_rejects_keys_that_the_user_option_reads
    { id: %w[id], ->(data) { data["id"] if data["active"] } => %w[id active] }.each do |rule, keys|
      @options[:user] = rule
      client = visit { |session, cloakroom| session.update(id: 7, active: true) && cloakroom.client }
      keys.each { |key| assert_refused("change #{key.inspect}:", client, set: { role: 1 }, remove: [key]) }
      assert_refused('"id"', client, set: { id: 8 })
      assert_equal 1, client.update_all_devices(7, set: { role: 1 })
    end
  end

  def test_update_all_devices_needs_the_options_of_the_store
    @options.update(options = { user: :id, serializer: JSON })
    visit { |session| session.update(id: 7, role: "admin") }
    client = ->(given) { Cloakroom::Session::Client.new(@redis, @client.namespace, **given) }
    options.each_key { |name| assert_refused("serializer:", client[options.except(name)], set: { role: :guest }) }
    client[options].update_all_devices(7, set: { role: :guest })
    assert_equal "guest", data["role"]
  end
end
