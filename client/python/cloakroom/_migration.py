"""The option `take_over`: moves a session of the application's previous store here."""

import contextlib
import pickle
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol

from . import _markers
from ._codec import Data
from ._errors import (Blocked, NoSession, Quota, Revoked, SessionLimit, TooBig, UserMismatch, log,
                      warn)
from ._lifetimes import time_left, timeout
from ._record import Record
from ._state import Snapshot
from ._store import send
from ._wire import Plan, Word, paired

# What decoders and the option `user` raise for bad data. An outage raises none of these.
_BAD_DATA = (ArithmeticError, AttributeError, EOFError, ImportError, LookupError, RecursionError,
             TypeError, ValueError, pickle.PickleError)
_TOKEN_LENGTHS, _USER_BYTES_MAX = range(22, 1025), 1024


class OldSessions(Protocol):
    """The sessions of the application's previous store, by their cookies. These calls block."""

    def read(self, cookie: str) -> Data | None: ...

    def is_marked(self, cookie: str) -> bool: ...

    def mark(self, cookie: str, seconds: int) -> None:
        """Notes that the session has moved, though the previous store keeps it."""

    def may_roll_back(self, cookie: str) -> bool:
        """Whether a transaction could undo `delete`."""

    def delete(self, cookie: str) -> None:
        """Deletes the session. Its mark stays, because an old worker may write it again."""


@dataclass
class Switch:
    old: OldSessions
    at: datetime
    keep: bool


def switch_options(take_over: Mapping[str, Any] | None, since: datetime | None,
                   keep: bool) -> tuple[datetime | None, bool]:
    """`since` and `keep` from the option `take_over`, or else from its two older forms."""
    if take_over is None:
        return since, keep
    if not isinstance(take_over.get("since"), datetime) or take_over.keys() - {"since", "keep"}:
        raise ValueError(f"take_over must have the datetime since, and may have keep: {take_over}")
    return take_over["since"], bool(take_over.get("keep"))


class Migration(Record):
    """A session that can never migrate counts as none, so that its browser starts a new one."""

    def __init__(self, request: Record, switch: Switch, token: str) -> None:
        super().__init__(request.store, request._lifetime_of, request._reads_prolong)
        self.meta, self._switch, self._cookie = request.meta, switch, token

    def run(self, checks: Sequence[Word]) -> Plan[Any]:
        """Replies as GET BRIEF does. Another request may have moved the session."""
        old, token = self._switch.old, self._cookie
        is_marked = old.is_marked(token)
        found = None if is_marked else self._read_old()
        if found and time_left(found.lifetime) > 0 and not (
                yield from _markers.read(self.store.namespace, token)):
            try:
                with contextlib.suppress(NoSession, Revoked):  # it has been logged out
                    yield from self._put(found)
            except (Blocked, Quota, SessionLimit, TooBig, UserMismatch) as refusal:
                warn("An old session cannot migrate", refusal)
        reply = yield from self.store.on("GET", token, "BRIEF", *checks)
        if reply is None and (is_marked or found):
            old.delete(token)
        return reply

    def _read_old(self) -> Snapshot | None:
        """An unreadable session stays in the old store, since the fault may be a setting's."""
        try:
            if (data := self._switch.old.read(self._cookie)) is None:
                return None
            user, lifetime = self.store.user_of(data), self._lifetime_of(data)
            fields = self._valid_until(lifetime, 1) | self.store.codec.portable(data)
            "".join(fields).encode("utf-8", "surrogateescape")  # as sending the names will
            if len(self._cookie) in _TOKEN_LENGTHS and len(user.encode()) <= _USER_BYTES_MAX:
                return Snapshot(fields, {}, user, lifetime)
            fault = "its id must have 22 to 1024 characters, and its user at most 1024 bytes"
        except _BAD_DATA as error:  # whose text may quote the data
            fault = f"reading it raises {type(error).__name__}"
        log().warning("An old session cannot migrate: %s", fault)
        return None

    def _put(self, found: Snapshot) -> Plan[None]:
        switch, token, namespace = self._switch, self._cookie, self.store.namespace
        self.token, self.user, self._saved = token, found.named, found
        since: list[Word] = ["AUTHAT", round(switch.at.timestamp() * 1000)] if self.user else []
        yield from send("SESSION.PUT", namespace, token, self.user, "NX", *since,
                        *self._terms(self.user, found.lifetime), *paired("FIELDS", found.fields))
        keeps = switch.keep
        if keeps or switch.old.may_roll_back(token):
            seconds = 2 * timeout(found.lifetime) + 86400  # old workers can extend their session
            switch.old.mark(token, seconds)
            keeps &= yield from _markers.add(namespace, token, seconds)
        if not keeps:
            switch.old.delete(token)
        yield from self._fit()
