# frozen_string_literal: true

# Tests labels, and the details of the history. tests/stores has the usual cases.
module HistoryCases
  include Browsing

  def labels(user = 7) = @client.devices(user).map { |device| device.meta["user_label"] }

  def details(user = 7) = @client.ended_devices(user).map(&:detail)

  def test_label_is_cut_at_a_character_and_is_asked_for_only_at_a_login
    calls = 0
    @options[:label] = ->(user) { (calls += 1) && "#{user}#{"ä" * 200}" }
    log_in
    visit { |session| session.options[:renew] = session.key?(USER) }
    assert_equal [["7#{"ä" * 99}"], 1], [labels, calls]
  end

  def test_label_without_warden_names_a_session_key
    @options.update(user: :user_id, label: :email)
    visit { |session| session.update(user_id: 7, email: "ana@example.org") }
    assert_equal ["ana@example.org"], labels
  end

  def test_empty_label_sends_nothing
    @options[:label] = ->(_) { "" }
    assert_empty commands { log_in }.flatten & %w[user_label acting_as]
  end

  def test_label_that_raises_is_logged_and_does_not_fail_the_login
    @options[:label] = ->(_) { raise IOError, "personal" }
    log = warnings { log_in("cart" => 1) }
    assert_equal [true, false, [nil], 1], [log.include?("IOError"), log.include?("personal"), labels, data["cart"]]
    @options[:label] = 5
    assert_raises(ArgumentError) { data }
  end

  def test_migrated_session_gets_its_label
    @options.update(take_over: true, label: ->(user) { "user #{user}" })
    @redis.set("rack:session:#{@cookie = SecureRandom.hex(16)}", Marshal.dump(USER => 7))
    assert_equal ["user 7"], data && labels
  end

  def test_call_by_a_users_name_takes_a_reason
    policy("history", 60)
    [nil, "", :fraud, "é".encode("ISO-8859-1")].each do |reason|
      advance(1) && log_in && @client.end_all_devices(7, reason: reason)
    end
    assert_equal ["é", "fraud", "logged out everywhere", "logged out everywhere"], details
  end

  def test_login_explains_the_end_of_the_previous_users_session
    policy("history", 60)
    fill_cart
    refute_includes commands { log_in }.flatten, "SESSION.EXPLAIN"
    visit { |session| session[USER] = 8 }
    visit { |session| session.destroy.then { session[USER] = 9 } }
    refusing("SESSION.EXPLAIN" => "NOPERM no permission") { log_in }
    assert_equal([["replaced by a login"], ["replaced by a login"], [nil]], [7, 8, 9].map { |user| details(user) })
  end
end
