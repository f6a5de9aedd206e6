"""Lets a WebSocket or a stream use its session. A socket keeps the token of its handshake, which
the browser may have replaced since. So its commands must not count as reuse of that token."""

from typing import Any

from ._errors import NoSession, Replaced
from ._replies import Stored, named, stored, text
from ._store import Store
from ._wire import Arg, Plan, send

_COOKIE_IN_TRANSIT_S = 30


class SocketAccess:
    acting_as = ""  # Whom the session's user impersonated when the socket last read the session.

    def __init__(self, store: Store, token: str | None = None) -> None:
        self._store = store
        self.token = token  # The socket's token, set once it has opened the session.
        # The session's user and handle, which let the socket log out after its token is replaced.
        self.user = ""
        self.handle = ""
        # Whether the data holds a login although the server considers the session anonymous.
        self.has_login_in_data = False
        self.is_replaced = False  # Whether the last read found the token replaced.
        self.awaits_cookie = False  # Whether the handshake was sent before a new cookie arrived.

    @property
    def is_out_of_reach(self) -> bool:
        """Whether the session is still live, but this socket has no way to log it out."""
        return self.is_replaced and not self.user

    def on(self, command: str, token: str, *args: Arg, resend: bool = True) -> Plan[Any]:
        """Sends a session command with FOLLOW, so that a replaced token still works. ROTATE is sent
        without FOLLOW, because a stream may rotate its token before sending its headers."""
        if command == "ROTATE":
            return self._store.on(command, token, *args, resend=resend)
        return self._store.on(command, token, *args, "FOLLOW", resend=resend)

    def read(self, token: str, *args: Arg) -> Plan[Stored | None]:
        """Reads the session without extending it. Only a token that has opened the session before
        may follow a renewal."""
        option = "FOLLOW" if token == self.token else "NOREUSE"
        self.is_replaced = False
        try:
            reply = yield from self._store.on("GET", token, "NOTOUCH", *args, option)
        except Replaced as replaced:
            self.is_replaced = True
            self.awaits_cookie = replaced.seconds_ago < _COOKIE_IN_TRANSIT_S
            return None
        if reply is None:
            return None
        found = named(reply)
        self._remember_device(found)
        return stored(found)

    def describe(self, token: str) -> Plan[dict[str, Any]]:
        """Returns the session's metadata, which is empty if it has ended. May raise Replaced."""
        reply = yield from self.on("GET", token, "NODATA", "NOTOUCH", "MARK")
        self.token = token
        if reply is None:
            return {}
        found = named(reply)
        self._remember_device(found)
        return found

    def destroy(self, token: str) -> Plan[int]:
        """Ends the session, by its handle if need be. Returns how many the token has ended."""
        count: int = yield from self.on("DESTROY", token)
        if not count:
            yield from self.revoke()
        self.has_login_in_data = False
        return count

    def revoke(self) -> Plan[None]:
        """Ends the session by its handle, which requires the user id. Raises NoSession if the user
        is unknown but the session may still exist."""
        if self.user:
            yield from send("SESSION.REVOKE", self._store.namespace, self.user,
                            "HANDLE", 1, self.handle)
            return
        may_live_on = yield from self.may_live_on()
        if may_live_on:
            raise NoSession("NOSESSION the socket's id no longer reaches the session")

    def may_live_on(self) -> Plan[bool]:
        """Whether the session may still exist, in which case a failed write has lost data."""
        if self.has_login_in_data or self.is_replaced:
            return True
        is_logged_in = yield from self.is_logged_in()
        if is_logged_in:
            return True
        if self.token:
            try:
                yield from self.on("GET", self.token, "NODATA", "NOTOUCH")
            except Replaced:
                self.is_replaced = True
        return self.is_replaced

    def is_logged_in(self) -> Plan[bool]:
        """Whether the user is still logged in, even if the token no longer opens the session."""
        if not self.token or not self.user:
            return False
        marks = yield from send("SESSION.CHECK", self._store.namespace,
                                "USERS", 1, self.user, self.handle)
        return bool(marks[0])

    def _remember_device(self, found: dict[str, Any]) -> None:
        self.user = text(found["user"])
        self.handle = text(found["handle"])
