# frozen_string_literal: true

# Tests the reply formats in which the server sends a session.
module ReadCases
  include Browsing

  # A serializer that stores strings unchanged.
  module Raw
    def self.dump(value) = value
    def self.load(bytes) = bytes
  end

  # The server separates values with the lowest byte that they do not contain. The cases cover a newline, a space, a
  # non-ASCII byte, and data that contains every byte.
  def test_joined_reply_is_parsed_with_any_separator_byte
    @options.update(serializer: Raw, user: :name)
    [0, 10, 32, 92, 200, 256].each do |count|
      @cookie = nil
      values = { "name" => "ann", "é" => [*0...count].pack("C*"), "" => "", "z" => "" }
      visit { |session| session.update(values) }
      assert_equal [values, 1], [data, version]
    end
  end

  def test_in_place_change_is_saved_with_a_pass_through_serializer
    @options[:serializer] = Raw
    visit { |session| session[:text] = +"a" }
    visit { |session, cloakroom| (session[:text] << "b").tap { cloakroom.save } << "c" }
    assert_equal({ "text" => "abc" }, data)
  end
end
