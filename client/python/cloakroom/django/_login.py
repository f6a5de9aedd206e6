"""Stores what `auth.login` does to a session, which takes two steps:

1. Django calls `cycle_key`, or `flush` if another user was logged in.
2. Django puts the user into the data and sends its signal. That reaches `_login`, which logs in.

The login replaces a visitor's key anyway, so `cycle_key` leaves that to it. No browser would
receive a key in between, but the server would remember it for as long as the session lasts.

An impersonation begins and ends with `auth.login` too. There `flush` keeps the stored session, and
`_login` switches its user. If a plugin may still set its key, that waits for the next save.
"""

import copy
import functools

from django.contrib import auth
from django.contrib.sessions.backends.base import SessionBase
from django.contrib.sessions.exceptions import SessionInterrupted

from .. import _clock
from .._codec import Data
from .._core import RequestSession
from .._errors import Blocked, CookieNotSendable, Revoked, SessionLimit, UserMismatch
from .._history import REPLACED_BY_LOGIN
from ._callers import is_called_by_hijack
from ._data import native
from ._old import EXPIRY, storable

ENDED_MESSAGE = "The session has ended during the request."
REFUSALS = SessionLimit, Blocked, Revoked, CookieNotSendable, UserMismatch


class Logins(SessionBase):  # type: ignore[misc]
    """The part of SessionStore that serves `auth.login`."""

    _core: RequestSession
    _session_key: str | None
    _session_cache: Data
    _data_after_undo: Data | None
    _is_flush_pending = False  # Whether `flush` has left the stored session to `_login`.
    # The data before the login, while `cycle_key` has left the new key to `_login`.
    _visitors_data: Data | None = None
    _logged_in_at = 0.0  # When `_login` has stored a visitor's login, until the next save.

    def _login(self) -> None:
        """Saves a login, or defers it."""
        core = self._opened()
        core.is_login_deferred = False
        if self._is_switch():
            return self._switch()
        # The view gets the session that Django's flush would leave.
        if self._is_flush_pending:
            self._session.pop(EXPIRY, None)
        core.store.copy_impersonator({}, self._session)
        if core.store.user_of(self._session) != core.user and core.defer_login(self._session):
            core.has_assigned_impersonator = True  # If the key comes back, even with its old value.
        else:
            self._log_in_user()

    def _store_deferred_login(self) -> None:
        core = self._core
        if not core.is_login_deferred:
            return
        is_switch = core.names_switch(self._session, is_login=True)
        core.is_login_deferred = False
        if not is_switch:
            return self._log_in_user()
        if EXPIRY in (stored := native(core.stored())):
            self._session.setdefault(EXPIRY, stored[EXPIRY])
        self._switch()

    def _log_in_user(self) -> None:
        """As in Django, a user who logs in again keeps the session key."""
        core = self._core
        if self._is_flush_pending:
            self._complete_flush()
        user = core.store.user_of(self._session)
        if not user:
            self._complete_cycle()
        elif not core.user:
            self._log_in_visitor(user)
        elif user == core.user and not core.acting_as:
            self._write_django_session(core.log_in_keeping_token, revert=True)
        else:
            self._write_django_session(functools.partial(core.login, user), revert=True)

    def _log_in_visitor(self, user: str) -> None:
        """A refused login keeps what the request has changed before it. As after `cycle_key`, the
        old key does not see those changes."""
        core = self._core
        data = self._visitors_data
        try:
            self._write_django_session(functools.partial(core.login, user), revert=True)
        except REFUSALS:
            if data is not None and not core.user and core.has_changed(data):
                self._session_cache = native(data)
                self._replace_key(core.renew)
            raise
        self._logged_in_at = _clock.now()

    def _defer_cycle(self) -> None:
        self._visitors_data = copy.deepcopy(storable(self._session))
        self._core.includes_renewal = True
        self.modified = True

    def _complete_cycle(self) -> None:
        """Replaces the key if no login has followed `_defer_cycle`. The option USER may find no
        user in the data, or a test may have muted the signal."""
        if self._visitors_data is not None:
            self._replace_key(self._core.renew)

    def _take_fresh_login(self) -> bool:
        """Whether a login has stored the session within the last second, which is the precision of
        a cookie's lifetime. The save that follows it then has nothing to extend."""
        is_fresh = 0 <= _clock.now() - self._logged_in_at < 1
        self._logged_in_at = 0.0
        return is_fresh

    def _may_switch(self) -> bool:
        """Whether the login that is about to flush the session can turn out to be a switch."""
        core = self._opened()
        has_key = core.store.impersonator in self._session
        return core.may_defer_login or bool(
            core.user and (has_key or core.returning_user or is_called_by_hijack()))

    def _flush_for_switch(self) -> None:
        """Empties the data, apart from the impersonator and his lifetime."""
        kept = {key: self[key] for key in (self._core.store.impersonator, EXPIRY) if key in self}
        self.clear()
        self.update(kept)
        self._is_flush_pending = True

    def _complete_flush(self) -> None:
        """The login is no switch, so the previous session ends, and none of its data stay."""
        login = dict(self._session)
        self._end(REPLACED_BY_LOGIN)
        self.update(login)

    def _is_switch(self) -> bool:
        """Whether the login in the data begins or ends an impersonation. An employee's login ends
        one unless it has checked his password, because Django's flush would remove the key."""
        core = self._opened()
        data = self._session
        user = core.store.user_of(data)
        if not user:
            return False
        if is_called_by_hijack() or core.names_switch(data, is_login=True):
            return True
        checked = getattr(core.context, "valid_passwords", ())
        return user == core.returning_user and data.get(auth.SESSION_KEY) not in checked

    def _switch(self) -> None:
        replaces_data = self._is_flush_pending
        self._is_flush_pending = False
        try:
            self._replace_key(functools.partial(self._core.switch_user,
                                                replaces_data=replaces_data))
        except (Blocked, Revoked, SessionLimit) as error:
            raise SessionInterrupted(ENDED_MESSAGE) from error

    def _undo_login(self) -> None:
        """In Django, a request that ends with a server error logs nobody in.

        A login whose reply was lost is not undone, and leaves `_data_after_undo` unset. By the rule
        "a lost reply logs nobody out", the error page sets a cookie with both keys. If the server
        has stored the login, the browser is then logged in.
        """
        data = self._data_after_undo
        if data is not None:
            self._client._run(self._core.undo_login(keep=data or None))
            self._session_key = self._core.token
            self._session_cache = native(data)
