# frozen_string_literal: true

# Tests migration from redis-rack with the option take_over.
module MigrationCases
  include Browsing

  def old_key(value, id = SecureRandom.hex(16))
    @options[:take_over] ||= true
    @redis.set("rack:session:#{@cookie = id}", value.is_a?(String) ? value : Marshal.dump(value))
  end

  def test_migration_cannot_begin_in_the_future
    @options[:take_over] = { since: Time.now + 3600 }
    assert_includes assert_raises(ArgumentError) { data }.message, "future"
  end

  def test_migration_ignores_malformed_cookies
    @options[:take_over] = true
    private_id = Rack::Session::SessionId.new(id = SecureRandom.hex(16)).private_id
    @redis.set("rack:session:#{private_id}", Marshal.dump("cart" => 1))
    ["", "x", "%FF" * 30, "a" * 2000, private_id].each { |cookie| assert_empty data(cookie) }
    assert_equal({ "cart" => 1 }, data(id))
  end

  def test_migration_reads_an_early_redis_rack_key_without_prefix_or_ttl
    @options[:take_over] = { prefix: nil }
    @redis.set(id = SecureRandom.hex(16), Marshal.dump(USER => 7))
    assert_equal [{ USER => 7 }, 1, nil], [data(id), handles.size, @redis.get(id)]
  end

  def test_migration_keeps_the_lifetime_of_a_remembered_session
    @options.update(take_over: true, expire_after: 1000)
    @redis.set("rack:session:#{@cookie = SecureRandom.hex(16)}", Marshal.dump(USER => 7), ex: 90_000)
    data
    later(5000) { data }
    assert_in_delta Time.now + 90_000, @client.devices(7).first.deadline, 60
  end

  def test_migration_that_cannot_succeed_begins_a_new_session
    @client.call("SESSION.BLOCK", @client.namespace, 8)
    [{ "a" => "x" * 1_200_000 }, "garbage", [1], { USER => { a: 1 } }, { USER => "x" * 2000 },
     { USER => 8 }].each do |value|
      old_key(value)
      assert_match(/cannot migrate/, warnings { assert_empty data })
      assert_equal [USER], log_in && data.keys
    end
  end

  def test_migration_over_a_quota_begins_a_new_session
    log_in && policy("max-sessions", 1)
    old_key({ USER => 8 })
    assert_match(/QUOTA/, warnings { assert_empty data })
  end

  def test_migration_loses_nothing_after_a_temporary_error
    old_key({ USER => 7 })
    refusing("SESSION.PUT" => "OOM memory is full") { assert_raises(Redis::CommandError) { data } }
    assert_equal [USER], data.keys
  end

  def test_migration_is_not_repeated_after_flushdb
    policy("tombstone", 0)
    @options[:take_over] = { keep: true }
    old_key({ USER => 7 })
    @client.end_device(7, data && handles.first)
    @redis.flushdb
    old_key({ USER => 7 }, @cookie) # Simulate a late write by an old worker.
    assert_empty data
  end

  def test_revokeall_ends_unmigrated_sessions_even_without_a_known_user
    @client.call("SESSION.REVOKEALL", @client.namespace)
    [USER, "account"].each { |key| assert_empty old_key({ key => 7 }) && data }
  end

  def test_migration_works_without_session_save
    old_key({ "cart" => 1 })
    refusing("SESSION.SAVE" => "NOPERM no permission") { assert_equal({ "cart" => 1 }, data) }
  end
end
