"""Sets and removes keys in all of a user's sessions, in the encoding of their store."""

import contextlib
import contextvars
import weakref
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from ._codec import Data, Fields
from ._compat.detection import refuses_command
from ._compat.workers import revoke_expired
from ._core import RequestSession
from ._errors import Error, VersionConflict
from ._format import EXPIRES, MAX_AGE, PRIVATE, REPLACED, UNDO, undo_with
from ._redis_py import CLIENT_ERRORS, NO_PERMISSION
from ._replies import VALID_UNTIL, Device, named
from ._send import send
from ._store import Store, is_profile_of
from ._wire import Arg, Plan, Sender, listed, paired

_SIGNS_OF_A_STORE = {EXPIRES, MAX_AGE, REPLACED, VALID_UNTIL, "_auth_user_id", "_user_id"}
_SESSIONS_MAX = 8  # How many session objects are tracked per request.


class Opened(Protocol):
    """The session object of a framework."""

    _core: RequestSession

    @property
    def _client(self) -> Sender: ...

    def _users_data(self) -> Data | None: ...


_sessions: contextvars.ContextVar[tuple[weakref.ref[Opened], ...]] = (
    contextvars.ContextVar("cloakroom_sessions", default=()))


def register_session(session: Opened) -> None:
    _sessions.set((weakref.ref(session), *_sessions.get()[:_SESSIONS_MAX - 1]))


def request_sessions(user: str | None = None) -> list[Opened]:
    """Returns the current request's sessions, found via its context: all, or those of one user."""
    sessions = (ref() for ref in _sessions.get())
    return [each for each in sessions if each is not None and user in (None, each._core.user)]


@dataclass
class Rules:
    """The store-specific rules for `update_all_devices`. The defaults suit a plain client."""

    store: Store | None = None
    reserved: Collection[str] = ()  # The framework's keys for the login and the lifetime.
    # The session key that holds the application's user, if the store is not configured to read it.
    login_key: str | None = None
    reads_prolong: Callable[[], bool] = lambda: True
    is_shared: bool = False  # Whether the other packages may renew the same sessions.


class Update:
    """Validates and applies the changes of one `update_all_devices` call."""

    def __init__(self, sender: Sender, devices: Callable[[str | int], Plan[list[Device]]],
                 rules: Rules, user: str | int, values: Mapping[str, Any],
                 remove: Collection[str]) -> None:
        if not isinstance(values, Mapping) or isinstance(remove, str | bytes):
            raise TypeError("update_all_devices takes a dict of the keys to set, and a list of the "
                            "keys to remove")
        self._sender = sender
        self._devices = devices
        self._rules = rules
        self._user = user
        self._values = {str(key): value for key, value in values.items()}
        self._remove = [str(key) for key in remove]

    def run(self) -> Plan[int]:
        store = self._rules.store
        self._check_keys()
        if store is None:
            return (yield from self._update_plain_sessions())
        fields = {key: store.codec.encode(value) for key, value in self._values.items()}
        if callable(store.user):
            sessions = yield from self._read_all()
            for _, stored in sessions.values():
                store.hide_private(stored)
                self._check_user(store, store.codec.data(stored))
        if not self._rules.reads_prolong():
            yield from revoke_expired(self._sender.namespace, self._user, store.codec,
                                      self._read_all())
        count = yield from self._update(fields)
        if self._rules.is_shared:
            devices = yield from self._devices(self._user)
            for device in devices:
                yield from self._update_undo(device.handle, dict.fromkeys(self._remove) | fields)
        yield from self._update_open_sessions(store, fields)
        return count

    def _update_plain_sessions(self) -> Plan[int]:
        """A plain client sends the values as they are, which no session store could decode."""
        sessions = yield from self._read_all()
        for _, fields in sessions.values():
            if fields.keys() & _SIGNS_OF_A_STORE:
                raise ValueError("These sessions have the encoding of a session store. Call "
                                 "update_all_devices on that store's own object `cloakroom`")
        return (yield from self._update(self._values))

    def _update_open_sessions(self, store: Store, fields: Fields) -> Plan[None]:
        """Shows the update in the user's sessions that the current request has opened."""
        for session in request_sessions(str(self._user)):
            is_same_store = (session._client.client is self._sender.client
                             and session._client.namespace == store.namespace)
            if not is_same_store:
                continue
            data = session._users_data()
            if data is not None:
                yield from session._core.apply_own_update(data, fields, self._remove)

    def _check_keys(self) -> None:
        rules = self._rules
        for key in (*self._values, *self._remove):
            if key in PRIVATE or key in rules.reserved:
                raise ValueError(f"update_all_devices cannot change the key {key!r}, which is "
                                 "reserved for the session's login or lifetime")
            if key in self._values and key in self._remove:
                raise ValueError(f"update_all_devices cannot both set and remove the key {key!r}")
            names_user = key in (rules.login_key, rules.store and rules.store.user)
            if names_user and not is_profile_of(self._values.get(key), self._user):
                raise _user_change(key)

    def _check_user(self, store: Store, data: Data) -> None:
        """Tries the update on one session, to see whether the `user` function's result changes."""
        before = store.user_of(data)
        for key in (*self._values, *self._remove):
            if key in self._values:
                data[key] = self._values[key]
            else:
                data.pop(key, None)
            try:
                after = store.user_of(data)
            except Exception as error:
                raise _user_change(key) from error
            if after != before:
                raise _user_change(key)

    def _update(self, fields: Fields) -> Plan[int]:
        return self._send("UPDATE", "ALL", *listed("DEL", self._remove), *paired("FIELDS", fields))

    def _update_undo(self, handle: str, changes: Mapping[str, bytes | None]) -> Plan[None]:
        while True:
            version, stored = yield from self._read(handle)
            undo = undo_with(stored[UNDO], changes) if UNDO in stored else None
            if not undo:
                return
            with contextlib.suppress(VersionConflict):
                yield from self._send("UPDATE", "HANDLE", handle, "IFVER", version,
                                      *paired("FIELDS", {UNDO: undo}))
                return

    def _read_all(self) -> Plan[dict[str, tuple[int, Fields]]]:
        found = {}
        devices = yield from self._devices(self._user)
        for device in devices:
            version, fields = yield from self._read(device.handle)
            if version:
                found[device.handle] = version, fields
        return found

    def _read(self, handle: str) -> Plan[tuple[int, Fields]]:
        """Returns a session's version and fields. The version is 0 if it has ended."""
        reply = yield from self._send("READ", handle)
        found = named(reply or ())
        return found.get("version", 0), named(found.get("fields", ()))

    def _send(self, command: str, *args: Arg) -> Plan[Any]:
        try:
            return (yield from send(f"SESSION.{command}", self._sender.namespace, self._user,
                                    *args, resend=False))
        except CLIENT_ERRORS as error:
            if isinstance(error, NO_PERMISSION):
                advice = "Grant the account +session.read +session.update"
            elif refuses_command(error):
                # Every Cloakroom version has SESSION.LIST, so this fails only on plain Redis.
                yield from send("SESSION.LIST", self._sender.namespace, self._user, "COUNT", 1)
                advice = "Upgrade all nodes to Cloakroom 0.5.0 or later"
            else:
                raise
            raise Error(f"{advice} for update_all_devices: {error}") from error


def _user_change(key: str) -> ValueError:
    return ValueError(f"update_all_devices cannot change the user, whom the key {key!r} names")
