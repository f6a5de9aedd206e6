"""Gives a request's session a new token: by creating a session, by rotating its token, or by
joining the session of a twin. _arrival.py explains twins and stand-ins."""

import contextlib
import functools
import secrets
import time
from collections.abc import Iterable
from typing import Any

from ._request_cookie import CLOSED, OPENED, RENEWED, UNCLAIMED, RequestCookie
from ._codec import Fields
from ._context import Context
from ._device_state import DeviceState
from ._errors import (CookieNotSendable, Exists, NoSession, Quota, Replaced, Revoked,
                      VersionConflict, WrongDevice, log)
from ._format import LIFETIME, MARKS, NEWEST, is_superseded, tag
from ._lifetimes import SLACK_S, limits, time_left
from ._migration import TakeOver
from ._previous import PreviousSession
from ._record import Record
from ._redis_py import NO_PERMISSION
from ._replies import device, named, page, text
from ._state import ANONYMOUS, ID_SEPARATOR, LOGGED_IN, UNKNOWN, Snapshot
from ._store import Command, may_have_run, send
from ._wire import Plan, Arg, paired

_ADVICE = ("The user was logged out everywhere after this request began. If the request checks or "
           "resets the password only after that, call begin_login() before the check")


class Issuer(Record, DeviceState):
    """The part of a request's session that issues and destroys tokens."""

    context: Context
    # The framework sets these two before `open`, if this is the session of a request's cookie. The
    # cookie is None again after a login. RequestCookie explains `form`.
    request_cookie: str | None = None
    form: tuple[str, ...] = ()
    is_known_late = False  # Whether the request is known to have left before a newer cookie arrived.
    auth_at: int | None = None  # When the credentials for the next login were fetched.
    is_skipped = False  # Whether the option `skip` excludes this request.
    has_ended = False  # Whether this request has ended the browser's session.
    _claim = UNCLAIMED
    _take_over: TakeOver | None = None
    _origin: PreviousSession | None = None  # A session that this request has left, and may copy data from.
    _has_joined = False  # Whether the session is that of an earlier twin.
    _spared: str | None = None  # The handle that this request has spared in a revocation.

    def require_store(self) -> None:
        if self.is_skipped:
            raise RuntimeError("The option skip leaves this request without a session")

    def require_cookie(self) -> None:
        self.require_store()
        if not self.can_send_cookie:
            raise CookieNotSendable("A new session, a login or a renewal needs a new cookie, which "
                                    "cannot be sent on a WebSocket or after the response's headers")

    def next_token(self, user: str) -> str:
        """Returns the token to issue to `user` at the next login, or at the first commit."""
        arrival = self._arrival() if user and self._claim is not UNCLAIMED else None
        return (arrival and arrival.first_token(user)) or self._random_token(user)

    def destroy(self, cookie: str) -> Plan[None]:
        """Ends the session that the given cookie value refers to."""
        for token in cookie.split(ID_SEPARATOR)[:2]:
            is_own = token in (self.token, self._stale)
            if is_own and self.socket_access:
                self._forget_old(token)
                count = yield from self.socket_access.destroy(token)
            else:
                count = yield from self._destroy(token, is_recent=is_own)
            arrival = self._arrival()
            is_sent = arrival is not None and token in arrival.ids
            if count and (is_own or is_sent):
                self.has_ended = True
            if count and (is_sent or (is_own and self._claim is RENEWED)):
                self._claim = CLOSED

    def _destroy(self, token: str, is_recent: bool) -> Plan[int]:
        """A recent token may have been replaced a moment ago, and must not count as reuse."""
        self._forget_old(token)
        if is_recent:
            return self.store.without_reuse("FOLLOW", "DESTROY", token)
        return self.store.on("DESTROY", token)

    def _log_in(self, user: str, new: Snapshot, is_reauth: bool) -> Plan[None]:
        self.require_cookie()
        arrival = self._arrival()
        if arrival and self._claim is not UNCLAIMED:
            with contextlib.suppress(NoSession, Exists, Quota):
                return (yield from self._log_in_first(arrival, user, new, is_reauth))
            self._claim = UNCLAIMED
        if arrival and (twin := (yield from self._find_twin(arrival, user))):
            with contextlib.suppress(NoSession, VersionConflict):
                return (yield from self._join(*twin, user, new))
        if self._can_become(user):
            try:
                return (yield from self._continue_as(user, new))
            except NoSession:
                if self._keeps_binding:
                    raise
        if is_reauth:
            yield from self.require_login()
        yield from self._create(user, new)

    def require_login(self) -> Plan[None]:
        """Raises NoSession unless the request's device is still logged in, under any token."""
        yield from self.identify()
        cursor: str | None = "0"
        while cursor is not None:
            reply = yield from send("SESSION.LIST", self.store.namespace, self.user,
                                    "CURSOR", cursor)
            devices = page(reply, device)
            if any(each.handle == self.handle for each in devices.items):
                return
            cursor = devices.cursor
        raise NoSession("NOSESSION the user has logged out meanwhile")

    @property
    def _keeps_binding(self) -> bool:
        """A login may have checked no password, so it must not leave a bound session behind."""
        return bool(self.user and self.has_device_cookie)

    def _can_become(self, user: str) -> bool:
        return self.token is not None and self.user in ("", user)

    def _log_in_first(self, arrival: RequestCookie, user: str, new: Snapshot,
                      is_reauth: bool) -> Plan[None]:
        """Logs in as the request that replaces the cookie's id. Raises NoSession or Exists if
        another request has done so."""
        if self._can_become(user) and self._claim is not CLOSED:
            try:
                return (yield from self._continue_as(user, new))
            except NoSession as error:
                # A superseded token goes on: this login ends its session, and begins a new one.
                if isinstance(error, Replaced) or self._keeps_binding:
                    raise
        # In Django, a twin loses the renewal with which the login begins, but may finish first.
        if self._claim is OPENED and not self.is_known_late:
            if not self.token or not (yield from self.store.peek(self.token, "NODATA")):
                raise NoSession("NOSESSION the session has ended meanwhile")
        if is_reauth:
            yield from self.require_login()
        stand_in = yield from arrival.make_stand_in(user)
        yield from self._create(user, new, stand_in)

    def _continue_as(self, user: str, new: Snapshot) -> Plan[None]:
        """Logs the current session in, under a new token."""
        args = ["USER", user, *self._terms(user, new.lifetime)]
        if self.user and self._saved.lifetime and new.lifetime is None:
            # Restore the policy's idle timeout, or the previous login's would still apply.
            policy = yield from send("SESSION.POLICY", self.store.namespace)
            args += limits(named(policy)["idle"])
        token = self.next_token(user)
        # A login replaces the lifetime, which the request may have read from Node's field.
        private = {name: new.fields[name] for name in self.store.private if name in new.fields}
        rotate = self._rotation(token, new, private, *args, outdated=[LIFETIME])
        # After this request's own revocation, any later one has ended the session, or was made by
        # the same device. So a twin's revocation does not refuse this login.
        is_spared = self._spared == self.handle and self.auth_at is None
        yield from self._rotate(token, user, new,
                                rotate() if is_spared else self._dated(user, rotate))
        self.has_logged_in = True
        yield from self._correct_copy(self._origin)
        yield from self._fit_lifetime()

    def _find_twin(self, arrival: RequestCookie, user: str) -> Plan[tuple[str, dict[str, Any]] | None]:
        """Returns the token that an earlier twin has issued, and its session, if it is current."""
        if token := (yield from arrival.token_of_twin(user)):
            with contextlib.suppress(Replaced, WrongDevice):
                head = yield from self.store.peek(token, *MARKS, *self.read_options)
                if (head and text(head["user"]) == user
                        and not is_superseded(token, named(head["fields"]))):
                    return token, head
        return None

    def _join(self, token: str, head: dict[str, Any], user: str, new: Snapshot) -> Plan[None]:
        """Merges this request's changes into the session of its twin, and takes the same token."""
        previous, handle = self._as_origin(), text(head["handle"])
        is_same = handle == self.handle
        # A login that this request has read, and that lives on, has outlasted any revocation.
        if not (is_same and self.user):
            yield from self._check_age(token, head, user)
        seen = self.seen_version if is_same else 1
        args = self._idle(user, new.lifetime) + self._changes(new, {})
        merge = self.store.keeping_updates(seen, self.store.on, "SET", token, *args)
        version = yield from self._issue(token, user, merge)
        self.handle, self.seen_version = handle, seen
        self.has_logged_in = self._has_joined = True
        yield from self._wrote(token, user, new, version)
        yield from self._leave(None if is_same else previous)
        yield from self._fit_lifetime()

    def _check_age(self, token: str, head: dict[str, Any], user: str) -> Plan[None]:
        """Raises Revoked if a revocation may have come between this request's start and its twin's
        login. The twin's own check covers a request that began later than the twin."""
        with contextlib.suppress(*NO_PERMISSION):
            now = head["deadline"] - (yield from self.store.on("TOUCH", token))
            age = self.context.age(self.store.namespace, user).milliseconds()
            if (self.auth_at or now - age) >= head["auth_at"]:
                return
        yield from self._dated(user, functools.partial(
            send, "SESSION.PUT", self.store.namespace, token, user, "XX"))

    def _create(self, user: str, new: Snapshot, stand_in: str | None = None) -> Plan[None]:
        """Replaces the current session with a new one. If that fails, the current one stays."""
        store, previous = self.store, self._as_origin()
        version = 2 if stand_in else 1
        args = self._terms(user, new.lifetime) + paired(
            "FIELDS", new.fields | self._valid_until(new.lifetime, version))
        token = self.next_token(user) if user or user in self._reserved else None
        command: Command
        if token is None:
            command = functools.partial(store.create_anonymous, *args)
        elif stand_in:
            command = functools.partial(store.first_rotation, stand_in, functools.partial(
                store.on, "ROTATE", stand_in, "TO", token, "USER", user, *args))
        else:
            command = functools.partial(send, "SESSION.PUT", store.namespace, token, user, "NX",
                                        *args)
        reply = yield from self._issue(token, user,
                                       self._dated(user, command) if user else command())
        issued = named(reply or ())
        self.detach(self.state)
        self.handle = text(issued.get("handle", b""))
        self.seen_version, self._version = version, version - 1
        self.has_logged_in = bool(user)
        if self._claim is OPENED:
            self._claim = UNCLAIMED
        yield from self._wrote(token or text(issued["token"]), user, new, version)
        yield from self._leave(previous)
        end = time.time() + time_left(new.lifetime)
        if not end - 1 <= issued.get("deadline", 0) / 1000 <= end + SLACK_S:
            yield from self._fit_lifetime()

    def _leave(self, previous: PreviousSession | None) -> Plan[None]:
        """Ends the session that this request had before the current one."""
        yield from self._correct_copy(self._origin or previous)
        if previous is None:
            return
        yield from self._destroy(previous.token, is_recent=True)
        # The spared device has become another device, and a thief may hold its newest token.
        if previous.handle == self._spared:
            yield from send("SESSION.REVOKE", self.store.namespace, previous.user,
                            "HANDLE", 1, previous.handle)

    def _rotation(self, token: str, new: Snapshot, private: Fields, *args: Arg,
                  outdated: Iterable[str] = ()) -> Command:
        """Prepares the command that saves the session under `token`."""
        assert self.token is not None
        if self._is_tagged:
            private = private | {NEWEST: tag(token)}
        return functools.partial(self.store.first_rotation, self.token, functools.partial(
            self._write, "ROTATE", "TO", token, *args, *self._changes(new, private, outdated)))

    def _rotate(self, token: str, user: str, new: Snapshot, rotation: Plan[Any]) -> Plan[None]:
        assert self.token is not None
        old, issued = self.token, named((yield from self._issue(token, user, rotation)))
        self.handle = text(issued["handle"])
        if self._claim is OPENED:
            self._claim = RENEWED
        yield from self._wrote(token, user, new, issued["version"])
        self._forget_old(old)

    def _dated(self, user: str, login: Command) -> Plan[Any]:
        """Sends a login with its start time, so that the server can reject the login if the user's
        sessions have been revoked since then."""
        try:
            if self.auth_at is not None:
                return (yield from login("AUTHAT", self.auth_at))
            age = self.context.age(self.store.namespace, user)
            return (yield from self.store.with_age(login, age))
        except Revoked as error:
            log().warning("A login is refused: %s. %s", error, _ADVICE)
            raise Revoked(f"{error}. {_ADVICE}") from None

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

    def _random_token(self, user: str) -> str:
        if user not in self._reserved:
            beside = user or self.token or secrets.token_hex(4)
            self._reserved[user] = self.store.tokens.random(beside)
        return self._reserved[user]

    def _arrival(self) -> RequestCookie | None:
        return RequestCookie(self.store, self.request_cookie, self.form) if self.request_cookie else None

    def _forget_old(self, token: str) -> None:
        if self._take_over:
            self._take_over.old.delete(token)
