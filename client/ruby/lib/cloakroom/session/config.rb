# frozen_string_literal: true

module Cloakroom
  module Session
    # The options of a middleware that are not those of Rack.
    class Config
      OPTIONS = %i[redis url namespace user grace meta serializer take_over].freeze
      META = lambda do |request|
        { agent: request.user_agent, ip: request.respond_to?(:remote_ip) ? request.remote_ip : request.ip }
      end
      private_constant :META

      attr_reader :client, :users, :codec, :takeover, :grace, :lifetime

      def initialize(options)
        @client = connect(options)
        @users = Users.new(options[:user])
        @codec = Codec.new(options.fetch(:serializer, Marshal))
        @takeover = take_over(options[:take_over])
        @grace = options.fetch(:grace, 30).to_f
        @meta = options.fetch(:meta, META)
        @lifetime = Lifetime.of(options)
      end

      # The arguments that describe the device of a request.
      def meta(request)
        Record.counted("META", @meta.call(request).compact.transform_values { |value| value.to_s.byteslice(0, 512) })
      end

      # Lets a session live as long as its cookie, or says once that it cannot.
      def cover(record, seconds, request)
        return if seconds.nil? || record.last_for(seconds) || @reported

        @reported = true
        line = "cloakroom: the preset of namespace #{client.namespace} ends sessions before their cookie (#{seconds} s)"
        logger = request.get_header("action_dispatch.logger") || request.get_header("rack.logger")
        logger ? logger.warn(line) : request.get_header("rack.errors").puts(line)
      end

      private

      def connect(options)
        Client.new(options[:redis] || Redis.new(options.slice(:url)), options.fetch(:namespace, "web"))
      end

      def take_over(options)
        Takeover.new(client, **(options == true ? {} : options)) if options
      end
    end
  end
end
