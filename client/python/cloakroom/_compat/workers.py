"""Keeps sessions expiring correctly while workers of 0.2.0 to 0.4.0 share them.

If only writes extend a session, its field VALID_UNTIL has the expiry time and the session's version
at that write. Release 0.2.0 saves without updating the field. Releases 0.3.0 and 0.4.0 write the
version as an integer, and ignore the field once the session has another version.
"""

import functools
from collections.abc import Mapping

from .. import _clock
from .._codec import Codec, Fields
from .._errors import NoSession
from .._history import with_reason
from .._replies import VALID_UNTIL, named, text
from .._send import Command, send
from .._wire import Plan, listed

# Added to the idle timeout by each save that updates VALID_UNTIL. Such a save also writes the
# version as a float, which tells readers that the timeout includes this second.
EXTRA_IDLE_S = 1


def was_saved_without_expiry(get: Command, namespace: str, expiry_field: bytes,
                             timeout_s: int) -> Plan[bool]:
    """Whether the session was saved after VALID_UNTIL was set to `expiry_field`.

    A worker does not update that field if it runs 0.2.0, or is configured to extend sessions on
    every read. Such a worker sets the idle timeout to exactly the session's lifetime, without
    EXTRA_IDLE_S, so the timeout shows who saved last. Returns False if the absolute timeout or a
    policy's preset caps the timeout and hides that difference.
    """
    try:
        reply = yield from get("NOTOUCH", "FIELDS", 1, VALID_UNTIL)
    except NoSession:
        return False
    if not reply:
        return False
    found = named(reply)
    if named(found["fields"]).get(VALID_UNTIL) != expiry_field:
        return True  # A concurrent request has saved the session.
    has_exact_timeout = found["deadline"] == found["seen"] + timeout_s * 1000
    if not has_exact_timeout or found["deadline"] >= found["abs"]:
        return False
    policy = named((yield from send("SESSION.POLICY", namespace)))
    return text(policy["preset"]) == "none" or timeout_s < int(policy["idle"])


def revoke_expired(namespace: str, user: str | int, codec: Codec,
                   read_all: Plan[Mapping[str, tuple[int, Fields]]]) -> Plan[None]:
    """Ends the user's sessions whose stored expiry time has passed. SESSION.UPDATE changes their
    version, after which releases 0.3.0 and 0.4.0 would ignore that time and accept them.

    read_all  returns the version and the fields of each session, by its handle
    """
    now = _clock.now()
    sessions = yield from read_all
    expired = []
    for handle, (version, fields) in sessions.items():
        if VALID_UNTIL not in fields:
            continue
        end, written_version = codec.decode(fields[VALID_UNTIL])
        if written_version == version and end <= now:
            expired.append(handle)
    if expired:
        revoke = functools.partial(send, "SESSION.REVOKE", namespace, user,
                                   *listed("HANDLE", expired))
        yield from with_reason(revoke, "session expired")
