"""The logic shared by all requests of an application: finding a session's user, and sending session
commands."""

import binascii
import itertools
import re
import secrets
import string
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from redis.crc import REDIS_CLUSTER_HASH_SLOTS, key_slot

from ._clock import Age, monotonic
from ._codec import Codec, Data, Fields
from ._redis_py import CLIENT_ERRORS, ERROR_REPLIES, LOST, NO_PERMISSION, TRY_AGAIN
from ._wire import PAUSE, Plan, T, Word

FindUser = str | Callable[[Mapping[str, Any]], object]

_REFUSED_OPTION = re.compile("unknown option '(NOREUSE|FOLLOW|EXCEPTHANDLE|NOSYNC)'")
_ASK_AGAIN_S = 60  # How often to check whether an old server has been upgraded.
_SUFFIXES = {binascii.crc_hqx(bytes(pair), 0) % REDIS_CLUSTER_HASH_SLOTS: bytes(pair).decode()
             for pair in itertools.product(string.ascii_letters.encode(), repeat=2)}


def new_token(beside: str) -> str:
    """Generates a random 35-character token in the same cluster slot as `beside`, which is a user
    id or another token."""
    slot = key_slot(beside.encode("utf-8", "surrogateescape"))
    while True:  # CRC16 is linear, so a table gives the suffix that puts a token in the slot.
        prefix = secrets.token_urlsafe(25)[:33]
        if suffix := _SUFFIXES.get(slot ^ key_slot(prefix.encode() + b"\0\0")):
            return prefix + suffix


def id_in(profile: Mapping[str, object]) -> object:
    """Returns the user id from a profile, such as ID token claims, or None if it is empty."""
    for key in ("id", "sub", "username", "email"):
        if profile.get(key) is not None:
            return profile[key]
    if profile:
        raise TypeError("The option user must find an id, or a dict that has id, sub, username "
                        "or email")
    return None


def may_have_run(error: Exception) -> bool:
    return isinstance(error, LOST) or str(error).startswith(("UNCERTAIN", "NOREPLICAS"))


def send(*command: Word, resend: bool = True) -> Plan[Any]:
    """Sends a command, waiting up to a second if the session is moving to another shard. With
    `resend`, it retries once after a lost reply."""
    give_up, lost = None, None
    while True:
        try:
            return (yield command)
        except LOST as error:
            if lost or not resend:
                raise
            give_up, lost = None, error
        except CLIENT_ERRORS as error:
            # Pass an AUTHAGE error on, even after a lost reply, so that `with_age` can retry
            # without that option.
            if "AUTHAGE" in str(error):
                raise
            again = isinstance(error, TRY_AGAIN) or str(error).startswith("TRYAGAIN")
            give_up = give_up or time.monotonic() + 1
            if not again or time.monotonic() > give_up:
                raise lost or error  # Prefer the connection error: the first attempt may have run.
            yield PAUSE


@dataclass
class Store:
    namespace: str
    user: FindUser
    codec: Codec
    warned: bool = False  # Whether the warning about a preset's shorter lifetime was logged.
    lacks_socket_options_until = lacks_age_until = 0.0

    def on(self, command: str, token: str, *words: Word, resend: bool = True) -> Plan[Any]:
        return send(f"SESSION.{command}", token, *words, "NS", self.namespace, resend=resend)

    def for_socket(self, option: str, command: str, token: str, *words: Word,
                   resend: bool = True) -> Plan[Any]:
        """Sends a socket's command with NOREUSE or FOLLOW, if the server supports them."""
        return self.or_on_older_server(self.on(command, token, *words, option, resend=resend),
                                       self.on(command, token, *words, resend=resend))

    def or_on_older_server(self, plan: Plan[T], fallback: Plan[T]) -> Plan[T]:
        if time.monotonic() >= self.lacks_socket_options_until:
            try:
                return (yield from plan)
            except ERROR_REPLIES as error:
                if not _REFUSED_OPTION.search(str(error)):
                    raise
                self.lacks_socket_options_until = time.monotonic() + _ASK_AGAIN_S
        return (yield from fallback)

    def with_age(self, login: Callable[..., Plan[T]], age: Age) -> Plan[T]:
        """Calls `login` with the AUTHAGE option. For servers older than 0.5.0, falls back to an
        AUTHAT timestamp computed from the server's clock."""
        if monotonic() >= self.lacks_age_until:
            try:
                return (yield from login("AUTHAGE", age))
            except ERROR_REPLIES as error:
                if "AUTHAGE" not in str(error):
                    raise
                self.lacks_age_until = monotonic() + _ASK_AGAIN_S
        # Measure the request's age before sending TIME, so that AUTHAT is never too early.
        elapsed = age.milliseconds()
        try:
            seconds, microseconds = map(int, (yield from send("TIME")))
        except ERROR_REPLIES as error:
            if not isinstance(error, NO_PERMISSION) and "unknown command" not in str(error):
                raise
            return (yield from login())
        return (yield from login("AUTHAT", seconds * 1000 + microseconds // 1000 + 1 - elapsed))

    def user_of(self, data: Mapping[str, Any]) -> str:
        found = data.get(self.user) if isinstance(self.user, str) else self.user(data)
        if isinstance(found, dict):
            found = id_in(found)
        return "" if found is None else str(found)

    def data(self, fields: Fields, user: str) -> Data:
        """Decodes a session's fields, dropping any key that identifies a different user."""
        data = self.codec.data(fields)
        if self.user_of(data) not in ("", user):
            if not isinstance(self.user, str):
                return {}
            del data[self.user]
        return data

    def storable(self, data: Data) -> Data:
        """Returns the part of the session data that is stored."""
        return data
