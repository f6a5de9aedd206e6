"""Keeps a login that copies a session's data from undoing concurrent changes of that session."""

import contextlib
import functools
from dataclasses import dataclass
from typing import NamedTuple

from ._codec import Fields
from ._errors import Replaced
from ._format import is_superseded
from ._replies import named, text
from ._store import Command, Store
from ._wire import Plan


class Latest(NamedTuple):
    """A session as it is stored, some time after a request has read it."""

    version: int
    fields: Fields
    # The keys that `update_all_devices` has changed in that time, or None if the server cannot say.
    updated: frozenset[str] | None


def read_latest(store: Store, get: Command, user: str, seen: int) -> Plan[Latest | None]:
    """Returns None if the session has ended, has another token, or no longer belongs to `user`."""
    with contextlib.suppress(Replaced):
        found = yield from store.keeping_updates(seen, get)
        if found and text(found["user"]) == user:
            updated = frozenset(map(text, found["updated"])) if "updated" in found else None
            return Latest(found["version"], named(found["fields"]), updated)
    return None


@dataclass
class PreviousSession:
    """A session as a request knew it when it left that session. `seen` and `kept` are as in
    Record."""

    token: str
    user: str
    handle: str
    fields: Fields
    seen_version: int
    updated_keys: frozenset[str]
    final: Latest | None = None  # The session just before this request ended it.

    def latest(self, store: Store) -> Plan[Latest | None]:
        if self.final:
            return self.final
        get = functools.partial(store.peek, self.token)
        return (yield from read_latest(store, get, self.user, self.seen_version))

    def updated(self, latest: Latest) -> frozenset[str]:
        return self.updated_keys.union(latest.updated or ())

    def outdated(self, copy: Fields, latest: Latest) -> set[str]:
        """Returns the keys in which the copy must follow `latest`. A superseded token gets only the
        updates, because a renewal may have stored a privilege such as a second factor."""
        keys = set(self.updated(latest))
        if latest.updated is None or not is_superseded(self.token, latest.fields):
            keys.update(key for key, field in self.fields.items() if copy.get(key) == field)
        return {key for key in keys if copy.get(key) != latest.fields.get(key)}
