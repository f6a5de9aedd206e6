# frozen_string_literal: true

module Cloakroom
  module Session
    # The remember cookie of one Devise scope. Its signed value is an array, of which Devise reads three elements:
    #
    #   [record's key, token, time of issue, [owner, link id], secret, details]
    #
    # The next two are its Link. A cookie without them is unlinked, like one that Devise has written for another store.
    # Most cookies have no details. These are a Hash with the Link's "site", and with "expires" if the cookie does not
    # last for +remember_for+. That is a Unix time, or nil if the cookie ends with the browser.
    class RememberCookie
      # What links a cookie to its device.
      #   owner   the user who owns the device's session, and who may be that of another scope
      #   id      the link id, which the session also has in its LinkMeta
      #   secret  the server's secret, which resumes the device; nil if the cookie was linked without one
      #   site    the namespace and the session cookie's name, if other hosts get the cookie too; see SharedCookies
      Link = Struct.new(:owner, :id, :secret, :site) do
        def inspect = "#<Link #{owner}>"

        def same_device?(other) = !other.nil? && owner == other.owner && (id == other.id || same_secret?(other))

        def same_secret?(other) = !secret.nil? && secret == other.secret
      end

      def self.name_for(mapping) = mapping.to.rememberable_options.fetch(:key, "remember_#{mapping.name}_token")

      # The cookies of all scopes in +jar+.
      def self.all(jar)
        ::Devise.mappings.values.select(&:rememberable?).filter_map { |mapping| read(jar, mapping) }
      end

      # Returns nil if there is no cookie, or if the application has given it a format of its own.
      def self.read(jar, mapping)
        value = verified(jar, name_for(mapping))
        case value
        in [_, _, _] | [_, _, _, nil] | [_, _, _, nil, nil, Hash] | [_, _, _, [String, String], *]
          new(jar, mapping, value)
        else nil
        end
      end

      # The domain that Rails gives a cookie with these options in this request, or nil if only this host gets it.
      def self.domain_of(jar, options)
        return unless options[:domain]

        resolved = options.slice(:domain, :tld_length)
        jar.send(:handle_options, resolved)
        resolved[:domain].presence&.downcase&.delete_prefix(".")
      end

      # Reads from a copy of the jar. Rails rewrites a cookie that is signed with a previous key when it is read, and
      # the new cookie has neither a lifetime nor HttpOnly.
      def self.verified(jar, name)
        return unless jar.key?(name)

        copy = ActionDispatch::Cookies::CookieJar.build(jar.request, name.to_s => jar[name])
        copy.signed[name]
      end
      private_class_method :verified

      attr_reader :mapping, :link

      def initialize(jar, mapping, value)
        @jar = jar
        @mapping = mapping
        @value = value.first(3) # Devise's elements.
        @details = value[5].is_a?(Hash) ? value[5] : {}
        @link = Link.new(*value[3], value[4], @details["site"]) if value[3]
      end

      def inspect = "#<#{self.class} #{scope}>"

      def scope = mapping.name

      def link_id = link&.id

      def session_key = "warden.user.#{scope}.key"

      # The session data that would name the cookie's user.
      def as_session = { session_key => @value.first(2) }

      # Whether +session+ has the cookie's user in its scope.
      def logged_in?(session) = @value.first.to_json == Array(session[session_key]).first.to_json

      # Whether Devise still accepts the cookie. This reads the user's record.
      def valid? = !mapping.to.serialize_from_cookie(*@value).nil?

      def issued = Time.at(@value[2].to_f)

      # For how many seconds after its issue Devise accepts the cookie.
      def period = mapping.to.remember_for.to_i.clamp(1, Lifetime::LONGEST)

      # When the browser drops the cookie, or nil if it does so when it closes.
      def expires
        @expires = find_expiry unless defined?(@expires)
        @expires
      end

      # Takes what Rails accepts as a cookie's option +expires+: a time, a date, a duration or nil.
      def expires=(value)
        @expires = value.respond_to?(:from_now) ? value.from_now : value&.in_time_zone
      end

      # Whether the date in the cookie's details has passed. After #reissue, Devise would accept it for longer.
      def expired? = !@details["expires"].nil? && @details["expires"] < Time.now.to_i

      def seconds_left = ([issued + period, expires].compact.min - Time.now).ceil.clamp(1, period)

      def domain = RememberCookie.domain_of(@jar, options)

      # Identifies an unlinked cookie, so that all tabs that log in with it choose the same link id.
      def fingerprint = Digest::SHA256.hexdigest([scope, *@value].to_json)[0, 32]

      # Sets the cookie with +link+, or unlinked for nil. Its expiry stays the same.
      def write(link)
        @jar.signed[RememberCookie.name_for(mapping)] = options.merge(value: value_with(link), expires: expires)
      end

      # Sets +cookie+, with which the request has arrived, in the place of this one.
      def revert_to(cookie)
        @jar.signed[RememberCookie.name_for(mapping)] =
          options.merge(value: cookie.value_with(cookie.link), expires: cookie.expires)
      end

      # Sets the cookie unlinked, and as if it were issued after the revocations so far. Its expiry stays the same.
      def reissue
        after_revocations = Time.now.to_f + 0.001
        copy = RememberCookie.new(@jar, mapping, [*@value.first(2), after_revocations.to_s])
        copy.expires = expires
        copy.write(nil)
      end

      # The value of the cookie with +link+.
      def value_with(link)
        details = {}
        details["site"] = link.site if link&.site
        details["expires"] = expires&.to_i unless usual_expiry?
        added = [link && [link.owner, link.id], link&.secret, details.presence]
        @value + added.reverse.drop_while(&:nil?).reverse
      end

      def in_jar? = @jar.request.cookie_jar.key?(RememberCookie.name_for(mapping))

      def delete = @jar.delete(RememberCookie.name_for(mapping), options)

      private

      def usual_expiry = issued + mapping.to.remember_for

      def usual_expiry? = !expires.nil? && (expires.to_f - usual_expiry.to_f).abs < 2

      def find_expiry
        return @details["expires"]&.then { |seconds| Time.at(seconds) } if @details.key?("expires")

        has_stock_expiry = mapping.to.instance_method(:remember_expires_at).owner == ::Devise::Models::Rememberable
        link || has_stock_expiry ? usual_expiry : expiry_by_model
      end

      # A browser does not send a cookie's expiry. So the model's lifetime is counted from the cookie's issue.
      def expiry_by_model
        record = mapping.to.serialize_from_cookie(*@value)
        return usual_expiry unless record

        self.expires = record.remember_expires_at
        expires && (issued + (expires - Time.now))
      end

      def options
        { httponly: true, **::Devise::Controllers::Rememberable.cookie_values, **mapping.to.rememberable_options }
      end
    end
  end
end
