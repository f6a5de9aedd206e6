"""The one exception to the rule "a replaced id starts no session".

A visitor double-clicks a login form. The first request logs in, but the browser discards its reply.
The second finds no session, fails its CSRF check, and leads to a new form. That form needs a
session for its token, and its request still has the replaced id.

So a visitor's login leaves a *login marker*: a tombstone whose id is computed from the cookie id. A
page with that cookie id may then start a session. A tombstone is in no count of sessions, and no
cookie can open it. The session packages of all languages use the same marker.
"""

import contextlib
import hashlib

from ._bearer import FindHeader
from ._errors import NoSession
from ._store import RECENT_S, Store
from ._wire import Plan, send, send_both

_PURPOSE_HEADERS = "sec-purpose", "purpose", "x-sec-purpose"
_PAGE_DESTINATIONS = "document", "frame", "iframe"


def is_background_request(header: FindHeader) -> bool:
    """Whether the user will evidently not see the reply as a page. Turbo and Inertia fetch their
    pages with scripts, so a request for HTML is a page whatever has sent it."""
    if any("prefetch" in (header(name) or "") for name in _PURPOSE_HEADERS):
        return True
    accept = header("accept") or ""
    if "html" in accept:
        return False
    destination = header("sec-fetch-dest")
    if destination and destination not in _PAGE_DESTINATIONS:
        return True
    return header("x-requested-with") == "XMLHttpRequest" or accept not in ("", "*/*")


def _id(namespace: str, cookie_id: str) -> str:
    """The hash tag keeps the marker in the visitor's shard, because any other may be down."""
    name = f"{namespace}\0{cookie_id}".encode("utf-8", "surrogateescape")
    return f"~login:{hashlib.sha256(name).hexdigest()}{{{cookie_id}}}"


def add(store: Store, cookie_id: str) -> Plan[None]:
    """Ignores every error, because the login is already stored."""
    marker = _id(store.namespace, cookie_id)
    with contextlib.suppress(Exception):
        yield from send_both(("SESSION.PUT", store.namespace, marker, "", "NX", "IDLE", RECENT_S),
                             ("SESSION.DESTROY", marker, "NS", store.namespace))


def exists(store: Store, cookie_id: str) -> Plan[bool]:
    """A marker that cannot be read counts as missing, so the rule applies without its exception."""
    try:  # This PUT creates nothing, and only a tombstone makes it fail with NOSESSION.
        yield from send("SESSION.PUT", store.namespace, _id(store.namespace, cookie_id), "", "XX")
    except Exception as error:
        return isinstance(error, NoSession)
    return False
