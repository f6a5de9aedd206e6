"""Tells a save from other writes, in a session whose field VALID_UNTIL is outdated.

If only writes extend a session, that field has the expiry time and the session's version at that
write. A save that has left the field alone has extended the session, and SESSION.UPDATE has not.
"""

from ._errors import NoSession
from ._replies import VALID_UNTIL, named, text
from ._wire import Command, Plan, send

# Added to the idle timeout by each save that updates VALID_UNTIL. Such a save also writes the
# version as a float, which tells readers that the timeout includes this second.
EXTRA_IDLE_S = 1


def was_saved_without_expiry(get: Command, namespace: str, expiry_field: bytes,
                             timeout_s: int) -> Plan[bool]:
    """Whether the session was saved after VALID_UNTIL was set to `expiry_field`.

    A worker does not update that field if it is configured to extend sessions on every read. Such a
    worker sets the idle timeout to exactly the session's lifetime, without EXTRA_IDLE_S, so the
    timeout shows who saved last. Returns False if the absolute timeout or a policy's preset caps
    the timeout and hides that difference.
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
