# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks whether the response can still set a cookie, and keeps that cookie out of shared caches.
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
        # Wrap rack.hijack to detect its use, because Rack 3 does not record a hijack in the environment.
        hijack = request.get_header("rack.hijack")
        request.set_header("rack.hijack", -> { hijack.call.tap { @over = true } }) if hijack
      end

      # Whether the headers have been sent, or the application has taken over the connection.
      def over? = @over || !@request.get_header("rack.hijack_io").nil?

      # Whether an error page is being rendered. Rails does that outside the session middleware, and may also raise
      # there after the session has been committed.
      def error? = @status.to_i >= 400 || @request.has_header?("action_dispatch.exception")

      # Records that the store has set a cookie, so the response must be private.
      def personal! = @personal = true

      # Commits the session and finalizes the headers. By convention, the status -1 means that the application has taken
      # over the socket.
      def finish(response)
        @status ||= response.status.to_i
        @over = true if @status.negative?
        yield
        make_private(response.headers) if @personal
        @over = true
      end

      private

      # Makes the response private, so that no shared cache serves its cookie to other users. Rack 2 header names may be
      # in any case.
      def make_private(headers)
        names = headers.each_key.to_a
        names.grep(OVERRIDES).each { |name| headers.delete(name) }
        name = names.find { |each| each.casecmp?("cache-control") } || Rack::CACHE_CONTROL
        headers[name] = headers[name] ? without_sharing(headers[name]) : UNCACHED
      end

      def without_sharing(value)
        directives = Array(value).join(",").scan(DIRECTIVE).map(&:strip)
        sharing, others = directives.partition { |directive| SHARING.match?(directive) }
        sharing == ["private"] || directives == ["no-store"] ? value : [*others, "private"].join(", ")
      end
    end
  end
end
