"""What the stores of Django and Flask share: the session of one request, and its devices."""

import hashlib
import logging
import math
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol

from redis.exceptions import ResponseError, TryAgainError

from ._calls import Cloakroom
from ._errors import NoSession, Revoked, SessionLimit, VersionConflict
from ._replies import Device, Ended, named, text
from ._wire import Word, listed, option, paired

Data = dict[str, Any]
FindUser = str | Callable[[Mapping[str, Any]], object]
Lifetime = int | datetime  # seconds without use, or a fixed end

log = logging.getLogger("cloakroom")
INTEGER = re.compile(rb"-?[0-9]+")
LONGEST_S = 315_360_000  # the server takes no longer lifetime
SLACK_S = 120  # by which deadlines may differ because of clocks and the policy's quantum
# A renewal of a user's token has a grace, in which requests that are under way can still save and
# log out. It notes the old token in this field, and so no further request gets in with it.
REPLACED = "_replaced_tokens"
GRACE_MS = 60_000


def device_meta(environ: Mapping[str, Any]) -> dict[str, str]:
    return {"agent": environ.get("HTTP_USER_AGENT", "")[:512],
            "ip": environ.get("REMOTE_ADDR") or ""}


def _digest(token: str) -> bytes:
    return hashlib.sha256(token.encode("utf-8", "surrogateescape")).hexdigest()[:12].encode()


def _seconds(lifetime: Lifetime) -> int:
    left = lifetime.timestamp() - time.time() if isinstance(lifetime, datetime) else lifetime
    return min(math.ceil(left), LONGEST_S)


def _was_replaced(token: str, fields: dict[str, bytes]) -> bool:
    return REPLACED in fields and _digest(token) in fields[REPLACED].split()


class OldKeys(Protocol):
    """The sessions of a plain-key library, by their cookies."""

    def read(self, cookie: str) -> Data | None: ...

    def is_marked(self, cookie: str) -> bool: ...

    def mark(self, cookie: str, seconds: int) -> None:
        """Notes that the session has moved, though its key stays."""

    def delete(self, cookie: str) -> None:
        """Deletes the key. Its mark stays, because an old worker may write the key again."""


@dataclass
class Switch:
    keys: OldKeys
    at: datetime
    keep: bool


@dataclass
class Store:
    """How an application keeps its sessions."""

    room: Cloakroom
    user: FindUser
    dumps: Callable[[Any], bytes]
    loads: Callable[[bytes], Any]
    lifetime: Callable[[Data], Lifetime]
    switch: Switch | None
    warned: bool = False

    def user_of(self, data: Data) -> str:
        found = data.get(self.user) if isinstance(self.user, str) else self.user(data)
        return "" if found is None else str(found)

    # Under any serializer an integer is its digits, to which SESSION.INCR can add.
    def encode(self, value: Any) -> bytes:
        return b"%d" % value if type(value) is int else self.dumps(value)

    def decode(self, field: bytes) -> Any:
        return int(field) if INTEGER.fullmatch(field) else self.loads(field)

    def send(self, *command: Word) -> Any:
        """Waits up to a second for a session that is on its way to another shard."""
        give_up = time.monotonic() + 1
        while True:
            try:
                return self.room.send(*command)
            except ResponseError as error:
                again = isinstance(error, TryAgainError) or str(error).startswith("TRYAGAIN")
                if not again or time.monotonic() > give_up:
                    raise
            time.sleep(0.02)

    def on(self, command: str, token: str, *words: Word) -> Any:
        return self.send(f"SESSION.{command}", token, *words, "NS", self.room.namespace)

    def exists(self, token: str) -> bool:
        reply = self.on("GET", token, "NOTOUCH", "FIELDS", 1, REPLACED)
        return reply is not None and not _was_replaced(token, named(named(reply)["fields"]))

    def forget_old(self, token: str) -> None:
        if self.switch:
            self.switch.keys.delete(token)

    def destroy(self, token: str) -> None:
        self.forget_old(token)
        self.on("DESTROY", token)


class Stored:
    """What the server had of a session when this request last read or wrote it."""

    def __init__(self, store: Store, meta: Mapping[str, str]) -> None:
        self.store = store
        self.meta = meta
        self.token: str | None = None
        self.user = ""
        self.auth_at: int | None = None  # when the password of a login was read
        self.renew = False  # whether the next save replaces the token
        self.overtaken = False  # whether another request has, so that this cookie is stale
        self._stale: str | None = None  # the cookie's token, if it was replaced before the load
        self._minted = False  # whether this request has got the token from the server
        self._version = 0
        self._fields: dict[str, bytes] = {}
        self._replaced = b""
        self._named = ""  # the user as the application has seen it
        self._lifetime: Lifetime = 0

    def load(self, token: str) -> Data:
        reply = self.store.on("GET", token, "BRIEF")
        if reply is None and self.store.switch:
            reply = self._take_over(token, self.store.switch)
        self.token, self.user, self._fields = None, "", {}
        if reply is not None and not _was_replaced(token, fields := named(reply[2:])):
            self.token, self.user, self._version = token, text(reply[0]), reply[1]
            self._replaced, self._fields = fields.pop(REPLACED, b""), fields
        elif reply is not None:
            self._stale = token
        data = self.data()
        self._named, self._lifetime = self.store.user_of(data), self.store.lifetime(data)
        return data

    def data(self) -> Data:
        """The stored keys, without a user that is not the server's."""
        data = {}
        for key, field in list(self._fields.items()):
            try:
                data[key] = self.store.decode(field)
            except Exception:  # each serializer has errors of its own
                log.warning("The session field %r cannot be read, and is left out", key)
                del self._fields[key]
        if self.store.user_of(data) not in ("", self.user):
            if not isinstance(self.store.user, str):
                return {}
            del data[self.store.user]
        return data

    def save(self, data: Data, confirm: bool, login: bool) -> None:
        """Sends what has changed. Raises NoSession if the session or its login has ended meanwhile.
        With `confirm` it finds that out even if nothing has changed. `login` tells that a password
        has been checked, which the data do not show if the user stays the same."""
        store, token = self.store, self.token
        user, lifetime = store.user_of(data), store.lifetime(data)
        fields = {str(key): store.encode(value) for key, value in data.items()}
        login = bool(user) and (login or user != self._named)
        logout = bool(self._named) and not user
        retimed, idle = lifetime != self._lifetime, option("IDLE", max(_seconds(lifetime), 1))
        made = None
        if token is None or (login and self.user not in ("", user)) or (logout and self.renew):
            made = self._create(user, lifetime, fields)
        elif login:
            try:
                made = self._write("ROTATE", token, "USER", user, *self._terms(user, lifetime),
                                   *self._changes(fields))
            except NoSession:  # the password was right all the same
                made = self._create(user, lifetime, fields)
        elif logout:
            store.forget_old(token)
            self._version = self._write("SET", token, "LOGOUT", *idle, "ABS", LONGEST_S,
                                        *self._changes(fields))
        elif self.renew and not self.user:
            made = self._write("ROTATE", token, "GRACE", 0, *idle, *self._changes(fields))
        elif self.renew and not self._is_overtaken(token):
            replaced = b" ".join([*self._replaced.split()[-7:], _digest(token)])
            made = self._write("ROTATE", token, "GRACE", GRACE_MS, *idle,
                               *self._changes(fields | {REPLACED: replaced}))
            self._replaced = replaced
        elif changes := self._changes(fields):
            expected, self._version = self._version + 1, self._write("SET", token, *idle, *changes)
            if self.user and self._version != expected:
                self._is_overtaken(token)
        elif confirm and not self._minted:
            self._is_overtaken(token)
        if made is not None:
            made = named(made)
            self.token, self._version, self._minted = text(made["token"]), made["version"], True
            self.overtaken = False
        if login or logout or token is None:
            self.user = user
        self._fields, self._named, self._lifetime, self.renew = fields, user, lifetime, False
        assert self.token is not None
        if token is not None and token != self.token:
            store.forget_old(token)
        if _seconds(lifetime) <= 0:
            store.destroy(self.token)
        elif login or token is None:
            self._fit(self.token, lifetime, made)
        elif retimed or logout:
            self._fit(self.token, lifetime)

    def end_stale(self) -> None:
        """A token in its grace gets nobody in, but a logout with it must end the session."""
        if self._stale is not None:
            self.store.destroy(self._stale)
            self._stale = None

    def increment(self, key: str, by: int) -> int:
        assert self.token is not None
        value: int = self.store.on("INCR", self.token, key, by)
        self._fields[key] = self.store.encode(value)
        return value

    def _read(self, token: str, *words: Word) -> Data:
        if (reply := self.store.on("GET", token, *words)) is None:
            raise NoSession("NOSESSION the session has ended meanwhile")
        return named(reply)

    def _is_overtaken(self, token: str) -> bool:
        fields = self._read(token, "FIELDS", 1, REPLACED)["fields"]
        self.overtaken = _was_replaced(token, named(fields))
        return self.overtaken

    def _changes(self, fields: dict[str, bytes]) -> list[Word]:
        def differs(field: bytes, old: bytes | None) -> bool:
            # A pickle can change by being loaded and dumped again.
            return old is None or (
                field != old and field != self.store.encode(self.store.decode(old)))
        changed = {key: new for key, new in fields.items() if differs(new, self._fields.get(key))}
        return listed("DEL", self._fields.keys() - fields.keys()) + paired("FIELDS", changed)

    def _terms(self, user: str, lifetime: Lifetime) -> list[Word]:
        """Lifetimes and meta at the beginning. Only a login has the policy's absolute end."""
        idle = max(_seconds(lifetime), 1)
        end = idle if isinstance(lifetime, datetime) else None if user else LONGEST_S
        return ["IDLE", idle, *option("ABS", end), *paired("META", self.meta),
                *option("AUTHAT", self.auth_at if user else None)]

    def _create(self, user: str, lifetime: Lifetime, fields: dict[str, bytes]) -> Any:
        """Makes a session in place of the present one. That stays only if a login is refused."""
        namespace = self.store.room.namespace
        words = self._terms(user, lifetime) + paired("FIELDS", fields)
        made = self.store.send("SESSION.CREATE", namespace, user, *words) if user else None
        if self.token is not None:
            self.store.destroy(self.token)
        return made or self.store.send("SESSION.ANON", namespace, *words)

    def _write(self, command: str, token: str, *words: Word) -> Any:
        """After a LOGOUT, the server takes only writes that prove to have read it."""
        try:
            try:
                return self.store.on(command, token, *words)
            except VersionConflict:
                if self.user:
                    raise
                return self.store.on(command, token, "IFVER", self._version, *words)
        except VersionConflict:
            raise NoSession("NOSESSION the user has logged out meanwhile") from None

    def _fit(self, token: str, lifetime: Lifetime, made: Data | None = None) -> None:
        """Moves the absolute end to a fixed lifetime's, or far enough for the cookie. `made` is
        the reply that has just begun the lifetime."""
        fixed = isinstance(lifetime, datetime)
        end = lifetime.timestamp() if isinstance(lifetime, datetime) else time.time() + lifetime
        end = min(end, time.time() + LONGEST_S - SLACK_S)
        known = made or self._read(token, "NODATA")
        if (made is None) if fixed else known["abs"] / 1000 < end:
            begin = time.time() if made else max(known["created"], known["auth_at"]) / 1000
            seconds = min(max(math.ceil(end - begin), 1), LONGEST_S)
            self._version = self._write("SET", token, "ABS", seconds)
            known = self._read(token, "NODATA")
        if known["deadline"] / 1000 < end - SLACK_S and not self.store.warned:
            self.store.warned = True
            log.warning("The preset of the namespace %r ends sessions before their cookie of %d s",
                        self.store.room.namespace, _seconds(lifetime))

    def _take_over(self, token: str, switch: Switch) -> Any:
        """Moves a plain key here. Reads the session again in any case, since another request may
        have moved it."""
        store, old = self.store, switch.keys
        marked = old.is_marked(token)
        data = None if marked else old.read(token)
        if data is not None and _seconds(lifetime := store.lifetime(data)) > 0:
            user, fields = store.user_of(data), {}
            for key, value in data.items():
                try:
                    fields[str(key)] = store.encode(value)
                except (TypeError, ValueError):  # the old libraries pickle, and so take more types
                    log.warning("The session key %r cannot be serialized, and is left out", key)
            try:
                store.send("SESSION.PUT", store.room.namespace, token, user, "NX",
                           *option("AUTHAT", round(switch.at.timestamp() * 1000) if user else None),
                           *self._terms(user, lifetime), *paired("FIELDS", fields))
                if switch.keep:
                    # The old workers can prolong the key, so the mark must outlast it.
                    old.mark(token, 2 * _seconds(lifetime) + 86400)
                else:
                    old.delete(token)
                self._fit(token, lifetime)
            except (NoSession, Revoked, SessionLimit):
                pass
        reply = store.on("GET", token, "BRIEF")
        if reply is None and (marked or data is not None):
            old.delete(token)
        return reply


class Devices:
    """The calls for a page of devices, as methods of a request's session. A visitor has none."""

    _cookie: str | None  # as the request has brought it

    def _loaded(self) -> Stored:
        raise NotImplementedError

    def _drop(self) -> None:
        """Empties the request's session, which has ended."""
        raise NotImplementedError

    def devices(self) -> list[Device]:
        """The sessions of the user; this one is `current`."""
        own = self._loaded()
        return own.store.room.devices(own.user, own.token) if own.user else []

    def end_device(self, handle: str) -> bool:
        """Logs out one device. False if the user has none with that handle."""
        own = self._loaded()
        if not own.user or not own.token or not own.store.room.end_device(own.user, handle):
            return False
        if not own.store.exists(own.token):
            self._drop()
        return True

    def end_other_devices(self) -> int:
        """Logs out all devices but this one, and returns how many."""
        own = self._loaded()
        return own.store.room.end_all_devices(own.user, own.token) if own.user else 0

    def end_all_devices(self) -> int:
        """Logs out everywhere, also here, and returns on how many devices."""
        own = self._loaded()
        if not own.user:
            return 0
        count = own.store.room.end_all_devices(own.user)
        self._drop()
        return count

    def ended_devices(self) -> list[Ended]:
        """The user's sessions that have ended, the newest first."""
        own = self._loaded()
        return own.store.room.ended_devices(own.user) if own.user else []

    def why_ended(self) -> Ended | None:
        """Why the login of the request's cookie has ended."""
        return self._loaded().store.room.why_ended(self._cookie) if self._cookie else None
