"""Sets and removes keys in all of a user's sessions, in the encoding of their store."""

import contextlib
import contextvars
import re
import weakref
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from . import _clock
from ._codec import Data, Fields
from ._core import RequestSession
from ._errors import Error, VersionConflict
from ._format import EXPIRES, MAX_AGE, PRIVATE, REPLACED, UNDO, undo_with
from ._redis_py import CLIENT_ERRORS, NO_PERMISSION
from ._replies import VALID_UNTIL, Device, named
from ._store import Store, is_profile_of, send
from ._wire import Plan, Sender, Arg, listed, paired

_SIGNS_OF_A_STORE = {EXPIRES, MAX_AGE, REPLACED, VALID_UNTIL, "_auth_user_id", "_user_id"}
_OLD_SERVER = re.compile("unknown command|command doesn't exist|needs version")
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
    return [session for ref in _sessions.get()
            if (session := ref()) is not None and user in (None, session._core.user)]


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
        self._sender, self._devices, self._rules, self._user = sender, devices, rules, user
        self._values = {str(key): value for key, value in values.items()}
        self._remove = [str(key) for key in remove]

    def run(self) -> Plan[int]:
        store = self._rules.store
        self._check_keys()
        if store is None:
            for _, fields in (yield from self._read_all()).values():
                if fields.keys() & _SIGNS_OF_A_STORE:
                    raise ValueError("These sessions have the encoding of a session store. Call "
                                     "update_all_devices on that store's own object `cloakroom`")
            return (yield from self._update(self._values))
        fields = {key: store.codec.encode(value) for key, value in self._values.items()}
        if callable(store.user):
            for _, stored in (yield from self._read_all()).values():
                store.hide_private(stored)
                self._check_user(store, store.codec.data(stored))
        if not self._rules.reads_prolong():
            yield from self._end_expired(store)
        count = yield from self._update(fields)
        if self._rules.is_shared:
            for device in (yield from self._devices(self._user)):
                yield from self._update_undo(device.handle, dict.fromkeys(self._remove) | fields)
        for own in request_sessions(str(self._user)):
            if (own._client.client is self._sender.client and own._client.namespace == store.namespace
                    and (data := own._users_data()) is not None):
                yield from own._core.adopt(data, fields, self._remove)
        return count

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
            if UNDO not in stored or not (undo := undo_with(stored[UNDO], changes)):
                return
            with contextlib.suppress(VersionConflict):
                yield from self._send("UPDATE", "HANDLE", handle, "IFVER", version,
                                      *paired("FIELDS", {UNDO: undo}))
                return

    def _end_expired(self, store: Store) -> Plan[None]:
        """Ends the sessions whose stored expiry time has passed. SESSION.UPDATE changes their
        version, after which releases 0.3.0 and 0.4.0 would ignore that time and accept them."""
        now, expired = _clock.now(), []
        for handle, (version, stored) in (yield from self._read_all()).items():
            end, noted_at = _valid_until(store, stored)
            if noted_at == version and end <= now:
                expired.append(handle)
        if expired:
            yield from send("SESSION.REVOKE", self._sender.namespace, self._user,
                            *listed("HANDLE", expired))

    def _read_all(self) -> Plan[dict[str, tuple[int, Fields]]]:
        found = {}
        for device in (yield from self._devices(self._user)):
            if (session := (yield from self._read(device.handle)))[0]:
                found[device.handle] = session
        return found

    def _read(self, handle: str) -> Plan[tuple[int, Fields]]:
        """Returns a session's version and fields. The version is 0 if it has ended."""
        found = named((yield from self._send("READ", handle)) or ())
        return found.get("version", 0), named(found.get("fields", ()))

    def _send(self, command: str, *args: Arg) -> Plan[Any]:
        try:
            return (yield from send(f"SESSION.{command}", self._sender.namespace, self._user, *args,
                                    resend=False))
        except CLIENT_ERRORS as error:
            if isinstance(error, NO_PERMISSION):
                advice = "Grant the account +session.read +session.update"
            elif _OLD_SERVER.search(str(error)):
                # Every Cloakroom version has SESSION.LIST, so this fails only on plain Redis.
                yield from send("SESSION.LIST", self._sender.namespace, self._user, "COUNT", 1)
                advice = "Upgrade all nodes to Cloakroom 0.5.0 or later"
            else:
                raise
            raise Error(f"{advice} for update_all_devices: {error}") from error


def _valid_until(store: Store, fields: Fields) -> Any:
    return store.codec.decode(fields[VALID_UNTIL]) if VALID_UNTIL in fields else (0, None)


def _user_change(key: str) -> ValueError:
    return ValueError(f"update_all_devices cannot change the user, whom the key {key!r} names")
