# frozen_string_literal: true

module Cloakroom
  module Session
    # Gives the request its session, after RememberMe has accepted a remember cookie.
    class CookieLogins
      def initialize(state, devices, links)
        @state = state
        @devices = devices
        @links = links
      end

      # Whether a block or a revocation has ended the cookie of +candidate+. For an unlinked cookie, Client#end_device
      # counts as a revocation too. If the cookie will begin a device, that login is the check, because a trial login
      # would leave a logout in the user's history.
      def revoked?(candidate, will_store:)
        user = candidate.user
        cookie = candidate.cookie
        return true if !cookie.link && @devices.unlinked_ended?(user, cookie)

        begins_device = will_store && !cookie.link && classify_login(candidate) == :begin_device
        return @devices.revoked?(user, cookie) unless begins_device

        candidate.record = begin_session(user, cookie.issued)
        false
      rescue NoSession, Blocked
        true
      end

      # Logs in the user of a RememberMe::AcceptedCookie, whom Warden has just stored in the session object. If the
      # server refuses that, this raises, and the request still has the session with which it arrived.
      def log_in(accepted)
        undo_warden_login(accepted)
        case classify_login(accepted)
        when :resume_device then log_in_by_resuming(accepted)
        when :begin_device then begin_device(accepted)
        when :automatic_login then schedule_automatic_login(accepted)
        when :this_request_only then authenticate_without_session(accepted)
        end
      end

      # Lets a password login continue the device of +link+, if that can be resumed.
      def continue_device(link)
        device = @devices.find(link)
        return unless resumable?(device, link.owner)

        record = resume(device)
        return unless record

        continue_in(record)
        @links.record_own_link(link.id)
      end

      private

      def core = @state.core

      def contents = @state.contents

      # Warden has assigned the user's key and set +renew+, which Logins would take for a password login. This leaves
      # the user in the session object, but as if she had been there from the start.
      def undo_warden_login(accepted)
        key = accepted.cookie.session_key
        @state.logins.edits.add_to_baseline(key, contents.session[key])
        contents.options[:renew] = accepted.renew_before
      end

      # Decides how an accepted cookie logs in:
      #   :resume_device      the cookie's secret gives its device a new session id
      #   :begin_device       the user gets a TabSession, to which the session limit applies
      #   :automatic_login    at the commit, the user joins the request's session, or gets a new one that replaces the
      #                       cookie's device. Devise logs an inactive user out before that, so she evicts no device
      #   :this_request_only  nothing is stored, by the rule "a replaced id starts no session"
      def classify_login(accepted)
        return :automatic_login if core.user || accepted.user.nil?
        return :this_request_only if core.cookie_was_replaced?
        return :resume_device if resumable?(accepted.device, accepted.user)
        return :automatic_login if accepted.replaces_device? || accepted.inactive?

        :begin_device
      end

      def resumable?(device, user) = device&.secret && device.user == user

      def resume(device) = @devices.resume(device, @state.lifetime.nonzero?, @state.browser.address)

      def log_in_by_resuming(accepted)
        record = resume_with_data(accepted.device)
        return authenticate_without_session(accepted) unless record

        continue_in(record)
        @links.record_own_link(accepted.cookie.link_id)
      end

      # Resumes a device, and stores the request's data. Returns nil if the device has just ended, or the server is
      # full. The request must then still have its user, or a logout behind +authenticate_user!+ would never run.
      def resume_with_data(device)
        record = resume(device)
        store_data(record) if record
        record
      rescue Redis::CommandError => e
        raise unless record ? Connection.refusal?(e) : Connection.disk_full?(e)

        @state.browser.warn("a login by a remember cookie lasts for one request: #{e.message}")
        @links.record_left_anonymous
        @links.record_resumed_without_room(record&.token || Ids.generate)
        nil
      end

      def begin_device(accepted)
        user = accepted.user
        record = accepted.record
        record ||= begin_session(user, @state.logins.credentials.began(user, revocations_count_from(accepted)))
        store_data(record)
        continue_in(record)
        core.record_shared_login
        @links.record_automatic_login(accepted.cookie, user) unless accepted.is_shared
      end

      def begin_session(user, began)
        tab_session = TabSession.new(@state, user, began)
        record = tab_session.find_or_create
        @state.on_close { tab_session.close }
        record
      end

      # Writes the request's data to +record+ before the request depends on it, because the server may have no memory.
      def store_data(record)
        record.update(record.fields.merge(@state.codec.dump(contents.data, record.fields)))
      rescue NoSession
        nil # Another tab has replaced the id or logged out. The commit notices that too, and sets no cookie.
      end

      # Makes +record+ the request's session, with the request's anonymous data.
      def continue_in(record)
        core.resume_device(record, contents.data)
        contents.restore(@state.users.strip(core.data).merge(contents.data))
      end

      # Gives the request a session of the user that counts as replaced. So the request has its user, but its saves are
      # dropped and it sets no cookie, unless it goes on to check a credential.
      def authenticate_without_session(accepted)
        record = Record.new(@state.client, Ids.generate, accepted.user)
        record.mark_replaced((accepted.device&.handle unless accepted.is_shared))
        core.resume_device(record)
        @links.record_own_link(accepted.cookie.link_id)
      end

      def schedule_automatic_login(accepted)
        login = Logins::AutomaticLogin.new(user: accepted.user, issued: revocations_count_from(accepted),
                                           replaces_device: accepted.replaces_device?)
        @state.logins.record_automatic_login(login)
        @links.record_automatic_login(accepted.cookie, accepted.user) unless accepted.is_shared
      end

      # A revocation after the cookie's issue refuses its login. But "log out other devices" is a revocation too, and
      # may have kept this very device. If so, this returns nil, and only revocations during this request count.
      def revocations_count_from(accepted)
        cookie = accepted.cookie
        return cookie.issued unless accepted.device && accepted.user && !core.user

        was_kept = @devices.revoked?(accepted.user, cookie)
        was_kept ? nil : cookie.issued
      end
    end
  end
end
