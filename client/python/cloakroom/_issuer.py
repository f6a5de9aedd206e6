"""Issues and destroys the tokens of a request's session, and decides which one the cookie gets.

The rule "a lost reply logs nobody out" takes four steps:

1. `_issue` records the new id as unconfirmed, and sends the login or renewal. The request has
   chosen that id itself, so `send` can repeat the command, and it still takes effect only once.
2. If the second reply is lost too, the request fails, and its state stays UNKNOWN.
3. `new_cookie` then has both ids, and each adapter sends it with the error page.
4. The browser's next request tries both in `open`, and `settle_cookie` keeps the valid one.
"""

import contextlib
import functools
import secrets
from collections.abc import Iterable, Mapping
from typing import Any

from . import _clock, _login_marker
from ._activity import PASSIVE
from ._bearer import NO_ID, FindHeader
from ._codec import Data, Fields
from ._context import Context
from ._device_state import DeviceState
from ._errors import CookieNotSendable, Replaced, invariant, is_disk_full
from ._format import NEWEST, RENEWAL_FIELDS, is_superseded, tag
from ._migration import TakeOver
from ._record import Record
from ._redis_py import CLIENT_ERRORS
from ._replies import named, text
from ._request_cookie import CookieUse, RequestCookie
from ._state import ANONYMOUS, ENDED, ID_SEPARATOR, LOGGED_IN, SUPERSEDED, UNKNOWN, Snapshot, ids_in
from ._store import RECENT_S
from ._wire import Arg, Command, Plan, may_have_run


class Issuer(Record, DeviceState):
    """The part of a request's session that issues and destroys tokens."""

    context: Context
    # The framework sets these two before `open`, if this is the session of a request's cookie. The
    # cookie is None again after a login. RequestCookie explains `form`.
    request_cookie: str | None = None
    form: tuple[str, ...] = ()
    form_token: str = ""  # During a login, a random value that only this browser's form has.
    find_header: FindHeader | None = None  # The framework sets it if it has the request's headers.
    is_known_late = False  # The last result of `cookie_was_replaced`.
    is_skipped = False  # Whether the option `skip` excludes this request.
    has_ended = False  # Whether this request has ended the browser's session.
    has_two_ids = False  # Whether the cookie has two ids, because an earlier reply was lost.
    _cookie_use = CookieUse.NONE
    _has_read_cookie_session = False  # Unlike `_cookie_use`, this is never reset.
    # The cookie id, if it has opened an anonymous session and may still need a login marker.
    _anonymous_cookie_id: str | None = None
    _browsers_token: str | None = None  # The token that the response need not send again.
    _take_over: TakeOver | None = None
    _servers_secrets: Mapping[str, bytes | None] = {}  # What `_fetch_secrets` has got, by token.

    def __getstate__(self) -> dict[str, Any]:
        """Copies and pickles of a session contain neither the request's headers nor secrets."""
        return vars(self) | {"find_header": None, "_servers_secrets": {}}

    def require_store(self) -> None:
        if self.is_skipped:
            raise RuntimeError("The option skip leaves this request without a session")

    def require_cookie(self) -> None:
        self.require_store()
        if not self.can_send_cookie:
            raise CookieNotSendable("A new session, a login or a renewal needs a new cookie, which "
                                    "cannot be sent on a WebSocket or after the response's headers")

    # The response's cookie.

    @property
    def new_cookie(self) -> str | None:
        """The value to set as the session cookie, or None to leave the cookie as it is."""
        if self.state is SUPERSEDED:
            return None  # The rule "a late response keeps the newer cookie".
        value = self._possible_ids() if self.state is UNKNOWN else self.token
        return None if value == self._browsers_token else value

    @property
    def new_bearer(self) -> str | None:
        """What a bearer request gets in place of a cookie, if anything."""
        if self.bearer is None:
            return None
        if self.bearer and self.should_delete_cookie:
            return NO_ID
        return None if self.new_cookie == self.bearer else self.new_cookie

    @property
    def should_delete_cookie(self) -> bool:
        """Whether this request has ended the browser's session itself, and has started no other.
        If another request has ended it, the browser may already have a newer cookie."""
        return self.has_ended and self.state is ENDED

    def _possible_ids(self) -> str | None:
        """The old id is valid if the command has not run, and the unconfirmed id if it has. Their
        order does not matter, and differs between the packages: each reader tries both."""
        invariant(self._unconfirmed_id is not None, "An unknown outcome has an unconfirmed id")
        if not self.token:
            return self._unconfirmed_id
        return f"{self.token}{ID_SEPARATOR}{self._unconfirmed_id}"

    def settle_cookie(self) -> Plan[None]:
        """Makes the response replace a cookie that has two ids by the valid one. If another request
        has replaced that id meanwhile, the browser may have a newer cookie, which must stay."""
        may_send_cookie = self.can_send_cookie and self.activity is not PASSIVE
        if not self.token or self.token != self._browsers_token or not may_send_cookie:
            return
        with contextlib.suppress(Replaced, *CLIENT_ERRORS):
            found = yield from self._peek_if_current(self.token, self.user)
            if found:
                self._browsers_token = None

    def _peek_if_current(self, token: str, user: str, *checks: Arg) -> Plan[dict[str, Any] | None]:
        """Reads a session if it belongs to `user` and `token` is not superseded."""
        found = yield from self.store.peek(token, *RENEWAL_FIELDS, *checks)
        if not found or text(found["user"]) != user:
            return None
        return None if is_superseded(token, named(found["fields"])) else found

    # The request's cookie.

    def cookie_was_replaced(self) -> Plan[bool]:
        """Whether another request has replaced the cookie id during this request, or just before
        it. A new session would then overwrite the browser's newer cookie."""
        cookie = self._followed_cookie()
        has_replaced_it_itself = self._cookie_use in (CookieUse.RENEWED, CookieUse.ENDED)
        if not cookie or not self.can_send_cookie or has_replaced_it_itself:
            self.is_known_late = False
        elif not self.is_known_late:
            replaced_id = yield from cookie.replaced_id(RECENT_S + self.context.elapsed_s())
            self.is_known_late = bool(replaced_id)
        return self.is_known_late

    def _is_page_after_anonymous_login(self) -> Plan[bool]:
        """Whether this late request may start a session after all, as _login_marker.py explains. A
        request that has read the session before the login cannot be the page that follows it."""
        cookie = self._followed_cookie()
        if not cookie or self._has_read_cookie_session or not self._is_page():
            return False
        for cookie_id in cookie.ids:
            is_marked = yield from _login_marker.exists(self.store, cookie_id)
            if is_marked:
                return True
        return False

    def _is_page(self) -> bool:
        if not self.find_header or self.socket_access or self.bearer is not None:
            return False
        return not _login_marker.is_background_request(self.find_header)

    def ignore_request_cookie(self) -> None:
        """A late request may not set a cookie, unless it logs in. Call this for a login that does
        not go through `login`, so that the request may set one."""
        self.request_cookie = None
        self.is_known_late = False

    def _followed_cookie(self) -> RequestCookie | None:
        if not self.request_cookie:
            return None
        return RequestCookie(self.store, self.request_cookie, self.form, self._secret_of)

    # Issuing tokens.

    def _fetch_secrets(self, user: str, old_tokens: Iterable[str]) -> Plan[None]:
        """Lets the next token of `user` derive from one of these, if the application has no secret.
        A random token that the application has already read must stay."""
        if self.store.secret() or user in self._reserved_tokens:
            return
        for token in old_tokens:
            if token not in self._servers_secrets:
                secret = yield from self.store.servers_secret(token)
                self._servers_secrets = {**self._servers_secrets, token: secret}

    def _secret_of(self, token: str) -> str | bytes | None:
        return self.store.secret() or self._servers_secrets.get(token)

    def next_token(self, user: str) -> str:
        """Returns the token to issue to `user` at the next login, or at the first commit. That is
        the derived id if the login will replace the cookie id, and otherwise a random token."""
        cookie = self._followed_cookie()
        if user and cookie and self._cookie_use is not CookieUse.NONE:
            derived_id = cookie.derived_id(user)
            if derived_id:
                return derived_id
        return self.random_token(user)

    def _ids_of_form(self, user: str) -> list[str]:
        """Returns the ids that a login without a session derives from `form_token`, for the last
        period and the current one. The period keeps an id that has ended from being reissued."""
        secret = self.store.secret()
        has_id = self.token or user in self._reserved_tokens
        if has_id or not (self.form and self.form_token and secret):
            return []
        period = int(_clock.now() // RECENT_S)
        parts = self.store.namespace, "form", self.form_token, user, *self.form
        return [self.store.tokens.derived(user, secret, str(each), *parts)
                for each in (period - 1, period)]

    def random_token(self, user: str) -> str:
        """Returns the same token until one is issued, because the application may have read it."""
        if user not in self._reserved_tokens:
            slot_of = user or self.token or secrets.token_hex(4)
            token = self.store.tokens.random(slot_of)
            self._reserved_tokens = {**self._reserved_tokens, user: token}
        return self._reserved_tokens[user]

    def _issue(self, token: str | None, user: str, command: Plan[Any]) -> Plan[Any]:
        """Runs a command that stores `token`, which is None if the server chooses it. If the
        command fails but may have run, the state stays UNKNOWN."""
        invariant(token is not None or not user, "A login chooses its token, so it can be resent")
        self.require_cookie()
        earlier_state = self.state
        earlier_unconfirmed_id = self._unconfirmed_id
        if token:  # Record this before sending, in case the task is cancelled while it waits.
            self.state = UNKNOWN
            self._unconfirmed_id = token
        try:
            reply = yield from command
        except Exception as error:
            if not may_have_run(error):
                self.state = earlier_state
                self._unconfirmed_id = earlier_unconfirmed_id
            raise
        finally:
            # The state is still UNKNOWN if the login has succeeded, or may have. Its token must not
            # go into the guest cookie, which only works for anonymous sessions.
            if user and self.state is UNKNOWN:
                self._was_guest |= self.is_guest
                self._end_guest()
        self.state = LOGGED_IN if user else ANONYMOUS
        self._unconfirmed_id = None
        self._reserved_tokens = {}
        return reply

    def _rotate_command(self, token: str, new: Snapshot, private: Fields, *args: Arg,
                        also_remove: Iterable[str] = ()) -> Command:
        """Prepares the SESSION.ROTATE that saves the session under `token`."""
        rotate = self._repeatable_rotation(token, new, private, *args, also_remove=also_remove)
        return functools.partial(self.store.rotate_once, rotate)

    def _repeatable_rotation(self, token: str, new: Snapshot, private: Fields, *args: Arg,
                             also_remove: Iterable[str]) -> Command:
        """Like `_rotate_command`, but succeeds if another request has issued `token` first."""
        if self._has_newest_field:
            private = private | {NEWEST: tag(token)}
        changes = self._changes(new, private, also_remove)
        return functools.partial(self._send_write, "ROTATE", "TO", token, *args, *changes)

    def _rotate(self, token: str, user: str, new: Snapshot, rotation: Plan[Any]) -> Plan[Data]:
        """Runs a command from `_rotate_command`, continues under `token`, and returns the reply."""
        assert self.token is not None
        old_token = self.token
        reply = yield from self._issue(token, user, rotation)
        issued = named(reply)
        self.handle = text(issued["handle"])
        if self._cookie_use is CookieUse.OPENED:
            self._cookie_use = CookieUse.RENEWED
        yield from self._record_write(token, user, new, issued["version"])
        self._delete_from_old_store(old_token)
        return issued

    # Destroying tokens.

    def destroy(self, cookie: str) -> Plan[None]:
        """Ends the session that the given cookie value refers to."""
        for token in ids_in(cookie):
            is_own = token in (self.token, self._stale_token)
            self._delete_from_old_store(token)
            if not is_own:
                count = yield from self.store.on("DESTROY", token)
            elif self.socket_access:
                count = yield from self.socket_access.destroy(token)
            else:
                count = yield from self._destroy_own(token)
            if count:
                self._record_destroyed(token, is_own)

    def _destroy_own(self, token: str) -> Plan[int]:
        """Another request may have replaced this request's token a moment ago. The session must
        still end, by the rule "a logout ends all ids", and that is no reuse."""
        return self.store.on("DESTROY", token, "FOLLOW")

    def _record_destroyed(self, token: str, is_own: bool) -> None:
        cookie = self._followed_cookie()
        if cookie and token in cookie.ids:
            self.has_ended = True
            self._cookie_use = CookieUse.ENDED
        elif is_own:
            self.has_ended = True
            if self._cookie_use is CookieUse.RENEWED:  # The token is the cookie id's successor.
                self._cookie_use = CookieUse.ENDED

    def _delete_from_old_store(self, token: str) -> None:
        """Keeps `take_over` from migrating the token's session again."""
        if not self._take_over:
            return
        try:
            self._take_over.old.delete(token)
        except Exception as error:  # django-redis wraps the client's error in one of its own.
            # A full disk refuses this even if there is no such key, which must not stop a logout.
            is_refused = is_disk_full(error.__cause__ or error)
            if not is_refused or self._take_over.old.read(token) is not None:
                raise
