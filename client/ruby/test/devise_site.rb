# frozen_string_literal: true

ENV.update("RAILS_ENV" => "production", "DATABASE_URL" => "sqlite3:#{Server::FOLDER}/site.db")
require "rails"
require "action_controller/railtie"
require "active_record/railtie"
require_relative "../../../tests/stores/sites/devise/deprecations"
require "devise"
require "devise/orm/active_record"
require_relative "masquerade_double"

# A Rails test application with two Devise scopes.
class Site < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Server::FOLDER
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = Devise.secret_key = "only for tests"
  config.logger = Logger.new(nil)
  config.middleware.delete ActionDispatch::ShowExceptions
  config.content_security_policy { |policy| policy.script_src :self }
  config.content_security_policy_nonce_generator = ->(request) { request.session.id.to_s }
  config.session_store :cloakroom_store, key: "sid", namespace: "site", url: "unix://#{Server::PATH}"

  routes.prepend do
    %i[User Admin].each do |name|
      Object.const_set(name, Class.new(ActiveRecord::Base)).devise :database_authenticatable, :recoverable,
                                                                   :rememberable, :timeoutable
    end
    Object.const_set(:Member, Class.new(ActiveRecord::Base)).devise :database_authenticatable, :rememberable, :lockable
    devise_for :users, :admins, :members
    root "application#run"
    get "live", to: "live#run"
  end
end
Devise.stretches = 1
Site.initialize!

%i[users admins members].each do |name|
  ActiveRecord::Base.connection.create_table(name) do |table|
    table.string :email, :encrypted_password, :reset_password_token
    table.datetime :remember_created_at, :reset_password_sent_at
    next unless name == :members

    table.string :session_token, :unlock_token
    table.datetime :locked_at, :closed_at, :suspended_until
    table.integer :failed_attempts, :admin_id, default: 0
  end
end

# A model that overrides Devise's methods, as Devise's manual suggests.
class Member
  belongs_to :admin, optional: true

  def active_for_authentication? = super && !closed_at && !suspended_until&.future? && admin&.email != "closed"

  def authenticatable_salt = "#{super}#{session_token}"
end

# A controller whose action runs a block supplied by the test.
class ApplicationController < ActionController::Base
  include DeviseMasquerade::Controllers::Helpers

  def run = render(plain: instance_exec(request.env["cloakroom"], &request.env["test.block"]).to_json)
end

# Runs a test's block as a streaming action in a separate thread.
class LiveController < ApplicationController
  include ActionController::Live

  def run
    headers["Last-Modified"] = Time.now.httpdate # Last-Modified keeps Rack 2 from buffering the body for an ETag.
    instance_exec(&request.env["test.block"])
  ensure
    response.stream.close
  end

  # Rails's test helpers would run the action in the caller's thread.
  def new_controller_thread(&block) = Thread.new(&block)
end
