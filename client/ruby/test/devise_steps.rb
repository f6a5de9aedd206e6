# frozen_string_literal: true

require_relative "browsing"
require_relative "devise_site"

# The browsers and users of the tests with Devise.
module DeviseSteps
  # A simulated browser with its own cookies.
  class Device < ActionDispatch::Integration::Session
    def run(env = {}, &block)
      get "/", env: env.merge("test.block" => block)
      JSON.parse(response.body) if response.ok?
    end

    def in? = run { user_signed_in? }

    def restart = tap { cookies.delete("sid") }

    def copy(*names) = Device.new(Rails.application).tap { |other| names.each { other.cookies[_1] = cookies[_1] } }

    def log_in(record, remember: true) = tap { run { sign_in(record.tap { record.remember_me = remember }) } }
  end

  def setup
    @user, @admin = [User, Admin].map { |model| model.create!(email: "#{name}@example.org", password: "for tests") }
    @client = Cloakroom::Session::Client.new(Redis.new(path: Server::PATH), "site")
    @client.call("SESSION.POLICY", "site", "SET", "idle", 1800)
    @laptop = device.log_in(@user)
  end

  def device = Device.new(Rails.application)

  def handles = @client.devices(@user.id).map(&:handle)

  def cap(max, action = "evict") = @client.call("SESSION.POLICY", "site", "SET", "max", max, "on-limit", action)

  def teardown = @client.call("TEST.RESET")

  def advance(seconds) = @client.call("TEST.ADVANCE", seconds * 1000)

  def poll(browser) = browser.run { |cloakroom| current_user.then { cloakroom.passive! || cloakroom.ends_in } }

  # Moves the application's clock during the block.
  def later(minutes, &block) = Time.stub(:now, Time.now + minutes.minutes, &block)

  # During the block, the server answers the commands of "remember me" secrets with this error.
  def refusing_secrets(error, &block)
    store = @laptop.request.env["cloakroom"].client.connection
    real = store.method(:insist)
    picky = lambda do |*args, **options|
      args.first.match?(/REMEMBER|RESUME|FORGET/) ? raise(Redis::CommandError, error) : real.call(*args, **options)
    end
    store.stub(:insist, picky, &block)
  end

  # Gives the site's store other values for the readers of its Config or its Users, until the block ends.
  def with_option(name, value, &block)
    config = @laptop.request.env["cloakroom.request_state"].instance_variable_get(:@config)
    (config.respond_to?(name) ? config : config.users).stub(name, ->(*) { value }, &block)
  end

  def end_an_unlinked_device
    @client.end_device(@user.id, @client.call("SESSION.CREATE", "site", @user.id).to_a.flatten[3])
  end

  # Returns a browser with a "remember me" cookie that Devise issued under a different session store.
  def remembered_elsewhere
    cookie = [*User.serialize_into_cookie(@user).first(2), (Time.now.to_f - 10).to_s]
    @user.update!(remember_created_at: Time.now - 20)
    device.tap { |browser| browser.run { cookies.signed[:remember_user_token] = cookie } }
  end

  def session_after(headers)
    (browser = device).cookies["sid"] = headers["Set-Cookie"].to_s[/sid=([^;]*)/, 1]
    browser.run { session.to_hash }
  end
end
