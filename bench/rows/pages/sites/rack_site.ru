# frozen_string_literal: true

# A Rack application with nothing but sessions. ../README.md describes its routes.

require "securerandom"

url = "redis://127.0.0.1:#{ENV.fetch("STORE_PORT")}"
lifetime = 14 * 86_400
if ENV.fetch("STORE_MODE") == "cloakroom"
  $LOAD_PATH.unshift("#{ENV.fetch("CLIENT")}/ruby/lib")
  require "rack/session/cloakroom"
  use Rack::Session::Cloakroom, namespace: ENV.fetch("STORE_NAMESPACE"), url: url, user: :user_id, expire_after: lifetime
else
  require "rack/session/redis"
  Rack::Request::Helpers.define_method(:multithread?) { false } if Rack.release >= "3" # redis-rack 2 calls it
  use Rack::Session::Redis, redis_server: url, expire_after: lifetime
end

values = lambda do |shape|
  keys = shape == "keys" ? Array.new(300) { |number| "key#{number}" } : ("a".."i")
  texts = keys.to_h { |key| [key, SecureRandom.hex(15)] }
  next texts unless shape == "cart"

  cart = Array.new(600) { |id| { "id" => id, "name" => SecureRandom.hex(10), "count" => 2, "price" => id + 0.99 } }
  texts.merge("cart" => cart)
end

run(lambda do |env|
  session = env["rack.session"]
  case env["PATH_INFO"]
  when "/write" then session["a"] = Time.now.to_f
  when "/form" then session["csrf"] = SecureRandom.hex(16)
  when "/fill" then session.update(values.call(Rack::Request.new(env).params["shape"]))
  when "/logout" then session.destroy
  when "/login"
    session["user_id"] = Rack::Request.new(env).params["user"]
    session.options[:renew] = true
  end
  [200, { "content-type" => "text/plain" }, [session["user_id"] || "nobody"]]
end)
