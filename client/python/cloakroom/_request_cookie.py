"""Follows what becomes of the cookie id, the id with which a request has arrived.

This upholds two rules:

- "A form can be sent twice". After a double click, two requests send the same login form with the
  same cookie id. Both compute the same *derived id*. Only the request that replaces the cookie id
  may issue the derived id, so it is never issued twice. The other request can only join.
- "A replaced id starts no session". A late request can ask whether its cookie id was replaced.
  _login_marker.py has the exception.

A login that begins a new session, as after `clear`, cannot rotate the cookie id. It rotates a
*placeholder* instead: an empty session whose id is computed from the cookie id. The server then
reports the placeholder as replaced, for as long as the new session lives.
"""

import enum
from collections.abc import Callable

from ._errors import Exists, Replaced
from ._format import RENEWAL_FIELDS, is_superseded
from ._replies import named
from ._state import ID_SEPARATOR, ids_in
from ._store import RECENT_S, Store
from ._tokens import SERVER_TOKENS
from ._wire import Plan, send


class CookieUse(enum.Enum):
    """What this request has done with the session of its cookie id."""

    NONE = "none"  # It has not opened that session, or has lost it to another request.
    OPENED = "opened"
    RENEWED = "renewed"
    ENDED = "ended"


class RequestCookie:
    """The session cookie with which a request has arrived.

    form       the request's method and path, or () if its login can have no duplicate
    secret_of  returns the secret for the ids that derive from a cookie id, if there is one
    """

    def __init__(self, store: Store, cookie: str, form: tuple[str, ...],
                 secret_of: Callable[[str], str | bytes | None]) -> None:
        self._store = store
        self._form = form
        self._secret_of = secret_of
        self.ids = ids_in(cookie)  # Once the request has opened one of two ids, only that is left.

    def derived_id(self, user: str) -> str | None:
        """Returns the id to issue when this request replaces its cookie id with a login. None if
        there is no form or no secret."""
        return self._derive(self.ids[0], user)

    def id_issued_by_duplicate(self, user: str) -> Plan[str | None]:
        """Returns the id that a duplicate login has issued, if that is what has just replaced the
        cookie id. The caller must check that the id has a session."""
        if not self._form or not any(map(self._secret_of, self.ids)):
            return None
        replaced_id = yield from self.replaced_id(RECENT_S)
        if not replaced_id:
            return None
        return self._derive(replaced_id, user)

    def create_placeholder(self, user: str) -> Plan[str]:
        """Stores the placeholder, and returns its id. Raises NoSession or Exists if another request
        has logged in first."""
        store = self._store
        placeholder = self._placeholder_id(self.ids[0])
        derived_id = self.derived_id(user)
        if derived_id:
            duplicate = yield from store.peek(derived_id, "NODATA")
            if duplicate:
                raise Exists("EXISTS a duplicate login has finished first")
        # If another login has already rotated the placeholder, this read raises Replaced. A PUT of
        # the replaced id would count as reuse instead.
        yield from store.peek(placeholder, "NODATA")
        yield from send("SESSION.PUT", store.namespace, placeholder, "", "NX", "IDLE", RECENT_S)
        return placeholder

    def replaced_id(self, within_s: float) -> Plan[str | None]:
        """Returns the cookie id if it is superseded, or if it or its placeholder was replaced
        within that time, and the session lives on."""
        for cookie_id in self.ids:
            try:
                found = yield from self._store.peek(cookie_id, *RENEWAL_FIELDS)
                if not found:
                    # This read raises Replaced if a login has rotated the placeholder.
                    yield from self._store.peek(self._placeholder_id(cookie_id), "NODATA")
                elif is_superseded(cookie_id, named(found["fields"])):
                    return cookie_id
            except Replaced as replaced:
                if replaced.seconds_ago < within_s:
                    return cookie_id
        return None

    def _derive(self, cookie_id: str, user: str) -> str | None:
        store = self._store
        secret = self._secret_of(cookie_id)
        if not self._form or not secret:
            return None
        return store.tokens.derived(user, secret, store.namespace, cookie_id, user, *self._form)

    def _placeholder_id(self, cookie_id: str) -> str:
        """The id contains the cookie's separator, so no cookie can open or end its session."""
        secret = self._store.secret() or b""
        return SERVER_TOKENS.derived(cookie_id, secret, self._store.namespace, cookie_id,
                                     prefix=ID_SEPARATOR)
