# frozen_string_literal: true

require "devise/strategies/rememberable"

module Cloakroom
  module Session
    # Invalidates a Devise "remember me" cookie whenever its device is logged out, even remotely.
    #
    # The signed cookie gets a fourth element, which Devise ignores. It holds the session's user and a unique identifier
    # ("mark") that is also in the session's metadata. The cookie is valid only while that session exists, and logging
    # in with it replaces the session.
    class RememberMe
      KEY = "cloakroom.remember_me"

      # Overrides methods of Devise's "remember me" strategy.
      module Strategy
        # Where no cookie can be set, as on a WebSocket, the user is authenticated for this request only.
        def store? = super && (!env[KEY] || env[KEY].storable?)

        # Links the cookie to the session again, because Devise rewrites it under +extend_remember_period+.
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

      # The user and session handle linked to the "remember me" cookie that authenticated this request, or nil.
      attr_reader :device

      def initialize(exchange)
        @exchange = exchange
        @client = exchange.client
        @request = exchange.browser.request
        @admitted = {} # The user and identifier from each accepted "remember me" cookie, by Devise scope.
      end

      def storable? = @exchange.cookie_possible? && !@request.get_header("HTTP_UPGRADE")&.casecmp?("websocket")

      # Whether the store allows a login with a "remember me" cookie that Devise has already validated.
      def admit(mapping, resource, cookie)
        user, = @exchange.users.names(session_key(mapping) => mapping.to.serialize_into_session(resource))
        owner, mark = cookie[3]
        return false if mark && !(handle = remembered(owner, mark).first)
        return false if user && user != owner && revoked?(user, cookie)

        @admitted[mapping] = cookie[3] if mark
        @device = [owner, handle] if mark
        @exchange.logins.resumed = owner
        true
      end

      # Ties the browser's remember cookies to the session. The block saves the session, and returns whether it did.
      def commit
        owner = @exchange.logins.declare or return yield
        resumed = resumed_ties | stray_ties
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

        @exchange.response.personal!
        @request.cookie_jar.signed[name(mapping)] =
          RememberMe.cookie_options(mapping).merge(value: [*cookie.first(3), tie],
                                                   expires: issued(cookie) + mapping.to.remember_for)
      end

      private

      # Generates the identifier that links "remember me" cookies to a session. Concurrent requests must generate the
      # same one.
      def new_mark = (@exchange.core.record.handle unless @exchange.core.new_id?) || SecureRandom.hex(16)

      def session_key(mapping) = "warden.user.#{mapping.name}.key"

      def name(mapping) = mapping.to.rememberable_options.fetch(:key, "remember_#{mapping.name}_token")

      def cookie(mapping) = @request.cookie_jar.then { |jar| jar.signed[name(mapping)] if jar.key?(name(mapping)) }

      def issued(cookie) = Time.at(cookie[2].to_f)

      def seconds(mappings) = mappings.map { |mapping| mapping.to.remember_for.to_i }.max.clamp(1, Lifetime::LONGEST)

      def logged_in?(mapping)
        cookie(mapping).first.to_json == Array(@exchange.contents.session[session_key(mapping)]).first.to_json
      end

      def resumed_ties
        used = @admitted.select { |mapping, _| cookie(mapping) && logged_in?(mapping) }.values.uniq
        raise Gone, "the device has been logged out" if used.any? { |tie| remembered(*tie).empty? }

        used
      end

      # Finds "remember me" cookies whose user logged in another way (by password, or on a 0.2.0 worker), and returns
      # the user and identifier from each. Deletes cookies whose session has ended, to avoid repeated lookups.
      def stray_ties
        (ties.compact.to_a - @admitted.to_a).filter_map do |mapping, tie|
          next if tie.last == @exchange.core.loaded_mark || !logged_in?(mapping)
          next tie if remembered(*tie).any?

          @request.cookie_jar.delete(name(mapping), RememberMe.cookie_options(mapping))
          nil
        end
      end

      # Maps each Devise scope to the user and identifier in its "remember me" cookie, or to nil if it has none.
      def ties
        mappings = ::Devise.mappings.values.select { |mapping| mapping.rememberable? && cookie(mapping) }
        mappings.to_h { |mapping| [mapping, cookie(mapping)[3]] }
      end

      # Returns the Devise scopes whose "remember me" cookie is new, or is linked to a session being replaced.
      def to_tie(current, resumed)
        ties.select do |mapping, tie|
          next logged_in?(mapping) unless tie

          resumed.include?(tie) || (tie != current && tie.last == @exchange.core.loaded_mark)
        end.keys
      end

      # The handles of the user's sessions that are tied to a remember cookie, most recently used first.
      def remembered(user, mark)
        @client.meta_by_handle(user).select { |_, meta| meta[Client::REMEMBER]&.start_with?("#{mark} ") }.keys
      end

      # Ends the sessions that a "remember me" login replaces. If several tabs log in at once, the most recently used
      # session is kept.
      def end_predecessors(old, current)
        handles = remembered(*old).drop(old == current ? 1 : 0)
        return if handles.empty?

        @client.log_out_handles(old.first, handles)
      rescue Redis::BaseError => e
        # Only warn, because the new cookie must still be sent.
        @exchange.browser.warn("a remembered device may be listed twice: #{e.message}")
      end

      # Whether the user is blocked, or was revoked after the remember cookie was issued. This takes a trial login,
      # because the server reveals it only by rejecting one.
      def revoked?(user, cookie)
        options = ["AUTHAT", (issued(cookie).to_r * 1000).ceil, "IDLE", 1, "META", 1, Client::PROBE, 1]
        names = cookie[3] ? [user] : [user, Client.reserved("untied", user)]
        names.each { |name| Record.internal(@client, name, *options).destroy }
        false
      rescue Gone, Blocked
        true
      end
    end
  end
end
