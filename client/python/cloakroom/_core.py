"""The session logic for one request, independent of frameworks and I/O.

Each operation returns a Plan: a generator of commands that a blocking or asyncio client executes.
Once the generator finishes, the change is stored on the server.
"""

import contextlib
from collections.abc import Callable, Sequence
from datetime import datetime

from ._request_cookie import CLOSED, OPENED, RENEWED, UNCLAIMED
from ._bearer import NO_ID
from ._codec import Data
from ._context import Context
from ._device_state import NO_DEVICE
from ._errors import (NoSession, Replaced, Revoked, SessionLimit, UserMismatch, VersionConflict,
                      WrongDevice)
from ._format import MARKS, REPLACED, digest, is_superseded
from ._socket_access import SocketAccess
from ._issuer import Issuer
from ._lifetimes import LONGEST_S, Lifetime, limits
from ._migration import Migration, TakeOver
from ._presented import presented_tokens
from ._record import Record
from ._redis_py import CLIENT_ERRORS
from ._replies import Stored, named, text
from ._state import ANONYMOUS, ID_SEPARATOR, ENDED, LOGGED_IN, NEW, SUPERSEDED, UNKNOWN, Snapshot
from ._store import RECENT_S, SINCE_0_4, Store, send
from ._wire import Plan, Arg

GRACE_MS = 60_000


class RequestSession(Issuer):
    """One request's session, with the operations that load it, replace its token and end it. The
    framework must send `new_cookie`, if set, even with an error response."""

    has_two_ids = False  # Whether the cookie holds two ids, because an earlier reply was lost.

    def __init__(self, store: Store, lifetime: Callable[[Data], Lifetime], *,
                 reads_prolong: bool = True, switch: TakeOver | None = None,
                 context: Context | None = None) -> None:
        Record.__init__(self, store, lifetime, reads_prolong)
        self.context, self._take_over = context or Context(), switch
        self._cookie: str | None = None

    def mark_login_automatic(self) -> None:
        """Declares that the request's login is automatic, and has checked no credential."""
        self.form = ()

    def ignore_request_cookie(self) -> None:
        """Declares a login, after which the id in the request's cookie no longer matters. Call it
        before a login that the server cannot see, so that a late request can store it."""
        self.request_cookie, self.is_known_late = None, False

    def fork(self) -> None:
        """Detaches from the stored session, so that the next commit saves a copy as a new one."""
        self._origin = self._as_origin()
        self.detach()

    def drop(self) -> None:
        """Detaches from a session that has ended."""
        self.detach(ENDED)
        self.voids_device_cookie |= self.has_ended
        self._end_guest()

    @property
    def new_cookie(self) -> str | None:
        value = self.token
        if self.state is UNKNOWN:
            value = f"{value}{ID_SEPARATOR}{self._unconfirmed}" if value else self._unconfirmed
        return None if value == self._cookie or self.state is SUPERSEDED else value

    @property
    def new_bearer(self) -> str | None:
        """What a bearer request gets in place of a cookie, if anything."""
        if self.bearer is None:
            return None
        if self.bearer and self.has_ended and self.state is ENDED:
            return NO_ID
        return None if self.new_cookie == self.bearer else self.new_cookie

    def cookie_was_replaced(self) -> Plan[bool]:
        """Whether another request has replaced the cookie's id during this request, or just before
        it. A new session would then overwrite the browser's newer cookie."""
        arrival = self._arrival()
        if not arrival or not self.can_send_cookie or self._claim in (RENEWED, CLOSED):
            self.is_known_late = False
        elif not self.is_known_late:
            within_s = RECENT_S + self.context.elapsed_s()
            self.is_known_late = bool((yield from arrival.replaced_id(within_s)))
        return self.is_known_late

    def end_headers(self) -> None:
        """Records that the response headers are sent. From then on, a streaming response accesses
        its session the way a socket does."""
        self.can_send_cookie = False
        if self.token and not self.socket_access:
            self.socket_access = SocketAccess(self.store, self.token)

    def open(self, cookie: str, *, touch: bool = True) -> Plan[Data]:
        """Reads the cookie's session, or else the guest session. Without one, `token` is None."""
        if self.refused_token:
            self._require_refresh()
        presented = presented_tokens(self.store.namespace)
        for token in cookie.split(ID_SEPARATOR)[:2]:
            checks, stale = self.read_options, None
            if self.is_guest:
                checks = NO_DEVICE
            elif token == self.token or (self.socket_access and self.socket_access.follows(token)):
                checks = ()  # Check the device cookie only on the first read, because it expires.
            elif presented and not checks:
                checks = yield from presented.checks(token)
            try:
                stored = yield from (self.socket_access.read(token, *checks) if self.socket_access else
                                     self.store.read(token, checks, touch))
                if stored is None:
                    stored = yield from self._migrate(token, checks)
            except Replaced:
                stored, stale = None, token
            except WrongDevice:
                stored = None
                if checks is self.read_options and self.bearer is None:
                    self.refused_token, self.voids_device_cookie = token, True
            # Remember the browser's cookie, unless this is a reload with the current token, which
            # the browser may not have received yet.
            if cookie != self.token:
                self._cookie = cookie
            if self.state is not NEW:
                self.detach()
            self._stale = stale
            # A guest cookie must never open a logged-in session.
            if stored is None or (self.is_guest and stored[0]):
                continue
            data = yield from self._accept(token, stored)
            if data is None:
                continue
            if token != cookie:
                self._cookie, self.has_two_ids = token, True
            if not self.is_guest:
                self.refused_token = None
            if cookie == self.request_cookie and self._claim is UNCLAIMED:
                self.request_cookie, self._claim = token, OPENED
            if presented and (checks or self.read_options):
                presented.admitted[token] = self.user
            return data
        self._require_refresh()
        is_replaced = self._stale or (self.socket_access and self.socket_access.is_replaced)
        if self.is_guest or not (self.refused_token or (self.guest_cookie and not is_replaced)):
            return {}
        self.is_guest = True
        return (yield from self.open(self.guest_cookie, touch=touch)) if self.guest_cookie else {}

    def _migrate(self, token: str, checks: Sequence[Arg]) -> Plan[Stored | None]:
        if not self._take_over or self.is_guest or (self.socket_access and self.socket_access.is_replaced):
            return None
        return (yield from Migration(self, self._take_over, token).run(checks))

    def settle_cookie(self) -> Plan[None]:
        """After a lost reply, the cookie holds both the old and the new session id. This makes the
        response set only the valid one, unless another request has replaced that id meanwhile."""
        if self.token and self.token == self._cookie and self.can_send_cookie:
            with contextlib.suppress(Replaced, *CLIENT_ERRORS):
                head = yield from self.store.peek(self.token, *MARKS)
                if (head and text(head["user"]) == self.user
                        and not is_superseded(self.token, named(head["fields"]))):
                    self._cookie = None

    def read_before_end(self) -> Plan[None]:
        """Rereads a user's session before this request ends it. A later login may copy the data,
        and must not undo concurrent changes."""
        origin = self._as_origin()
        if origin and origin.user and self.can_send_cookie:
            with contextlib.suppress(*CLIENT_ERRORS):
                origin.final = yield from origin.latest(self.store)
            if origin.final:
                self._origin = origin

    def read_before_revocation(self) -> Plan[None]:
        """Like `read_before_end`. A later login also takes the place of the cookie's id."""
        yield from self.read_before_end()
        if self._origin and self._origin.token == self.token and self._claim is not UNCLAIMED:
            self._claim = CLOSED

    def end_other_devices(self) -> Plan[int]:
        """Spares this session by its handle, because another request may have replaced its token.
        Returns how many sessions have ended."""
        assert self.token is not None
        token, args = self.token, ("SESSION.REVOKE", self.store.namespace, self.user, "ALL")

        def by_token() -> Plan[int]:
            if self.socket_access:  # A socket's token may be long gone, and would then spare nothing.
                yield from self._read("NODATA", "NOTOUCH")
            return int((yield from send(*args, "EXCEPT", token, resend=False)))

        yield from self.identify()
        if not self.handle:
            return (yield from by_token())
        self._spared = self.handle
        by_handle = send(*args, "EXCEPTHANDLE", self.handle, resend=False)
        return int((yield from self.store.or_on_older_server(SINCE_0_4, by_handle, by_token())))

    def commit(self, data: Data, *, force: bool = False,
               is_unassigned: Callable[[str], bool] | None = None) -> Plan[None]:
        """Saves the changes, or writes unconditionally with `force`. Changing or removing the user
        in `data` logs in or out. Raises NoSession if the session or its login has ended.

        `is_unassigned` tells the keys that the application has not assigned. If such a value was
        mutated in place, a concurrent request's write takes precedence, because some libraries
        modify a value whenever they read it.
        """
        new = self._snapshot(data)
        if new.named != self._saved.named:
            return (yield from self.login(new.named, data) if new.named else self.log_out(data))
        if self.token is None:
            yield from self._start(new)
        elif force or new.fields != self._saved.fields:
            old = self._saved.fields
            in_place = [key for key, field in new.fields.items() if field != old.get(key)
                        and is_unassigned(key)] if is_unassigned else ()
            yield from self._set(new, in_place)

    def _start(self, new: Snapshot) -> Plan[None]:
        """Starts an anonymous session, unless the request must drop its changes."""
        is_late = yield from self.cookie_was_replaced()
        is_refused_socket = self.refused_token and not self.can_send_cookie
        if not (is_late or is_refused_socket):
            yield from self._create("", new)

    def login(self, user: str, data: Data, *, is_reauth: bool = False) -> Plan[None]:
        """Logs in under a new token, with no grace period. A rejected login changes nothing.

        is_reauth  the request relies on its session's login, so it must not undo a logout
        """
        new = self._snapshot(data)
        try:
            yield from self._log_in(user, new, is_reauth)
        except SessionLimit:
            # Do not let the session limit lock out a user whose browser lost its device key.
            if not (token := self.refused_token):
                raise
            head = yield from self.store.on("GET", token, "NOTOUCH", "NODATA")
            if head and text(named(head)["user"]) != user:
                raise
            yield from self.destroy(token)
            yield from self._log_in(user, new, is_reauth)
        self._origin = None
        self.ignore_request_cookie()
        if self.token and (presented := presented_tokens(self.store.namespace)):
            presented.admitted[self.token] = user

    def reauth(self, data: Data, *, may_revive: bool = False) -> Plan[None]:
        """Logs the session's user in again. An anonymous session only gets a new token. Raises
        NoSession if there is no session, or if its login has ended, unless `may_revive`."""
        self.require_cookie()
        named = self.store.user_of(data)
        if user := named or (self.user if named == self._saved.named else ""):
            is_reauth = user == self.user and not may_revive
            return (yield from self.login(user, data, is_reauth=is_reauth))
        if self.token is None:
            raise NoSession("NOSESSION reauth needs a session")
        yield from self.renew(data, is_login=True)

    def undo_login(self, keep: Data | None) -> Plan[None]:
        """Undoes a login. Unlike `logout`, it keeps using the guest cookie, and ends neither a
        session that is bound to another device, nor that of a twin."""
        if self._has_joined:
            self.state = SUPERSEDED
            return
        was_guest, self.refused_token = self.is_guest or self._was_guest, None
        yield from self.log_out(keep)
        self.is_guest = was_guest

    def login_again(self, data: Data) -> Plan[None]:
        """Logs the current user in again without changing the token, and ends the grace period of
        earlier tokens. Falls back to an ordinary login if the token is no longer valid."""
        assert self.token is not None
        with contextlib.suppress(NoSession, Revoked, UserMismatch, VersionConflict):
            if self._replaced and (head := (yield from self._peek("NODATA"))):
                # Raising AUTHAT ends the grace period of replaced tokens. Add only 1 ms, because
                # `fit` measures the absolute timeout from AUTHAT.
                yield from send("SESSION.PUT", self.store.namespace, self.token, self.user, "XX",
                                "AUTHAT", head["auth_at"] + 1)
            yield from self._set(self._snapshot(data), **self.meta)
            if self.state is not SUPERSEDED:
                self.has_logged_in = True
                return (yield from self._fit_lifetime())
        yield from self.login(self.user, data)

    def renew(self, data: Data, *, has_grace: bool = True, is_login: bool = False) -> Plan[None]:
        """Saves the session under a new token. Raises NoSession if the user was logged out.

        is_login  the data holds a login, even if the server considers the session anonymous
        """
        if self.names_new_user(data):
            return (yield from self.login(self.store.user_of(data), data))
        old, new = self._saved, self._snapshot(data)
        if self.token and new.named != old.named:
            self.require_cookie()
            yield from self.log_out()
        if self.token is None:
            return (yield from self._start(new))
        replaced = [*self._replaced[-7:], digest(self.token)]
        grace = GRACE_MS if self.user and has_grace else 0
        private = {REPLACED: b" ".join(replaced)} if grace else {}
        token = self._random_token(self.user)
        rotate = self._rotation(token, new, private, "GRACE", grace,
                                *self._idle(self.user, new.lifetime))
        try:
            yield from self._rotate(token, self.user, new, rotate())
        except NoSession as error:
            if grace and not isinstance(error, Replaced):
                # Another request may have renewed the token first, so try a plain save.
                return (yield from self._set(new))
            if self.user or is_login:
                raise
            self.detach()
            return (yield from self._start(new))
        self._replaced = replaced
        if new.lifetime != old.lifetime:
            yield from self._fit_lifetime()

    def log_out(self, keep: Data | None = None) -> Plan[None]:
        """Ends the session. If `keep` is given, the session instead becomes anonymous with `keep`
        as its data, and NoSession is raised if it no longer exists."""
        self.require_store()
        # A token that was replaced or failed the device check can still be used to log out.
        for token in filter(None, (self._stale, self.refused_token)):
            yield from self.destroy(token)
        self.refused_token = None
        if self.socket_access and not self.token:
            # The socket no longer has a valid token, so end the session by its handle.
            yield from self.socket_access.revoke()
        self.guest_cookie = None
        if keep is None or self.is_guest:
            yield from self.read_before_end()
            for token in filter(None, (self.token, self._unconfirmed)):
                yield from self.destroy(token)
            self.drop()
        elif self.token and self.user:
            yield from self._remove_user(self.token, self._snapshot(keep))

    def _remove_user(self, token: str, new: Snapshot) -> Plan[None]:
        self._forget_old(token)
        self.updated_keys = frozenset()  # A logout keeps all changes: an updated key may hold the user.
        args = limits(new.lifetime, LONGEST_S) + self._changes(new, {})
        try:
            version = yield from self._change("SET", "LOGOUT", *args)
        except VersionConflict as logged_out:
            # Another request, or an earlier attempt, has already logged out.
            version = yield from self._on("SET", "IFVER", logged_out.version, *args)
        # The token may have been replaced without a grace period. SESSION.DESTROY is the only
        # command that still accepts such a token.
        except NoSession:
            yield from self.destroy(token)
            raise
        self.voids_device_cookie = True
        self.handle, self.seen_version = "", version
        if self.state is LOGGED_IN:
            self.state = ANONYMOUS
        # A logout invalidates a superseded token, so further writes may fail.
        with contextlib.suppress(NoSession):
            yield from self._wrote(token, "", new, version)
            if isinstance(new.lifetime, datetime):
                yield from self._fit_lifetime()
