# frozen_string_literal: true

module Cloakroom
  module Session
    # Tracks which token the browser has. The sessions that a request replaces end only when its response carries the
    # new cookie, so a request that fails leaves the browser its old session.
    class Handover
      def initialize(config, origin, record)
        @config = config
        @origin = origin
        @delivered = record&.token
        @predecessors = []
      end

      def undelivered?(record) = !record.token.nil? && record.token != @delivered

      # Ends +record+ once the new cookie is sent.
      def replace(record)
        @predecessors << record if record.token
      end

      # Notes that other requests may have the token of +record+ already.
      def shared(record) = @delivered = record.token

      # Notes the token that a login has got. If the login has +joined+ its twin's session, that session is not its own.
      def logged_in(record, joined:)
        @login_token = record.token
        @twin_token = (record.token if joined)
      end

      # Ends the replaced sessions, and returns whether the browser needs a cookie for +record+.
      def deliver(record)
        retire_origin(record) if @login_token && @login_token == record.token
        end_predecessors unless @predecessors.empty?
        @delivered = record.token
        !@delivered.nil? && @delivered != @origin.browser.cookie && !record.superseded? && !record.lost?
      end

      # Ends +record+, whose cookie will not be sent. Returns the session that the browser still has, or nil.
      def undo(record)
        record.destroy unless record.token == @twin_token
        kept = @predecessors.find { |each| each.token == @delivered }
        (@predecessors.slice!(0..) - [kept]).each(&:destroy)
        kept
      end

      def end_predecessors = @predecessors.each { |each| finish(each) }.clear

      # Ends a session, and returns whether it was live.
      def finish(record)
        @config.forget(record.token)
        record.destroy
      end

      private

      # The first predecessor is the session that the request began with.
      def retire_origin(successor)
        first = @predecessors.first
        return unless first && @origin.opened? && !first.superseded? && !first.lost?

        @config.forget(first.token)
        @origin.retire(first, successor)
        @predecessors.shift
      end
    end
  end
end
