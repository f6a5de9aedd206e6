"""Defines the states of a request's session, snapshots of its data, and its internal fields."""

import enum
import hashlib
from dataclasses import dataclass

from ._codec import Fields, Fingerprints
from ._lifetimes import Lifetime

# The field that lists replaced tokens. During a renewal's grace period, concurrent requests can
# still save and log out with the old token, but this field keeps new requests from using it.
REPLACED = "_replaced_tokens"
# A hidden field with the last sent cookie's expiry time, in Unix seconds.
EXPIRES = "_cookie_expires"
MAX_AGE = "_cookie_max_age"  # A hidden field with the `max_age` passed to `login`.
EITHER = "~"  # Separates the old and the new token in the cookie after a lost reply.


class State(enum.Enum):
    """The session's state as known to the request. docs/stores.md defines the states."""

    NEW = "new"  # The session is not stored yet.
    ANONYMOUS = "anonymous"
    LOGGED_IN = "logged_in"
    SUPERSEDED = "superseded"  # Another request has renewed the token.
    ENDED = "ended"  # The session has ended, and another save starts a new one.
    UNKNOWN = "unknown"  # The reply to a login or renewal was lost.


# Before Python 3.12, an enum member takes several times as long to look up as a global.
NEW, ANONYMOUS, LOGGED_IN = State.NEW, State.ANONYMOUS, State.LOGGED_IN
SUPERSEDED, ENDED, UNKNOWN = State.SUPERSEDED, State.ENDED, State.UNKNOWN


@dataclass(slots=True)
class Snapshot:
    """A session's data at one moment. Later changes, also nested ones, do not affect it."""

    fields: Fields
    prints: Fingerprints
    named: str  # The user according to the session data.
    lifetime: Lifetime


def digest(token: str) -> bytes:
    """Hashes a token for the REPLACED field."""
    return hashlib.sha256(token.encode("utf-8", "surrogateescape")).hexdigest()[:12].encode()


def is_superseded(token: str, fields: Fields) -> bool:
    """Whether a renewal has replaced the token with which these fields were read."""
    return digest(token) in fields.get(REPLACED, b"").split()
