"""Sets and removes keys in all of a user's sessions, in the encoding of their store. Where he
impersonates somebody, an update must grant nothing, so it removes the keys instead."""

import contextlib
import contextvars
import weakref
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from ._codec import Data, Fields
from ._core import RequestSession
from ._errors import Error, VersionConflict
from ._format import EXPIRES, MAX_AGE, PRIVATE, REPLACED, UNDO, undo_with
from ._redis_py import NO_PERMISSION
from ._replies import VALID_UNTIL, Device, named
from ._store import Store, is_profile_of
from ._wire import Arg, Plan, Sender, listed, paired, send

_SIGNS_OF_A_STORE = {EXPIRES, MAX_AGE, REPLACED, VALID_UNTIL, "_auth_user_id", "_user_id"}
_SESSIONS_MAX = 8  # How many session objects are tracked per request.


class Opened(Protocol):
    """The session object of a framework."""

    @property
    def _core(self) -> RequestSession: ...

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
        devices = yield from self._devices(self._user)
        if callable(store.user):
            sessions = yield from self._read_all([each for each in devices if not each.acting_as])
            for _, stored in sessions.values():
                store.hide_private(stored)
                self._check_user(store, store.codec.data(stored))
        count = yield from self._update(devices, fields)
        later_devices = yield from self._devices(self._user)
        impersonations = {each.handle for each in devices if each.acting_as}
        for device in later_devices:
            if device.acting_as and device.handle not in impersonations:  # It has just begun.
                yield from self._withdraw(device.handle)
            if self._rules.is_shared:
                changes = {key: None if device.acting_as else fields[key] for key in fields}
                yield from self._update_undo(device.handle, dict.fromkeys(self._remove) | changes)
        yield from self._update_open_sessions(store, fields)
        return count

    def _update_plain_sessions(self) -> Plan[int]:
        """A plain client sends the values as they are, which no session store could decode."""
        devices = yield from self._devices(self._user)
        sessions = yield from self._read_all(devices)
        for _, fields in sessions.values():
            if fields.keys() & _SIGNS_OF_A_STORE:
                raise ValueError("These sessions have the encoding of a session store. Call "
                                 "update_all_devices on that store's own object `cloakroom`")
        return (yield from self._update(devices, self._values))

    def _update_open_sessions(self, store: Store, fields: Fields) -> Plan[None]:
        """Shows the update in the user's sessions that the current request has opened."""
        for session in request_sessions(str(self._user)):
            is_same_store = (session._client.client is self._sender.client
                             and session._client.namespace == store.namespace)
            if not is_same_store:
                continue
            data = session._users_data()
            if data is None:
                continue
            if session._core.acting_as:
                yield from session._core.apply_own_update(data, {}, self._withdrawn_keys(data))
            else:
                yield from session._core.apply_own_update(data, fields, self._remove)

    def _check_keys(self) -> None:
        rules = self._rules
        impersonator_keys = rules.store.impersonator_keys if rules.store else ()
        for key in (*self._values, *self._remove):
            if key in PRIVATE or key in rules.reserved or key in impersonator_keys:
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

    def _update(self, devices: list[Device], fields: Mapping[str, Arg]) -> Plan[int]:
        """With an impersonation among the devices, each gets its own command. An update of all,
        even if it were corrected at once, would grant the keys there for a moment."""
        changes = listed("DEL", self._remove) + paired("FIELDS", fields)
        if not fields or not any(each.acting_as for each in devices):
            return int((yield from self._send("UPDATE", "ALL", *changes)))
        count = 0
        for device in devices:
            if device.acting_as:
                count += yield from self._withdraw(device.handle)
            else:
                count += yield from self._send("UPDATE", "HANDLE", device.handle, *changes)
        return count

    def _withdraw(self, handle: str) -> Plan[int]:
        version, fields = yield from self._read(handle)
        store = self._rules.store
        keys = self._withdrawn_keys(store.codec.data(fields) if store else {})
        if not keys:
            return int(version > 0)
        return int((yield from self._send("UPDATE", "HANDLE", handle, *listed("DEL", keys))))

    def _withdrawn_keys(self, data: Data) -> list[str]:
        """Returns the keys to remove from an impersonation: all but those that hold its user."""
        return [key for key in (*self._values, *self._remove) if not self._holds_user(key, data)]

    def _holds_user(self, key: str, data: Data) -> bool:
        store = self._rules.store
        if store is None:
            return False
        if key == self._rules.login_key:
            return True
        rest = {name: value for name, value in data.items() if name != key}
        try:
            return store.user_of(rest) != store.user_of(data)
        except Exception:  # The function `user` needs the key.
            return True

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

    def _read_all(self, devices: list[Device]) -> Plan[dict[str, tuple[int, Fields]]]:
        found = {}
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
        except NO_PERMISSION as error:
            raise Error("Grant the account +session.read +session.update for update_all_devices: "
                        f"{error}") from error


def _user_change(key: str) -> ValueError:
    return ValueError(f"update_all_devices cannot change the user, whom the key {key!r} names")
