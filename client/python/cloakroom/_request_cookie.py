"""Follows what becomes of the id in a request's cookie, for rules 19 and 20 of docs/stores.md.

Two requests are *twins* if they send the same login form with the same id. Both derive the same
new id. Only a request that replaces the old id may issue the derived one, so no id is issued twice.
The other request can only join that session.

A login that begins a new session, as after `clear`, has no id to rotate. It rotates a *stand-in*
instead: an empty session whose id is derived from the cookie's. The server then reports the
stand-in as replaced, for as long as the new session lives.
"""

import enum

from ._errors import Exists, Replaced
from ._format import MARKS, is_superseded
from ._replies import named
from ._state import ID_SEPARATOR
from ._store import RECENT_S, Store, send
from ._tokens import SERVER_TOKENS
from ._wire import Plan


class Claim(enum.Enum):
    """What the request has done with the session of the cookie's id."""

    NONE = "none"  # It has not opened that session, or has lost it to another request.
    OPENED = "opened"
    RENEWED = "renewed"
    CLOSED = "closed"  # It has ended that session.


# As with State, globals are faster to look up.
UNCLAIMED, OPENED, RENEWED, CLOSED = Claim.NONE, Claim.OPENED, Claim.RENEWED, Claim.CLOSED


class RequestCookie:
    """The session cookie with which a request has arrived.

    form  the request's method and path, or () if its login can have no twin
    """

    def __init__(self, store: Store, cookie: str, form: tuple[str, ...]) -> None:
        self._store, self._form = store, form
        self.ids = cookie.split(ID_SEPARATOR)[:2]  # Once the request has a claim, there is only one.

    def first_token(self, user: str) -> str | None:
        """Returns the id that twins share, for a request that has a claim."""
        return self._twin_token(self.ids[0], user)

    def token_of_twin(self, user: str) -> Plan[str | None]:
        """Returns the id that an earlier twin would have issued, if there can be one."""
        if not (self._form and self._store.secret()):
            return None
        old = yield from self.replaced_id(RECENT_S)
        return old and self._twin_token(old, user)

    def make_stand_in(self, user: str) -> Plan[str]:
        """Stores the stand-in, and returns its id. Raises NoSession or Exists if another request
        has logged in first."""
        store, token, first = self._store, self._stand_in(self.ids[0]), self.first_token(user)
        if first and (yield from store.peek(first, "NODATA")):
            raise Exists("EXISTS a twin has logged in first")
        yield from store.peek(token, "NODATA")  # A PUT of a replaced id would count as reuse.
        yield from send("SESSION.PUT", store.namespace, token, "", "NX", "IDLE", RECENT_S)
        return token

    def replaced_id(self, within_s: float) -> Plan[str | None]:
        """Returns the cookie's id if it is superseded, or if it or its stand-in was replaced within
        that time, and the session lives on."""
        for old in self.ids:
            try:
                head = yield from self._store.peek(old, *MARKS)
                if head and is_superseded(old, named(head["fields"])):
                    return old
                if not head:
                    yield from self._store.peek(self._stand_in(old), "NODATA")
            except Replaced as replaced:
                if replaced.seconds_ago < within_s:
                    return old
        return None

    def _twin_token(self, old: str, user: str) -> str | None:
        secret = self._store.secret()
        if not (self._form and secret):
            return None
        return self._store.tokens.derived(user, secret, self._store.namespace, old, user,
                                          *self._form)

    def _stand_in(self, old: str) -> str:
        """The id contains the cookie separator, so no cookie can open or end its session."""
        return SERVER_TOKENS.derived(old, self._store.secret() or b"", self._store.namespace, old,
                                     prefix=ID_SEPARATOR)
