# frozen_string_literal: true

module Cloakroom
  module Session
    # Stores one login: in the request's session, in that of its twin, or in a new one.
    class LoginWriter
      # +record+ has the login. +way+ is :promoted, :joined or :created. +replaces+ is whether the request's earlier
      # session must end once the browser gets the new cookie.
      Result = Struct.new(:record, :way, :replaces)
      # The errors for a new id that is or was in use.
      TAKEN = %w[EXISTS NOSESSION USERMISMATCH].freeze
      private_constant :TAKEN

      def initialize(origin, record, terms, login)
        @origin = origin
        @record = record
        @terms = terms
        @login = login
        @user = login.user
      end

      # Logs in on the request's session if its id is still the current one. Otherwise acts like #copy.
      def promote(id, wanted) = (in_place(id, wanted) unless @record.superseded?) || copy(id, wanted)

      # Logs in without changing the request's session.
      def copy(id, wanted)
        current = @record.recheck
        twin = @origin.recent_twin(@user) if derived?(id)
        return join(twin, wanted) if twin
        raise Gone, "the session has ended" if @record.lost? && !@login.outlives?(@record)

        create(id, wanted, Inheritance.new(@record, current, @login).fields(wanted))
      end

      private

      def derived?(id) = @login.checked? && id == @origin.twin_id(@user)

      def in_place(id, wanted)
        Result.new(@login.promote(@record, id, @terms.stamped(wanted), @terms), :promoted, false)
      rescue Gone => e
        raise if e.revoked?
      rescue Redis::CommandError => e
        # An earlier attempt of the same form has used the derived id up.
        e.message.start_with?("EXISTS") && derived?(id) ? in_place(Ids.generate(@user), wanted) : raise
      end

      def create(id, wanted, inherited)
        replaces = replaces?
        @login.capped = false if replaces && @record.user == @user
        @terms.start_over
        created = derived?(id) ? put_derived(id, inherited) : put(id, inherited)
        twin = @origin.twin_session(@user) if created == :taken
        return join(twin, wanted) if twin

        created = put(Ids.generate(@user), inherited) if created.is_a?(Symbol)
        # The session inherits changes of concurrent requests, which this request has not seen and must not undo.
        created.assume(wanted)
        Result.new(created, :created, replaces)
      end

      # A session whose id another login has replaced stays, because the browser may keep that login's reply. One that
      # a "remember me" cookie has resumed ends, because a thief may have done that.
      def replaces?
        return false if @record.token.nil?
        return true if !@record.lost? || (@record.user && @record.user != @user)

        @record.resumed_elsewhere?
      end

      def put(id, fields) = @login.create(@record.blank, id, @terms.stamped(fields), @terms)

      # Returns the new session, :taken if a twin may have been faster, or :expired if the old id is no longer valid.
      # A twin may then have used the derived id long ago, and its holders must not get a session again.
      def put_derived(id, fields)
        return :expired if @record.lost? || !@origin.opened?

        created = put(id, fields)
        created.existed? ? :taken : created
      rescue Redis::CommandError => e
        e.message.start_with?(*TAKEN) ? :taken : raise
      end

      # Saves the request's changes in the session that its twin has logged in.
      def join(twin, wanted)
        twin.confirm_login(@login.began) if may_be_revoked?
        twin.continue(@record)
        @terms.adopt(twin.notes)
        twin.update(@terms.stamped(wanted), *@terms.options(@user))
        Result.new(twin, :joined, !@record.lost?)
      end

      # Whether a "log out everywhere" may lie between the request's password check and its twin's login. If the request
      # has read the user's session, that would have ended it.
      def may_be_revoked? = @login.began && @record.user != @user && !@origin.replaced_before?(@login.began)
    end
  end
end
