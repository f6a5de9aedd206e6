# usage: sidekiq -r ./sidekiq_jobs.rb   a worker for these jobs, which report to the list `done`
#        ruby sidekiq_jobs.rb           a console: answers each line of Ruby with its value, as JSON
# Both find the server by REDIS_URL.
require "sidekiq"
require "sidekiq/api"

Redis.sadd_returns_boolean = false # silences redis-rb 4.8's warning about Sidekiq 6.4's SADD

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

# Poll for scheduled jobs immediately and often, instead of waiting up to 5 seconds.
Sidekiq.configure_server do |config|
  require "sidekiq/scheduled"
  config.options[:poll_interval_average] = 0.05
  Sidekiq::Scheduled::Poller.prepend(Module.new { def initial_wait = nil })
end

unless Sidekiq.server?
  $stdout.sync = true
  $stdin.each_line { |line| puts JSON.generate(eval(line)) }
end
