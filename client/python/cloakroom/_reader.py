"""Opens the session of a cookie: checks the device, reads the session, and rejects it if its token
is superseded or it has expired. Also extends the session, and tells when it ends."""

import contextlib
import functools
from collections.abc import Sequence
from datetime import datetime

from . import _clock
from ._activity import ORDINARY, PASSIVE, UNDECIDED, Activity, warn_of_change
from ._codec import Data
from ._device_state import NO_DEVICE
from ._errors import NoSession, Replaced, VersionConflict, WrongDevice, is_disk_full, warn
from ._expiry import was_saved_without_expiry
from ._format import NEWEST, REPLACED, is_superseded
from ._issuer import Issuer
from ._lazy import first_fingerprints
from ._lifetimes import Lifetime, end_of, time_left, timeout
from ._migration import Migration
from ._presented import presented_tokens
from ._redis_py import CLIENT_ERRORS, ERROR_REPLIES
from ._replies import ACTING_AS, USER_LABEL, VALID_UNTIL, Stored, named, text
from ._request_cookie import CookieUse
from ._socket_access import SocketAccess
from ._state import ANONYMOUS, LOGGED_IN, NEW, Snapshot, ids_in
from ._wire import Arg, Plan


class Reader(Issuer):
    """The part of a request's session that opens it."""

    def open(self, cookie: str) -> Plan[Data]:
        """Reads the cookie's session, or else the guest session. Without one, `token` is None."""
        self._raise_if_refresh_pending()
        presented = presented_tokens(self.store.namespace)
        for token in ids_in(cookie):
            checks = self._device_checks(token)
            if presented and not checks and not self._has_opened(token):
                # The application has passed a token of its own choice, which a thief may have sent.
                checks = yield from presented.checks(token)
            stored = yield from self._fetch(cookie, token, checks)
            if stored is None:
                continue
            data = yield from self._accept(token, stored)
            if data is None:
                continue
            self._record_opened(cookie, token)
            if presented and (checks or self.read_options):
                presented.admitted[token] = self.user
            return data
        return (yield from self._open_guest_session())

    def decide(self, activity: Activity) -> None:
        """Settles whether an undecided request is passive. If not, `extend` must follow."""
        if activity is PASSIVE:
            warn_of_change(self.early_changes)
        if self.activity is UNDECIDED:
            self.activity = activity
            if activity is PASSIVE:
                self.due_within_s = None

    def extend(self) -> Plan[None]:
        """Sends the extension that an undecided read has left out, if one is due. It may run beside
        the request, in a timer."""
        token = self.token
        if token is None or self.due_within_s is None:
            return
        self.due_within_s = None
        try:  # Unlike SESSION.TOUCH, a read needs no further permission, and works on a full disk.
            with contextlib.suppress(NoSession):
                yield from self.store.on("GET", token, "NODATA", "FOLLOW")
        except CLIENT_ERRORS as error:
            warn("A session cannot be extended", error)

    def seconds_left(self) -> Plan[float | None]:
        """Returns the time until the session ends, or None if it has ended."""
        if self.token is None:
            return None
        if self.activity is ORDINARY:
            yield from self.extend()
        try:
            reply = yield from self.store.on("GET", self.token, "NODATA", "NOTOUCH", "WITHTTL",
                                             "FOLLOW")
        except NoSession:
            return None
        if not reply:
            return None
        left_s: float = named(reply)["ttl"] / 1000
        return left_s if self.valid_until is None else min(left_s, self.valid_until - _clock.now())

    def _device_checks(self, token: str) -> Sequence[Arg]:
        """Returns the options of SESSION.GET that describe the request's device."""
        if self.is_guest:
            return NO_DEVICE
        if self._has_opened(token):
            return ()  # Check the device cookie only on the first read, because it expires.
        return self.read_options

    def _has_opened(self, token: str) -> bool:
        return token == self.token or self._is_sockets_token(token)

    def _is_sockets_token(self, token: str) -> bool:
        return self.socket_access is not None and token == self.socket_access.token

    def _fetch(self, cookie: str, token: str, checks: Sequence[Arg]) -> Plan[Stored | None]:
        """Reads the session of one of the cookie's ids, and detaches from any earlier session."""
        stored = None
        stale_token = None
        try:
            if self.socket_access:
                stored = yield from self.socket_access.read(token, *checks)
            else:
                stored = yield from self.store.read(token, checks, self.activity)
            if stored is None:
                stored = yield from self._migrate(token, checks)
        except Replaced:
            stale_token = token
        except WrongDevice:
            is_browsers_cookie = checks is self.read_options and self.bearer is None
            if is_browsers_cookie:
                self.refused_token = token
                self.deletes_device_cookie = True
        # A reload passes the current token, which the browser may not have received yet.
        if cookie != self.token:
            self._browsers_token = cookie
        if self.state is not NEW:
            self.detach()
        self._stale_token = stale_token
        return stored

    def _migrate(self, token: str, checks: Sequence[Arg]) -> Plan[Stored | None]:
        if not self._take_over or self.is_guest or self._is_socket_replaced():
            return None
        return (yield from Migration(self, self._take_over, token).run(checks))

    def _is_socket_replaced(self) -> bool:
        return self.socket_access is not None and self.socket_access.is_replaced

    def _accept(self, token: str, stored: Stored) -> Plan[Data | None]:
        """Makes a stored session the request's own, and returns its data. Returns None if the token
        must not open it."""
        user, version, handle, fields, meta, due_within_s = stored
        if self.is_guest and user:
            return None  # A guest cookie must never open a logged-in session.
        replaced_digests = fields.get(REPLACED, b"")
        has_newest_field = NEWEST in fields
        is_marked = replaced_digests or has_newest_field
        # The rule "a renewal hides new data". Only a socket that is already open may go on.
        if is_marked and is_superseded(token, fields) and not self._is_sockets_token(token):
            self._record_superseded(token)
            return None
        self.store.hide_private(fields)
        acting_as = self._acting_as(stored) if meta.get(ACTING_AS) else ""
        data = self.store.data(fields, acting_as or user, may_defer=True)
        end, written_version = data.pop(VALID_UNTIL, (0, None))
        lifetime = self._lifetime_of(data)
        if self._reads_prolong:
            end = None
        elif written_version != version:
            end = yield from self._recompute_end(token, stored, lifetime, end, written_version)
        seconds_left = time_left(lifetime) if end is None else end - _clock.now()
        if seconds_left <= 0:
            yield from self._expire(token, version)
            return None

        fields.pop(VALID_UNTIL, None)
        self.state = LOGGED_IN if user else ANONYMOUS
        self.token = token
        self.user = user
        if ACTING_AS in meta or USER_LABEL in meta:
            self.acting_as = acting_as
            self._login_meta_names = frozenset(filter(meta.get, (ACTING_AS, USER_LABEL)))
        self.due_within_s = due_within_s
        self.handle = handle
        self.valid_until = end
        self.seen_version = version
        self._version = version
        if is_marked:
            self._replaced_digests = replaced_digests.split()
            self._has_newest_field = has_newest_field
        self._saved = Snapshot(fields, first_fingerprints(data), self.store.user_of(data), lifetime)
        return data

    def _acting_as(self, stored: Stored) -> str:
        """Ignores a meta that has outlasted its impersonation: the session has no user, or its data
        name the employee himself."""
        if not stored.user or self.store.stored_user(stored.fields) == stored.user:
            return ""
        return text(stored.meta[ACTING_AS])

    def _record_superseded(self, token: str) -> None:
        self._stale_token = token
        if self.socket_access:
            self.socket_access.awaits_cookie = True

    def _recompute_end(self, token: str, stored: Stored, lifetime: Lifetime, written_end: float,
                       written_version: float | None) -> Plan[float]:
        """Returns the expiry time of a session whose last write has not updated VALID_UNTIL.

        If that write was an ordinary save, the lifetime starts again. If it may have been
        SESSION.UPDATE, which must not extend a session, the written time still applies. That
        command never changes anonymous sessions.
        """
        if written_version is None or not stored.user or isinstance(lifetime, datetime):
            return end_of(lifetime)
        if written_end <= _clock.now() and isinstance(written_version, float):
            get = functools.partial((self.socket_access or self.store).on, "GET", token)
            was_saved = yield from was_saved_without_expiry(
                get, self.store.namespace, stored.fields[VALID_UNTIL], timeout(lifetime))
            if was_saved:
                return end_of(lifetime)
        return min(written_end, end_of(lifetime))

    def _expire(self, token: str, version: int) -> Plan[None]:
        """Ends an expired session on the server too, unless another request has just saved it."""
        try:
            with contextlib.suppress(NoSession, VersionConflict):
                yield from (self.socket_access or self.store).on(
                    "SET", token, "IFVER", version, "ABS", 1)
        except ERROR_REPLIES as error:
            if not is_disk_full(error):
                raise

    def _record_opened(self, cookie: str, token: str) -> None:
        if self.socket_access:
            self.socket_access.token = token
            self.socket_access.acting_as = self.acting_as
        elif not self.can_send_cookie:
            self.socket_access = SocketAccess(self.store, token)
        if token != cookie:
            self._browsers_token = token
            self.has_two_ids = True
        if not self.is_guest:
            self.refused_token = None
        if cookie == self.request_cookie and self._cookie_use is CookieUse.NONE:
            self.request_cookie = token
            self._cookie_use = CookieUse.OPENED
            self._has_read_cookie_session = True
            self._anonymous_cookie_id = None if self.user else token

    def _open_guest_session(self) -> Plan[Data]:
        """The cookie has opened no session. Turns to the guest cookie, if the request is to use
        one."""
        self._raise_if_refresh_pending()
        if self.is_guest:
            return {}  # It was the guest cookie that has opened no session.
        is_late = self._stale_token or self._is_socket_replaced()
        needs_guest_session = self.refused_token or (self.guest_cookie and not is_late)
        if not needs_guest_session:
            return {}
        self.is_guest = True
        if not self.guest_cookie:
            return {}
        return (yield from self.open(self.guest_cookie))
