"""Finds the concurrent changes of a session whose data a login copies into a new one.

A request reads Ana's session. Another request then changes a key, or `update_all_devices` takes a
role away. If the first request now logs Ana in under a new session, the copy has the old values,
and would undo those changes.
"""

import functools
from dataclasses import dataclass
from typing import NamedTuple

from ._codec import Fields
from ._errors import Replaced
from ._format import is_superseded
from ._replies import named, text
from ._store import Store
from ._wire import Command, Plan


class Latest(NamedTuple):
    """A session as it is stored, some time after a request has read it."""

    version: int
    fields: Fields
    # The keys that `update_all_devices` has changed in that time, or None if the server cannot say.
    updated_keys: frozenset[str] | None


def read_latest(store: Store, get: Command, user: str, seen_version: int) -> Plan[Latest | None]:
    """Returns None if the session has ended, has another token, or no longer belongs to `user`."""
    try:
        found = yield from store.keeping_updates(seen_version, get)
    except Replaced:
        return None
    if not found or text(found["user"]) != user:
        return None
    updated_keys = frozenset(map(text, found["updated"])) if "updated" in found else None
    return Latest(found["version"], named(found["fields"]), updated_keys)


@dataclass
class PreviousSession:
    """A session as a request knew it when it left that session. Record explains the members."""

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

    def all_updated_keys(self, latest: Latest) -> frozenset[str]:
        return self.updated_keys.union(latest.updated_keys or ())

    def outdated_keys(self, copy: Fields, latest: Latest) -> set[str]:
        """Returns the keys in which the copy must follow `latest`: those of updates of all devices,
        and those that this request has not changed itself."""
        keys = set(self.all_updated_keys(latest))
        # A renewal may have stored a privilege such as a second factor. By the rule "a renewal
        # hides new data", a superseded token gets only the updates, if the server names them.
        gets_only_updates = (latest.updated_keys is not None
                             and is_superseded(self.token, latest.fields))
        if not gets_only_updates:
            keys.update(key for key, field in self.fields.items() if copy.get(key) == field)
        return {key for key in keys if copy.get(key) != latest.fields.get(key)}
