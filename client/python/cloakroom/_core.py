"""The session logic for one request, independent of frameworks and I/O. Each adapter has one
RequestSession for a request, and calls it `core`. The public module core.py is one such adapter.
The subclass in _ordinary.py adds the short path, which most requests never leave.

Each operation returns a Plan: a generator of commands that a blocking or asyncio client executes.
Once the generator finishes, the change is stored on the server.

This file has saves, renewals and logouts. The base classes have the rest: Reader opens the session,
Login logs in, Impersonation changes whom the application sees, Issuer issues tokens and handles
lost replies, and Record writes the data.
"""

import contextlib
import enum
import secrets
from collections.abc import Callable, Mapping
from datetime import datetime

from ._activity import ORDINARY
from ._codec import Data
from ._context import Context
from ._errors import NoSession, Quota, Replaced, TooBig, VersionConflict, invariant, is_disk_full
from ._format import EXPIRES, REPLACED, digest
from ._impersonation import Impersonation
from ._lifetimes import LONGEST_S, Lifetime, limits
from ._migration import TakeOver
from ._reader import Reader
from ._record import Record
from ._redis_py import CLIENT_ERRORS, ERROR_REPLIES, NO_PERMISSION, is_memory_full
from ._replies import ACTING_AS, RECONNECT, USER_LABEL
from ._request_cookie import CookieUse
from ._socket_access import SocketAccess
from ._state import ANONYMOUS, ENDED, LOGGED_IN, SUPERSEDED, Snapshot
from ._store import Store
from ._wire import Plan

GRACE_MS = 60_000
_DIGESTS_MAX = 8  # How many renewed tokens the field REPLACED lists.


class SaveKind(enum.Enum):
    UNCHANGED = "unchanged"  # There is nothing to send.
    MERGE = "merge"  # The user is the same, and the changed keys are written.
    CREATE = "create"  # The request has no session, and starts an anonymous one.
    LOGIN = "login"  # The data names a new user.
    SWITCH = "switch"  # The data begins or ends an impersonation.
    LOGOUT = "logout"  # The data no longer names its user.


class RequestSession(Reader, Impersonation):
    """One request's session. The framework must send `new_cookie`, if set, even with an error
    response."""

    def __init__(self, store: Store, lifetime: Callable[[Data], Lifetime], *,
                 reads_prolong: bool = True, take_over: TakeOver | None = None,
                 context: Context | None = None) -> None:
        Record.__init__(self, store, lifetime, reads_prolong)
        self.context = context or Context()
        self._take_over = take_over

    def meta_for_migration(self, cookie: str) -> Mapping[str, str]:
        return self.meta or self.context.device_meta(cookie)

    def fork(self) -> None:
        """Detaches from the stored session, so that the next commit saves a copy as a new one."""
        self._left_session = self._as_previous()
        self.detach()

    def drop(self) -> None:
        """Detaches from a session that has ended."""
        self.detach(ENDED)
        self.is_login_deferred = False
        self.count_as_activity()
        self.deletes_device_cookie |= self.has_ended
        self._end_guest()

    def end_headers(self) -> None:
        """Records that the response headers are sent. From then on, a streaming response accesses
        its session the way a socket does."""
        self.can_send_cookie = False
        if self.token and not self.socket_access:
            self.socket_access = SocketAccess(self.store, self.token)

    # Saving.

    def commit(self, data: Data, *, force: bool = False,
               is_unassigned: Callable[[str], bool] | None = None) -> Plan[None]:
        """Saves the changes. Changing or removing the user in `data` logs in or out.

        If another request has logged out since this one read the session, a merge stores nothing
        and raises NoSession: see `Record._send_write`. The request keeps its dead token, so it
        starts no new session, and neither sets nor deletes the cookie on that account.

        force          writes even if nothing has changed, which extends the session
        is_unassigned  tells the keys that the application has not assigned. If such a value was
                       mutated in place, a concurrent request's write takes precedence, because some
                       libraries modify a value whenever they read it
        """
        new = self._snapshot(data)
        kind = self._classify_save(data, new, force)
        if kind is SaveKind.UNCHANGED:
            return
        if self.activity is not ORDINARY and kind in (SaveKind.MERGE, SaveKind.CREATE):
            self._record_changes(key for key, _ in new.fields.items() ^ self._saved.fields.items())
        if kind is SaveKind.MERGE:
            mutated_keys = self._mutated_keys(new, is_unassigned) if is_unassigned else ()
            try:
                yield from self._merge(new, mutated_keys)
            except ERROR_REPLIES as error:
                if not is_disk_full(error) or not self._only_extends(new):
                    raise
                yield from self._detect_renewal()  # The caller may send the cookie again.
        elif kind is SaveKind.CREATE:
            yield from self._start_anonymous_session(new)
        elif kind is SaveKind.LOGIN:
            yield from self.login(new.user_in_data, data)
        elif kind is SaveKind.SWITCH:
            yield from self.switch_user(data)
        else:
            yield from self.log_out(keep=data)

    def _classify_save(self, data: Data, new: Snapshot, force: bool) -> SaveKind:
        if self.names_switch(data):
            return SaveKind.SWITCH
        if new.user_in_data != self._saved.user_in_data:
            return SaveKind.LOGIN if new.user_in_data else SaveKind.LOGOUT
        if self.token is None:
            return SaveKind.CREATE
        if force or new.fields != self._saved.fields:
            return SaveKind.MERGE
        return SaveKind.UNCHANGED

    def _only_extends(self, new: Snapshot) -> bool:
        return new.fields | {EXPIRES: b""} == self._saved.fields | {EXPIRES: b""}

    def _mutated_keys(self, new: Snapshot, is_unassigned: Callable[[str], bool]) -> list[str]:
        old = self._saved.fields
        return [key for key, field in new.fields.items()
                if field != old.get(key) and is_unassigned(key)]

    def _start_anonymous_session(self, new: Snapshot) -> Plan[None]:
        """Starts a session, unless the request must drop its changes."""
        invariant(self.token is None, "An anonymous session replaces no other session")
        if self.is_known_late and not self.can_send_cookie:
            # A late request has dropped its changes and sent its headers. The data still has them,
            # and a save after the body, as in the ASGI middleware, must drop them again.
            return
        is_late = yield from self.cookie_was_replaced()
        if is_late:
            is_exempt = yield from self._is_page_after_anonymous_login()
            if not is_exempt:
                return  # The rule "a replaced id starts no session".
        if self.refused_token and not self.can_send_cookie:
            return  # A socket that has failed the device check cannot get a guest cookie.
        yield from self._start_new_session("", new)

    # Replacing the token.

    def reauth(self, data: Data, *, may_revive: bool = False) -> Plan[None]:
        """Logs the session's user in again. An anonymous session only gets a new token. Raises
        NoSession if there is no session, or if its login has ended, unless `may_revive`.

        An impersonator's session also only gets a new token, because the password was not his."""
        self.require_cookie()
        user = self.store.user_of(data)
        if self.names_switch(data) or (self.acting_as and user == self.acting_as):
            yield from self.renew(data, has_grace=False)
            return
        if not user and not self._saved.user_in_data:
            user = self.user  # The data has never named the user, whom only the server knows.
        if user:
            yield from self.login(user, data, is_reauth=user == self.user and not may_revive)
            return
        if self.token is None:
            raise NoSession("NOSESSION reauth needs a session")
        yield from self.renew(data, has_login_in_data=True)

    def renew(self, data: Data, *, has_grace: bool = True,
              has_login_in_data: bool = False) -> Plan[None]:
        """Saves the session under a new token. Raises NoSession if the user was logged out.

        has_login_in_data  the data holds a login, even if the session is anonymous on the server
        """
        if self.names_new_user(data) or self.names_switch(data):
            yield from self.change_user(data)
            return
        new = self._snapshot(data)
        has_removed_user = new.user_in_data != self._saved.user_in_data
        if self.token and has_removed_user:
            self.require_cookie()
            yield from self.log_out()
            self.store.copy_impersonator({}, data)
            new = self._snapshot(data)
        if self.token is None:
            yield from self._start_anonymous_session(new)
            return
        grace_ms = GRACE_MS if self.user and has_grace else 0
        yield from self._renew_token(new, grace_ms, has_login_in_data)

    def _renew_token(self, new: Snapshot, grace_ms: int, has_login_in_data: bool) -> Plan[None]:
        assert self.token is not None
        old_lifetime = self._saved.lifetime
        # The server accepts the old token during its grace period. Listing it in REPLACED keeps it
        # from opening the session, by the rule "a renewal hides new data".
        digests = [*self._replaced_digests, digest(self.token)][-_DIGESTS_MAX:]
        private = {REPLACED: b" ".join(digests)} if grace_ms else {}
        token = self.random_token(self.user)
        rotate = self._rotate_command(token, new, private, "GRACE", grace_ms,
                                      *self._timeouts(self.user, new.lifetime))
        try:
            yield from self._rotate(token, self.user, new, rotate())
        except NoSession as error:
            if grace_ms and not isinstance(error, Replaced):
                # Another request may have renewed the token first. By the rule "a superseded
                # request can finish", save without a new token. After a logout, this raises too.
                yield from self._merge(new)
                return
            if self.user or has_login_in_data:
                raise  # The rule "what has ended stays ended".
            # An anonymous session is renewed as a copy, because a login may be about to follow.
            self.detach()
            yield from self._start_anonymous_session(new)
            return
        self._replaced_digests = digests
        if new.lifetime != old_lifetime:
            yield from self._fit_lifetime()

    def schedule_end_of_copies(self) -> None:
        """Records that the request has ended the user's other devices. The new token waits for
        `end_copies`, because a login may replace the token instead."""
        self._has_ended_others = True
        if self.must_end_copies:
            self.count_as_activity()

    @property
    def must_end_copies(self) -> bool:
        return (self._has_ended_others and not self._has_ended_earlier_tokens
                and self.state is LOGGED_IN and self.can_send_cookie)

    def end_copies(self, data: Data) -> Plan[None]:
        """Replaces the token if that is due, by the rule "other devices include copies". Call it
        before the response's save. The token stays if the server refuses to replace it."""
        if not self.must_end_copies or self.names_new_user(data) or self.names_switch(data):
            return
        self._has_ended_others = False
        try:
            with contextlib.suppress(NoSession, Quota, TooBig, *NO_PERMISSION):
                if self.has_logged_in:  # That login has kept the token, and may have a duplicate.
                    yield from self.login(self.user, data, is_reauth=True)
                else:
                    yield from self._rotate_against_copies()
        except ERROR_REPLIES as error:
            if not is_memory_full(error) and not is_disk_full(error):
                raise

    def _rotate_against_copies(self) -> Plan[None]:
        saved = self._saved
        token = self.random_token(self.user)
        rotate = self._rotate_command(token, saved, {}, "GRACE", 0,
                                      *self._timeouts(self.user, saved.lifetime),
                                      "META", 1, RECONNECT, secrets.token_hex(4))
        yield from self._rotate(token, self.user, saved, rotate())

    # Logging out.

    def log_out(self, keep: Data | None = None, *, login_may_follow: bool = True) -> Plan[None]:
        """Ends the session. If `keep` is given, the session instead becomes anonymous with `keep`
        as its data, and NoSession is raised if it no longer exists. If no login can follow in this
        request, saying so saves a read."""
        self.require_store()
        self.count_as_activity()
        yield from self._end_unopened_sessions()
        self.guest_cookie = None
        if keep is None or self.is_guest:
            if login_may_follow:
                yield from self._read_before_end()
            # After a lost reply, either of these may be the valid id.
            for token in filter(None, (self.token, self._unconfirmed_id)):
                yield from self.destroy(token)
            self.drop()
        elif self.token and self.user:
            self.store.copy_impersonator({}, keep)
            yield from self._remove_user(self.token, self._snapshot(keep))

    def undo_login(self, keep: Data | None) -> Plan[None]:
        """Undoes a login. Unlike `log_out`, it keeps using the guest cookie, and does not end a
        session that is bound to another device."""
        if self._has_joined_duplicate:
            self.state = SUPERSEDED  # The duplicate's login stays, and sets the cookie.
            return
        was_guest = self.is_guest or self._was_guest
        self.refused_token = None
        yield from self.log_out(keep)
        self.is_guest = was_guest

    def _end_unopened_sessions(self) -> Plan[None]:
        """A token that was replaced or has failed the device check opens no session, but can still
        log out, by the rule "a logout ends all ids"."""
        for token in filter(None, (self._stale_token, self.refused_token)):
            yield from self.destroy(token)
        self.refused_token = None
        if self.socket_access and not self.token:
            # The socket no longer has a valid token, so end the session by its handle.
            yield from self.socket_access.revoke()

    def _remove_user(self, token: str, new: Snapshot) -> Plan[None]:
        """Ends the login, but keeps the token and the data."""
        invariant(self.state is not ANONYMOUS, "An anonymous session has no user to remove")
        self._delete_from_old_store(token)
        self.updated_keys = frozenset()  # Write all changes: an updated key may name the user.
        args = limits(new.lifetime, LONGEST_S) + self._changes(new, {})
        try:
            version = yield from self._on_keeping_updates("SET", "LOGOUT", *args)
        except VersionConflict as logged_out:
            # Another request, or an attempt whose reply was lost, has already removed the user.
            version = yield from self._on("SET", "IFVER", logged_out.version, *args)
        except NoSession:
            # Another request may have replaced the token without a grace period. SESSION.DESTROY
            # is the only command that still accepts such a token.
            yield from self.destroy(token)
            raise
        self._record_meta({ACTING_AS: "", USER_LABEL: ""})  # LOGOUT has emptied both.
        self.deletes_device_cookie = True
        self.handle = ""
        self.seen_version = version
        if self.state is LOGGED_IN:
            self.state = ANONYMOUS
        # A logout invalidates a superseded token, so further writes may fail.
        with contextlib.suppress(NoSession):
            yield from self._record_write(token, "", new, version)
            if isinstance(new.lifetime, datetime):
                yield from self._fit_lifetime()

    def _read_before_end(self) -> Plan[None]:
        """Rereads a user's session before this request ends it. A later login may copy the data,
        and must not undo concurrent changes."""
        previous = self._as_previous()
        if not previous or not previous.user or not self.can_send_cookie:
            return
        with contextlib.suppress(*CLIENT_ERRORS):
            previous.final = yield from previous.latest(self.store)
        if previous.final:
            self._left_session = previous

    # Revoking the user's sessions.

    def prepare_for_revocation(self) -> Plan[None]:
        """Call it before this request revokes its own session. A later login in the same request
        then counts as the one that replaces the cookie id."""
        yield from self._read_before_end()
        was_live = self._left_session is not None and self._left_session.token == self.token
        if was_live and self._cookie_use is not CookieUse.NONE:
            self._cookie_use = CookieUse.ENDED

    def end_other_devices(self, reason: str) -> Plan[int]:
        """Spares this session by its handle, because another request may have replaced its token.
        Returns how many sessions have ended."""
        assert self.token is not None
        token = self.token
        yield from self.fetch_handle()
        if not self.handle:
            return (yield from self._revoke_all_but_token(token, reason))
        self._spared_handle = self.handle
        return (yield from self.store.revoke(self.user, reason, "ALL", "EXCEPTHANDLE", self.handle))

    def _revoke_all_but_token(self, token: str, reason: str) -> Plan[int]:
        if self.socket_access:
            # A socket's token may be long gone, and would spare nothing. This read then raises.
            yield from self._read("NODATA", "NOTOUCH")
        return (yield from self.store.revoke(self.user, reason, "ALL", "EXCEPT", token))
