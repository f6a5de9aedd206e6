# frozen_string_literal: true

require "logger"
require "rails"
require "action_controller/railtie"
require "action_cable/engine" if ENV["CHECK_EVERY_MS"]
require "cloakroom/session"
require "rack/session/pool"
require "socket"
require "warden"
require "webrick"
require_relative "calls"

# Rack's pool, with the session object and the cookie jar of Rails.
class PoolStore < Rack::Session::Pool
  include ActionDispatch::Session::StaleSessionCheck
  include ActionDispatch::Session::SessionObject

  private

  def make_request(env) = ActionDispatch::Request.new(env)

  def set_cookie(request, _response, cookie) = request.cookie_jar[key] = cookie
end

# The paths of ../PROTOCOL.md, with Rails and Warden.
class Shop < Rails::Application
  config.load_defaults 6.1
  config.root = Dir.pwd
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = "only for tests"
  config.logger = Logger.new($stderr, level: :warn)
  config.log_level = :warn
  config.hosts.clear
  config.middleware.insert_before ActionDispatch::Cookies, Calls::ErrorPage
  config.middleware.use Warden::Manager

  mode = ENV.fetch("STORE_MODE")
  url = "redis://127.0.0.1:#{ENV.fetch("STORE_PORT")}/0"
  cookie = { key: "sid" }
  cookie[:expire_after] = 14 * 86_400 unless ENV["STORE_NO_LIFETIME"]
  case mode
  when "usual" then config.session_store PoolStore, **cookie
  when "plain"
    Rack::Request::Helpers.define_method(:multithread?) { true } if Rack.release >= "3" # redis-rack 2 calls it
    require "redis-actionpack"
    config.session_store :redis_store, servers: ["#{url}/session"], **cookie
  else
    since = Time.at(0, ENV["SWITCHED_AT"].to_i, :millisecond)
    switch = { prefix: "session", keep: mode == "keep", since: since } if mode != "cloakroom"
    redis = Redis.new(url: url, timeout: Integer(ENV.fetch("STORE_TIMEOUT_MS")) / 1000.0)
    sockets = { check_every: ENV.fetch("CHECK_EVERY_MS", nil), max_outage: ENV.fetch("MAX_OUTAGE_MS", nil) }.compact
    config.session_store :cloakroom_store, redis: redis, namespace: ENV.fetch("STORE_NAMESPACE"), take_over: switch,
                                           impersonator: :impersonator,
                                           label: (->(user) { "#{user}@Example.org" } if ENV["STORE_LABEL"]),
                                           **cookie, **sockets.transform_values { |ms| ms.to_i / 1000.0 }
  end
end

Shop.initialize!

# Waits at the gate. An action that renders nothing answers {}.
class ApplicationController < ActionController::Base
  before_action do
    cloakroom&.passive! if params[:passive]
    TCPSocket.open("127.0.0.1", params[:early], &:read) if params[:early]
    warden.user
    TCPSocket.open("127.0.0.1", params[:gate], &:read) if params[:gate]
    cloakroom.end_other_devices if params[:others] == "before"
  end
  after_action { cloakroom.end_other_devices if params[:others] == "after" }

  private

  def default_render = render(json: {})

  def warden = request.env["warden"]

  def cloakroom = request.env["cloakroom"]
end

# What works with any store. Rails answers a refused login with 409.
class SessionsController < ApplicationController
  def me
    values = %i[cart lang count role factor sudo].index_with { |key| session[key] }
    render json: { user: warden.user, flash: flash[:notice], **values }
    flash.keep
  end

  def set = session[params[:key]] = params[:value]

  def unset = session.delete(params[:key])

  def login
    cloakroom.begin_login if params[:begin]
    warden.set_user(params[:user])
    request.session_options[:expire_after] = Integer(params[:remember]) if params[:remember]
  end

  def renew
    request.session_options[:renew] = true
    set if params[:key]
  end

  def reauth
    cloakroom.reauth
    set
  end

  def impersonate
    return unless warden.user

    session[:impersonator] = warden.user
    warden.set_user(params[:user])
  end

  def unimpersonate
    employee = session.delete(:impersonator)
    warden.set_user(employee) if employee
  end

  def logout = reset_session

  def leave
    warden.logout(:default)
    flash[:notice] = "bye"
  end
end

# What only Cloakroom's store offers.
class DevicesController < ApplicationController
  before_action { render json: {}, status: :not_implemented unless cloakroom }

  def incr = cloakroom.increment(:count)

  def listed = render(json: cloakroom.devices)
  def ended = render(json: cloakroom.ended_devices)
  def devices = render(json: cloakroom.devices.map { |device| device.meta.merge(device.to_h) })

  def end = cloakroom.end_device(params[:handle], reason: params[:reason])

  def end_others = cloakroom.end_other_devices(reason: params[:reason])

  def end_all = cloakroom.end_all_devices(reason: params[:reason])

  def reset = cloakroom.client.end_all_devices(params[:user]).then { warden.set_user(params[:user]) }

  def update_all = cloakroom.client.update_all_devices(params[:user], set: { params[:key] => params[:value] })

  def why = render(json: { reason: nil }.merge(cloakroom.why_ended.to_h.slice(:reason, :detail).compact))

  def ends
    cloakroom.passive! # after the session was read
    render json: { seconds: cloakroom.ends_in }
  end
end

# Leaves it to the calls whether the session is loaded.
class CallsController < ActionController::Base
  def run = render(json: JSON.generate(Calls.new(request).run))
end

Shop.routes.draw do
  get "calls", to: "calls#run"
  %w[me set unset login renew reauth logout leave impersonate unimpersonate].each do |path|
    get path, to: "sessions##{path}"
  end
  %w[incr devices listed ended end end-others end-all reset update-all why ends].each do |path|
    get path, to: "devices##{path.tr("-", "_")}"
  end
end

require_relative "cable" if defined?(ActionCable) # serves until the process is killed

require "rackup" if Rack.release >= "3"
server = (defined?(Rackup) ? Rackup : Rack)::Handler::WEBrick
server.run(Shop, Host: "127.0.0.1", Port: ENV.fetch("PORT"), AccessLog: [],
                 AcceptCallback: ->(socket) { socket.setsockopt(:TCP, :NODELAY, true) })
