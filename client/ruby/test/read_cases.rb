# frozen_string_literal: true

# Tests the reply formats in which the server sends a session.
module ReadCases
  include Browsing

  # A serializer that stores strings unchanged.
  module Raw
    def self.dump(value) = value
    def self.load(bytes) = bytes
  end

  # Yields the list of the commands that are sent to a server before version 0.4.0.
  def with_an_old_server
    real = @redis.method(:call)
    sent = []
    old = lambda do |*args|
      sent << args
      args.include?("JOINED") ? raise(Redis::CommandError, "ERR unknown option 'JOINED'") : real.call(*args)
    end
    @redis.stub(:call, old) { yield sent }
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

  def test_joined_is_tried_only_once_on_an_old_server
    log_in("é" => "\xFF".b)
    site = middleware(nil)
    with_an_old_server do |sent|
      2.times { assert_equal({ USER => [[7], "salt"], "é" => "\xFF".b }, site.find_session(nil, @cookie).last) }
      assert_equal([true, false, false], sent.map { |args| args.include?("JOINED") })
    end
  end

  def test_joined_is_tried_again_on_an_old_server_after_a_minute
    log_in
    joined = @client.reader.read(@cookie)
    with_an_old_server do |sent|
      assert_equal joined, @client.reader.read(@cookie)
      Process.stub(:clock_gettime, Process.clock_gettime(Process::CLOCK_MONOTONIC) + 61) do
        assert_nil @client.reader.read("a" * 32)
      end
      assert_equal(2, sent.count { |args| args.include?("JOINED") })
    end
  end
end
