# frozen_string_literal: true

# Tests the short path of an ordinary request, which decodes only the keys that the application uses.
module OrdinaryCases
  include Browsing

  VALUES = { "cart" => [{ "id" => 1 }], "lang" => "pt", "views" => 3 }.freeze

  # Records each value that it decodes, and cannot decode "broken".
  Watching = Struct.new(:loaded) do
    def dump(value) = JSON.generate(value)

    def load(bytes)
      value = JSON.parse(bytes)
      raise TypeError if value == "broken"

      loaded << value
      value
    end
  end

  def test_only_used_keys_are_decoded_and_only_changed_ones_sent
    @options.update(serializer: Watching.new([]), expire_after: 9000)
    log_in(VALUES)
    sent = commands { visit { |session, cloakroom| session[:next] = session[:lang] + cloakroom.user } }
    assert_equal [[[7], "salt"], "pt"], @options[:serializer].loaded
    assert_equal [2, ["FIELDS", "1", "next", '"pt7"']], [sent.size, sent.last[2, 4]]
  end

  READERS = [proc { _1.fetch("lang") }, proc { _1.dig("cart", 0, "id") }, proc { _1.key?("lang") }, :empty?, :keys,
             :values, :to_h, :inspect, proc { _1.enum_for(:each).to_a }, proc { _1.update("views" => 3) },
             proc { _1.delete("lang") }].map(&:to_proc)

  def test_each_reader_sees_keys_that_are_not_decoded_yet
    visit { |session| session.update(VALUES) }
    all = data
    READERS.each do |reader|
      assert_equal(reader.call(all.dup), visit { |session| session["views"] && reader.call(session) })
    end
    assert_equal VALUES.except("lang"), data
  end

  def test_deleted_key_does_not_come_back_and_the_others_stay
    log_in(VALUES)
    visit do |session|
      session.delete(:cart)
      session[:lang] = nil
      assert_equal [nil, nil, false], [session[:cart], session[:lang], session.key?(:cart)]
    end
    assert_equal({ "views" => 3 }, data.except(USER))
  end

  def test_session_with_only_unused_keys_is_not_empty
    visit { |session| session.update(VALUES) }
    refute(visit { |session| session.delete(:lang) && session.empty? })
    assert(visit { |session| session.delete(:cart) && session.delete(:views) && session.empty? })
  end

  def test_changes_before_a_renewal_are_saved_with_the_unused_keys
    log_in(VALUES)
    visit do |session|
      session[:cart].first["id"] = 2
      session.delete(:views)
      session.options[:renew] = true
    end
    refute_nil @sent
    assert_equal({ "cart" => [{ "id" => 2 }], "lang" => "pt" }, data.except(USER))
  end

  def test_user_who_is_changed_in_place_is_logged_in_under_a_new_id
    log_in(VALUES)
    visit { |session| session[USER][0][0] = 8 }
    assert_equal [true, 0, 1], [!@sent.nil?, handles(7).size, handles(8).size]
  end

  def test_key_that_cannot_be_decoded_raises_when_used_and_stays_stored
    @options[:serializer] = Watching.new([])
    log_in("odd" => "broken")
    visit { |session| session[:lang] = "pt" }
    visit { |session| 2.times { assert_raises(TypeError) { session[:odd] } } }
    assert_raises(TypeError) { data }
    assert_raises(TypeError) { visit { |session| session.options[:renew] = session[:lang] } }
    assert_includes @client.call("SESSION.GET", @cookie, "BRIEF"), '"broken"'
  end

  def test_unused_key_is_still_readable_after_the_response
    log_in(VALUES)
    session = visit { |own| own.tap { own[:lang] = "en" } }
    assert_equal VALUES["cart"], session[:cart]
    session[:views] = 4
    assert_equal VALUES.merge("lang" => "en", "views" => 4), data.except(USER)
  end

  def test_subclass_still_gets_the_whole_session_to_write
    log_in(VALUES)
    written = nil
    type = Class.new(middleware(nil).class) do
      define_method(:write_session) { |request, id, all, options| super(request, id, written = all, options) }
    end
    stub(:middleware, ->(app) { type.new(app, @options) }) { visit { |session| session[:lang] = "en" } }
    assert_equal VALUES.merge("lang" => "en"), written.except(USER)
  end
end
