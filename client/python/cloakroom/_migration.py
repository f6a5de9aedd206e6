"""Implements `take_over`, which migrates sessions from the application's previous store."""

import contextlib
import pickle
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol

from . import _clock, _markers
from ._codec import Data
from ._errors import (Blocked, NoSession, Quota, Revoked, SessionLimit, TooBig, UserMismatch, log,
                      warn)
from ._lifetimes import time_left, timeout
from ._record import Record
from ._replies import ACTING_AS, USER_LABEL, Stored, named, stored
from ._state import Snapshot
from ._wire import Arg, Plan, option, paired, send

# The exceptions that decoders and the option `user` raise for bad data, but never for an outage.
_BAD_DATA = (ArithmeticError, AttributeError, EOFError, ImportError, LookupError, RecursionError,
             TypeError, ValueError, pickle.PickleError)
_TOKEN_LENGTHS, _USER_BYTES_MAX = range(22, 1025), 1024


class OldSessions(Protocol):
    """A blocking interface to the application's previous session store, keyed by cookie."""

    def read(self, cookie: str) -> Data | None: ...

    def is_marked(self, cookie: str) -> bool: ...

    def mark(self, cookie: str, seconds: int) -> None:
        """Records that a session has migrated, although the previous store keeps it."""

    def may_roll_back(self, cookie: str) -> bool:
        """Whether a database rollback could restore the old session after it is deleted."""

    def delete(self, cookie: str) -> None:
        """Deletes the old session, but keeps its marker: an old worker may write it again."""


@dataclass
class TakeOver:
    """The option `take_over`, with access to the previous store."""

    old: OldSessions
    since: datetime  # When the application has switched stores.
    keep: bool  # Whether old workers still need the old sessions.


def check_not_removed(name: str, successor: str) -> None:
    """Raises TypeError for an option that is now a key of `successor`, the option `take_over`.
    Ignoring it would log out the users who have not migrated."""
    if key := {"switched_at": "since", "keep_old": "keep"}.get(str(name).lower()):
        raise TypeError(f'the option {name} is removed: use the key "{key}" of {successor}')


def take_over_options(take_over: Mapping[str, Any] | None) -> tuple[datetime | None, bool]:
    """Returns `since` and `keep` from the option `take_over`."""
    if take_over is None:
        return None, False
    if (not isinstance(take_over, Mapping) or not isinstance(take_over.get("since"), datetime)
            or take_over.keys() - {"since", "keep"}):
        raise ValueError(f"take_over must have the datetime since, and may have keep: {take_over}")
    # A revocation before that time would miss the sessions that have not migrated.
    if take_over["since"].timestamp() > _clock.real_time():
        raise ValueError(f"take_over's since must not be in the future: {take_over['since']}")
    return take_over["since"], bool(take_over.get("keep"))


class Migration(Record):
    """Migrates one session from the previous store. If that is permanently impossible, the browser
    gets a new session."""

    def __init__(self, request: Record, take_over: TakeOver, token: str) -> None:
        super().__init__(request.store, request._lifetime_of, request._reads_prolong)
        self._request = request
        self._take_over = take_over
        self._cookie = token
        self._login_meta: dict[str, str] = {}

    def run(self, checks: Sequence[Arg]) -> Plan[Stored | None]:
        """Migrates the session, unless another request has, and returns it."""
        old = self._take_over.old
        is_marked = old.is_marked(self._cookie)
        found = None if is_marked else self._read_old()
        if found and time_left(found.lifetime) > 0:
            yield from self._migrate_once(found)
        reply = yield from self.store.on("GET", self._cookie, *checks)
        if reply is not None:
            return stored(named(reply))
        if is_marked or found:
            old.delete(self._cookie)
        return None

    def _migrate_once(self, found: Snapshot) -> Plan[None]:
        """A session that was migrated and then logged out must not return. Its marker prevents
        that, and so does the server while it remembers the logout."""
        marker = yield from _markers.read(self.store.namespace, self._cookie)
        if marker:
            return
        try:
            with contextlib.suppress(NoSession):
                yield from self._put(found)
        except (Blocked, Quota, Revoked, SessionLimit, TooBig, UserMismatch) as refusal:
            warn("An old session cannot migrate", refusal)

    def _read_old(self) -> Snapshot | None:
        """Reads the old session. An unreadable one is kept, since a setting may be at fault."""
        try:
            data = self._take_over.old.read(self._cookie)
            if data is None:
                return None
            user = self._owner_of(data)
            lifetime = self._lifetime_of(data)
            fields = self._expiry_field(lifetime, 1) | self.store.codec.portable(data)
            # Fail early on field names that cannot be encoded.
            "".join(fields).encode("utf-8", "surrogateescape")
            if len(self._cookie) in _TOKEN_LENGTHS and len(user.encode()) <= _USER_BYTES_MAX:
                return Snapshot(fields, {}, user, lifetime)
            fault = "its id must have 22 to 1024 characters, and its user at most 1024 bytes"
        except _BAD_DATA as error:  # Log only the error's type: its text may quote session data.
            fault = f"reading it raises {type(error).__name__}"
        log().warning("An old session cannot migrate: %s", fault)
        return None

    def _owner_of(self, data: Data) -> str:
        """Returns whose device the session will be, and prepares the meta of that login."""
        store = self.store
        user = store.user_of(data)
        # A plugin knows a user by the framework's id, which a function `user` may have translated.
        own_key = [store.impersonator] if store.impersonator else []
        keys = store.impersonator_keys if isinstance(store.user, str) else own_key
        employee = store.impersonator_of(data, keys)
        if user and employee not in ("", user):
            self._login_meta = {ACTING_AS: user}
            return employee
        if user and (label := store.label(data)):
            self._login_meta = {USER_LABEL: label}
        return user

    def _put(self, found: Snapshot) -> Plan[None]:
        self.token = self._cookie
        self.user = found.user_in_data
        self._saved = found
        self.meta = self._request.meta_for_migration(self._cookie)
        # Date the login at the switch, so that any revocation since then refuses it.
        since_ms = round(self._take_over.since.timestamp() * 1000) if self.user else None
        yield from send("SESSION.PUT", self.store.namespace, self.token, self.user, "NX",
                        *option("AUTHAT", since_ms),
                        *self._timeouts_and_meta(self.user, found.lifetime, self._login_meta),
                        *paired("FIELDS", found.fields))
        yield from self._mark_or_delete_old(found)
        yield from self._fit_lifetime()

    def _mark_or_delete_old(self, found: Snapshot) -> Plan[None]:
        old = self._take_over.old
        if self._take_over.keep or old.may_roll_back(self._cookie):
            # Add a margin, because old workers can keep extending the old session.
            seconds = 2 * timeout(found.lifetime) + 86400
            old.mark(self._cookie, seconds)
            is_marked = yield from _markers.add(self.store.namespace, self._cookie, seconds)
            if self._take_over.keep and is_marked:
                return
        old.delete(self._cookie)
