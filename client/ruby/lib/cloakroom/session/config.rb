# frozen_string_literal: true

require_relative "pool"

module Cloakroom
  module Session
    # The configuration shared by all requests of one store.
    class Config
      OPTIONS = %i[redis url namespace user grace serializer take_over check_every max_outage record_addresses
                   secret].freeze
      SECRET_BYTES = 32
      private_constant :SECRET_BYTES

      attr_reader :client, :users, :codec, :grace, :lifetime, :watcher, :secret

      def initialize(options)
        @client = connect(options)
        @users = client.users
        @codec = client.codec
        @takeover = takeover(options[:take_over])
        @record_addresses = flag(options, :record_addresses)
        @grace = options.fetch(:grace, 30).to_f
        @lifetime = Lifetime.of(options)
        @secret = secret_of(options)
        @watcher = Watcher.new(client, **options.slice(:check_every, :max_outage))
      end

      # Returns the session with the given id, or nil. Raises Replaced if the session has another id now.
      def find(id, browser)
        from = browser.address if @record_addresses
        (browser.socket? ? HeldRecord : Record).find(client, id, from) || take_over(id, browser)
      end

      # Deletes the Redis key in which the previous session store (redis-rack) kept this session.
      def forget(token) = token && @takeover&.forget(token)

      def policy_idle(user)
        Client.pairs(client.connection.call("SESSION.POLICY", client.namespace))[user ? "idle" : "anon-idle"]
      end

      # Extends a session to +seconds+, or warns once if a preset forbids that. Errors are only logged, so that the
      # response still sets its cookie.
      def cover(record, seconds, browser)
        return if seconds.nil? || record.last_for(seconds) || @reported

        @reported = true
        browser.warn("the preset of namespace #{client.namespace} ends sessions before their cookie (#{seconds} s)")
      rescue Redis::BaseError => e
        browser.warn("a session may end before its cookie: #{e.message}")
      end

      private

      def connect(options)
        Client.new(options[:redis] || Pool.new(options.slice(:url)), options.fetch(:namespace, "web"),
                   **options.slice(:user, :serializer))
      end

      # Sinatra passes its session secret, and Rack's cookie store also accepts an array.
      def secret_of(options)
        secret = Array(options[:secret]).first.to_s
        return if secret.empty?

        Kernel.warn("cloakroom: the option secret should have #{SECRET_BYTES} bytes") if secret.bytesize < SECRET_BYTES
        secret
      end

      def flag(options, name)
        value = options[name]
        return value if [true, false, nil].include?(value)

        raise ArgumentError, "#{name} must be true or false, not #{value.inspect}"
      end

      def takeover(options)
        Takeover.new(client, **(options == true ? {} : options)) if options
      end

      def take_over(token, browser)
        seconds = nil
        record = @takeover&.move(token, browser) do |data, ttl|
          seconds = [ttl, lifetime].max.clamp(0, Lifetime::LONGEST).nonzero?
          [*import(data.transform_keys(&:to_s).compact, seconds), *Record.counted("META", browser.meta)]
        end
        cover(record, seconds, browser) if record
        record
      end

      # Converts a session from the previous store. If its Redis key's TTL exceeds the default cookie lifetime, it is
      # treated as a "remember me" session and keeps that TTL.
      def import(data, seconds)
        cookie = Lifetime.new(lifetime)
        stamp = lifetime.positive? && cookie.choose(seconds) ? cookie.stamp : {}
        [users.names(data).first, *(["IDLE", seconds] if seconds),
         *Record.counted("FIELDS", Takeover.converting { codec.dump(data) }.merge(stamp))]
      end
    end
  end
end
