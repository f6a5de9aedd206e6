# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks whether the response can still set a cookie, and upholds the rule "shared caches get no cookie".
    class Response
      # The headers that override Cache-Control in a CDN or a reverse proxy.
      OVERRIDES = /(?:cdn-cache-control|\Asurrogate-control|\Ax-accel-expires)\z/i
      DIRECTIVE = /[^\s,"](?:[^\n,"]|"[^"]*")*/
      SHARING = /\A(?:public|private|s-maxage)\b/i
      # The Cache-Control value that Rack::ETag sets by default.
      UNCACHED = "max-age=0, private, must-revalidate"
      private_constant :OVERRIDES, :DIRECTIVE, :SHARING, :UNCACHED

      def initialize(request)
        @request = request
        hijack = request.get_header("rack.hijack")
        detect_hijack(hijack) if hijack
      end

      # Whether the headers have been sent, or the application has taken over the connection.
      def over? = @over || !@request.get_header("rack.hijack_io").nil?

      # Whether an error page is being rendered. Rails does that outside the session middleware, and may also raise
      # there after the session has been committed.
      def error? = @status.to_i >= 400 || @request.has_header?("action_dispatch.exception")

      # Records that the store has set a cookie, so the response must be private.
      def mark_private
        @private = true
      end

      # Commits the session and finalizes the headers. By convention, the status -1 means that the application has taken
      # over the socket.
      def finish(response)
        @status ||= response.status.to_i
        @over = true if @status.negative?
        yield
        make_private(response.headers) if @private
        @over = true
      end

      private

      # Wraps rack.hijack, because Rack 3 does not record its use in the environment.
      def detect_hijack(hijack)
        wrapper = lambda do
          socket = hijack.call
          @over = true
          socket
        end
        @request.set_header("rack.hijack", wrapper)
      end

      # Makes the response private, so that no shared cache serves its cookie to other users. Rack 2 header names may be
      # in any case.
      def make_private(headers)
        names = headers.each_key.to_a
        names.grep(OVERRIDES).each { |name| headers.delete(name) }
        name = names.find { |header| header.casecmp?("cache-control") } || Rack::CACHE_CONTROL
        headers[name] = headers[name] ? without_sharing(headers[name]) : UNCACHED
      end

      def without_sharing(value)
        directives = Array(value).join(",").scan(DIRECTIVE).map(&:strip)
        sharing, others = directives.partition { |directive| SHARING.match?(directive) }
        return value if sharing == ["private"] || directives == ["no-store"]

        [*others, "private"].join(", ")
      end
    end
  end
end
