"""Flask's sessions in Cloakroom: `app.session_interface = CloakroomInterface(client, "shop")`."""

import contextlib
import json
import pickle
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta, timezone
from typing import Any

from flask import Flask, Request, Response, current_app, g
from flask import session as current_session
from flask.sessions import (SecureCookieSession, SessionInterface, SessionMixin,
                            session_json_serializer)
from itsdangerous import BadSignature, Signer, want_bytes

from ._calls import Cloakroom
from ._errors import NoSession, Revoked, SessionLimit
from ._store import Data, Devices, FindUser, Store, Stored, Switch, device_meta
from ._wire import Client, Word

__all__ = ["CloakroomInterface", "CloakroomSession"]

_EXPIRES = "_cookie_expires"  # in unix seconds, as last sent; the application does not see it
_REMEMBER = "_remember_seconds"  # a key of Flask-Login


class _FlaskSessionKeys:
    """The sessions of Flask-Session, found by its settings."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def _send(self, command: str, cookie: str, *words: Word, mark: bool = False) -> Any:
        config = current_app.config
        if config.get("SESSION_USE_SIGNER"):
            signer = Signer(config["SECRET_KEY"], salt="flask-session", key_derivation="hmac")
            try:
                cookie = signer.unsign(cookie).decode()
            except BadSignature:
                return None
        prefix = "cloakroom.moved." if mark else config.get("SESSION_KEY_PREFIX", "session:")
        server = Cloakroom(config.get("SESSION_REDIS") or self._client, "")
        return server.send(command, prefix + cookie, *words)

    def read(self, cookie: str) -> Data | None:
        value = self._send("GET", cookie)
        if value is None:
            return None
        if value.startswith(b"{"):
            return dict(json.loads(value))
        if value.startswith(b"\x80") and len(value) > 1:  # alone, it is msgpack's empty map
            return dict(pickle.loads(value))
        import msgspec.msgpack  # comes with the versions of Flask-Session that write it
        return dict(msgspec.msgpack.decode(value))

    def is_marked(self, cookie: str) -> bool:
        return bool(self._send("EXISTS", cookie, mark=True))

    def mark(self, cookie: str, seconds: int) -> None:
        self._send("SETEX", cookie, seconds, 1, mark=True)

    def delete(self, cookie: str) -> None:
        self._send("DEL", cookie)


def _seconds(duration: timedelta | float) -> int:
    return round(duration.total_seconds() if isinstance(duration, timedelta) else duration)


def _lifetime(data: Mapping[str, Any]) -> int:
    return _seconds(data.get(_REMEMBER) or current_app.permanent_session_lifetime)


class CloakroomSession(Devices, SecureCookieSession):
    """What `flask.session` is under CloakroomInterface."""

    # The `at` of the User whose password this request has checked. Its login then raises Revoked
    # if the user has been deleted or logged out everywhere since.
    auth_at: int | None = None

    def __init__(self, stored: Stored, cookie: str | None) -> None:
        data = stored.load(cookie) if cookie else {}
        self._stored, self._cookie = stored, cookie
        self._expires: int | None = data.pop(_EXPIRES, None)
        self._sent = stored.token, self._expires  # the cookie that the browser has
        self._ended = False
        super().__init__(data)
        self.new = stored.token is None

    def renew(self) -> None:
        """Gives the session a new token when it is saved. A login does that by itself."""
        self._stored.renew = self.modified = True

    def clear(self) -> None:
        self._stored.end_stale()
        super().clear()
        self.renew()

    def save(self) -> None:
        """Saves now, so that the view can catch SessionLimit, Revoked or NoSession."""
        if self._stored.renew and not self._data():
            if self._stored.token is not None:
                self._stored.store.destroy(self._stored.token)
            self._drop()
        elif self._stored.token is not None or self._data():
            self._write()

    def increment(self, key: str, by: int = 1) -> int:
        """Adds to an integer in the server, so that no concurrent addition is lost."""
        if self.modified or self._stored.token is None:
            self._write()
        self[key] = value = self._stored.increment(key, by)
        return value

    def _data(self) -> Data:
        """The keys that are worth a session. Flask-Login sets `_fresh` while pages only read."""
        return {key: value for key, value in self.items()
                if key not in ("_permanent", "_remember") and (key != "_fresh" or value)}

    def _write(self, login: bool = False) -> None:
        app, interface, data = current_app, current_app.session_interface, self._data()
        if self.permanent:
            data["_permanent"] = True
        # A cookie is prolonged only after a write, which shows that its token is still the newest.
        expires = interface.get_expiration_time(app, self)
        if expires is None:
            self._expires = None
        elif login or self._stored.renew or not self._expires or (
                interface.should_set_cookie(app, self)
                and abs(expires.timestamp() - self._expires) > 1 + _lifetime(self) / 100):
            self._expires = int(expires.timestamp())
        if self._expires:
            data[_EXPIRES] = self._expires
        self._stored.auth_at = self.auth_at
        try:
            self._stored.save(data, confirm=False, login=login)
        except (SessionLimit, Revoked):
            super().clear()
            self.update(self._stored.data())
            self._expires, self._stored.renew = self.pop(_EXPIRES, None), False
            g.pop("_login_user", None)
            raise

    def _loaded(self) -> Stored:
        self.accessed = True
        return self._stored

    def _drop(self) -> None:
        super().clear()
        self._stored = Stored(self._stored.store, self._stored.meta)
        self._expires, self._ended = None, True


class CloakroomInterface(SessionInterface):
    """Keeps the sessions of an application in `namespace`.

    user             the key of the session that names the user, or a function of the session
    meta             a function of the request that gives the meta of a device
    serializer       has `dumps` and `loads` for each value
    remember_cookie  lets Flask-Login's second cookie log users in, though no logout can end it
    switched_at      when the application has left Flask-Session, whose sessions are taken over
    keep_old         leaves their keys to workers that still run Flask-Session
    """

    def __init__(self, client: Client, namespace: str = "flask", *, user: FindUser = "_user_id",
                 meta: Callable[[Request], Mapping[str, str]] | None = None,
                 serializer: Any = session_json_serializer, remember_cookie: bool = False,
                 switched_at: datetime | None = None, keep_old: bool = False) -> None:
        self.cloakroom = Cloakroom(client, namespace)
        self._meta = meta or (lambda request: device_meta(request.environ))
        self._remember_cookie = remember_cookie
        switch = Switch(_FlaskSessionKeys(client), switched_at, keep_old) if switched_at else None
        self._store = Store(self.cloakroom, user, lambda value: want_bytes(serializer.dumps(value)),
                            serializer.loads, _lifetime, switch)

    def open_session(self, app: Flask, request: Request) -> CloakroomSession:
        session = CloakroomSession(Stored(self._store, self._meta(request)),
                                   request.cookies.get(self.get_cookie_name(app)))
        if self._second_cookie(app) in request.cookies:
            if "_user_id" in session:
                self._remember(app, session)
            session["_remember"] = "clear"  # Flask-Login then ignores and deletes it
        return session

    def get_expiration_time(self, app: Flask, session: SessionMixin) -> datetime | None:
        if not session.permanent and _REMEMBER not in session:
            return None
        return datetime.now(timezone.utc) + timedelta(seconds=_lifetime(session))

    def save_session(self, app: Flask, session: SessionMixin, response: Response) -> None:
        if not isinstance(session, CloakroomSession):  # open_session has failed
            return
        if session.accessed or session.modified:
            response.vary.add("Cookie")
        if name := self._second_cookie(app):
            cookies = response.headers.getlist("Set-Cookie")
            kept = [each for each in cookies
                    if not each.startswith(f"{name}=") or each.startswith(f"{name}=;")]
            if kept != cookies:
                response.headers.setlist("Set-Cookie", kept)
                self._remember(app, session)
            elif _REMEMBER in session and "_user_id" not in session:
                del session[_REMEMBER]
        try:
            if self.should_set_cookie(app, session):
                session.save()
        except NoSession:  # a logout or a new token has come first, and its cookie must stay
            return
        if not session._stored.overtaken:
            self._send_cookie(app, session, response)

    def _second_cookie(self, app: Flask) -> str:
        """The name of Flask-Login's cookie for "remember me", if the session takes its place."""
        if self._remember_cookie or not hasattr(app, "login_manager"):
            return ""
        return str(app.config.get("REMEMBER_COOKIE_NAME", "remember_token"))

    @staticmethod
    def _remember(app: Flask, session: CloakroomSession) -> None:
        duration = app.config.get("REMEMBER_COOKIE_DURATION", timedelta(days=365))
        session.setdefault(_REMEMBER, _seconds(duration))

    def _send_cookie(self, app: Flask, session: CloakroomSession, response: Response) -> None:
        token, name = session._stored.token, self.get_cookie_name(app)
        flags: dict[str, Any] = {
            "domain": self.get_cookie_domain(app), "path": self.get_cookie_path(app),
            "secure": self.get_cookie_secure(app), "httponly": self.get_cookie_httponly(app),
            "samesite": self.get_cookie_samesite(app)}
        if app.config.get("SESSION_COOKIE_PARTITIONED"):
            flags["partitioned"] = True
        if token is not None and (token, session._expires) != session._sent:
            response.set_cookie(name, token, expires=session._expires, **flags)
        elif token is None and session._ended and session._cookie:
            response.delete_cookie(name, **flags)
        else:
            return
        response.vary.add("Cookie")


def _save_login(app: Flask, **_: Any) -> None:
    """Saves within `login_user`, where the view can still catch SessionLimit."""
    if isinstance(current_session, CloakroomSession):
        current_session._write(login=True)


def _end_stale(app: Flask, **_: Any) -> None:
    if isinstance(current_session, CloakroomSession):
        current_session._stored.end_stale()


# Flask-Login is optional, and before Flask 2.3 so are signals.
with contextlib.suppress(ImportError, RuntimeError):
    from flask_login import user_logged_in, user_logged_out
    user_logged_in.connect(_save_login)
    user_logged_out.connect(_end_stale)
