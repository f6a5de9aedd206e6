# frozen_string_literal: true

# A Rack application with nothing but sessions, and the loop that times its pages.

require "rack"
require "rack/mock"
require "rack/session/cloakroom"
require "rack/session/redis"

view = lambda do |env|
  session = env["rack.session"]
  case env["PATH_INFO"]
  when "/login" then session.update("user_id" => "ana", **("a".."i").to_h { |key| [key, "text " * 6] })
  when "/write" then session["a"] = Time.now.to_f
  end
  [200, {}, [session["user_id"]]]
end

url = "redis://127.0.0.1:#{ENV.fetch("STORE_PORT")}"
app = if ENV.fetch("STORE_MODE") == "cloakroom"
        Rack::Session::Cloakroom.new(view, url: url, user: :user_id, expire_after: 86_400)
      else
        Rack::Session::Redis.new(view, redis_server: url, expire_after: 86_400)
      end

def cpu_us = Process.clock_gettime(Process::CLOCK_PROCESS_CPUTIME_ID, :float_microsecond)

browser = Rack::MockRequest.new(app)
cookie = Array(browser.get("/login")["set-cookie"]).first[/[^;]+/]
$stdout.sync = true
$stdin.each_line do |line|
  page, count = line.split
  before = cpu_us
  count.to_i.times do
    body = browser.get("/#{page}", "HTTP_COOKIE" => cookie).body
    raise "the page #{page} is #{body.inspect}" unless body == "ana"
  end
  puts((cpu_us - before) / count.to_i)
end
