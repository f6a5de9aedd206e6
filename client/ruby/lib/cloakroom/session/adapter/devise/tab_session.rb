# frozen_string_literal: true

module Cloakroom
  module Session
    # The session that a remember cookie begins if it has no device to resume or replace.
    #
    # It is stored before the page runs, so that a refused login leaves an anonymous request. A browser may restore
    # several tabs at once, which must share it. So its id is derived from all that tabs have in common, and that two
    # computers may not have: the raw cookies, the agent and the address.
    class TabSession
      # The id also depends on the current period of this length, so that an id which has ended is never issued again.
      PERIOD_SECONDS = 10
      # The errors for an id that is or was in use.
      ID_TAKEN = %w[EXISTS NOSESSION USERMISMATCH REPLACED].freeze
      private_constant :PERIOD_SECONDS, :ID_TAKEN

      # Login describes +began+.
      def initialize(state, user, began)
        @state = state
        @client = state.client
        @user = user
        @began = began
      end

      # Returns the Record of the session that another tab has just begun, or else of a new one.
      def find_or_create
        period = Time.now.to_i / PERIOD_SECONDS
        shared = find(id_in(period - 1)) || create_shared(id_in(period))
        shared || create(Ids.generate(@user))
      end

      # Ends the session if this request has created it but sends no cookie, unless another tab has linked it by now.
      def close
        return if @created.nil? || @state.sets_cookie?

        current = @created.current
        current.destroy if current && !LinkMeta.link_id(current.private_meta[LinkMeta::KEY])
      end

      private

      def id_in(period)
        request = @state.browser.request
        computer = [request.host, request.get_header("HTTP_COOKIE"), request.user_agent, request.remote_ip]
        Ids.derive(@state.browser.secret, ["remember cookie", @client.namespace, @user, period, *computer], @user)
      end

      def find(id)
        found = Record.new(@client, id).current
        found if found && found.user == @user && !found.superseded?
      end

      # Returns nil if the session under +id+ has ended, or has another id by now.
      def create_shared(id)
        existing = Record.new(@client, id).reload
        return find(id) if existing

        created = create(id)
        created.already_existed? ? find(id) : created
      rescue Redis::CommandError => e
        raise unless e.message.start_with?(*ID_TAKEN)

        nil
      end

      def create(id)
        options = @state.default_settings.options_for_new_id(@user)
        record = Record.new(@client).create(id, @user, {}, *options, began: @began)
        @created = record.dup unless record.already_existed?
        record
      end
    end
  end
end
