# frozen_string_literal: true

require "delegate"
require "json"
require "logger"
require "minitest/autorun"
require "minitest/mock"
require "rack"
require "rack/lint"
require "rack/mock"
require "tmpdir"
require "timeout"
require "warden"
require "action_dispatch"
require "cloakroom/session"

# Runs a real server for the tests that tests/stores cannot express over HTTP.
module Server
  FOLDER = Dir.mktmpdir
  PATH = File.join(FOLDER, "socket")
  BUILD = ENV.fetch("CLOAKROOM_BUILD", File.expand_path("../../../build/release", __dir__))
  LOG = IO.popen(["#{BUILD}/cloakroom-server", "--port", "0", "--unixsocket", PATH, "--dir", FOLDER,
                  "--test-mode", "yes"], err: %i[child out])
  Minitest.after_run do
    Process.kill(:KILL, LOG.pid)
    LOG.close
    FileUtils.remove_entry(FOLDER)
  end
  LOG.each_line.find { |line| line.match?(/ready/i) } or abort "the server has not started"
end

# Simulates one browser that talks to a store. Each test passes a block as the application.
module Browsing
  USER = "warden.user.user.key"

  def setup
    @redis = Redis.new(path: Server::PATH)
    @client = Cloakroom::Session::Client.new(@redis, "#{self.class}.#{name}")
    @options = { redis: @redis, namespace: @client.namespace, key: "sid", same_site: :lax }
  end

  def teardown
    @redis.call("TEST.RESET")
    @redis.close
  end

  # Sends a request and returns the block's result. Keeps the response's cookie, unless +cookie+ is given.
  def visit(cookie = nil)
    result = nil
    app = lambda do |env|
      result = yield(env["rack.session"], env["cloakroom"], env["warden"], env)
      [200, {}, []]
    end
    @sent = cookies_from(app, cookie || @cookie)
    @cookie = @sent[/sid=([^;]*)/, 1] if @sent && !cookie
    result
  end

  def cookies_from(app, cookie)
    env = { "HTTP_COOKIE" => "sid=#{cookie}", "rack.hijack?" => true, "rack.hijack" => -> {}, **@env.to_h }
    sent = Rack::MockRequest.new(store(Warden::Manager.new(app))).get("/", env)["set-cookie"]
    sent && Array(sent).join
  end

  # Logs a user out everywhere, as a concurrent request would.
  def revoke(user = 7) = @client.call("SESSION.REVOKE", @client.namespace, user, "ALL")

  def fill_cart = visit { |session| session[:cart] = 1 } && @cookie

  def data(cookie = nil) = visit(cookie) { |session, _| session.to_hash }

  def log_in(more = {}) = visit { |session| session.update(more.merge(USER => [[7], "salt"])) }

  def handles(user = 7) = @client.devices(user).map(&:handle)

  def version = Cloakroom::Session::Client.pairs(@client.call("SESSION.GET", @cookie))["version"]

  def policy(*args) = @client.call("SESSION.POLICY", @client.namespace, "SET", *args)

  def advance(seconds) = @client.call("TEST.ADVANCE", seconds * 1000)

  def later(seconds, &block) = Time.stub(:now, Time.now + seconds, &block)

  # During the block, any command that contains a key of +errors+ fails with the corresponding error.
  def refusing(errors, &block)
    real = @redis.method(:call)
    picky = lambda do |*args|
      error = errors.values_at(*args).compact.first
      error ? raise(Redis::CommandError, error) : real.call(*args)
    end
    sending_with(picky, &block)
  end

  # Returns the commands that are sent during the block.
  def commands(&block)
    real = @redis.method(:call)
    sent = []
    sending_with(->(*args) { (sent << args) && real.call(*args) }, &block)
    sent
  end

  # During the block, +sender+ gets each command, even those of a pipeline.
  def sending_with(sender, &block) = @redis.stub(:pipelined, nil, @redis) { @redis.stub(:call, sender, &block) }

  def warnings
    @env = { "rack.logger" => Logger.new(log = StringIO.new) }
    yield
    log.string
  end

  def renew_by_reset(session)
    kept = session.to_hash.except("cart")
    session.destroy
    session.update(kept)
  end
end
