"""What a request knows of its session: its state, its stored data, and the hidden fields."""

import enum
import hashlib
from dataclasses import dataclass

from ._codec import Fields, Fingerprints
from ._lifetimes import Lifetime

# A renewal of a user's token has a grace, in which requests that are under way can still save and
# log out. It notes the old token in this field, and so no further request gets in with it.
REPLACED = "_replaced_tokens"
EXPIRES = "_cookie_expires"  # in unix seconds, as last sent; the application does not see it
MAX_AGE = "_cookie_max_age"  # a field of sessions whose login has chosen the cookie's lifetime
EITHER = "~"  # joins the old and the new token in the cookie, in the state UNKNOWN


class State(enum.Enum):
    """The states of docs/stores.md, as far as the request has learned of them."""

    NEW = "new"  # not stored yet
    ANONYMOUS = "anonymous"
    LOGGED_IN = "logged_in"
    SUPERSEDED = "superseded"  # another request has renewed the token
    ENDED = "ended"  # a further save starts a new session
    UNKNOWN = "unknown"  # the reply to a login or renewal was lost


# Before Python 3.12, a member takes several times as long to look up as a global.
NEW, ANONYMOUS, LOGGED_IN = State.NEW, State.ANONYMOUS, State.LOGGED_IN
SUPERSEDED, ENDED, UNKNOWN = State.SUPERSEDED, State.ENDED, State.UNKNOWN


@dataclass(slots=True)
class Snapshot:
    """A session's data at one moment. Later changes, also nested ones, do not affect it."""

    fields: Fields
    prints: Fingerprints
    named: str  # the user that the data name
    lifetime: Lifetime


def digest(token: str) -> bytes:
    """A token as the field REPLACED has it."""
    return hashlib.sha256(token.encode("utf-8", "surrogateescape")).hexdigest()[:12].encode()
