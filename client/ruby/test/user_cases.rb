# frozen_string_literal: true

# Tests how user ids are derived from session values.
module UserCases
  include Browsing

  def test_user_option_accepts_a_key_or_a_callable
    [:account, ->(data) { data["account"] }].each_with_index do |rule, id|
      @options[:user] = rule
      visit { |session| session[:account] = "zoë#{id}" }
      assert_equal("zoë#{id}", visit { |_, cloakroom| cloakroom.user })
    end
  end

  Account = Struct.new(:id) { def to_s = "Ana" }

  def test_user_object_is_identified_by_id_and_never_by_to_s
    { USER => nil, "account" => :account }.each do |key, rule|
      @options[:user] = rule
      { Account.new(1) => "1", { id: 2, name: "Ana" } => "2", [Account.new(3), true] => "3:true" }.each do |user, name|
        visit { |session| session[key] = user }
        assert_equal(name, visit { |_, cloakroom| cloakroom.user })
      end
      assert_raises(ArgumentError) { visit { |session| session[key] = Object.new } }
    end
  end

  Uuid = Struct.new(:number) { def to_s = "uuid-#{number}" }
  ObjectId = Class.new { %i[to_s to_str].each { |name| define_method(name) { "507f" } } }

  def test_user_id_may_be_any_value_object
    @options[:user] = :account
    [7, :ann, 7.5, true, Uuid.new(1), ObjectId.new].each do |id|
      visit { |session| session[:account] = id }
      assert_equal(id.to_s, visit { |_, cloakroom| cloakroom.user })
      assert_equal [1, 1], [@client.devices(id).size, @client.end_all_devices(id)]
    end
  end

  def test_end_all_rejects_a_record_without_an_id
    records = [Class.new, Struct.new(:mail, :name)].map { |type| Class.new(type) { def to_s = "Ana" }.new }
    [*records, Struct.new(:mail).new("ana@"), { name: "Ana" }, nil].each do |record|
      assert_raises(ArgumentError) { @client.end_all_devices(record) }
    end
  end

  def test_client_methods_reject_a_record_in_place_of_a_user_id
    [[:devices], [:end_all_devices], [:ended_devices], [:end_device, "handle"]].each do |name, *more|
      assert_raises(ArgumentError) { @client.public_send(name, Account.new(1), *more) }
    end
  end
end
