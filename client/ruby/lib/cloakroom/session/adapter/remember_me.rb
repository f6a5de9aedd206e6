# frozen_string_literal: true

require "devise/strategies/rememberable"

module Cloakroom
  module Session
    # Lets Devise's "remember me" cookies end with their device, whoever ends it.
    #
    # The signed cookie gets a fourth element, which Devise ignores: the owner of the session, and a unique mark that
    # is also in the session's meta. The cookie logs in only while such a session exists, and that login replaces it.
    class RememberMe
      KEY = "cloakroom.remember_me"

      # Prepended to Devise's strategy.
      module Strategy
        # Where no cookie can be set, as on a WebSocket, the user is authenticated for this request only.
        def store? = super && (!env[KEY] || env[KEY].storable?)

        # With +extend_remember_period+, Devise writes the cookie anew.
        def remember_me(resource)
          super.tap { env[KEY]&.tie(mapping, remember_cookie[3]) }
        end

        private

        def validate(resource)
          return super if !env[KEY] || env[KEY].admit(mapping, resource, remember_cookie)

          cookies.delete(remember_key, RememberMe.cookie_options(mapping))
          false
        end
      end
      ::Devise::Strategies::Rememberable.prepend(Strategy)

      def self.cookie_options(mapping)
        { httponly: true, **::Devise::Controllers::Rememberable.cookie_values, **mapping.to.rememberable_options }
      end

      def initialize(exchange)
        @exchange = exchange
        @client = exchange.client
        @request = exchange.browser.request
        @admitted = {} # the ties of the cookies that have logged in, by mapping
      end

      def storable? = @exchange.cookie_possible? && !@request.get_header("HTTP_UPGRADE")&.casecmp?("websocket")

      # Whether a cookie that Devise has accepted may log in.
      def admit(mapping, resource, cookie)
        user, = @exchange.users.names(session_key(mapping) => mapping.to.serialize_into_session(resource))
        owner, mark = cookie[3]
        return false if mark && @client.remembered(owner, mark).empty?
        return false if user && user != owner && revoked_since?(user, issued(cookie))

        @admitted[mapping] = cookie[3] if mark
        @exchange.logins.resumed = owner
        true
      end

      # Ties the browser's cookies to the session. The block stores that, and returns whether it has.
      def commit
        owner = @exchange.declare or return yield
        resumed = resumed_ties
        mark = @exchange.core.mark || resumed.dig(0, 1) || new_mark
        mappings = to_tie([owner, mark], resumed)
        @exchange.core.remember(mark, seconds(mappings)) if mappings.any?
        return unless yield

        mappings.each { |mapping| tie(mapping, [owner, mark]) }
        resumed.each { |old| end_predecessors(old, [owner, mark]) }
      end

      def tie(mapping, tie)
        cookie = cookie(mapping)
        return if cookie[3] == tie

        @request.cookie_jar.signed[name(mapping)] =
          RememberMe.cookie_options(mapping).merge(value: [*cookie.first(3), tie],
                                                   expires: issued(cookie) + mapping.to.remember_for)
      end

      private

      # Concurrent requests of one session must choose the same mark.
      def new_mark = (@exchange.core.record.handle unless @exchange.core.new_id?) || SecureRandom.hex(16)

      def session_key(mapping) = "warden.user.#{mapping.name}.key"

      def name(mapping) = mapping.to.rememberable_options.fetch(:key, "remember_#{mapping.name}_token")

      def cookie(mapping) = @request.cookie_jar.then { |jar| jar.signed[name(mapping)] if jar.key?(name(mapping)) }

      # Devise writes unix seconds. Its early versions wrote a Time, or nothing.
      def issued(cookie)
        time = cookie[2]
        time.is_a?(String) && !time.match?(/\A[\d.]+\z/) ? Time.parse(time) : Time.at(time.to_f)
      end

      def seconds(mappings) = mappings.map { |mapping| mapping.to.remember_for.to_i }.max.clamp(1, Lifetime::LONGEST)

      def logged_in?(mapping)
        cookie(mapping).first.to_json == Array(@exchange.session[session_key(mapping)]).first.to_json
      end

      def resumed_ties
        ties = @admitted.select { |mapping, _| cookie(mapping) && logged_in?(mapping) }.values.uniq
        raise Gone, "the device has been logged out" if ties.any? { |tie| @client.remembered(*tie).empty? }

        ties
      end

      # The scopes whose cookie is new, or belongs to a session that this one succeeds.
      def to_tie(current, resumed)
        ::Devise.mappings.values.select do |mapping|
          next unless mapping.rememberable? && (cookie = cookie(mapping))

          tie = cookie[3] or next logged_in?(mapping)
          resumed.include?(tie) || (tie != current && tie.last == @exchange.core.loaded_mark)
        end
      end

      # Of the sessions that several tabs resume at once, the last one stays.
      def end_predecessors(old, current)
        handles = @client.remembered(*old).drop(old == current ? 1 : 0)
        return if handles.empty?

        @client.connection.call("SESSION.REVOKE", @client.namespace, old.first, "HANDLE", handles.size, *handles)
      rescue Redis::BaseError => e
        @exchange.browser.warn("a remembered device may be listed twice: #{e.message}") # the cookie must still be sent
      end

      # Whether the user was logged out everywhere after +time+. The server only tells by refusing a login.
      def revoked_since?(user, time)
        reply = @client.connection.call("SESSION.CREATE", @client.namespace, user, "AUTHAT", (time.to_r * 1000).ceil,
                                        "IDLE", 1, "MAX", 0, "EVICT")
        Record.new(@client, Client.pairs(reply)["token"]).destroy
        false
      rescue Gone
        true
      end
    end
  end
end
