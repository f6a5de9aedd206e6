# frozen_string_literal: true

module Cloakroom
  module Session
    # Compares a request's session with what it has loaded, and sends the command that the difference calls for.
    class Tracker
      attr_reader :data, :lifetime, :record

      # +began+ is when the request began, in milliseconds.
      def initialize(config, request, record, began)
        @config = config
        @request = request
        @record = record
        @began = began
        @lifetime = Lifetime.new(config.lifetime, record.fields[Lifetime::FIELD])
        @data = config.codec.load(record.fields.except(Lifetime::FIELD))
        @data = config.users.strip(@data) unless record.user
        @names = config.users.names(@data)
      end

      # Whether the response must set the cookie.
      def cookie? = @cookie && !@gone

      def save(data, options)
        return if @gone

        names = @config.users.names(data)
        user = names.include?(record.user) ? record.user : names.first
        destroy if over?(user, data)
        @chosen = lifetime.choose(options)
        write(user, names, fields(data), options)
        @names = names
        @reset = false
      rescue Gone
        @gone = true
      end

      # The application has thrown the session away. It ends at the next save, unless the same user is in it by then:
      # that is a renewal, which keeps the device and cannot undo a logout.
      def reset
        @data = {}
        @reset = true
      end

      def close
        destroy if @reset
      end

      def destroy
        forget
        record.destroy if record.token
        start_anew
      end

      # A login that follows in this request is later than its "log out everywhere".
      def revoked
        @began = nil
      end

      private

      def over?(user, data)
        return user.nil? || user != record.user if @reset

        record.user && user != record.user && (user || data.empty?)
      end

      def start_anew
        @record = Record.new(@config.client)
        @lifetime = Lifetime.new(@config.lifetime)
        @cookie = @renewed = @reset = false
      end

      def fields(data)
        @config.codec.dump(data, record.fields)
      end

      def write(user, names, fields, options)
        return (create(user, fields) if fields.any?) unless record.token
        return log_in(user, fields) if user && !record.user

        log_out(fields) if record.user && !user
        grace = renewal(names, fields, options)
        return update(fields) unless grace

        user && options[:reauth] ? rotate(user, fields, "REAUTH", *auth_at) : rotate(user, fields, grace: grace)
      end

      # The grace of the old token in seconds, or nil if the token stays. Whoever has planted or stolen the old token
      # can reach the new one during a grace, so there is none if the session may have gained rights.
      def renewal(names, fields, options)
        return 0 if @reset || (names - @names).any?
        return if @renewed || options.values_at(:renew, :reauth).none?

        record.user || !changed?(fields) ? @config.grace : 0
      end

      def create(user, fields)
        record.create(user, fields.merge(lifetime.stamp), *(auth_at if user), *description)
        minted(cover: true)
      end

      def log_in(user, fields)
        rotate(user, fields, "USER", user, *auth_at)
      rescue Gone
        # The visitor's session has ended, as when a form is sent twice. A revoked login is refused here, too.
        @record = Record.new(@config.client)
        create(user, fields)
      end

      def rotate(user, fields, *login, grace: 0)
        old = record.token
        login = ["GRACE", (grace * 1000).round] if (plain = login.empty?)
        record.rotate(user, fields.merge(lifetime.stamp(grace)), *login, *description)
        minted(cover: @chosen || !plain)
        forget(old)
      end

      def log_out(fields)
        forget
        @lifetime = Lifetime.new(@config.lifetime)
        record.log_out(fields.merge(lifetime.stamp), *lifetime.arguments)
        @chosen = false
        cover
      end

      def update(fields)
        return prolong(fields) if @chosen || lifetime.due?

        record.update(fields.merge(record.fields.slice(Lifetime::FIELD))) if changed?(fields)
      end

      # After another request's write the token may be an old one, so a cookie that cannot wait needs a new token.
      def prolong(fields)
        if record.update(fields.merge(lifetime.stamp), *lifetime.arguments)
          @cookie = true
          cover if @chosen
        elsif @chosen
          rotate(record.user, fields, grace: @config.grace)
        end
      end

      def changed?(fields) = fields != record.fields.except(Lifetime::FIELD)

      def minted(cover:)
        @cookie = @renewed = true
        self.cover if cover
      end

      def cover
        @config.cover(record, lifetime.seconds, @request)
      end

      def forget(token = record.token)
        @config.takeover&.forget(token) if token
      end

      def auth_at = @began ? ["AUTHAT", @began] : []

      def description = [*lifetime.arguments, *@config.meta(@request)]
    end
  end
end
