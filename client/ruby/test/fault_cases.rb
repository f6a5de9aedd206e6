# frozen_string_literal: true

require_relative "redis_client_double" unless defined?(RedisClient)

# Connection faults beyond the single corrupted reply that tests/stores covers.
module FaultCases
  include Browsing

  # The server executes the command, and the first +count+ replies are lost.
  def losing(command, count, &block)
    real = @redis.method(:call)
    lossy = lambda do |*args|
      real.call(*args).tap { raise Redis::TimeoutError if args.first == command && (count -= 1) >= 0 }
    end
    @redis.stub(:call, lossy, &block)
  end

  def test_login_survives_several_lost_replies
    losing("SESSION.PUT", 2) { fill_cart }
    losing("SESSION.ROTATE", 2) { log_in }
    assert_equal [1, 1], [data["cart"], handles.size]
  end

  def test_login_cookie_is_sent_even_if_a_later_command_fails
    fill_cart
    @options[:expire_after] = 90 * 86_400
    losing("SESSION.TOUCH", 1) { log_in }
    assert_equal [1, 1], [data["cart"], handles.size]
  end

  # Counts the attempts to send a command while each fails with +error+.
  def attempts_until(error)
    count = 0
    failing = ->(*) { raise error if (count += 1).positive? }
    @redis.stub(:call, failing) { assert_raises(error.class) { @client.why_ended("token") } }
    count
  end

  def test_read_is_repeated_once_after_a_timeout
    assert_equal 2, attempts_until(Redis::TimeoutError.new)
  end

  def test_wrong_password_or_address_is_not_retried
    ["WRONGPASS invalid password", "Error connecting to Redis (Errno::ECONNREFUSED)"].each do |message|
      assert_equal 1, attempts_until(Redis::CannotConnectError.new(message))
    end
  end

  def test_commands_share_one_outage
    now = 0
    Cloakroom::Session::AuthAge.stub(:now, -> { now += 400 }) do
      assert_equal [5, 2], Array.new(2) { attempts_until(Redis::ConnectionError.new) }
      @client.devices(7)
      assert_equal 5, attempts_until(Redis::ConnectionError.new)
    end
  end

  def test_interrupted_command_leaves_no_unread_reply
    log_in
    assert_raises(Timeout::Error) { Timeout.timeout(0.05) { @client.call("BLPOP", "nothing", 0) } }
    assert_equal [USER], data.keys
  end

  def test_non_idempotent_command_replaces_a_dead_connection_first
    log_in
    Redis.new(path: Server::PATH).tap { |other| other.call("CLIENT", "KILL", "ID", @redis.call("CLIENT", "ID")) }.close
    assert_equal 1, @client.end_all_devices(7)
  end

  def test_redis_option_accepts_a_redis_client_pool
    @options[:redis] = RedisClient.config(path: Server::PATH).new_pool
    log_in("cart" => 1)
    assert_equal(2, visit { |_, cloakroom| cloakroom.increment(:cart) })
    visit { |session| session[:cart] += revoke }
    assert_empty data
  end

  def test_redis_option_accepts_a_wrapped_client
    @options[:redis] = SimpleDelegator.new(@redis)
    log_in
    assert_equal(1, visit { |_, cloakroom| cloakroom.end_all_devices })
  end

  def test_server_error_has_no_token_and_no_cause
    log_in
    error = assert_raises(Redis::CommandError) { @client.call("EVAL", "return {err='ERR '..ARGV[1]}", 0, @cookie) }
    assert_match(/\AERR \(redacted\)/, error.message)
    assert_nil error.cause
  end

  def test_missing_command_or_option_names_the_version
    advice = ". This needs Cloakroom 0.7.0 or later on all nodes"
    error = assert_raises(Redis::CommandError) { @client.call("SESSION.FUTURE", fill_cart) }
    assert_equal "ERR unknown command 'SESSION.FUTURE'#{advice}", error.message
    ["ERR unknown option 'REASON'", "PARTIAL Some shards have answered, but shard 1 replied: ERR unknown option",
     "ERR REASON needs version 0.7.0 on all nodes: upgrade 127.0.0.1:1"].each do |reply|
      error = assert_raises(Redis::CommandError) { refusing("REASON" => reply) { @client.end_all_devices(7) } }
      assert_equal reply + advice, error.message
    end
    refute_includes assert_raises(Redis::CommandError) { @client.call("NONSENSE") }.message, advice
  end

  # Returns the error behind a proxy that answers session commands with +reply+, or else closes, as twemproxy does.
  def behind_proxy(reply)
    proxy = TCPServer.new("127.0.0.1", 0)
    thread = Thread.new { loop { answer_once(proxy.accept, reply) } }
    @options[:redis] = Redis.new(host: "127.0.0.1", port: proxy.addr[1])
    now = 0
    Cloakroom::Session::AuthAge.stub(:now, -> { now += 1000 }) { assert_raises(Redis::BaseError) { fill_cart } }
  ensure
    thread.kill.join
    proxy.close
  end

  def answer_once(socket, reply)
    UNIXSocket.open(Server::PATH) do |server|
      loop do
        source = IO.select([socket, server]).dig(0, 0)
        bytes = source.readpartial(65_536)
        break if bytes.include?("SESSION.")

        (source == socket ? server : socket).write(bytes)
      end
    end
    socket.write("-#{reply}\r\n") if reply
    socket.close
  end

  def test_error_behind_a_redis_proxy_names_that_cause
    assert_kind_of Redis::BaseConnectionError, (closed = behind_proxy(nil))
    assert_includes closed.message, "proxy"
    ["ERR unsupported command 'SESSION.PUT'", "ERR unknown command 'SESSION.PUT'",
     "ERR unknown command 'SESSION.PUT', with args beginning with: 1"].each do |reply|
      assert_match(/\AERR .*proxy/, behind_proxy(reply).message)
    end
    @options[:redis] = Redis.new(path: "#{Server::PATH}.missing")
    refute_includes assert_raises(Redis::BaseConnectionError) { fill_cart }.message, "proxy"
  end

  # Error reporters show the output of +inspect+, and so may a NoMethodError.
  def test_inspect_shows_no_token
    log_in
    visit do |session, cloakroom|
      core = session.request_state.core
      shown = [session[USER], session, session.options, cloakroom, cloakroom.client, core, core.record]
      shown.each { |each| refute_includes each.inspect, @cookie }
    end
  end

  def test_threads_share_a_client
    counts = Array.new(4) { |at| Thread.new { Array.new(50) { @client.call("INCR", "#{@client.namespace}#{at}") } } }
    assert_equal [[*1..50]] * 4, counts.map(&:value)
  end
end
