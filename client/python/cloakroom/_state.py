"""Defines the states of a request's session, and snapshots of its data."""

import enum
from dataclasses import dataclass

from ._codec import Fields, Fingerprints
from ._lifetimes import Lifetime

ID_SEPARATOR = "~"  # Separates the old and the unconfirmed id in the cookie after a lost reply.


class State(enum.Enum):
    """The session's state as known to the request: see docs/frameworks/store-rules.md."""

    NEW = "new"  # The session is not stored yet.
    ANONYMOUS = "anonymous"
    LOGGED_IN = "logged_in"
    # Another request has renewed the token, which the server still accepts for a grace period.
    # After that, or if there is none, the token is *replaced*, and reads raise Replaced.
    SUPERSEDED = "superseded"
    ENDED = "ended"  # The session has ended, and another save starts a new one.
    UNKNOWN = "unknown"  # The reply to a login or renewal was lost.


# Before Python 3.12, an enum member takes several times as long to look up as a global.
NEW, ANONYMOUS, LOGGED_IN = State.NEW, State.ANONYMOUS, State.LOGGED_IN
SUPERSEDED, ENDED, UNKNOWN = State.SUPERSEDED, State.ENDED, State.UNKNOWN


@dataclass(slots=True)
class Snapshot:
    """A session's data at one moment. Later changes, also nested ones, do not affect it."""

    fields: Fields
    fingerprints: Fingerprints
    user_in_data: str  # The user that the data names, whom the server may not have logged in yet.
    lifetime: Lifetime


def ids_in(cookie: str) -> list[str]:
    """Returns the cookie's id, or both of its ids after a lost reply."""
    return cookie.split(ID_SEPARATOR)[:2]
