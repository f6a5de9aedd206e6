"""Integrates Flask-Login: handles its signals, and implements "remember me" as a long-lived,
revocable session. Flask-Login's own remember cookie would log a revoked device in again."""

import contextlib
import functools
import hashlib
import hmac
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from typing import Any

import flask
from itsdangerous import want_bytes

from .. import _markers
from .._codec import Data
from .._errors import Blocked, Revoked, SessionLimit
from .._state import ENDED
from ._session import REMEMBER, CloakroomSession, seconds

# The request attribute that holds a socket's real session. By default, Flask-SocketIO gives event
# handlers only a copy.
SOCKET_SESSION = "_cloakroom_session"


def _needs_proof(data: Mapping[str, Any]) -> bool:
    """Whether the session survives a browser restart only because of "remember me"."""
    return REMEMBER in data and not data.get("_permanent")


class RememberMe:
    """One request's "remember me" state. Setting the session key `_remember` to "clear" makes
    Flask-Login ignore and delete its cookie, while None leaves the cookie alone.

    A remembered login counts as fresh only until the browser closes. This is detected with the
    cookie `proof_name`, which the browser discards on closing.
    """

    def __init__(self, session: CloakroomSession, proof_name: str, own_cookie: bool,
                 switched_at: datetime | None) -> None:
        self._session, self._config = session, session._app.config
        if session.is_bearer:  # Cookies do not count, so none is set, and an old one is deleted.
            own_cookie, switched_at = False, None
        self._own_cookie = own_cookie  # Whether Flask-Login may use its cookie.
        self._switched_at = switched_at
        cookies = session._request.cookies
        self.proof_name, self._shown_proof = proof_name, cookies.get(proof_name, "")
        cookie_name = self._config.get("REMEMBER_COOKIE_NAME", "remember_token")
        # Hide the remember cookie, or Flask-Login would log in, which writes to the session.
        if session._core.is_skipped:
            pairs = [pair for pair in cookies.items(multi=True) if pair[0] != cookie_name]
            cookies = session._request.cookies = type(cookies)(pairs)
        self._old_cookie = None if own_cookie else cookies.get(cookie_name)
        if REMEMBER in session and not own_cookie and cookie_name not in cookies:
            # Flask-Security checks that the remember cookie exists. An empty one logs nobody in.
            pairs = [*cookies.items(multi=True), (cookie_name, "")]
            session._request.cookies = type(cookies)(pairs)
        self._reopened = bool(
            _needs_proof(session) and session.get("_fresh") and not session.is_bearer
            and not self._shows_valid_proof())
        # The migration time, set while an older "remember me" cookie may still be used to log in.
        self._claim_at: datetime | None = None
        if self._old_cookie and "_user_id" in session:
            self._remember()
            self._note_device()
        elif self._old_cookie:
            self._claim_at = switched_at
        self.restrict()

    def restrict(self) -> None:
        """Adjusts Flask-Login's `_fresh` and `_remember` flags in newly loaded data."""
        session = self._session
        if "_user_id" in session and (self._reopened or "_fresh" not in session):
            session["_fresh"] = False
        if self._old_cookie:
            session["_remember"] = "clear"
        if session._core.state is ENDED:
            self._claim_at, self._reopened = None, False

    def storable(self, data: Data) -> Data:
        """Restores the stored `_fresh` flag, which is cleared in memory after a browser restart, so
        that read-only pages do not cause a write."""
        return data | {"_fresh": True} if self._reopened and _needs_proof(data) else data

    def new_proof(self) -> str | None:
        if not _needs_proof(self._session) or not self._session.get("_fresh"):
            return None
        proof = self._proof(self._config["SECRET_KEY"])
        return None if proof == self._shown_proof else proof

    def before_response(self, response: Any) -> Any:
        """Runs before Flask-Login sets or deletes its "remember me" cookie."""
        session = self._session
        self._apply_remember_flag()
        if REMEMBER in session and "_user_id" not in session:
            del session[REMEMBER]
        if not self._own_cookie and (self._old_cookie or self._refreshes()
                                     or "_remember" in session):
            session["_remember"] = "clear" if self._old_cookie and not self._claim_at else None
        return response

    def logged_in(self) -> None:
        session, reopened = self._session, self._reopened
        if session._core.names_new_user(session) and session.get("_remember") != "set":
            session.pop(REMEMBER, None)
        self._apply_remember_flag()
        self._reopened = False
        try:
            session._login()
        except Exception:
            self._reopened = reopened
            self.restrict()
            raise
        self._claim_at = None
        self._note_device()

    def logged_out(self) -> None:
        self._claim_at, self._reopened = None, False
        self._session.pop(REMEMBER, None)
        self._session._logout()

    def claim(self) -> None:
        """Logs in with a "remember me" cookie issued before the migration. That cookie is the same
        on all of a user's devices, so it is rejected once any device that had it is logged out."""
        session = self._session
        if not self._claim_at or "_user_id" in session or not self._may_resume():
            return
        if (user := self._old_user()) and not self._has_ended_device(user):
            identify = getattr(session._app, "login_manager")._session_identifier_generator
            session.update(_user_id=user, _fresh=False, _id=identify())
            self._remember()
            session._core.mark_login_automatic()
            auth_at, session.auth_at = session.auth_at, round(self._claim_at.timestamp() * 1000)
            try:
                with contextlib.suppress(Blocked, Revoked, SessionLimit):
                    session._login()
                    self._note_device()
            finally:
                session.auth_at = auth_at
        self._claim_at = None

    def resume(self, load_user: Callable[[], object]) -> object:
        """Runs a login by Flask-Login's own cookie, and stores it before the view gets the user.
        Returns None if the login is refused, or if it cannot be stored, as on a WebSocket."""
        session = self._session
        if not self._may_resume():
            return None
        before, user = dict(session), load_user()
        session._core.mark_login_automatic()
        try:
            session._store_login()
        except (Blocked, Revoked, SessionLimit) as refusal:
            session._replace(before)
            if isinstance(refusal, Blocked):
                session["_remember"] = "clear"
            return None
        return user

    def _may_resume(self) -> bool:
        """An automatic login must not overwrite the cookie of a login that has just happened."""
        session, core = self._session, self._session._opened()
        return (core.can_send_cookie and not session.wrong_device
                and not session._client._run(core.cookie_was_replaced()))

    def _old_user(self) -> str | None:
        cookie = self._old_cookie
        usable = self._switched_at and cookie and cookie.rpartition("|")[2].isascii()
        return flask_login.decode_cookie(cookie) if usable else None

    def _devices_key(self) -> str:
        """Returns the key of the set of devices that had the pre-migration remember cookie."""
        name = f"{self._session._client.namespace} {self._old_cookie}"
        return _markers.MARK + hashlib.sha256(name.encode()).hexdigest()

    def _note_device(self) -> None:
        session = self._session
        if (user := self._old_user()) and user == str(session.get("_user_id")):
            for own in (each for each in session.devices() if each.current):
                session._client.send("SADD", self._devices_key(), own.handle)
                session._client.send("EXPIRE", self._devices_key(), self._duration())
                self._noted_devices(own.handle)

    def _noted_devices(self, *new: str) -> set[str]:
        """Returns the handles of the devices that had the pre-migration "remember me" cookie, and
        records them in its migration marker."""
        client, key = self._session._client, self._devices_key()
        handles = {*new, *(want_bytes(each).decode() for each in client.send("SMEMBERS", key))}
        marked = client._run(_markers.read(client.namespace, key))
        if missing := handles - marked:
            client._run(_markers.add(client.namespace, key, self._duration(), missing))
        return handles | marked

    def _has_ended_device(self, user_id: str) -> bool:
        client, store = self._session._client, self._session._core.store
        noted = self._noted_devices()
        user = store.user_of({**self._session, "_user_id": user_id}) or user_id
        return bool(noted and noted - {each.handle for each in client.devices(user)})

    def _refreshes(self) -> bool:
        return bool(self._config.get("REMEMBER_COOKIE_REFRESH_EACH_REQUEST"))

    def _apply_remember_flag(self) -> None:
        """Makes the session long-lived whenever Flask-Login would set its "remember me" cookie."""
        session = self._session
        if not self._own_cookie and "_user_id" in session and (
                session.get("_remember") == "set" or self._refreshes()):
            self._remember()
            session["_remember"] = "clear" if self._old_cookie else None

    def _remember(self) -> None:
        self._session.setdefault(REMEMBER, self._duration())

    def _duration(self) -> int:
        return seconds(self._config.get("REMEMBER_COOKIE_DURATION", timedelta(days=365)))

    def _shows_valid_proof(self) -> bool:
        """A proof from a previous key counts too. The response then replaces it."""
        keys = self._config["SECRET_KEY"], *(self._config.get("SECRET_KEY_FALLBACKS") or ())
        shown = want_bytes(self._shown_proof)
        return any(hmac.compare_digest(shown, self._proof(key).encode()) for key in keys)

    def _proof(self, key: str | bytes | None) -> str:
        return hmac.new(want_bytes(key or ""),
                        f"fresh login {self._session._core.token}".encode(), "sha256").hexdigest()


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
        return remember_me.resume(load_user)
    return load_user()


# Flask-Login is optional, and before Flask 2.3 so are signals.
with contextlib.suppress(ImportError, RuntimeError, AttributeError):
    import flask_login
    _connect(flask_login.user_logged_in, RememberMe.logged_in)
    _connect(flask_login.user_login_confirmed, RememberMe.logged_in)
    _connect(flask_login.user_logged_out, RememberMe.logged_out)
    flask_login.user_logged_out.connect(_log_out_socket)
    _connect(flask_login.user_accessed, RememberMe.claim)
    _flask_login_load = flask_login.LoginManager._load_user_from_remember_cookie
    flask_login.LoginManager._load_user_from_remember_cookie = _load_remembered_user
