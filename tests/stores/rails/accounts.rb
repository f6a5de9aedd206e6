# frozen_string_literal: true

require "logger"
require "rails"
require "action_controller/railtie"
require "active_record/railtie"
require_relative "../sites/devise/deprecations"
require "devise"
require "devise/orm/active_record"
require "cloakroom/session"
require "socket"
require Rack.release >= "3" ? "rackup" : "rack/handler"

ENV["DATABASE_URL"] = "sqlite3:#{ENV.fetch("USERS")}/site.db?pool=8"
KEY, *PREVIOUS_KEYS = ENV.fetch("SECRET_KEYS").split(",")

# The site of ../walks/README.md, with the controllers of Devise.
class Site < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = Devise.secret_key = KEY
  config.logger = Logger.new($stderr)
  config.log_level = :warn
  config.action_controller.default_protect_from_forgery = false
  config.paths["config/routes.rb"] = "#{__dir__}/../sites/devise/routes.rb"
  config.cache_store = :file_store, "#{ENV.fetch("USERS")}/cache"
  cookie = { key: "sid", expire_after: 30.minutes }
  case ENV.fetch("STORE_MODE")
  when "usual"
    config.session_store :cache_store, **cookie
  when "plain"
    require "redis-actionpack"
    config.session_store :redis_store, servers: ["redis://127.0.0.1:#{ENV.fetch("STORE_PORT")}/0/session"], **cookie
  else
    config.session_store :cloakroom_store, **cookie, namespace: ENV.fetch("STORE_NAMESPACE"),
                                                     url: "redis://127.0.0.1:#{ENV.fetch("STORE_PORT")}"
  end

  routes.append do
    devise_scope :user do
      post "login", to: "sessions#create"
      post "logout", to: "sessions#destroy"
      post "password", to: "registrations#update"
    end
    %w[view form private save renew factor relogin reset end-others end-all signup rehash update].each do |path|
      match path, to: "pages##{path.tr("-", "_").sub("private", "view")}", via: :all
    end
  end
end

Devise.stretches = 1
Site.initialize!
PREVIOUS_KEYS.each do |key|
  generator = ActiveSupport::KeyGenerator.new(key, iterations: 1000)
  Site.config.action_dispatch.cookies_rotations.rotate :signed, generator.generate_key("signed cookie")
end
Site.env_config["devise.skip_timeoutable"] = true

# Answers each page with the user and the session.
class ApplicationController < ActionController::Base
  self.request_forgery_protection_token = :csrf
  protect_from_forgery with: :exception, prepend: true, if: -> { params.key?(:csrf) }
  rescue_from(ActionController::InvalidAuthenticityToken) { head 422 }

  private

  def wait_at_gate = TCPSocket.open("127.0.0.1", request.headers["X-Gate"], &:read)

  def email = "#{params[:username]}@example.org"

  def cloakroom = request.env["cloakroom"]

  def default_render(*, csrf: nil, **)
    render json: { user: current_user&.id, factor: session[:factor], profile: session[:profile], csrf: csrf }
  end
end

# Devise's login and logout. A user who is logged in already stays as she is.
class SessionsController < Devise::SessionsController
  skip_before_action :require_no_authentication
  prepend_before_action(only: :destroy) { current_user.then { wait_at_gate } }
  prepend_before_action(only: :create) do
    request.params[:user] = { email: email, password: params[:password], remember_me: params[:remember] && "1" }
  end

  def create = super { wait_at_gate }

  private

  def respond_with(*, **) = default_render
end

# Devise's password change.
class RegistrationsController < Devise::RegistrationsController
  before_action :wait_at_gate

  def update = super { cloakroom&.end_other_devices }

  private

  def account_update_params = { current_password: params[:password], password: params[:password] }

  def respond_with(*, **) = default_render
end

# The site's own pages.
class PagesController < ApplicationController
  PUBLIC_PATHS = %w[/view /form /save /reset /signup /rehash /update].freeze

  before_action :authenticate_user!, unless: -> { PUBLIC_PATHS.include?(request.path) }
  before_action :current_user, except: %i[reset signup rehash update]
  before_action :wait_at_gate, except: %i[signup rehash update]

  def view; end

  def form = default_render(csrf: form_authenticity_token)

  def relogin = sign_in(current_user, force: true)

  # A callback would tell the store.
  def rehash
    digest = Devise::Encryptor.digest(User, params[:password])
    render json: { user: User.find_by!(email: email).update_column(:encrypted_password, digest) }
  end

  def save = session[:profile] = { "since" => now, **session[:profile].to_h, "seen" => now }

  def renew = request.session_options[:renew] = true

  def factor
    request.session_options[cloakroom ? :reauth : :renew] = true
    session[:factor] = true
  end

  def reset
    cloakroom&.begin_login
    sign_in(User.find_by!(email: email), force: true)
  end

  def end_others = cloakroom&.end_other_devices

  def end_all = cloakroom&.end_all_devices

  def signup
    ActiveRecord::Base.connection.create_table :users, if_not_exists: true do |table|
      table.string :email, :encrypted_password
      table.datetime :remember_created_at, precision: 6
    end
    render json: { user: User.create!(email: email, password: params[:password]).id }
  end

  def update
    cloakroom.client.update_all_devices(User.find_by!(email: email).id.to_s, set: { "profile" => { "since" => now } })
  end

  private

  def now = Integer(request.headers["X-Time"])
end

(defined?(Rackup) ? Rackup : Rack)::Handler
  .get("webrick").run(Site, Host: "127.0.0.1", Port: ENV.fetch("PORT"), AccessLog: [])
