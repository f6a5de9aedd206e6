# frozen_string_literal: true

module Cloakroom
  module Session
    # Tells an impersonation from a login, by the rule "an impersonated session stays the impersonator's". Logins has
    # one only if the session or the request shows a sign of it.
    #
    # The server's metadata say whom the owner impersonates. The session's data say what the request wants:
    #
    #   The request                                             Is
    #   writes a marker of ImpersonationKeys, and a new user    entering, or going on to another customer
    #   reads the marker, and writes another customer           going on to her, unless it announces a login
    #   copies the session, and writes another customer         the same
    #   logs out and in, and leaves a key that has a function   the same, or leaving
    #   deletes the marker, and writes the employee             leaving
    #   logs nobody in                                          an ordinary request on the customer's pages
    #   logs a user in otherwise, or logs out                   the end of the impersonation, and of the way back
    class Impersonation
      # What the session is after the request.
      #   customer  nil if the employee has returned to his own login
      #   began     for an employee who does not own the session yet, the Time from which his revocations count, or nil
      Roles = Struct.new(:employee, :customer, :began)

      def initialize(state)
        @state = state
        @logins = state.logins
        @users = state.users
        @keys = @users.impersonation_keys
        @authenticated = []
        @written = []
        @employee_ids = Hash.new { |ids, value| ids[value] = employee_id(value) }
      end

      # Records that the user whom the request signs in next is a customer, although there may be no marker.
      def announce
        @state.contents.data # Loading the session later would forget this.
        @announced = true
      end

      # Records that Warden has authenticated the user under +key+.
      def record_authentication(key)
        @authenticated |= @users.names(@state.contents.data.slice(key))
      end

      # Records that the application has given these +keys+ a value.
      def record_written(keys)
        return unless core.acting_as

        @written.concat(keys)
        @customer_copied = true if @users.names(@state.contents.data.slice(*keys)).include?(core.acting_as)
      end

      # Forgets what the request has done, once that is stored.
      def reset
        @announced = @ended = @customer_copied = nil
        @written.clear
      end

      # Returns the Roles that +data+ imply, or nil if they have only ordinary logins.
      def roles(data)
        names = @users.names(data)
        return if @ended || names.empty?

        arrivals = @logins.arrivals(data, names)
        return if password_login?(arrivals)
        return entering(data, names, arrivals) if entering?(data, arrivals)

        core.acting_as ? continuing(data, names, arrivals) : leaving_customers_session(data, arrivals)
      end

      # Raises NoSession if +data+ begin an impersonation for somebody who is not logged in to this session.
      def check_entering(data)
        return unless marker_written?(data)

        names = @users.names(data)
        arrivals = @logins.arrivals(data, names)
        return if arrivals.empty? || password_login?(arrivals) || employee(data) || marked_user(data, names)

        raise NoSession, "an impersonation needs a session in which the impersonator is logged in"
      end

      # Ends the session if Warden no longer accepts the employee. It does not ask by itself, because his key is gone.
      def check_employee
        stored = WardenUser.employee_in(core.data)
        return if stored.nil? || stored.fetch(@state.browser.request)

        token = core.record.token
        core.log_out
        @state.client.explain(token, Client::PASSWORD_CHANGED) if stored.password_changed?
      end

      # Decides what the request has done so far, and makes the session object agree. Returns the Roles, or nil.
      def settle
        data = @state.contents.data
        found = roles(data)
        wanted = found ? with_way_back(data, found) : without_way_back(data)
        @state.contents.restore(wanted) if wanted != data
        @ended = true if found.nil? && core.acting_as
        found
      end

      private

      def core = @state.core

      def edits = @logins.edits

      def password_login?(arrivals) = (arrivals & @logins.credentials.passwords).any?

      def marker_written?(data) = @keys.written?(data, edits) && !marker_copied?(data)

      # Whether the request has only put the marker back, along with the customer whom it has then replaced. A login
      # does that if it carries the session's data over a reset.
      def marker_copied?(data)
        return false unless @customer_copied && own_marker?(data) && !@users.names(data).include?(core.acting_as)

        key = @keys.option.key
        !@keys.option.nested? && @written.count(key) == 1 && !edits.changed?(key, data)
      end

      def own_marker?(data) = @keys.option&.value(data)

      # The one of the users +names+ whom the key of the option +impersonator+ names, or nil.
      def marked_user(data, names)
        value = @keys.option&.value(data)
        id = @employee_ids[value] if value
        @users.find(id, names) if id
      end

      # If the option's function fails, as for an expired token, the key names nobody, and a logout still works.
      def employee_id(value)
        @keys.option.id(value)
      rescue StandardError => e
        @state.browser.warn("the function of the option impersonator has raised #{e.class}")
        nil
      end

      # An earlier request may have written the marker.
      def entering?(data, arrivals)
        return true if @announced || marker_written?(data)
        return false if arrivals.empty?

        core.acting_as ? going_on?(data, arrivals) : marked_user(data, [*core.user])
      end

      # Whether a login that leaves the marker as it is may be the employee's switch to the next customer.
      def going_on?(data, arrivals)
        return false if login_announced?(arrivals)
        return true if plugin_switch?(data) || marker_copied?(data)

        is_kept = core.was_reset? ? own_marker?(data) : !marker_deleted?(data)
        @state.impersonator_read? && !arrivals.include?(core.user) && is_kept
      end

      def login_announced?(arrivals)
        @logins.credentials.login_announced? || @state.contents.options[:reauth] || (arrivals - @authenticated).empty?
      end

      # A plugin may write its key only once, and replace each user by a logout and a login.
      def plugin_switch?(data) = own_marker?(data) && @keys.option.function? && @logins.owner_logged_out?

      # Whether a switch to +customer+ may as well be her own login. Only Devise announces every password check.
      def doubtful_switch?(data, customer)
        return false if @announced || !core.acting_as || marker_written?(data) || plugin_switch?(data)

        @logins.arrivals(data, @users.names(data)).include?(customer) && !devise_user?(data, customer)
      end

      # The store extends Devise only in Rails.
      def devise_user?(data, name) = defined?(DeviseHooks) && @users.warden_user(data, name)&.mapping

      def entering(data, names, arrivals)
        found = employee(data)
        return unless found

        others = names - [found]
        customer = (arrivals & others).first || (others & [core.acting_as]).first
        customer ||= others.first unless names.include?(found)
        Roles.new(found, customer) if customer || core.acting_as || !own_marker?(data)
      end

      # The user who enters, or nil if the session has no such user. A nested impersonation keeps the first employee.
      # devise_masquerade does not name his scope reliably, but always signs him out.
      def employee(data)
        present = [*core.user, *edits.users_before]
        return core.user if core.acting_as && (marked_user(data, present) || !marked_user(data, @users.names(data)))

        own_marker?(data) ? marked_user(data, present) : @logins.logouts.first_user || present.first
      end

      def continuing(data, names, arrivals)
        return unless arrivals.empty? || returning?(data, arrivals)
        return Roles.new(core.user, (names & [core.acting_as]).first) if names.include?(core.user)

        Roles.new(core.user, core.acting_as) if names.include?(core.acting_as) && !employee_dropped?(data)
      end

      def returning?(data, arrivals)
        arrivals == [core.user] && !@keys.marked?(data) && !@logins.credentials.login_announced?
      end

      # Whether the request has logged the employee's own scope out, or has put only the customer back after a reset.
      def employee_dropped?(data)
        edits.users_before.include?(core.user) || (core.was_reset? && marker_deleted?(data))
      end

      def marker_deleted?(data) = @keys.marked?(edits.before) && !@keys.marked?(data)

      # A stored impersonation may be the customer's own session, as after a migration. The way back from there
      # is a login, which is refused if the employee has been logged out everywhere since she got the session.
      def leaving_customers_session(data, arrivals)
        return unless core.user && marker_deleted?(data) && !@logins.credentials.login_announced?

        found = own_marker?(edits.before) ? marked_user(edits.before, arrivals) : arrivals.first
        return unless found

        @authenticated_at ||= core.record.authenticated_at
        Roles.new(found, nil, @authenticated_at)
      end

      def with_way_back(data, roles)
        return data.except(ImpersonationKeys::EMPLOYEE) unless roles.customer

        before = edits.before
        employee = @users.warden_user(data, roles.employee) || @users.warden_user(before, roles.employee)
        kept = { ImpersonationKeys::EMPLOYEE => employee&.to_a || before[ImpersonationKeys::EMPLOYEE] }
        wanted = data.merge(kept.compact)
        doubtful_switch?(data, roles.customer) ? without_marker(wanted) : with_first_employee(wanted, roles.employee)
      end

      # The session stays the employee's, so that his block ends it. But whoever has logged in must not become him.
      def without_marker(data)
        @state.browser.warn("a login during an impersonation may be a switch, so the session stays the " \
                            "impersonator's, without a way back. Assign his key in a switch, and call begin_login " \
                            "in a login")
        announce
        @keys.without_option(data)
      end

      # In a nested impersonation, the application may have written the previous customer.
      def with_first_employee(data, employee)
        return data unless core.acting_as && own_marker?(data)
        return data if !marker_written?(data) || marked_user(data, [employee])

        announce # A nested key no longer counts as written once it has its old value.
        @keys.option.with(data, @keys.option.value(edits.before))
      end

      # Outside an impersonation, a marker stays until another user logs in, or the last one logs out.
      def without_way_back(data)
        names = @users.names(data)
        arrivals = @logins.arrivals(data, names)
        return without_customer(data, arrivals) if core.acting_as
        return data if marked_user(data, names) || (marker_written?(data) && names.any?)

        arrivals.any? || (names.empty? && edits.users_before.any?) ? @keys.strip(data) : data
      end

      # The customer's scope must not outlast the impersonation, unless she has logged in herself.
      def without_customer(data, arrivals)
        rest = without_employee(data)
        customer = @users.warden_user(data, core.acting_as)
        return rest if customer.nil? || arrivals.include?(core.acting_as) || @users.names(data).one?

        rest.except(customer.key, customer.data_key)
      end

      # The time of the employee's last request would make Devise end his next login.
      def without_employee(data)
        employee = WardenUser.employee_in(edits.before)
        rest = @keys.strip(data)
        employee && !rest.key?(employee.key) ? rest.except(employee.data_key) : rest
      end
    end
  end
end
