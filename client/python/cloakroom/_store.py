"""What all requests of an application share: how its sessions are encoded, and how their commands
are sent."""

import binascii
import itertools
import logging
import re
import secrets
import string
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol

from redis.crc import REDIS_CLUSTER_HASH_SLOTS, key_slot
from redis.exceptions import RedisError, TryAgainError

from ._redis_py import LOST
from ._wire import PAUSE, Plan, Word, listed, paired

Data = dict[str, Any]
Fields = dict[str, bytes]
FindUser = str | Callable[[Mapping[str, Any]], object]

MARK = "cloakroom.moved."  # begins the plain keys that the switch writes
_INTEGER = re.compile(rb"-?[0-9]+")
_SUFFIXES = {binascii.crc_hqx(bytes(pair), 0) % REDIS_CLUSTER_HASH_SLOTS: bytes(pair).decode()
             for pair in itertools.product(string.ascii_letters.encode(), repeat=2)}


def log() -> logging.Logger:
    """A logger made at import would be disabled by the application's `dictConfig`."""
    return logging.getLogger("cloakroom")


def new_token(beside: str) -> str:
    """35 random characters in the slot of `beside`, a user or a token."""
    slot = key_slot(beside.encode("utf-8", "surrogateescape"))
    while True:  # CRC16 is linear, so the suffix that a prefix needs can be looked up
        prefix = secrets.token_urlsafe(25)[:33]
        if suffix := _SUFFIXES.get(slot ^ key_slot(prefix.encode() + b"\0\0")):
            return prefix + suffix


def may_have_run(error: Exception) -> bool:
    return isinstance(error, LOST) or str(error).startswith(("UNCERTAIN", "NOREPLICAS"))


def send(*command: Word, resend: bool = True) -> Plan[Any]:
    """Waits up to a second for a session that is on its way to another shard. With `resend`, the
    command is sent once more if its reply is lost."""
    give_up, lost = time.monotonic() + 1, None
    while True:
        try:
            return (yield command)
        except LOST as error:
            if lost or not resend:
                raise
            give_up, lost = time.monotonic() + 1, error
        except RedisError as error:
            again = isinstance(error, TryAgainError) or str(error).startswith("TRYAGAIN")
            if not again or time.monotonic() > give_up:
                raise lost or error  # the first attempt may have run
            yield PAUSE


class OldSessions(Protocol):
    """The sessions of the application's previous store, by their cookies. These calls block."""

    def read(self, cookie: str) -> Data | None: ...

    def is_marked(self, cookie: str) -> bool: ...

    def mark(self, cookie: str, seconds: int) -> None:
        """Notes that the session has moved, though the previous store keeps it."""

    def delete(self, cookie: str) -> None:
        """Deletes the session. Its mark stays, because an old worker may write it again."""


@dataclass
class Switch:
    old: OldSessions
    at: datetime
    keep: bool


@dataclass
class Store:
    namespace: str
    user: FindUser
    dumps: Callable[[Any], bytes]
    loads: Callable[[bytes], Any]
    warned: bool = False  # that a preset cuts lifetimes

    def on(self, command: str, token: str, *words: Word, resend: bool = True) -> Plan[Any]:
        return send(f"SESSION.{command}", token, *words, "NS", self.namespace, resend=resend)

    def user_of(self, data: Mapping[str, Any]) -> str:
        found = data.get(self.user) if isinstance(self.user, str) else self.user(data)
        return "" if found is None else str(found)

    # Under any serializer an integer is its digits, to which SESSION.INCR can add.
    def encode(self, value: Any) -> bytes:
        return b"%d" % value if type(value) is int else self.dumps(value)

    def decode(self, field: bytes) -> Any:
        return int(field) if _INTEGER.fullmatch(field) else self.loads(field)

    def fields(self, data: Data) -> Fields:
        return {str(key): self.encode(value) for key, value in data.items()}

    def data(self, fields: Fields, user: str) -> Data:
        """Decodes the session of `user`, without a key that names somebody else. Unreadable fields
        are removed from `fields`, so that no commit deletes them."""
        data = {}
        for key, field in list(fields.items()):
            try:
                data[key] = self.decode(field)
            except Exception:  # each serializer has errors of its own
                log().warning("The session field %r cannot be read, and is left out", key)
                del fields[key]
        if self.user_of(data) not in ("", user):
            if not isinstance(self.user, str):
                return {}
            del data[self.user]
        return data

    def portable(self, data: Data) -> Fields:
        """Encodes what it can. Other stores pickle, and so take more types."""
        fields = {}
        for key, value in data.items():
            try:
                fields[str(key)] = self.encode(value)
            except (TypeError, ValueError):
                log().warning("The session key %r cannot be serialized, and is left out", key)
        return fields

    def changes(self, old: Fields, new: Fields) -> list[Word]:
        # A pickle can change by being loaded and dumped again.
        changed = {key: field for key, field in new.items() if key not in old
                   or (field != old[key] and field != self.encode(self.decode(old[key])))}
        return listed("DEL", old.keys() - new.keys()) + paired("FIELDS", changed)
