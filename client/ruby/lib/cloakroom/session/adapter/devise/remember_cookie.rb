# frozen_string_literal: true

module Cloakroom
  module Session
    # The remember cookie of one Devise scope. Its signed value is an array, of which Devise reads three elements:
    #
    #   [record's key, token, time of issue, [owner, link id], secret]
    #
    # The last two are its Link. A cookie without them is unlinked, like one that Devise has written for another store.
    class RememberCookie
      # What links a cookie to its device.
      #   owner   the user who owns the device's session, and who may be that of another scope
      #   id      the link id, which the session also has in its LinkMeta
      #   secret  the server's secret, which resumes the device; nil from servers and workers before version 0.6.0
      Link = Struct.new(:owner, :id, :secret) do
        def inspect = "#<Link #{owner}>"

        # The elements that it adds to the cookie's value.
        def elements = [[owner, id], *secret]

        def same_device?(other) = !other.nil? && owner == other.owner && id == other.id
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
        in [_, _, _] | [_, _, _, nil] then new(jar, mapping, value)
        in [_, _, _, [String, String], *] then new(jar, mapping, value, Link.new(*value[3], value[4]))
        else nil
        end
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

      def initialize(jar, mapping, value, link = nil)
        @jar = jar
        @mapping = mapping
        @value = value.first(3) # Devise's elements.
        @link = link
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

      def seconds_left = (issued + period - Time.now).ceil.clamp(1, period)

      # Identifies an unlinked cookie, so that all tabs that log in with it choose the same link id.
      def fingerprint = Digest::SHA256.hexdigest([scope, *@value].to_json)[0, 32]

      # Sets the cookie with +link+. Its expiry stays the same.
      def write(link)
        @jar.signed[RememberCookie.name_for(mapping)] =
          options.merge(value: @value + link.elements, expires: issued + mapping.to.remember_for)
      end

      def delete = @jar.delete(RememberCookie.name_for(mapping), options)

      private

      def options
        { httponly: true, **::Devise::Controllers::Rememberable.cookie_values, **mapping.to.rememberable_options }
      end
    end
  end
end
