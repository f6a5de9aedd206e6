"""The session logic for one request, independent of frameworks and I/O.

Each operation returns a Plan: a generator of commands that a blocking or asyncio client executes.
Once the generator finishes, the change is stored on the server.
"""

import contextlib
import functools
import secrets
import time
from collections.abc import Callable, Iterable, Sequence
from datetime import datetime
from typing import Any

from ._codec import Data, Fields
from ._context import Context
from ._errors import (CookieNotSendable, NoSession, RefreshPending, Revoked, SessionLimit,
                      UserMismatch, VersionConflict, WrongDevice)
from ._hold import Hold
from ._lifetimes import LONGEST_S, SLACK_S, Lifetime, limits, time_left
from ._migration import Migration, Switch
from ._presented import presented_tokens
from ._record import Record
from ._redis_py import CLIENT_ERRORS
from ._replies import named, text
from ._state import (ANONYMOUS, EITHER, ENDED, LOGGED_IN, REPLACED, SUPERSEDED, UNKNOWN, Snapshot,
                     digest)
from ._store import Store, may_have_run, new_token, send
from ._wire import Plan, Word, paired

GRACE_MS = 60_000


class RequestSession(Record):
    """One request's session, with the operations that load it, replace its token and end it. The
    framework must send `new_cookie`, if set, even with an error response."""

    auth_at: int | None = None  # When the credentials for the next login were fetched.
    is_skipped = False  # Whether the option `skip` excludes this request.
    has_two_ids = False  # Whether the cookie holds two ids, because an earlier reply was lost.
    # The session's token and fields just before this request revoked it.
    _final: tuple[str, Fields] | None = None

    # Device-binding details of the request, filled in by DeviceCheck.
    read_options: Sequence[Word] = ()  # The DEVICE and FROM options of SESSION.GET.
    has_device_cookie = False
    guest_cookie: str | None = None  # The guest session's cookie. A login or logout clears it.
    # Set if the browser could not refresh its device cookie and still has time to retry. Holds the
    # headers for the error response.
    wait_headers: list[tuple[str, str]] | None = None
    # The state from which DeviceCheck builds the response headers.
    refused: str | None = None  # The cookie's token, if it is bound to another device.
    is_guest = _was_guest = False  # Whether the token belongs in the guest cookie.
    has_logged_in = voids_device_cookie = False

    def __init__(self, store: Store, lifetime: Callable[[Data], Lifetime], *,
                 reads_prolong: bool = True, switch: Switch | None = None,
                 context: Context | None = None) -> None:
        Record.__init__(self, store, lifetime, reads_prolong)
        self.context, self._switch = context or Context(), switch
        self._cookie: str | None = None

    def fork(self) -> None:
        """Detaches from the stored session, so that the next commit saves a copy as a new one."""
        origin = self.token, self.user, self._saved.fields
        self.detach()
        self._origin = origin

    def drop(self) -> None:
        """Detaches from the session after this request has ended it."""
        self.detach(ENDED)
        self.voids_device_cookie = True
        self._end_guest()

    @property
    def new_cookie(self) -> str | None:
        value = self.token
        if self.state is UNKNOWN:
            value = f"{value}{EITHER}{self._unconfirmed}" if value else self._unconfirmed
        return None if value == self._cookie or self.state is SUPERSEDED else value

    def require_store(self) -> None:
        if self.is_skipped:
            raise RuntimeError("The option skip leaves this request without a session")

    def require_cookie(self) -> None:
        self.require_store()
        if not self.can_send_cookie:
            raise CookieNotSendable("A new session, a login or a renewal needs a new cookie, which "
                                    "cannot be sent on a WebSocket or after the response's headers")

    def end_headers(self) -> None:
        """Records that the response headers are sent. From then on, a streaming response accesses
        its session the way a socket does."""
        self.can_send_cookie = False
        if self.token and not self.hold:
            self.hold = Hold(self.store, self.token)

    def next_token(self, user: str) -> str:
        """Returns the token to issue to `user` at the next login, renewal or first commit."""
        if user not in self._reserved:
            self._reserved[user] = new_token(user or self.token or secrets.token_hex(4))
        return self._reserved[user]

    def open(self, cookie: str, *, touch: bool = True) -> Plan[Data]:
        """Reads the cookie's session, or else the guest session. Without one, `token` is None."""
        self._require_refresh()
        presented = presented_tokens(self.store.namespace)
        for token in cookie.split(EITHER)[:2]:
            checks = self.read_options
            if self.is_guest:
                checks = "DEVICE", ""
            elif token == self.token or (self.hold and self.hold.follows(token)):
                checks = ()  # Check the device cookie only on the first read, because it expires.
            elif presented and not checks:
                checks = yield from presented.checks(token)
            words = (token, "BRIEF") if touch else (token, "BRIEF", "NOTOUCH")
            try:
                reply = yield from (self.hold.read(token, *checks) if self.hold else send(
                    "SESSION.GET", *words, *checks, "NS", self.store.namespace, resend=False))
                if self.is_guest:
                    # A guest cookie must never open a logged-in session.
                    reply = reply if reply and not reply[0] else None
                elif reply is None and self._switch and not (self.hold and self.hold.is_replaced):
                    reply = yield from Migration(self, self._switch, token).run(checks)
            except WrongDevice:
                reply = None
                if checks is self.read_options:
                    self.refused, self.voids_device_cookie = token, True
            # Remember the browser's cookie, unless this is a reload with the current token, which
            # the browser may not have received yet.
            if cookie != self.token:
                self._cookie = cookie
            self.detach()
            if reply is not None and (data := (yield from self._accept(token, reply))) is not None:
                if token != cookie:
                    self._cookie, self.has_two_ids = token, True
                if not self.is_guest:
                    self.refused = None
                if presented and (checks or self.read_options):
                    presented.admitted[token] = self.user
                return data
        self._require_refresh()
        is_replaced = self._stale or (self.hold and self.hold.is_replaced)
        if self.is_guest or not (self.refused or (self.guest_cookie and not is_replaced)):
            return {}
        self.is_guest = True
        return (yield from self.open(self.guest_cookie, touch=touch)) if self.guest_cookie else {}

    def settle_cookie(self) -> Plan[None]:
        """After a lost reply, the cookie holds both the old and the new session id. This makes the
        response set only the valid one, unless another request has replaced that id meanwhile."""
        if self.token and self.token == self._cookie and self.can_send_cookie:
            fields = yield from self._peek(self.token)
            if fields is not None and digest(self.token) not in fields.get(REPLACED, b"").split():
                self._cookie = None

    def read_before_end(self) -> Plan[None]:
        """Rereads the session before this request revokes it. A later login copies the data, and
        must not undo concurrent changes."""
        if self.token and self.can_send_cookie and (
                fields := (yield from self._peek(self.token))) is not None:
            self._final = self.token, fields

    def commit(self, data: Data, *, force: bool = False,
               unassigned: Iterable[str] = ()) -> Plan[None]:
        """Saves the changes, or writes unconditionally with `force`. Changing or removing the user
        in `data` logs in or out. Raises NoSession if the session or its login has ended.

        `unassigned` lists the keys that the application has not assigned. If such a value was
        mutated in place, a concurrent request's write takes precedence, because some libraries
        modify a value whenever they read it.
        """
        user = self.store.user_of(data)
        if user != self._saved.named:
            return (yield from self.login(user, data) if user else self.logout(data))
        new = self._snapshot(data)
        if self.token is None:
            yield from self._create("", new)
        elif force or new.fields != self._saved.fields:
            old = self._saved.fields
            yield from self._set(new, [key for key in unassigned
                                       if key in new.fields and new.fields[key] != old.get(key)])

    def login(self, user: str, data: Data) -> Plan[None]:
        """Logs in under a new token, with no grace period. A rejected login changes nothing."""
        new = self._snapshot(data)
        try:
            yield from self._login(user, new)
        except SessionLimit:
            # Do not let the session limit lock out a user whose browser lost its device key.
            if not (token := self.refused):
                raise
            head = yield from self.store.on("GET", token, "NOTOUCH", "NODATA")
            if head and text(named(head)["user"]) != user:
                raise
            yield from self.destroy(token)
            yield from self._login(user, new)
        if self.token and (presented := presented_tokens(self.store.namespace)):
            presented.admitted[self.token] = user

    def undo_login(self, keep: Data | None) -> Plan[None]:
        """Undoes a login. Unlike `logout`, it keeps using the guest cookie, and does not end a
        session that is bound to another device."""
        was_guest, self.refused = self.is_guest or self._was_guest, None
        yield from self.logout(keep)
        self.is_guest = was_guest

    def _login(self, user: str, new: Snapshot) -> Plan[None]:
        if self.token is not None and self.user in ("", user):
            terms = self._terms(user, new.lifetime)
            if self.user and self._saved.lifetime and new.lifetime is None:
                # Restore the policy's idle timeout, or the previous login's would still apply.
                policy = yield from send("SESSION.POLICY", self.store.namespace)
                terms += limits(named(policy)["idle"])
            # If the session has ended, fall back to creating a new one. Device-bound sessions are
            # the exception: a login without a password check must not remove the binding.
            with contextlib.suppress(*[] if self.user and self.has_device_cookie else [NoSession]):
                yield from self._rotate(user, new, {}, "USER", user, *terms, is_login=True)
                self.has_logged_in = True
                return (yield from self._fit())
        yield from self._create(user, new)

    def login_again(self, data: Data) -> Plan[None]:
        """Logs the current user in again without changing the token, and ends the grace period of
        earlier tokens. Falls back to an ordinary login if the token is no longer valid."""
        assert self.token is not None
        with contextlib.suppress(NoSession, Revoked, UserMismatch, VersionConflict):
            if self._replaced:
                # Raising AUTHAT ends the grace period of replaced tokens. Add only 1 ms, because
                # `fit` measures the absolute timeout from AUTHAT.
                auth_at = (yield from self._read("NODATA"))["auth_at"] + 1
                yield from send("SESSION.PUT", self.store.namespace, self.token, self.user, "XX",
                                "AUTHAT", auth_at)
            yield from self._set(self._snapshot(data), **self.meta)
            if self.state is not SUPERSEDED:
                self.has_logged_in = True
                return (yield from self._fit())
        yield from self.login(self.user, data)

    def renew(self, data: Data, *, has_grace: bool = True, is_reauth: bool = False,
              is_login: bool = False) -> Plan[None]:
        """Saves the session under a new token. Raises NoSession if the user was logged out.

        is_reauth  the user has reauthenticated, so the old token gets no grace period and the
                   session's sockets close
        is_login   the data holds a login, even if the server considers the session anonymous
        """
        if self.names_new_user(data):
            return (yield from self.login(self.store.user_of(data), data))
        old, new = self._saved, self._snapshot(data)
        if self.token is None or new.named != old.named:
            return (yield from self._create("", new))
        replaced = [*self._replaced[-7:], digest(self.token)]
        grace = GRACE_MS if self.user and has_grace and not is_reauth else 0
        notes = {REPLACED: b" ".join(replaced)} if grace else {}
        try:
            how: list[Word] = ["REAUTH"] if is_reauth and self.user else ["GRACE", grace]
            how += self._idle(self.user, new.lifetime)
            yield from self._rotate(self.user, new, notes, *how)
        except NoSession:
            if grace:  # Another request may have renewed the token first, so try a plain save.
                return (yield from self._set(new))
            if self.user or is_login:
                raise
            self.detach()
            return (yield from self._create("", new))
        self._replaced = replaced
        if new.lifetime != old.lifetime or is_reauth:
            yield from self._fit()

    def logout(self, keep: Data | None = None) -> Plan[None]:
        """Ends the session. If `keep` is given, the session instead becomes anonymous with `keep`
        as its data, and NoSession is raised if it no longer exists."""
        self.require_store()
        # A token that was replaced or failed the device check can still be used to log out.
        for token in filter(None, (self._stale, self.refused)):
            yield from self.destroy(token)
        self.refused = None
        if self.hold and not self.token:
            # The socket no longer has a valid token, so end the session by its handle.
            yield from self.hold.revoke()
        self.guest_cookie = None
        if keep is None or self.is_guest:
            for token in filter(None, (self.token, self._unconfirmed)):
                yield from self.destroy(token)
            self.drop()
        elif self.token and self.user:
            self._forget_old(self.token)
            new = self._snapshot(keep)
            words = limits(new.lifetime, LONGEST_S) + self._changes(new, {})
            try:
                version = yield from self._on("SET", "LOGOUT", *words)
            except VersionConflict as logged_out:
                # Another request, or an earlier attempt, has already logged out.
                version = yield from self._on("SET", "IFVER", logged_out.version, *words)
            # The token may have been replaced without a grace period. SESSION.DESTROY is the only
            # command that still accepts such a token.
            except NoSession:
                yield from self.destroy(self.token)
                raise
            self.voids_device_cookie = True
            if self.state is LOGGED_IN:
                self.state = ANONYMOUS
            # A logout invalidates a superseded token, so further writes may fail.
            with contextlib.suppress(NoSession):
                yield from self._wrote(self.token, "", new, version)
                if isinstance(new.lifetime, datetime):
                    yield from self._fit()

    def destroy(self, cookie: str) -> Plan[None]:
        """Ends the session that the given cookie value refers to."""
        for token in cookie.split(EITHER)[:2]:
            self._forget_old(token)
            if self.hold and token in (self.token, self._stale):
                yield from self.hold.destroy(token)
            else:
                yield from self.store.on("DESTROY", token)

    def _rotate(self, user: str, new: Snapshot, notes: Fields, *words: Word,
                is_login: bool = False) -> Plan[None]:
        assert self.token is not None
        old, token = self.token, self.next_token(user)
        rotate = functools.partial(self._write, "ROTATE", "TO", token, *words,
                                   *self._changes(new, notes))
        reply = yield from self._issue(token, user,
                                       self._dated(user, rotate) if is_login else rotate())
        yield from self._wrote(token, user, new, named(reply)["version"])
        self._forget_old(old)

    def _create(self, user: str, new: Snapshot) -> Plan[None]:
        """Replaces the current session with a new one. If that fails, the current one stays."""
        # A socket that failed the device check drops its changes.
        if self.refused and not user and not self.can_send_cookie:
            return
        old, namespace = self.token, self.store.namespace
        origin, owner, loaded = self._origin or (old, self.user, self._saved.fields)
        fields = new.fields
        if self._final and self._final[0] == origin and user == owner:
            final = self._final[1] | dict(fields.items() - loaded.items())
            fields = {key: final[key] for key in fields if key in final}
        words = self._terms(user, new.lifetime) + paired(
            "FIELDS", fields | self._valid_until(new.lifetime, 1))
        if user or user in self._reserved:
            token = self.next_token(user)
            put = functools.partial(send, "SESSION.PUT", namespace, token, user, "NX", *words)
            reply = yield from self._issue(token, user, self._dated(user, put) if user else put())
        else:
            # SESSION.ANON involves only one shard. Resending it is harmless, because the extra
            # anonymous session simply expires.
            reply = yield from self._issue(None, "", send("SESSION.ANON", namespace, *words))
            token = text(named(reply)["token"])
        self.detach(self.state)
        self.has_logged_in = bool(user)
        yield from self._wrote(token, user, new, 1)
        if origin and user and user == owner:
            yield from self._correct_copy(origin, loaded)
        if old:
            yield from self.destroy(old)
        end = time.time() + time_left(new.lifetime)
        if reply is None or not end - 1 <= named(reply)["deadline"] / 1000 <= end + SLACK_S:
            yield from self._fit()

    def _dated(self, user: str, login: Callable[..., Plan[Any]]) -> Plan[Any]:
        """Sends a login with its start time, so that the server can reject the login if the user's
        sessions have been revoked since then."""
        if self.auth_at is not None:
            return login("AUTHAT", self.auth_at)
        return self.store.with_age(login, self.context.age(self.store.namespace, user))

    def _issue(self, token: str | None, user: str, command: Plan[Any]) -> Plan[Any]:
        """Runs a command that stores a new token."""
        self.require_cookie()
        earlier = self.state, self._unconfirmed
        if token:  # Mark the outcome as unknown before sending, in case the task is cancelled.
            self.state, self._unconfirmed = UNKNOWN, token
        try:
            reply = yield from command
        except Exception as error:
            if not may_have_run(error):
                self.state, self._unconfirmed = earlier
            raise
        finally:
            # The login may have succeeded, so stop using the guest cookie, which only works for
            # anonymous sessions.
            if user and self.state is UNKNOWN:
                self._was_guest |= self.is_guest
                self._end_guest()
        self.state, self._unconfirmed, self._reserved = LOGGED_IN if user else ANONYMOUS, None, {}
        return reply

    def _peek(self, token: str) -> Plan[Fields | None]:
        """Reads a token's fields. Returns None if its user has changed or the read fails."""
        with contextlib.suppress(*CLIENT_ERRORS):
            if (reply := (yield from Hold(self.store).read(token))) and text(reply[0]) == self.user:
                return named(reply[2:])
        return None

    def _end_guest(self) -> None:
        self.is_guest, self.refused, self.guest_cookie = False, None, None

    def _require_refresh(self) -> None:
        if self.refused and self.wait_headers is not None:
            raise RefreshPending(headers=self.wait_headers)

    def _forget_old(self, token: str) -> None:
        if self._switch:
            self._switch.old.delete(token)
