# usage: sidekiq -r ./sidekiq_jobs.rb   a worker for these jobs, which report to the list `done`
#        ruby sidekiq_jobs.rb           a console: answers each line of Ruby with its value, as JSON
# Both find the server by REDIS_URL.
require "sidekiq"
require "sidekiq/api"

Redis.sadd_returns_boolean = false # or redis-rb 4.8 warns of each SADD that Sidekiq 6.4 sends

module Job
  def self.included(job) = job.include(Sidekiq::Worker)
  def report(text) = Sidekiq.redis { |redis| redis.rpush("done", text) }
end

class Mail
  include Job
  def perform(user) = report("mail to #{user}")
end

class Charge
  include Job
  sidekiq_options retry: 1
  sidekiq_retry_in { 3600 }

  def perform(user)
    raise "the bank is closed" unless Sidekiq.redis { |redis| redis.exists?("bank") }
    report("charged #{user}")
  end
end

class Endless
  include Job

  def perform
    report("begun")
    sleep
  end
end

# A worker looks for jobs that are due at once and often, not after up to 5 seconds.
Sidekiq.configure_server do |config|
  require "sidekiq/scheduled"
  config.options[:poll_interval_average] = 0.05
  Sidekiq::Scheduled::Poller.prepend(Module.new { def initial_wait = nil })
end

unless Sidekiq.server?
  $stdout.sync = true
  $stdin.each_line { |line| puts JSON.generate(eval(line)) }
end
