"""The private fields of a stored session. The Node and Go packages share them, and client/FORMAT.md
describes them."""

import hashlib
import json
from collections.abc import Mapping

from ._codec import Data, Fields
from ._replies import VALID_UNTIL

# The field that lists replaced tokens. During a renewal's grace period, concurrent requests can
# still save and log out with the old token, but this field keeps new requests from using it.
REPLACED = "_replaced_tokens"
EXPIRES = "_cookie_expires"  # The last sent cookie's expiry time, in Unix seconds.
MAX_AGE = "_cookie_max_age"  # The `max_age` passed to `login`.
# Node's fields: the current token's tag, what renewals have overwritten, and the cookie's lifetime.
NEWEST, UNDO, LIFETIME = ".newest", "__proto__", ".lifetime"
PRIVATE = frozenset({REPLACED, EXPIRES, MAX_AGE, VALID_UNTIL, NEWEST, UNDO, LIFETIME, ".text"})
RENEWAL_FIELDS = "FIELDS", 2, REPLACED, NEWEST  # Makes SESSION.GET read what `is_superseded` needs.
TWO_WEEKS = 14 * 86400  # The default lifetime of a cookie and its session.


def digest(token: str) -> bytes:
    """Hashes a token for the REPLACED field."""
    return hashlib.sha256(token.encode("utf-8", "surrogateescape")).hexdigest()[:12].encode()


def tag(token: str) -> bytes:
    """Returns the NEWEST field of a session whose current token this is."""
    return json.dumps(token[3:7]).encode()


def is_superseded(token: str, fields: Fields) -> bool:
    """Whether a renewal has replaced the token with which these fields were read."""
    if REPLACED in fields and digest(token) in fields[REPLACED].split():
        return True
    return NEWEST in fields and fields[NEWEST] != tag(token)


def converted_lifetime(field: bytes) -> Data:
    """Converts the LIFETIME field to MAX_AGE and EXPIRES."""
    try:
        lifetime = json.loads(field)
        sent_at = int(lifetime["sentAt"]) // 1000
        max_age = int(lifetime.get("maxAge") or 0)
    except (ValueError, LookupError, TypeError):
        return {}
    if not max_age:
        return {EXPIRES: sent_at + TWO_WEEKS}
    return {EXPIRES: sent_at + max_age, MAX_AGE: max_age}


def undo_with(field: bytes, changes: Mapping[str, bytes | None]) -> bytes | None:
    """Applies an update of all devices to the UNDO field, so that superseded tokens see it in Node.
    Returns None if that changes nothing."""
    renewals = json.loads(field)
    for renewal in renewals:
        for pair in renewal["fields"]:
            if pair[0] in changes:
                value = changes[pair[0]]
                pair[1] = None if value is None else value.decode("utf-8", "replace")
    return None if renewals == json.loads(field) else json.dumps(renewals).encode()
