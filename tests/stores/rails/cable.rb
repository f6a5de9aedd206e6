# frozen_string_literal: true

require "puma"
require "puma/configuration"
require "puma/server"

module ApplicationCable
  # Accepts anonymous sessions too.
  class Connection < ActionCable::Connection::Base
    include Cloakroom::Session::Cable

    identified_by :user

    def connect = self.user = env["warden"].user
  end
end

# Answers each message with the user.
class UserChannel < ActionCable::Channel::Base
  def subscribed = me

  def me = transmit({ user: user })

  def touch
    connection.touch_session
    me
  end

  def write
    connection.env["rack.session"]["cart"] = "socket"
    me
  end

  define_method("end-others") { connection.env["cloakroom"].end_other_devices.then { me } }

  def logout = connection.env["warden"].logout
end

ActionCable.server.config.cable = { "adapter" => "async" }

# WEBrick cannot hand a connection over.
server = Puma::Server.new(Shop)
server.add_tcp_listener("127.0.0.1", Integer(ENV.fetch("PORT")))
server.run.join
