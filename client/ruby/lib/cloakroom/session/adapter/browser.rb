# frozen_string_literal: true

module Cloakroom
  module Session
    # What a Rack request tells about the browser, and whether a cookie can reach it.
    class Browser
      META = lambda do |request|
        { agent: request.user_agent, ip: request.respond_to?(:remote_ip) ? request.remote_ip : request.ip }
      end

      attr_reader :request, :cookie

      # The block gets the session's options, and says whether the connection is secure enough for them.
      def initialize(request, cookie, meta, &secure)
        @request = request
        @cookie = cookie
        @meta = meta
        @secure = secure
        # Rack 3 leaves no trace of a hijack in the environment.
        hijack = request.get_header("rack.hijack")
        request.set_header("rack.hijack", -> { hijack.call.tap { hijacked! } }) if hijack
      end

      def meta = @meta.call(request).compact.transform_values { |value| value.to_s.byteslice(0, 512) }

      def warn(text)
        logger = request.get_header("action_dispatch.logger") || request.get_header("rack.logger")
        logger ? logger.warn("cloakroom: #{text}") : request.get_header("rack.errors").puts("cloakroom: #{text}")
      end

      # The application has taken over the connection, so the server ignores the headers of the response.
      def hijacked!
        @hijacked = true
      end

      def hijacked? = @hijacked || !request.get_header("rack.hijack_io").nil?

      def takes_cookie?
        options = request.session_options
        !hijacked? && !options[:skip] && !options[:drop] && @secure.call(options)
      end
    end
  end
end
