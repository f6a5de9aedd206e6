# frozen_string_literal: true

module Cloakroom
  module Session
    # Stores one login, with one of three steps:
    #
    #   rotate_session     gives the request's own session the new id. This is the usual case.
    #   join_duplicate     continues in the session that a duplicate login has just stored.
    #   start_new_session  stores the login in a new session. CookieDelivery ends the previous one with the response.
    #
    # The store chooses the new id itself, so a login can be sent again if its reply is lost. Connection#insist does
    # that for three seconds, by the rule "a lost reply logs nobody out". If no reply arrives, the connection error
    # passes through this class and fails the request, and the response sets no cookie. RecordRotations#rotate_to and
    # RecordWrites#create describe what the browser is then left with.
    #
    # In all methods, +wanted+ is the complete set of fields that the application wants the session to have.
    class LoginWriter
      #   record         the session that has the login
      #   outcome        :rotated, :joined or :started, after the step that has stored it
      #   ends_previous  whether the previous session must end once the browser gets the new cookie
      Result = Struct.new(:record, :outcome, :ends_previous, keyword_init: true)

      # The errors for a new id that is or was in use.
      ID_TAKEN = %w[EXISTS NOSESSION USERMISMATCH].freeze
      NO_SESSION_LIMIT = %w[MAX 0 EVICT].freeze
      private_constant :ID_TAKEN, :NO_SESSION_LIMIT

      # +record+ is the session that the request has now. It need not be stored.
      def initialize(request_cookie, record, settings, login)
        Invariant.check(login.user, "a login has a user")
        @request_cookie = request_cookie
        @record = record
        @settings = settings
        @login = login
        @user = login.user
      end

      # Stores the login under +id+, or under a random id if that one turns out to be taken. Returns a Result.
      def log_in(id, wanted)
        rotated = rotate_session(id, wanted) if can_rotate?
        return rotated if rotated

        log_in_without_rotating(id, wanted)
      end

      # Like #log_in, but leaves the request's own session as it is.
      def log_in_without_rotating(id, wanted)
        current = @record.recheck
        duplicate = @request_cookie.find_recent_duplicate(@user) if derived_id?(id)
        return join_duplicate(duplicate, wanted) if duplicate

        # By the rule "what has ended stays ended", a session that has ended cannot vouch for its user any more.
        raise NoSession, "the session has ended" if @record.id_unusable? && !@login.valid_without?(@record)

        fields = ConcurrentChanges.new(@record, current, @login).apply_concurrent_changes(wanted)
        start_new_session(id, wanted, fields)
      end

      private

      # A login never takes over another user's session. Nor does it take over one that another request has renewed,
      # because it would gain what the renewal has stored, against the rule "a renewal hides new data".
      def can_rotate?
        return false if @record.token.nil? || @record.superseded?

        @record.user.nil? || @record.user == @user
      end

      def derived_id?(id) = !@login.automatic? && id == @request_cookie.derived_id(@user)

      # Returns nil if the session has ended or has got another id since the request read it.
      def rotate_session(id, wanted)
        Result.new(record: rotate(@record, id, wanted), outcome: :rotated, ends_previous: false)
      rescue NoSession => e
        raise if e.revoked?

        nil
      rescue Redis::CommandError => e
        raise unless e.message.start_with?("EXISTS") && derived_id?(id)

        # An earlier request has sent the same form, stored its login under the derived id, and then failed and ended
        # that session. The server does not accept an id twice.
        rotate_session(Ids.generate(@user), wanted)
      end

      # Saves the request's changes in the session of its duplicate, by the rule "a form can be sent twice".
      def join_duplicate(duplicate, wanted)
        Invariant.check(duplicate.user == @user, "a duplicate login is for the same user")
        duplicate.confirm_login(@login.began) if may_be_revoked?
        duplicate.continue_from(@record)
        @settings.adopt_meta(duplicate.private_meta)
        duplicate.update(@settings.with_lifetime_field(wanted), *@settings.options(@user))
        Result.new(record: duplicate, outcome: :joined, ends_previous: !@record.id_unusable?)
      end

      # Whether the server must check for a revocation before this request may join its duplicate.
      #
      # This request checks the old password, the user is logged out everywhere, and the other request logs in with the
      # new password. Joining it would evade the revocation. That order is impossible if the other login came before
      # this request began. It is also impossible if both continue the user's session, which the revocation had ended.
      def may_be_revoked?
        return false if @login.began.nil? || @record.user == @user

        !@request_cookie.replaced_before?(@login.began)
      end

      # +fields+ is +wanted+ with the concurrent changes.
      def start_new_session(id, wanted, fields)
        ends_previous = ends_previous_session?
        @login.limited = false if ends_previous && @record.user == @user
        @settings.prepare_new_session
        created = create_unless_taken(id, fields)
        if created.nil?
          duplicate = @request_cookie.find_duplicate(@user)
          return join_duplicate(duplicate, wanted) if duplicate

          created = create(Ids.generate(@user), fields)
        end
        # The request has not seen the concurrent changes, so its next save must not take them for its own to undo.
        created.assume_fields(wanted)
        Result.new(record: created, outcome: :started, ends_previous: ends_previous)
      end

      # The previous session ends, by the rule "a login ends all earlier ids".
      #
      # There is one exception, for a session that is anonymous or this user's. If another login has replaced its id
      # meanwhile, the browser may keep that login's reply instead of this one, so the session stays. It does end if a
      # remember cookie has resumed it meanwhile, because a thief may have done that.
      def ends_previous_session?
        return false if @record.token.nil?
        return true unless @record.id_unusable?
        return true if @record.user && @record.user != @user

        @record.resumed_elsewhere?
      end

      # Returns the new session, or nil if +id+ is the derived id and is taken.
      def create_unless_taken(id, fields)
        return create(id, fields) unless derived_id?(id)

        # If the cookie id is no longer valid, a login may have used the derived id long ago. Whoever has a copy of that
        # id must not get a session again.
        cookie_id_is_valid = @request_cookie.had_session? && !@record.id_unusable?
        return create(Ids.generate(@user), fields) unless cookie_id_is_valid

        create_under_derived_id(id, fields)
      end

      # Returns nil if the id is taken. Either a duplicate login was faster, or this request's own first attempt was
      # stored and its reply was lost. In both cases the caller finds that session and joins it.
      def create_under_derived_id(id, fields)
        created = create(id, fields)
        created unless created.already_existed?
      rescue Redis::CommandError => e
        raise unless e.message.start_with?(*ID_TAKEN)

        nil
      end

      # SESSION.PUT always applies the session limit, so a login that is exempt from it begins as an anonymous session.
      def create(id, fields)
        if @login.limited
          fields = @settings.with_lifetime_field(fields)
          @record.blank.create(id, @user, fields, *@settings.options_for_new_id(@user), began: @login.began)
        else
          anonymous = @record.blank.create(Ids.generate(@user), nil, {})
          rotate(anonymous, id, fields)
        end
      end

      # Logs the user in on the stored session +record+, which gets the new +id+.
      def rotate(record, id, fields)
        fields = @settings.with_lifetime_field(fields)
        options = @settings.options_for_new_id(@user)
        options = NO_SESSION_LIMIT + options unless @login.limited
        record.rotate(id, @user, fields, "USER", @user, *options, began: @login.began)
      end
    end
  end
end
