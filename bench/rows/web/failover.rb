# frozen_string_literal: true

# The Rack site of failover_rows.py. As in client/ruby/README.md, the timeouts are redis-rb's.

require "connection_pool"
require "json"
require "rack"
require "rack/session/cloakroom"
require "rack/session/redis"
require "rackup" if Rack.release >= "3"
require "webrick"

view = lambda do |env|
  request = Rack::Request.new(env)
  request.session["user"] = request.params["user"] if request.path == "/login"
  [200, {}, [JSON.generate(user: request.session["user"])]]
end

sentinels = ENV.fetch("SENTINELS").split(",").map do |port|
  { host: "127.0.0.1", port: Integer(port), password: ENV.fetch("SENTINEL_PASSWORD") }
end
app = if sentinels.empty?
        Rack::Session::Cloakroom.new(view, namespace: "shop", url: ENV.fetch("STORE_URL"), user: :user,
                                           expire_after: 86_400)
      else
        server = { url: "rediss://shop:#{ENV.fetch("STORE_PASSWORD")}@site", sentinels: sentinels }
        pool = ConnectionPool.new(size: 100) { Redis::Store.new(server) }
        Rack::Session::Redis.new(view, pool: pool, threadsafe: false, expire_after: 86_400)
      end
(defined?(Rackup) ? Rackup : Rack)::Handler::WEBrick.run(app, Host: "127.0.0.1", Port: ENV.fetch("PORT"), AccessLog: [])
