"""Marks old sessions and cookies as migrated, so that they cannot return after a logout. A marker
is an anonymous session, which outlasts FLUSHDB and the eviction of keys. Callers also write a plain
key, which outlasts the eviction of sessions."""

import hashlib
from collections.abc import Collection

from ._errors import NoSession, Quota, TooBig, warn
from ._lifetimes import LONGEST_S, limits
from ._replies import named
from ._state import ID_SEPARATOR
from ._wire import Plan, paired, send

MARKER_PREFIX = "cloakroom.moved."  # The prefix of the markers' plain keys.


def _id(namespace: str, cookie: str) -> str:
    """Returns a marker's id. It contains the cookie separator, so no cookie can open or end it."""
    name = f"{namespace} {cookie}".encode("utf-8", "surrogateescape")
    return MARKER_PREFIX + ID_SEPARATOR + hashlib.sha256(name).hexdigest()


def read(namespace: str, cookie: str) -> Plan[set[str]]:
    reply = yield from send("SESSION.GET", _id(namespace, cookie), "BRIEF", "NS", namespace)
    return set(named(reply[2:] if reply else ()))


def add(namespace: str, cookie: str, seconds: int, members: Collection[str] = ("1",)) -> Plan[bool]:
    """Stores a migration marker, and returns whether the server accepted it."""
    id = _id(namespace, cookie)
    fields = paired("FIELDS", dict.fromkeys(members, 1))
    try:
        is_created = yield from send("SESSION.PUT", namespace, id, "", "NX",
                                     *limits(seconds, LONGEST_S), *fields)
        if not is_created:
            yield from send("SESSION.SET", id, *fields, "NS", namespace)
    except (NoSession, Quota, TooBig) as error:
        warn("Cannot store the marker of a migrated session", error)
        return False
    return True
