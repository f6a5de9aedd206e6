"""Integrates Flask-Login: handles its signals, and implements "remember me" as a long-lived,
revocable session. Flask-Login's own remember cookie would log a revoked device in again."""

import contextlib
import functools
import hashlib
import hmac
import re
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from typing import Any

import flask
from itsdangerous import want_bytes

from .. import _markers
from .._activity import PASSIVE
from .._codec import Data
from .._errors import (REFUSED_LOGINS, Blocked, NoSession, Revoked, SessionLimit, log,
                       warn_of_dropped_save)
from .._history import Label, label_of
from .._state import ENDED
from ._refusals import replace_page
from ._session import REMEMBER, CloakroomSession, seconds

# The request attribute that holds a socket's real session. By default, Flask-SocketIO gives event
# handlers only a copy.
SOCKET_SESSION = "_cloakroom_session"


def _needs_fresh_cookie(data: Mapping[str, Any]) -> bool:
    """Whether the session survives a browser restart only because of "remember me"."""
    return REMEMBER in data and not data.get("_permanent")


class RememberMe:
    """One request's "remember me" state. Setting the session key `_remember` to "clear" makes
    Flask-Login ignore and delete its cookie, while None leaves the cookie alone.

    A remembered login counts as fresh only until the browser closes. This is detected with the
    *fresh cookie*, which the browser discards on closing.

    Unless the option `remember_cookie` is set, Flask-Login's remember cookie is an *old cookie*:
    one from before the application used this store. With `take_over`, it may still log in.
    """

    def __init__(self, session: CloakroomSession, fresh_cookie_name: str,
                 uses_remember_cookie: bool, switched_at: datetime | None) -> None:
        self._session = session
        self._config = session._app.config
        # A bearer request's cookies do not count, so none is set, and an old one is deleted.
        is_bearer = session.is_bearer
        self._uses_remember_cookie = uses_remember_cookie and not is_bearer
        self._switched_at = None if is_bearer else switched_at
        self.fresh_cookie_name = fresh_cookie_name
        self._fresh_cookie = session._request.cookies.get(fresh_cookie_name, "")
        self._old_cookie = self._prepare_request_cookies()
        self._browser_has_restarted = not is_bearer and self._has_lost_fresh_cookie()
        # The time of the migration, set while the old cookie may still be used to log in.
        self._old_login_at: datetime | None = None
        if self._old_cookie and "_user_id" in session:
            self._remember()
            self._record_device()
        elif self._old_cookie:
            self._old_login_at = self._switched_at
        self.adjust_flags()

    def _prepare_request_cookies(self) -> str | None:
        """Decides which remember cookie the libraries see. Returns the old cookie, if any."""
        request = self._session._request
        name = self._config.get("REMEMBER_COOKIE_NAME", "remember_token")
        if self._session._core.is_skipped:
            # Hide the remember cookie, or Flask-Login would log in, which writes to the session.
            pairs = [pair for pair in request.cookies.items(multi=True) if pair[0] != name]
            request.cookies = type(request.cookies)(pairs)
        if self._uses_remember_cookie:
            return None
        old_cookie = request.cookies.get(name)
        if old_cookie is None and REMEMBER in self._session:
            # Flask-Security checks that the remember cookie exists. An empty one logs nobody in.
            pairs = [*request.cookies.items(multi=True), (name, "")]
            request.cookies = type(request.cookies)(pairs)
        return old_cookie

    def _has_lost_fresh_cookie(self) -> bool:
        if not _needs_fresh_cookie(self._session) or not self._session.get("_fresh"):
            return False
        return not self._has_valid_fresh_cookie()

    def adjust_flags(self) -> None:
        """Adjusts Flask-Login's `_fresh` and `_remember` flags in newly loaded data."""
        session = self._session
        if "_user_id" in session and (self._browser_has_restarted or "_fresh" not in session):
            session["_fresh"] = False
        if self._old_cookie:
            session["_remember"] = "clear"
        if session._core.state is ENDED:
            self._old_login_at = None
            self._browser_has_restarted = False

    def storable(self, data: Data) -> Data:
        """Restores the stored `_fresh` flag, which is cleared in memory after a browser restart, so
        that read-only pages do not cause a write."""
        if self._browser_has_restarted and _needs_fresh_cookie(data):
            return data | {"_fresh": True}
        return data

    def new_fresh_cookie(self) -> str | None:
        if self._session._core.activity is PASSIVE:
            return None
        if not _needs_fresh_cookie(self._session) or not self._session.get("_fresh"):
            return None
        value = self._fresh_value(self._config["SECRET_KEY"])
        return None if value == self._fresh_cookie else value

    def before_response(self, response: Any) -> Any:
        """Runs before Flask-Login sets or deletes its "remember me" cookie."""
        session = self._session
        try:  # That cookie depends on whether the login is a switch, or is refused.
            session._store_deferred_login()
        except REFUSED_LOGINS as refusal:
            replace_page(session._app, response, refusal)
        except NoSession:
            warn_of_dropped_save()
        is_impersonating = session._core.acting_as and "_user_id" in session
        if is_impersonating or session._stays_passive():
            self._leave_remember_cookie()
            return response
        self._apply_remember_flag()
        if REMEMBER in session and "_user_id" not in session:
            del session[REMEMBER]
        if self._uses_remember_cookie:
            return response
        if self._old_cookie and not self._old_login_at:
            session["_remember"] = "clear"  # The old cookie has served its purpose, or is refused.
        elif self._old_cookie or self._refreshes() or "_remember" in session:
            session["_remember"] = None
        return response

    def _leave_remember_cookie(self) -> None:
        if self._refreshes() or "_remember" in self._session:
            self._session["_remember"] = None

    def confirmed(self) -> None:
        """On a customer's pages, `confirm_login` has checked no password of the impersonator."""
        session = self._session
        if session._core.acting_as:
            session._logging_in = False
            session.reauth()
        else:
            self.logged_in()

    def _switch(self) -> None:
        """Stores a `login_user` that begins or ends an impersonation. It checks no password, so it
        neither makes the login fresh nor changes whether the browser is remembered."""
        session = self._session
        stored = session._core.stored()
        if not stored.get("_fresh") or self._browser_has_restarted:
            session["_fresh"] = False
        session.pop(REMEMBER, None)
        if REMEMBER in stored:
            session[REMEMBER] = stored[REMEMBER]
        self._leave_remember_cookie()
        session._login()

    def logged_in(self) -> None:
        """Stores the login within `login_user`, where the view can still catch a refusal, unless a
        plugin may still set its key."""
        session = self._session
        is_switch = self._is_switch() and not session._core.is_doubtful_switch(session)
        if is_switch or not session._core.defer_login(session):
            self.store_login()

    def _is_switch(self) -> bool:
        """If the impersonator's key cannot be read, discards the login, which Flask would save with
        its error page."""
        session = self._session
        session._core.is_login_deferred = False
        try:
            return session._core.names_switch(session, is_login=True)
        except Exception:
            session._discard_changes()
            raise

    def store_login(self) -> None:
        session = self._session
        if self._is_switch():
            return self._switch()
        had_restarted = self._browser_has_restarted
        is_new_user = session._core.names_new_user(session) or session._core.acting_as
        if is_new_user and session.get("_remember") != "set":
            session.pop(REMEMBER, None)  # A new user does not inherit "remember me".
        self._apply_remember_flag()
        self._browser_has_restarted = False
        try:
            session._login()
        except Exception:
            self._browser_has_restarted = had_restarted
            self.adjust_flags()
            raise
        self._old_login_at = None
        self._record_device()

    def logged_out(self) -> None:
        self._session._core.is_login_deferred = self._session._logging_in = False
        self._old_login_at = None
        self._browser_has_restarted = False
        self._session.pop(REMEMBER, None)
        self._session._logout()

    def log_in_with_old_cookie(self) -> None:
        """Logs in with a "remember me" cookie issued before the migration. That cookie is the same
        on all of a user's devices, so it is rejected once any device that had it is logged out."""
        if not self._old_login_at or "_user_id" in self._session:
            return
        may_log_in = self._may_log_in_automatically()
        if not may_log_in:
            return
        user = self._old_user()
        if user:
            is_revoked = self._has_ended_device(user)
            if not is_revoked:
                self._store_old_login(user, self._old_login_at)
        self._old_login_at = None

    def _store_old_login(self, user: str, at: datetime) -> None:
        """Dates the login at the migration, so that any revocation since then refuses it."""
        session = self._session
        identify = getattr(session._app, "login_manager")._session_identifier_generator
        session.update(_user_id=user, _fresh=False, _id=identify())
        self._remember()
        session._core.mark_login_automatic()
        applications_auth_at = session.auth_at
        session.auth_at = round(at.timestamp() * 1000)
        try:
            with contextlib.suppress(Blocked, Revoked, SessionLimit):
                session._login()
                self._record_device()
        finally:
            session.auth_at = applications_auth_at

    def log_in_with_remember_cookie(self, load_user: Callable[[], object]) -> object:
        """Runs a login by Flask-Login's own cookie, and stores it before the view gets the user.
        Returns None if the login is refused, or if it cannot be stored, as on a WebSocket."""
        session = self._session
        may_log_in = self._may_log_in_automatically()
        if not may_log_in:
            return None
        before = session.copy()
        user = load_user()
        session._core.mark_login_automatic()
        try:
            session._store_login()
        except (Blocked, Revoked, SessionLimit) as refusal:
            session._replace(before)
            if isinstance(refusal, Blocked):
                session["_remember"] = "clear"
            return None
        return user

    def _may_log_in_automatically(self) -> bool:
        """An automatic login must not overwrite the cookie of a login that has just happened."""
        session = self._session
        core = session._opened()
        if not core.can_send_cookie or session.wrong_device or core.activity is PASSIVE:
            return False
        is_late = session._client._run(core.cookie_was_replaced())
        return not is_late

    def _old_user(self) -> str | None:
        cookie = self._old_cookie
        usable = self._switched_at and cookie and cookie.rpartition("|")[2].isascii()
        return flask_login.decode_cookie(cookie) if usable else None

    def _devices_key(self) -> str:
        """Returns the key of the set of devices that had the pre-migration remember cookie."""
        name = f"{self._session._client.namespace} {self._old_cookie}"
        return _markers.MARKER_PREFIX + hashlib.sha256(name.encode()).hexdigest()

    def _record_device(self) -> None:
        """Records that this device has had the old cookie, if that is the same user's."""
        session = self._session
        user = self._old_user()
        if not user or user != str(session.get("_user_id")):
            return
        for device in session.devices():
            if device.current:
                session._client.send("SADD", self._devices_key(), device.handle)
                session._client.send("EXPIRE", self._devices_key(), self._duration())
                self._recorded_devices(device.handle)

    def _recorded_devices(self, *new: str) -> set[str]:
        """Returns the handles of the devices that had the pre-migration "remember me" cookie, and
        records them in its migration marker."""
        client = self._session._client
        key = self._devices_key()
        members = client.send("SMEMBERS", key)
        handles = {*new, *(want_bytes(each).decode() for each in members)}
        marked = client._run(_markers.read(client.namespace, key))
        if missing := handles - marked:
            client._run(_markers.add(client.namespace, key, self._duration(), missing))
        return handles | marked

    def _has_ended_device(self, user_id: str) -> bool:
        session = self._session
        recorded = self._recorded_devices()
        user = session._core.store.user_of({**session, "_user_id": user_id}) or user_id
        if not recorded:
            return False
        live = {each.handle for each in session._client.devices(user)}
        return not recorded <= live

    def _refreshes(self) -> bool:
        return bool(self._config.get("REMEMBER_COOKIE_REFRESH_EACH_REQUEST"))

    def _apply_remember_flag(self) -> None:
        """Makes the session long-lived whenever Flask-Login would set its "remember me" cookie."""
        session = self._session
        if self._uses_remember_cookie or "_user_id" not in session:
            return
        if session.get("_remember") == "set" or self._refreshes():
            self._remember()
            session["_remember"] = "clear" if self._old_cookie else None

    def _remember(self) -> None:
        self._session.setdefault(REMEMBER, self._duration())

    def _duration(self) -> int:
        return seconds(self._config.get("REMEMBER_COOKIE_DURATION", timedelta(days=365)))

    def _has_valid_fresh_cookie(self) -> bool:
        """A value from a previous key counts too. The response then replaces it."""
        keys = self._config["SECRET_KEY"], *(self._config.get("SECRET_KEY_FALLBACKS") or ())
        shown = want_bytes(self._fresh_cookie)
        return any(hmac.compare_digest(shown, self._fresh_value(key).encode()) for key in keys)

    def _fresh_value(self, key: str | bytes | None) -> str:
        return hmac.new(want_bytes(key or ""),
                        f"fresh login {self._session._core.token}".encode(), "sha256").hexdigest()


def label_in(option: Label | None, data: Data) -> str:
    """Applies the option `label` to Flask-Login's user, or without one to the data."""
    return label_of(option, lambda: _user_in(data))


def _user_in(data: Data) -> object:
    manager = getattr(flask.current_app, "login_manager", None)
    if manager is None or "_user_id" not in data:
        return data
    user = flask.g.get("_login_user")
    is_loaded = user is not None and getattr(user, manager.id_attribute, str)() == data["_user_id"]
    return user if is_loaded else manager._user_callback(data["_user_id"])


def remember_me_of(session: object) -> RememberMe | None:
    found = getattr(session, "_remember_me", None)
    return found if isinstance(found, RememberMe) else None


def _connect(signal: Any, method: Callable[[RememberMe], None]) -> None:
    def receiver(app: flask.Flask, **_: Any) -> None:
        if remember_me := remember_me_of(flask.session):
            method(remember_me)
    signal.connect(receiver, weak=False)


def _log_out_socket(app: flask.Flask, **_: Any) -> None:
    session = getattr(flask.request, SOCKET_SESSION, None)
    if session is not None and not isinstance(flask.session, CloakroomSession):
        session._client._run(session._core.log_out())


def _load_remembered_user(manager: Any, cookie: str) -> object:
    """Wraps Flask-Login's login by remember cookie, because no signal receiver can reject it."""
    load_user = functools.partial(_flask_login_load, manager, cookie)
    session = getattr(flask.request, SOCKET_SESSION, flask.session)
    if remember_me := remember_me_of(session):
        return remember_me.log_in_with_remember_cookie(load_user)
    return load_user()


# Flask-Login is optional, and before Flask 2.3 so are signals.
with contextlib.suppress(ImportError, RuntimeError, AttributeError):
    import flask_login
    _connect(flask_login.user_logged_in, RememberMe.logged_in)
    _connect(flask_login.user_login_confirmed, RememberMe.confirmed)
    _connect(flask_login.user_logged_out, RememberMe.logged_out)
    flask_login.user_logged_out.connect(_log_out_socket)
    _connect(flask_login.user_accessed, RememberMe.log_in_with_old_cookie)
    _flask_login_load = flask_login.LoginManager._load_user_from_remember_cookie
    flask_login.LoginManager._load_user_from_remember_cookie = _load_remembered_user


def warn_of_unsafe_flask_login() -> None:
    try:
        import flask_login
    except ImportError:
        return
    # Recent releases compute `__version__` with a deprecation warning, which `vars` avoids.
    version = str(vars(flask_login).get("__version__"))
    if re.match(r"0\.[0-4]\.", version):
        log().warning('cloakroom-session: Flask-Login %s has a "remember me" cookie that logs a '
                      'device in again after "log out everywhere": upgrade it to 0.5 or later',
                      version)
