# frozen_string_literal: true

require "logger"
require "rails"
require "action_controller/railtie"
require "active_record/railtie"
require_relative "deprecations"
require "devise"
require "devise/orm/active_record"
require "cloakroom/session"
require Rack.release >= "3" ? "rackup" : "rack/handler"

# Rails with the controllers and views of Devise.
class Site < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = Devise.secret_key = "only for tests"
  config.logger = Logger.new($stderr)
  config.paths["config/routes.rb"] = "#{__dir__}/routes.rb"
  if ENV.fetch("STORE_MODE") == "usual"
    config.session_store :cache_store, key: "_site_session"
  else
    config.session_store :cloakroom_store, key: "_site_session", expire_after: 14.days,
                                           namespace: ENV.fetch("STORE_NAMESPACE"),
                                           url: "redis://127.0.0.1:#{ENV.fetch("STORE_PORT")}"
  end
end

Devise.stretches = 1
Site.initialize!

# The site's only page of its own.
class ApplicationController < ActionController::Base
  def home
    render inline: <<~ERB
      <%= notice %> <%= current_user&.email %>
      <%= button_to "Log out", destroy_user_session_path, method: :delete %>
    ERB
  end
end

ActiveRecord::Schema.define do
  create_table :users do |table|
    table.string :email, :encrypted_password
    table.datetime :remember_created_at
  end
end
User.create!(email: "ana@example.org", password: "only for tests")
(defined?(Rackup) ? Rackup : Rack)::Handler
  .get("webrick").run(Site, Host: "127.0.0.1", Port: ENV.fetch("PORT"))
