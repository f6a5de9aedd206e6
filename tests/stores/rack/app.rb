# frozen_string_literal: true

require "connection_pool"
require "json"
require "rack"
require "rack/session/cloakroom"
require "socket"
require "warden"
require "webrick"
require_relative "calls"

# The paths of ../PROTOCOL.md, with Rack and Warden.
class Site
  def self.call(env) = new(env).respond

  def initialize(env)
    @request = Rack::Request.new(env)
    @warden, @cloakroom = env.values_at("warden", "cloakroom")
  end

  def respond
    return json(Calls.new(@request).run) if @request.path == "/calls"

    wait_at("early")
    user = @warden.user
    wait_at("gate")
    @cloakroom&.passive! if params["passive"] # after the session was read
    return json(me(user)) if @request.path == "/me"

    end_others("before")
    (change(@request.path) || own(@request.path)).tap { end_others("after") }
  end

  private

  def params = @request.params

  def session = @request.session

  def wait_at(gate) = params[gate] && TCPSocket.open("127.0.0.1", params[gate], &:read)

  def end_others(moment) = params["others"] == moment && @cloakroom.end_other_devices

  def json(value, status = 200) = [status, { "content-type" => "application/json" }, [JSON.generate(value)]]

  def me(user) = %w[cart lang flash count role factor sudo].to_h { |key| [key, session[key]] }.merge(user: user)

  def change(path)
    case path
    when "/login" then return log_in
    when "/set" then session[params["key"]] = params["value"]
    when "/unset" then session.delete(params["key"])
    when "/renew" then renew
    when "/logout" then session.destroy
    when "/leave" then leave
    when "/impersonate" then impersonate
    when "/unimpersonate" then stop_impersonating
    else return
    end
    json({})
  end

  def log_in
    @cloakroom.begin_login if params["begin"]
    @warden.set_user(params["user"])
    session.options[:expire_after] = Integer(params["remember"]) if params["remember"]
    save
  end

  def reauth
    @cloakroom.reauth
    change("/set")
    save
  end

  def save
    @cloakroom&.save unless params["uncaught"]
    json({})
  rescue Cloakroom::Session::SessionLimit, Cloakroom::Session::Blocked, Cloakroom::Session::NoSession
    json({}, 409)
  end

  def renew
    session.options[:renew] = true
    change("/set") if params["key"]
  end

  def leave
    @warden.logout(:default)
    session["flash"] = "bye"
  end

  def impersonate
    return unless @warden.user

    session[:impersonator] = @warden.user
    @warden.set_user(params["user"])
  end

  def stop_impersonating
    employee = session.delete(:impersonator)
    @warden.set_user(employee) if employee
  end

  def own(path)
    return json({}, 501) unless @cloakroom

    case path
    when "/devices", "/listed", "/ended" then json(list(path))
    when "/reauth" then reauth
    when "/reset" then @cloakroom.client.end_all_devices(params["user"]).then { log_in }
    when "/why" then json(why)
    when "/ends" then json({ seconds: @cloakroom.ends_in })
    else json({}, act(path) ? 200 : 404)
    end
  end

  def list(path)
    return @cloakroom.ended_devices if path == "/ended"
    return @cloakroom.devices if path == "/listed"

    @cloakroom.devices.map { |device| device.meta.merge(device.to_h) }
  end

  def why = { reason: nil }.merge(@cloakroom.why_ended.to_h.slice(:reason, :detail).compact)

  def act(path)
    case path
    when "/incr" then @cloakroom.increment("count")
    when "/end" then @cloakroom.end_device(params["handle"], reason: params["reason"])
    when "/end-others" then @cloakroom.end_other_devices(reason: params["reason"])
    when "/end-all" then @cloakroom.end_all_devices(reason: params["reason"])
    when "/update-all"
      @cloakroom.client.update_all_devices(params["user"], set: { params["key"] => params["value"] })
    else return false
    end
    true
  end
end

mode = ENV.fetch("STORE_MODE")
url = "redis://127.0.0.1:#{ENV.fetch("STORE_PORT")}/0"
client_options = { url: url, timeout: Integer(ENV.fetch("STORE_TIMEOUT_MS")) / 1000.0 }
client_options[:reconnect_attempts] = 0 if ENV["STORE_CLIENT"] == "no-retries"
app = Rack::Builder.app do
  cookie = { key: "sid" }
  cookie[:expire_after] = 14 * 86_400 unless ENV["STORE_NO_LIFETIME"]
  use Calls::ErrorPage
  case mode
  when "usual"
    require "rack/session/pool"
    use Rack::Session::Pool, **cookie
  when "plain"
    Rack::Request::Helpers.define_method(:multithread?) { true } if Rack.release >= "3" # redis-rack 2 calls it
    require "rack/session/redis"
    use Rack::Session::Redis, redis_server: "#{url}/rack:session", **cookie
  else
    connect = -> { Redis.new(client_options) }
    redis = ENV["STORE_CLIENT"] == "connection_pool" ? ConnectionPool.new(size: 8) { connect.call } : connect.call
    switch = { keep: mode == "keep", since: Time.at(0, ENV["SWITCHED_AT"].to_i, :millisecond) } if mode != "cloakroom"
    with_secret = !ENV["STORE_NO_SECRET"]
    use Rack::Session::Cloakroom, redis: redis, namespace: ENV.fetch("STORE_NAMESPACE"), take_over: switch, **cookie,
                                  secret: ("a secret that is only for tests, never for a site" if with_secret),
                                  impersonator: :impersonator, passive: ->(request) { request.path == "/ends" },
                                  label: (->(user) { "#{user}@Example.org" } if ENV["STORE_LABEL"])
  end
  use Rack::Lint if mode == "cloakroom"
  use Warden::Manager
  run Site
end

require "rackup" if Rack.release >= "3"
server = (defined?(Rackup) ? Rackup : Rack)::Handler::WEBrick
server.run(app, Host: "127.0.0.1", Port: ENV.fetch("PORT"), AccessLog: [],
                AcceptCallback: ->(socket) { socket.setsockopt(:TCP, :NODELAY, true) })
