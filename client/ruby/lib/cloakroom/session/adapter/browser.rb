# frozen_string_literal: true

module Cloakroom
  module Session
    # Extracts the browser's cookie and device metadata from a Rack request.
    class Browser
      META = lambda do |request|
        { agent: request.user_agent, ip: request.respond_to?(:remote_ip) ? request.remote_ip : request.ip }
      end

      # How many seconds a new cookie may take to reach the browser.
      COOKIE_IN_TRANSIT = 30
      # Workers of all versions must derive the same ids, so this text cannot change.
      DERIVED_ID_SALT = "cloakroom twins"
      PURPOSE_HEADERS = %w[HTTP_SEC_PURPOSE HTTP_PURPOSE HTTP_X_SEC_PURPOSE].freeze
      PAGE_DESTINATIONS = %w[document frame iframe].freeze
      # The mark is in the environment, so that it holds for all middlewares of the request.
      PASSIVE = "cloakroom.passive"
      private_constant :COOKIE_IN_TRANSIT, :DERIVED_ID_SALT, :PURPOSE_HEADERS, :PAGE_DESTINATIONS, :PASSIVE

      attr_reader :request

      def initialize(request, store, meta)
        @request = request
        @store = store
        @meta = meta
      end

      # The session id sent with the request. With <tt>cookie_only: false</tt>, it may come from a parameter.
      def id = @store.send(:extract_session_id, request).to_s

      def cookie = request.cookies[@store.key]

      def cookie_name = @store.key

      # What duplicate logins have in common, beside the cookie id and the user.
      def form = [request.request_method, request.path]

      # The key from which a login's id is derived: the option +secret+, or else one made from that of Rails.
      def secret
        @store.send(:secret) || request.get_header("action_dispatch.key_generator")&.generate_key(DERIVED_ID_SALT)
      end

      def mark_passive = request.set_header(PASSIVE, true)

      def passive? = request.env.key?(PASSIVE)

      def socket? = request.get_header("HTTP_UPGRADE").to_s.casecmp?("websocket")

      # Whether the headers show that the user will not see the reply as a page. Turbo loads pages with +fetch+, so
      # Accept counts before Sec-Fetch-Dest.
      def background_request?
        return true if PURPOSE_HEADERS.any? { |name| header(name).include?("prefetch") }

        accept = header("HTTP_ACCEPT")
        return false if accept.include?("html")

        destination = header("HTTP_SEC_FETCH_DEST")
        return true unless destination.empty? || PAGE_DESTINATIONS.include?(destination)

        header("HTTP_X_REQUESTED_WITH") == "xmlhttprequest" || !["", "*/*"].include?(accept)
      end

      # Records that the cookie id of a socket's handshake was replaced.
      def record_replaced_id(seconds_ago)
        @awaits_cookie = seconds_ago < COOKIE_IN_TRANSIT
      end

      # Whether a socket handshake was sent before the browser received its new cookie.
      def awaits_cookie? = @awaits_cookie == true

      # Whether two middlewares use the same cookie for the same namespace.
      def same_session?(other) = session_key == other.session_key

      # Whether two middlewares handle the same request with the same options.
      def same_request_and_options?(other) = request.env.equal?(other.request.env) && setup == other.setup

      # Whether Rack's options and the request's security let the response set the cookie.
      def accepts_cookie?
        options = request.session_options
        !options[:skip] && !options[:drop] && @store.send(:security_matches?, request, options)
      end

      # The browser's details for the device list.
      def meta = @meta.call(request).compact.transform_values { |value| value.to_s.byteslice(0, 512) }

      # The client's address from the metadata. If the option +meta+ loads the session, the nested call returns nil.
      def address
        return @address if defined?(@address)

        @address = nil
        @address = meta.transform_keys(&:to_s)["ip"]
      end

      def warn(text)
        logger = request.get_header("action_dispatch.logger") || request.get_header("rack.logger")
        if logger
          logger.warn("cloakroom: #{text}")
        else
          request.get_header("rack.errors").puts("cloakroom: #{text}")
        end
      end

      protected

      def session_key = [@store.send(:namespace), @store.key, cookie]

      def setup = @store.send(:setup)

      private

      def header(name) = request.get_header(name).to_s.b.strip.downcase
    end
  end
end
