# frozen_string_literal: true

require "did_you_mean/levenshtein"
require_relative "pool"

module Cloakroom
  module Session
    # The configuration shared by all requests of one store.
    class Config
      OPTIONS = %i[redis url namespace user impersonator label passive grace serializer take_over check_every
                   max_outage record_addresses secret].freeze
      SECRET_BYTES = 32
      private_constant :SECRET_BYTES

      attr_reader :client, :users, :codec, :grace, :lifetime, :watcher, :secret, :label, :passive

      def initialize(options)
        check_spelling(options)
        @client = connect(options)
        @users = client.users
        @codec = client.codec
        @label = Label.new(options[:label], @users)
        @passive = predicate(options, :passive)
        @takeover = new_takeover(options[:take_over])
        @record_addresses = flag(options, :record_addresses)
        @grace = options.fetch(:grace, 30).to_f
        @lifetime = Lifetime.of(options)
        @secret = secret_of(options)
        @warnings = {}
        @watcher = Watcher.new(client, **options.slice(:check_every, :max_outage))
      end

      # Returns the session with the given id, or nil. Raises Replaced if the session has another id now.
      def find(id, browser, extension)
        address = browser.address if @record_addresses
        record_class = browser.socket? ? SocketRecord : Record
        record = record_class.find(client, id, address, extension)
        return record if record

        take_over(id, browser, extension)
      end

      # Deletes the Redis key in which the previous session store (redis-rack) kept this session.
      def delete_old_key(token)
        @takeover&.delete_old_key(token) if token
      end

      # The idle timeout that the namespace's policy gives the sessions of +user+, or anonymous ones.
      def policy_idle(user)
        policy = Client.pairs(client.connection.call("SESSION.POLICY", client.namespace))
        policy[user ? "idle" : "anon-idle"]
      end

      # Extends a session to +seconds+, or warns once if a preset forbids that. Errors are only logged, so that the
      # response still sets its cookie.
      def fit_lifetime(record, seconds, browser)
        return if seconds.nil?

        fits = record.fit_lifetime(seconds)
        return if fits || @warned_of_preset

        @warned_of_preset = true
        browser.warn("the preset of namespace #{client.namespace} ends sessions before their cookie (#{seconds} s)")
      rescue Redis::BaseError => e
        browser.warn("a session may end before its cookie: #{e.message}")
      end

      # Logs only the first warning of each +topic+.
      def warn_once(text, browser, topic = text)
        return if @warnings.key?(topic)

        @warnings[topic] = true
        browser.warn(text)
      end

      private

      # Rack takes any other option for an attribute of the cookie, so a misspelled one would have no effect. Short
      # names must match exactly, because Rack has similar ones, such as +secure+ and +secrets+.
      def check_spelling(options)
        known = [*OPTIONS, :expire_after]
        (options.keys - known).each do |name|
          meant = known.find { |option| DidYouMean::Levenshtein.distance(option.to_s, name.to_s) <= option.size / 8 }
          raise ArgumentError, "there is no option #{name.inspect}: write #{meant.inspect}" if meant
        end
      end

      def connect(options)
        Client.new(options[:redis] || Pool.new(options.slice(:url)), options.fetch(:namespace, "web"),
                   **options.slice(:user, :serializer, :impersonator))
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

      def predicate(options, name)
        value = options[name]
        return value if value.nil? || value.respond_to?(:call)

        raise ArgumentError, "#{name} must be a lambda that takes the request, not #{value.inspect}"
      end

      def new_takeover(options)
        return unless options
        return Takeover.new(client) if options == true

        Takeover.new(client, **options)
      end

      # Migrates the session that redis-rack has stored under +token+. Returns its Record, or nil. A passive
      # request leaves the session the time that it had left.
      def take_over(token, browser, extension)
        return unless @takeover

        seconds = nil
        record = @takeover.move(token, browser) do |data, ttl|
          seconds = extension == :never && ttl.positive? ? ttl : [ttl, lifetime].max
          seconds = seconds.clamp(0, Lifetime::LONGEST).nonzero?
          convert_old_session(data.transform_keys(&:to_s).compact, seconds, browser)
        end
        fit_lifetime(record, seconds, browser) if record
        record
      end

      # Returns the user of a migrating session, and the options that store it for +seconds+.
      def convert_old_session(data, seconds, browser)
        user = users.names(data).first
        fields = Takeover.converting { codec.dump(data) }
        idle = seconds ? ["IDLE", seconds] : []
        meta = browser.meta.merge({ Meta::LABEL => user && label.of(user, data, browser) }.compact)
        [user, [*idle, *Record.counted("FIELDS", fields.merge(migrated_lifetime_field(seconds))),
                *Record.counted("META", meta)]]
      end

      # If the old key's TTL exceeds the default cookie lifetime, the session is treated as a "remember me" session, and
      # keeps that TTL as its custom lifetime.
      def migrated_lifetime_field(seconds)
        return {} unless lifetime.positive? && seconds > lifetime

        cookie_lifetime = Lifetime.new(lifetime)
        is_custom = cookie_lifetime.choose(seconds)
        is_custom ? cookie_lifetime.next_field : {}
      end
    end
  end
end
