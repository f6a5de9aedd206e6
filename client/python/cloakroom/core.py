"""Sessions for any framework: open one from the request's cookie, and commit it before the
response. Logins are explicit calls.

Like the packages for Django and Flask, this module is an adapter: it has the data and the cookie's
lifetime, and leaves the session logic to RequestSession in _core.py. asgi/ builds on it.
"""

import asyncio
import contextlib
import functools
import json
import math
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from . import _bearer, _clock
from ._activity import ORDINARY, PASSIVE
from ._calls import AsyncCloakroom, Cloakroom
from ._codec import Codec, Data, Fields, plain_json
from ._core import RequestSession
from ._devices import DeviceCalls, Devices
from ._errors import NoSession
from ._format import EXPIRES, LIFETIME, MAX_AGE, PRIVATE, TWO_WEEKS, converted_lifetime
from ._history import Label, checked_label, label_of, shortened
from ._impersonation import Impersonator, checked_impersonator
from ._lifetimes import LONGEST_S
from ._ordinary import OrdinaryRequest
from ._socket_access import SocketAccess
from ._state import SUPERSEDED, UNKNOWN
from ._store import FindUser, Store, id_in
from ._updates import Rules, register_session
from ._wire import Awaits, Client, Plan, T, call, is_asyncio

__all__ = ["AsyncSession", "AsyncSessions", "Cookie", "Session", "Sessions"]

_USER = "\0user"  # The key that passes the user to RequestSession. It is never stored.


@dataclass(frozen=True)
class Cookie:
    """A cookie to set. An empty `value` with a `max_age` of 0 deletes it."""

    value: str = field(repr=False)
    max_age: int | None  # The lifetime in seconds, or None to last until the browser closes.


class _Store(Store):
    """A store that takes the user from the server, never from a session field."""

    user_finder: Store | None = None  # Finds the user in the data, if the option `user` is set.

    def storable(self, data: Data) -> Data:
        stored = data.copy()
        stored.pop(_USER, None)
        return stored

    def hide_private(self, fields: Fields) -> None:
        if LIFETIME in fields:
            for name, value in converted_lifetime(fields[LIFETIME]).items():
                fields.setdefault(name, self.codec.encode(value))
        super().hide_private(fields)

    def stored_user(self, fields: Fields) -> str:
        return self.user_finder.stored_user(fields) if self.user_finder else ""

    def data(self, fields: Fields, user: str, may_defer: bool = False) -> Data:
        data = Store.data(self.user_finder or self, fields, user)
        data[_USER] = user
        return data


class _UserFinder(Store):
    """Extracts the user id with the `user` option, which must yield an id or a profile."""

    def user_of(self, data: Mapping[str, Any]) -> str:
        try:
            found = data[self.user] if isinstance(self.user, str) else self.user(data)
        except KeyError:
            return ""
        if type(found) is str:
            return found
        if isinstance(found, Mapping):
            found = id_in(found)
        if found and isinstance(found, bool | Collection) and not isinstance(found, str):
            raise TypeError(f"The option user must find an id, not a {type(found).__name__}")
        is_id = found or type(found) is int  # The id 0 is a user too.
        return str(found) if is_id else ""


def _check_max_age(max_age: int | None) -> None:
    if max_age is not None and not (type(max_age) is int and 0 < max_age <= LONGEST_S):
        raise ValueError(f"max_age is {max_age!r}, must be an integer from 1 to {LONGEST_S} "
                         "seconds")


def _name_of(user: str | int) -> str:
    if isinstance(user, bool) or not isinstance(user, str | int) or user == "":
        raise ValueError(f"The user must be a non-empty string or an integer, not {user!r}")
    return str(user)


class _Sessions:
    cloakroom: Cloakroom | AsyncCloakroom
    _calls: type[Cloakroom] | type[AsyncCloakroom]

    def __init__(self, client: Client, namespace: str, *, max_age: int | None = TWO_WEEKS,
                 serializer: Any = json, user: FindUser | None = None,
                 secret: str | bytes | None = None, bearer: bool = False,
                 impersonator: Impersonator | None = None, label: Label | None = None) -> None:
        """
        max_age     seconds that a cookie and its session last without use. With None, the cookie
                    ends with the browser, and the policy decides for the session
        serializer  has `dumps` and `loads` for each value
        user        the key of the data that names the user, or a function of the data. A change of
                    it is a login or a logout
        secret      a long random key that all workers share. It replaces the server's secret for
                    login forms that are sent twice
        bearer      lets clients other than browsers exchange the id in headers
        impersonator  with `user`: the key that names an employee while he acts as that user, or a
                    pair of that key and a function that turns its value into his id
        label       the key of the data that has a login's label, or a function of the data
        """
        if self._calls is Cloakroom and is_asyncio(client):
            raise TypeError("Sessions needs a blocking client; use AsyncSessions")
        if not isinstance(secret, str | bytes | None):
            raise TypeError(f"secret must be a str or bytes, not a {type(secret).__name__}")
        self.cloakroom = self._calls(client, namespace)
        self._accepts_bearer = _bearer.checked(bearer)
        _check_max_age(max_age)
        self._max_age = max_age
        loads_array = plain_json if serializer is json else None
        codec = Codec(serializer.dumps, serializer.loads, loads_array)
        self._store = _Store(namespace, _USER, codec, lambda: secret, (MAX_AGE, EXPIRES))
        key, self._store.find_employee = checked_impersonator(impersonator, [user])
        self._store.impersonator = key
        if checked_label(label):
            self._store.label = lambda data: label_of(label, lambda: self._store.storable(data))
        if user is not None:
            self._store.user_finder = _UserFinder(namespace, user, codec, impersonator=key)
        elif impersonator:
            raise ValueError("The option impersonator needs the option user. After login(), call "
                             "impersonate() instead")
        self.cloakroom._rules = Rules(self._store.user_finder or self._store, [_USER],
                                      is_shared=serializer is json)

    def _user_in(self, data: Data) -> str:
        return self._store.user_finder.user_of(data) if self._store.user_finder else ""

    def _lifetime(self, data: Data) -> int | None:
        return data.get(MAX_AGE) or self._max_age


class _Session(DeviceCalls):
    _core: OrdinaryRequest

    def __init__(self, sessions: _Sessions) -> None:
        self.data: dict[str, Any] = {}
        self._sessions = sessions
        self._client = sessions.cloakroom
        self._core = OrdinaryRequest(sessions._store, sessions._lifetime)
        self._private: Data = {}  # The private fields with the cookie's lifetime and expiry time.
        self._user_in_stored_data = ""  # Always empty without the option `user`.
        self._extends_cookie = False  # Whether a write has confirmed that the cookie is due.
        register_session(self)

    @property
    def user(self) -> str | None:
        user_in_data = self._sessions._user_in(self.data)
        if user_in_data == self._user_in_stored_data:
            return self._core.shown_user or None
        # The application has logged in or out by changing the data, which is not saved yet.
        is_impossible_login = user_in_data and not self._core.can_send_cookie
        if is_impossible_login:
            return self._core.shown_user or None
        return user_in_data or None

    @property
    def id(self) -> str | None:
        """The secret in the cookie, or None until the session is stored."""
        return self._core.token

    @property
    def cookie(self) -> Cookie | None:
        """The cookie to set, if any. Send it with error pages too: the id may have changed."""
        core = self._core
        if self.is_bearer:
            return None
        value = core.new_cookie
        if not value and self._extends_cookie and core.state is not SUPERSEDED:
            value = core.token
        if value:
            return Cookie(value, self._private.get(MAX_AGE, self._sessions._max_age))
        if core.should_delete_cookie and self._cookie:
            return Cookie("", 0)
        return None

    @property
    def bearer_headers(self) -> dict[str, str]:
        """The headers to set in place of `cookie` after a bearer request. Often there are none."""
        token = self._core.new_bearer
        return dict(_bearer.with_token((), token)) if token else {}

    @call
    def login(self, user: str | int, *, max_age: int | None = None,
              auth_at: int | None = None, label: str | None = None) -> Plan[None]:
        """Logs in under a new session id, and invalidates the old id at once. Keeps the data unless
        another user was logged in. For `auth_at`, pass `User.at`. Operators see `label` beside the
        user. Raises SessionLimit, Blocked or Revoked."""
        name = _name_of(user)
        _check_max_age(max_age)
        if not isinstance(label, str | None):
            raise TypeError(f"label must be a string, not a {type(label).__name__}")
        if self._core.user not in ("", name) or self._core.acting_as:
            self._set_data({})  # One user's data must not pass to another.
        self._core.auth_at = auth_at
        self._core.label = label and shortened(label)
        yield from self._log_in(name, {MAX_AGE: max_age} if max_age else {})

    @call
    def impersonate(self, user: str | int) -> Plan[None]:
        """Shows the application `user`, while the session stays the device of whoever has logged
        in. Replaces the id, and keeps the data. Raises NoSession unless that login is live."""
        return self._switch_by_call(_name_of(user))

    @call
    def stop_impersonating(self) -> Plan[None]:
        """Returns to the impersonator's own login, if there is one. Raises like `impersonate`."""
        if self._core.acting_as:
            yield from self._switch_by_call(self._core.user)

    @call
    def reauth(self) -> Plan[None]:
        """Logs the same user in again, as after a second factor. The old id ends at once. Raises
        like `login`, and NoSession if there is no session or its login has ended."""
        self._core.require_store()
        self._core.has_announced_login = True
        has_new_id = yield from self._save_user()
        if not has_new_id:
            self._core.auth_at = None
            yield from self._replace_id(self._core.reauth, self._core.shown_user, self._private)

    @call
    def renew(self) -> Plan[None]:
        """Saves under a new id. Raises NoSession if the user has been logged out meanwhile."""
        self._core.require_store()
        has_new_id = yield from self._save_user()
        if not has_new_id and (self._core.token or self.data):
            yield from self._renew()

    @call
    def logout(self, *, keep_data: bool = False) -> Plan[None]:
        """Logs the user out. With `keep_data`, the data remains in an anonymous session."""
        if keep_data and not self._core.refused_token:
            # If the session has ended meanwhile, there is no data to keep, so go on below.
            with contextlib.suppress(NoSession):
                yield from self._write_core_session(self._core.log_out, "", self._private)
                if self._user_in_stored_data:  # Reloading the data drops the user's key.
                    self._set_data(self._core.stored())
                return
        yield from self._core.log_out()
        self._drop()

    @call
    def increment(self, key: str, by: int = 1) -> Plan[int]:
        """Atomically adds to an integer on the server, so that no concurrent increment is lost."""
        yield from self._save(create=True)
        value = yield from self._core.increment(key, by)
        self.data[key] = value
        return value

    @call
    def save(self) -> Plan[None]:
        """Stores the changed keys. Raises NoSession if the session has ended meanwhile."""
        return self._save()

    @call
    def commit(self, *, extend_cookie: bool = True) -> Plan[Cookie | None]:
        """Saves as `save` does, and returns the cookie to set, if any. Afterwards, a call that
        needs another cookie raises NoCookie. Pass False if shared caches may keep the response."""
        try:
            yield from self._save(may_extend=extend_cookie)
        except NoSession:
            # Another request has logged out, and nothing was stored. Raise only if changes were
            # lost, not if the save merely tried to extend the cookie.
            if self._core.has_changed(self._data_with(self._private)):
                self._set_data(self._core.stored())
                raise
        if self._core.has_two_ids:
            yield from self._core.settle_cookie()
        self._core.end_headers()
        return self.cookie

    def _id_in(self, cookie: str | None, header: _bearer.FindHeader | None) -> str | None:
        if header and self._sessions._accepts_bearer:
            self._core.detect_bearer(header, cookie)
        return self._core.presented_id(cookie) if self.is_bearer else cookie

    def _begin(self, cookie: str | None, meta: Mapping[str, str] | None, *,
               can_set_cookie: bool, form: tuple[str, ...] = ()) -> None:
        core = self._core
        self._cookie = cookie
        core.meta = meta or {}
        core.can_send_cookie = can_set_cookie
        if not can_set_cookie:
            core.socket_access = SocketAccess(core.store)
        core.request_cookie = cookie
        core.form = form

    def _read(self, cookie: str) -> Plan[None]:
        self._set_data((yield from self._core.open(cookie)))

    def _with_login_stored(self) -> Plan[RequestSession]:
        if self.user:
            yield from self._save_user()
        return self._core

    def _save_user(self) -> Plan[bool]:
        """Saves a login or logout made by changing the data. Returns whether the id changed."""
        core = self._core
        user = self._sessions._user_in(self.data)
        if user and core.store.impersonator and core.names_switch(self.data | {_USER: user}):
            yield from self._switch(user)
            return True
        if user in (self._user_in_stored_data, core.shown_user):
            return False
        if user:
            yield from self._log_in(user, {})
            return True
        try:
            yield from self._write_core_session(core.log_out, "", self._private)
        except NoSession:
            if core.socket_access and core.socket_access.is_out_of_reach:
                raise
            self._drop()  # The whole session has ended, not only its login.
        return False

    def _log_in(self, user: str, private: Data) -> Plan[None]:
        return self._replace_id(functools.partial(self._core.login, user), user, private)

    def _switch_by_call(self, user: str) -> Plan[None]:
        if self._sessions._user_in(self.data):
            raise RuntimeError("This session's data names its user, so change that key and the key "
                               "of the option impersonator instead")
        yield from self._save_user()
        yield from self._switch(user)

    def _switch(self, user: str) -> Plan[None]:
        return self._replace_id(self._core.switch_user, user, self._private)

    def _renew(self) -> Plan[None]:
        return self._replace_id(self._core.renew, self._core.shown_user, self._private)

    def _save(self, *, may_extend: bool = True, create: bool = False) -> Plan[None]:
        """Saves the session. With `create`, it starts one even if there is no data."""
        yield from self._save_user()
        core = self._core
        if core.must_end_copies:
            yield from core.end_copies(self._data_with(self._private) | {_USER: core.shown_user})
        extended = self._with_new_expiry(self._private)
        if core.token is None:
            if self.data or create:
                yield from self._write_core_session(core.commit, "", extended)
        elif core.activity is PASSIVE and not core.has_changed(self._data_with(self._private)):
            return
        elif may_extend and self._is_cookie_due(extended):
            # Send the cookie again only after a write has confirmed that its id is current.
            yield from self._write_core_session(core.commit, core.shown_user, extended)
            self._extends_cookie = True
        else:
            yield from self._write_core_session(core.commit, core.shown_user, self._private)

    def _is_cookie_due(self, extended: Data) -> bool:
        """Whether a hundredth of the cookie's lifetime has passed, and it can be sent again."""
        age_s = extended.get(EXPIRES, 0) - self._private.get(EXPIRES, math.inf)
        lifetime_s = self._sessions._lifetime(extended) or TWO_WEEKS
        if age_s <= 1 + lifetime_s // 100:
            return False
        return self._core.can_send_cookie and self._core.state is not UNKNOWN and not self.is_bearer

    def _with_new_expiry(self, private: Data) -> Data:
        """Returns the private fields plus the cookie's expiry time, counted from now."""
        max_age = private.get(MAX_AGE, self._sessions._max_age)
        return private | {EXPIRES: int(_clock.now()) + max_age} if max_age else private

    def _data_with(self, private: Data) -> Data:
        """Returns the data to store. The application's keys cannot replace private fields."""
        data = dict(self.data)
        for key in data.keys() & PRIVATE:
            del data[key]
        data.update(private)
        return data

    def _write_core_session(self, operation: Callable[[Data], Plan[None]], user: str,
                            private: Data) -> Plan[None]:
        """Passes the data to an operation of the core. The core sees a login or logout if `user`
        is not the session's user."""
        data = self._data_with(private | {_USER: user})
        yield from operation(data)
        self._core.store.copy_impersonator(data, self.data)
        self._private = private
        self._user_in_stored_data = self._sessions._user_in(data)

    def _replace_id(self, operation: Callable[[Data], Plan[None]], user: str,
                    private: Data) -> Plan[None]:
        """Saves the session under a new id. On failure, discards the changes so that they cannot be
        saved under the old id later."""
        try:
            yield from self._write_core_session(operation, user, self._with_new_expiry(private))
        except BaseException:
            self._set_data(self._core.stored())
            raise

    def _set_data(self, stored: Data) -> None:
        """Replaces the application's data with stored data, and sets the private fields aside."""
        stored.pop(_USER, None)
        self._private = {key: stored.pop(key) for key in (MAX_AGE, EXPIRES) if key in stored}
        for key in list(self.data):  # Avoid `clear`, which logs out an ASGI session.
            del self.data[key]
        self.data.update(stored)
        self._user_in_stored_data = self._sessions._user_in(stored)

    def _users_data(self) -> Data | None:
        return self.data if self.user == self._core.shown_user else None

    def _cookie_end(self) -> int | None:
        return self._private.get(EXPIRES)

    def _logs_in_by_data(self) -> bool:
        return bool(self._user_in_stored_data)

    def _drop(self) -> None:
        self._core.drop()
        self._set_data({})


class Session(_Session, Devices):
    """The session of one request. Each key of `data` is stored as a field of its own."""


class AsyncSession(_Session, Awaits):
    """The async version of `Session`. Concurrent calls run one at a time."""

    _client: AsyncCloakroom
    _lock: asyncio.Lock | None = None  # None until the first call.

    async def _run(self, plan: Plan[T]) -> T:
        self._lock = self._lock or asyncio.Lock()
        async with self._lock:
            try:
                return await self._client._run(plan)
            finally:
                plan.close()  # Let a cancelled call clean up before the next one runs.


class Sessions(_Sessions):
    """Opens a namespace's sessions through a `redis.Redis`. One instance serves all requests."""

    cloakroom: Cloakroom
    _calls = Cloakroom

    def open(self, cookie: str | None, *, meta: Mapping[str, str] | None = None,
             can_set_cookie: bool = True, form: tuple[str, ...] = (),
             header: _bearer.FindHeader | None = None, passive: bool = False) -> Session:
        """Reads the session of a cookie's value. An unknown value gives an empty session. `meta`
        describes the device. On a WebSocket, pass `can_set_cookie=False`. Pass the request's method
        and path as `form`, so that a login can be sent twice. `header` finds a request header by
        its name in lowercase. The option `bearer` needs it, and None for a missing cookie. Without
        it, a login form that follows a double click gets no session for 10 seconds. A `passive`
        request extends neither the session nor its cookie, unless it changes the session."""
        session = Session(self)
        session._core.activity = PASSIVE if passive else ORDINARY
        session._core.find_header = header
        cookie = session._id_in(cookie, header)
        session._begin(cookie, meta, can_set_cookie=can_set_cookie, form=form)
        if cookie:
            session._run(session._read(cookie))
        return session


class AsyncSessions(_Sessions):
    """The async version of `Sessions`. Calls on a blocking client run in a thread pool."""

    cloakroom: AsyncCloakroom
    _calls = AsyncCloakroom

    async def open(self, cookie: str | None, *, meta: Mapping[str, str] | None = None,
                   can_set_cookie: bool = True, form: tuple[str, ...] = (),
                   header: _bearer.FindHeader | None = None, passive: bool = False) -> AsyncSession:
        session = AsyncSession(self)
        session._core.activity = PASSIVE if passive else ORDINARY
        session._core.find_header = header
        cookie = session._id_in(cookie, header)
        session._begin(cookie, meta, can_set_cookie=can_set_cookie, form=form)
        if cookie:
            await session._run(session._read(cookie))
        return session
