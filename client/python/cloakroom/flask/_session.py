"""The object behind `flask.session`. `login_user` reaches `_login`, and each save `_commit`."""

import functools
from collections.abc import Callable, Mapping
from datetime import timedelta
from typing import Any, Protocol

from flask import Flask, Request, Response, g, has_app_context
from flask.sessions import SecureCookieSession

from .. import _clock
from .._activity import PASSIVE
from .._calls import Cloakroom
from .._codec import Data
from .._cookies import BROWSER_AGE_MAX_S, is_shared
from .._devices import Devices
from .._errors import (Blocked, CookieNotSendable, NoSession, Revoked, SessionLimit, UserMismatch,
                       warn_of_dropped_save)
from .._format import EXPIRES
from .._impersonation import WatchesImpersonator
from .._lazy import LazyData, lazy_copy, raw_items
from .._ordinary import OrdinaryRequest
from .._state import ENDED, NEW
from .._updates import register_session
from .._wire import Plan

REMEMBER = "_remember_seconds"  # Flask-Login's key for the "remember me" duration.
_FLAGS = frozenset({"_remember", "_fresh"})  # Flask-Login sets them on read-only pages too.
_REFUSALS = SessionLimit, Blocked, Revoked, CookieNotSendable, UserMismatch


def seconds(duration: timedelta | float) -> int:
    return round(duration.total_seconds() if isinstance(duration, timedelta) else duration)


def lifetime(app: Flask, data: Mapping[str, Any]) -> int:
    return seconds(data.get(REMEMBER) or app.permanent_session_lifetime)


class LoginState(Protocol):
    """The part of the RememberMe interface that the session uses."""

    def adjust_flags(self) -> None: ...

    def storable(self, data: Data) -> Data: ...

    def store_login(self) -> None: ...

    def new_fresh_cookie(self) -> str | None: ...


class CloakroomSession(Devices, WatchesImpersonator, SecureCookieSession, LazyData):
    """The type of `flask.session` when CloakroomInterface is in use."""

    _core: OrdinaryRequest
    # When the user's credentials were read (`User.at`). The login then raises Revoked if the user
    # has been deleted or logged out everywhere since.
    auth_at: int | None = None
    _remember_me: LoginState | None = None  # Set if the application uses Flask-Login.
    _response: Response | None = None  # The response, once the view has returned it.

    def __init__(self, app: Flask, request: Request, client: Cloakroom, core: OrdinaryRequest,
                 cookie: str | None) -> None:
        self._app = app
        self._request = request
        self._client = client
        self._core = core
        self._cookie = cookie
        data: Data = {}
        if cookie:
            data = client._run(core.open(cookie))
        self._expires: int | None = data.pop(EXPIRES, None)  # The cookie's expiry, as stored.
        self._sent_expires = self._expires  # The expiry of the cookie that the browser has.
        self._logging_in = False
        self._loaded = data  # The loaded data, minus the keys that have been assigned since.
        super().__init__(raw_items(data))
        self.new = core.token is None
        self._watch_reads()
        register_session(self)

    def __setitem__(self, key: str, value: Any) -> None:
        super().__setitem__(key, value)
        dict.pop(self._loaded, key, None)
        # Detect a login by Flask-Login's assignment of `_id`, which precedes its login signal. The
        # signal would be too late, because its receivers run in any order.
        if key == "_id" and self._remember_me:
            self._logging_in = True
            if not self.get("_fresh"):
                self._core.mark_login_automatic()

    def pop(self, key: str, *default: Any) -> Any:
        """Removes a key. Removing the user's key logs out, even if the session looks empty."""
        if key == self._core.store.user and self._hides_login(key):
            self._client._run(self._core.log_out())
        return super().pop(key, *default)

    def _hides_login(self, user_key: str) -> bool:
        """Whether the session looks empty because of a socket's outdated token or a failed device
        check. The latter does not count for `_user_id`, because Flask-Login also removes that key
        from suspicious sessions."""
        core = self._core
        if core.socket_access and core.socket_access.token and not core.token:
            return True
        return bool(core.refused_token) and user_key != "_user_id"

    def __reduce__(self) -> tuple[Any, ...]:
        """Copies and pickles of a session contain only its data."""
        return SecureCookieSession, (self.copy(),)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.copy()!r}>"

    @property
    def sid(self) -> str:
        """The session id for the response's cookie. A login, `renew` or `clear` may change it."""
        core = self._opened()
        if core.token is None or self._logging_in or core.names_new_user(self):
            return core.pending_token(self)
        return core.random_token(core.user) if core.must_end_copies else core.token

    def renew(self) -> None:
        """Saves the session under a new id. Logging in renews the id automatically."""
        self._core.require_store()
        if self._core.token is None:
            self._core.detach(ENDED if self._core.state is ENDED else NEW)
        if self._is_worth_storing():
            self._replace_id(self._core.renew)

    def reauth(self) -> None:
        """Logs the same user in again, as after a second factor. The old id ends at once. Raises
        like a login, and NoSession if there is no session or its login has ended."""
        self._core.has_announced_login = True
        self._replace_id(self._core.reauth)

    def clear(self) -> None:
        """Ends the session. If no cookie can be set, empties it instead and keeps its id."""
        core = self._opened()
        if core.can_send_cookie or core.token is None or core.refused_token:
            self._end()
            return
        self._replace({})
        try:
            self.save()
        except NoSession:  # The save was rejected, but the session may exist under a newer id.
            self._end()

    def save(self) -> None:
        """Saves at once, so that the view can catch SessionLimit, Blocked, Revoked or NoSession."""
        if self._is_worth_storing():
            self._commit(force=self.modified)

    def increment(self, key: str, by: int = 1) -> int:
        """Atomically adds to an integer on the server, so that no concurrent increment is lost."""
        self._commit()
        value = self._client._run(self._core.increment(key, by))
        self[key] = value
        return value

    def _save_ordinary(self) -> bool:
        """Saves an ordinary request, whose response needs no cookie. Returns False for any other,
        which is left to the long path."""
        core = self._opened()
        if not core.is_ordinary or self._device or self._expires != self._sent_expires:
            return False
        if core.token and self._next_expiry(new_cookie=False) != self._expires:
            return False
        if self._remember_me and self._remember_me.new_fresh_cookie():
            return False
        # Without the flags that `_data` leaves out, the session needs no copy.
        stores_all = (not self._remember_me and dict.keys(self).isdisjoint(_FLAGS)
                      and dict.get(self, "_permanent", True))
        data = self if stores_all else self._data()
        changes = core.ordinary_changes(data)
        if changes:
            try:
                self._client._run(core.save_changes(changes, data, self._is_unassigned))
            except NoSession:  # The rule "what has ended stays ended".
                warn_of_dropped_save()
            return True
        only_extends = self.modified and not self._app.config["SESSION_REFRESH_EACH_REQUEST"]
        return changes is not None and not only_extends

    def _is_unassigned(self, key: str) -> bool:
        return key in self._loaded and dict.get(self, key) is self._loaded[key]

    def _stays_passive(self) -> bool:
        """Whether the request is passive, and the application has changed nothing. What Flask-Login
        changes on its own does not count."""
        if self._core.activity is not PASSIVE:
            return False
        if not self._is_worth_storing():
            return True
        stored = self._core.stored()
        own_keys = (EXPIRES, "_fresh", REMEMBER) if self._remember_me else (EXPIRES,)
        data = {key: value for key, value in self._data().items() if key not in own_keys}
        return not self._core.has_changed(data | {key: stored[key] for key in own_keys
                                                  if key in stored})

    def _commit(self, *, force: bool = False,
                is_unassigned: Callable[[str], bool] | None = None) -> None:
        commit = functools.partial(self._core.commit, force=force, is_unassigned=is_unassigned)
        self._write_flask_session(commit, new_cookie=self._core.names_new_user(self),
                                  revert_on=_REFUSALS)

    def _login(self) -> None:
        """Saves a login. Replaces the id even if the option `user` finds no user."""
        core = self._core
        self._logging_in = False
        user = core.store.user_of(self)
        if user:
            self._replace_id(core.change_user)
            return
        was_visitor = "_user_id" not in core.stored()
        core.ignore_request_cookie()
        self.renew()
        if was_visitor:
            self._client._run(core.mark_anonymous_login())

    def _store_deferred_login(self) -> None:
        if self._core.is_login_deferred and self._remember_me:
            self._remember_me.store_login()

    def _replace_id(self, operation: Callable[[Data], Plan[None]]) -> None:
        self._write_flask_session(operation, new_cookie=True, revert_on=(Exception,))

    def _end(self) -> None:
        self._client._run(self._core.log_out())
        self._drop()

    def _logout(self) -> None:
        """Saves a logout by Flask-Login, which has removed its keys and leaves the others."""
        core = self._core
        if core.can_send_cookie and (core.has_read_impersonator or core.changes_impersonator(self)):
            return  # A switch may follow. If not, the request's last save stores the logout.
        try:
            if not core.store.user_of(self):
                self._write_flask_session(core.log_out)
            if core.token:
                self._commit()
        except NoSession:
            if core.socket_access and core.socket_access.is_out_of_reach:
                raise
            self._drop()

    def _is_worth_storing(self) -> bool:
        return self._core.token is not None or bool(self._data().keys() - {"_permanent"})

    def _data(self) -> Data:
        """Returns the data to store, without the flags that Flask-Login sets on read-only pages."""
        data = lazy_copy(self)
        data.pop("_remember", None)
        for flag in ("_fresh", "_permanent"):
            if not data.get(flag):
                data.pop(flag, None)
        return self._remember_me.storable(data) if self._remember_me else data

    def _write_flask_session(self, operation: Callable[[Data], Plan[None]], *,
                             new_cookie: bool = False,
                             revert_on: tuple[type[Exception], ...] = ()) -> None:
        """Runs a write, and discards the unsaved changes on any error in `revert_on`. Flask saves
        even after an error, which would store data meant for a new session id under the old id."""
        self._store_deferred_login()
        core = self._opened()
        expires = self._next_expiry(new_cookie) if core.can_send_cookie else self._expires
        core.auth_at = self.auth_at
        data = self._data()
        if expires:
            data[EXPIRES] = expires
        try:
            self._client._run(operation(data))
        except revert_on:
            self._discard_changes()
            raise
        core.store.copy_impersonator(data, self)
        # Extend the cookie only now that a write has confirmed that its token is still valid.
        self._expires = expires

    def _next_expiry(self, new_cookie: bool) -> int | None:
        """Returns when the cookie expires after this write, or None if it ends with the browser."""
        end = self._app.session_interface.get_expiration_time(self._app, self)
        if end is None:
            return None
        due = end.timestamp() + _clock.advanced_s
        if new_cookie or not self._expires or self._needs_extension(due - self._expires):
            return int(due)
        return self._expires

    def _discard_changes(self) -> None:
        data = self._core.stored()
        self._expires = data.pop(EXPIRES, None)
        self._replace(data)
        if has_app_context():
            g.pop("_login_user", None)  # Flask-Login has cached the user of the failed login.

    def _needs_extension(self, gain_s: float) -> bool:
        """Whether a hundredth of the cookie's lifetime has passed, and it may be sent again."""
        app = self._app
        if abs(gain_s) <= 1 + min(self._core.lifetime_s(), BROWSER_AGE_MAX_S) / 100:
            return False
        if self._core.socket_access or not app.session_interface.should_set_cookie(app, self):
            return False
        # The rule "shared caches get no cookie".
        return not (self._response and is_shared(self._response.headers.items()))

    def _replace(self, data: Data) -> None:
        super().clear()
        self.update(data)
        if self._remember_me:
            self._remember_me.adjust_flags()

    def _opened(self) -> OrdinaryRequest:
        self.accessed = True
        # Flask-SocketIO adds `sid` and `namespace` after the session is opened, with any transport.
        if {"sid", "namespace"} <= vars(self._request).keys():
            self._core.can_send_cookie = False
        return self._core

    def _store_login(self) -> None:
        self._store_deferred_login()
        if self._opened().names_new_user(self):
            self._commit()

    def _users_data(self) -> Data | None:
        return self if self._core.store.user_of(self) == self._core.shown_user else None

    def _cookie_end(self) -> int | None:
        return self._expires

    def _logs_in_by_data(self) -> bool:
        return self._remember_me is None

    def _drop(self) -> None:
        self._core.drop()
        self._expires = None
        self._replace({})
