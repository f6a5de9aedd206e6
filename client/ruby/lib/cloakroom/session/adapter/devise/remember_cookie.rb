# frozen_string_literal: true

module Cloakroom
  module Session
    # The "remember me" cookie of one Devise scope. Its signed value is an array, of which Devise reads three elements:
    #
    #   [record's key, token, time of issue, [session's user, mark], secret]
    #
    # The last two tie it to a device. The secret is the server's. The mark is also in the session's metadata, and finds
    # the device for servers and workers before version 0.6.0, whose cookies have no secret.
    class RememberCookie
      Tie = Struct.new(:owner, :mark, :secret) do
        def inspect = "#<Tie #{owner}>"

        def elements = [[owner, mark], *secret]
      end

      def self.name_for(mapping) = mapping.to.rememberable_options.fetch(:key, "remember_#{mapping.name}_token")

      # The cookies of all scopes in +jar+.
      def self.all(jar) = ::Devise.mappings.values.filter_map { |mapping| read(jar, mapping) if mapping.rememberable? }

      # Returns nil if there is no cookie, or if the application has given it a format of its own.
      def self.read(jar, mapping)
        value = verified(jar, name_for(mapping))
        case value
        in [_, _, _] | [_, _, _, nil] then new(jar, mapping, value, nil)
        in [_, _, _, [String, String], *] then new(jar, mapping, value, Tie.new(*value[3], value[4]))
        else nil
        end
      end

      # Reads from a copy of the jar. Rails rewrites a cookie that is signed with a previous key when it is read, and
      # the new cookie has neither a lifetime nor HttpOnly.
      def self.verified(jar, name)
        ActionDispatch::Cookies::CookieJar.build(jar.request, name.to_s => jar[name]).signed[name] if jar.key?(name)
      end
      private_class_method :verified

      attr_reader :mapping, :tie

      def initialize(jar, mapping, value, tie)
        @jar = jar
        @mapping = mapping
        @value = value.first(3)
        @tie = tie
      end

      def inspect = "#<#{self.class} #{scope}>"

      def scope = mapping.name

      def mark = tie&.mark

      def session_key = "warden.user.#{scope}.key"

      # The session data that would name the cookie's user.
      def as_session = { session_key => @value.first(2) }

      def logged_in?(session) = @value.first.to_json == Array(session[session_key]).first.to_json

      # Whether Devise still accepts the cookie. This reads the user's record.
      def valid? = !mapping.to.serialize_from_cookie(*@value).nil?

      def issued = Time.at(@value[2].to_f)

      def period = mapping.to.remember_for.to_i.clamp(1, Lifetime::LONGEST)

      def seconds_left = (issued + period - Time.now).ceil.clamp(1, period)

      # Identifies an untied cookie, so that all tabs that log in with it choose the same mark.
      def fingerprint = Digest::SHA256.hexdigest([scope, *@value].to_json)[0, 32]

      def write(tie)
        @jar.signed[RememberCookie.name_for(mapping)] =
          options.merge(value: @value + tie.elements, expires: issued + mapping.to.remember_for)
      end

      def delete = @jar.delete(RememberCookie.name_for(mapping), options)

      private

      def options
        { httponly: true, **::Devise::Controllers::Rememberable.cookie_values, **mapping.to.rememberable_options }
      end
    end
  end
end
