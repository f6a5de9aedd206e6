"""Tells the session what Django does not tell an engine: that a user logs in, and whether a cookie
reaches the browser. Sessions of other engines pass through unchanged."""

import contextlib
from typing import Any

from django.conf import settings
from django.contrib import auth
from django.contrib.sessions import middleware
from django.contrib.sessions.exceptions import SessionInterrupted
from django.core.handlers.exception import response_for_exception
from django.http.response import HttpResponseBase
from django.utils.cache import patch_vary_headers

from .._devices import device_meta
from .._errors import Error
from .._hold import Hold
from .._redis_py import CLIENT_ERRORS
from ..asgi._sockets import SOCKET, watch_session
from ._session import SessionStore
from ._settings import option


def _describe(request: Any) -> None:
    meta = option("META")
    request.session._core.meta = meta(request) if meta else device_meta(request.META)


class SessionMiddleware(middleware.SessionMiddleware):  # type: ignore[misc]
    """In place of Django's, it gives meta also to sessions that do not come from `auth.login`."""

    def process_request(self, request: Any) -> None:
        super().process_request(request)
        if isinstance(request.session, SessionStore):
            _describe(request)


def _store_login(request: Any = None, **_: Any) -> None:
    """Runs within `auth.login`, where the view can still catch a refusal. Token logins send the
    signal too, but leave the session unmodified."""
    session = getattr(request, "session", None)
    if not isinstance(session, SessionStore) or not session.modified:
        return
    _describe(request)
    try:
        session._login()
    except Exception:
        if hasattr(request, "user"):
            request.user = auth.get_user(request)
        if hasattr(request, "auser"):
            request.auser = lambda: auth.aget_user(request)
        raise


def _send_new_cookie(session: SessionStore, response: Any, value: str) -> None:
    name = settings.SESSION_COOKIE_NAME
    if name in response.cookies and response.cookies[name].value == value:
        return
    response.cookies.pop(name, None)
    response.set_cookie(
        name, value, None if session.get_expire_at_browser_close() else session.get_expiry_age(),
        domain=settings.SESSION_COOKIE_DOMAIN, path=settings.SESSION_COOKIE_PATH,
        secure=settings.SESSION_COOKIE_SECURE, httponly=settings.SESSION_COOKIE_HTTPONLY,
        samesite=settings.SESSION_COOKIE_SAMESITE)
    patch_vary_headers(response, ["Cookie"])


def _process_response(self: Any, request: Any, response: Any) -> Any:
    """Django sends no cookie with a server error, even if the browser's key has been replaced."""
    session = getattr(request, "session", None)
    if not isinstance(session, SessionStore) or not isinstance(response, HttpResponseBase):
        return _django_process_response(self, request, response)
    try:
        response = _django_process_response(self, request, response)
    except Exception as error:
        if session._core.new_cookie:
            response = response_for_exception(request, error)
        elif not (isinstance(error, SessionInterrupted) and session._core.overtaken):
            raise
    if response.status_code >= 500 and settings.SESSION_COOKIE_NAME not in response.cookies:
        with contextlib.suppress(Error, *CLIENT_ERRORS):  # the response reports a failure already
            session._undo_login()
    if cookie := session._core.new_cookie:
        _send_new_cookie(session, response, cookie)
    # Tests often run this middleware without a view, only to give their request a session.
    if response.streaming or getattr(request, "resolver_match", None):
        session._core.can_send_cookie = False
    return response


async def _resolve_session(self: Any) -> None:
    """Channels sends cookies only with the headers of an HTTP response."""
    await _channels_resolve_session(self)
    session, send = self.scope["session"], self.real_send
    if not isinstance(session, SessionStore):
        return

    async def note_headers(message: Any) -> None:
        if message["type"] == "http.response.start":
            session._core.can_send_cookie = False
        await send(message)

    if self.scope["type"] == "websocket":
        session._core.can_send_cookie, session._core.hold = False, Hold(session._core.store)
    self.real_send = note_headers
    if SOCKET in self.scope:
        await database_sync_to_async(session._opened)()  # the switch may query the database
        await watch_session(self.scope)


# Other receivers must find the login stored, and must not hear of one that is refused.
auth.user_logged_in.connect(_store_login)
with auth.user_logged_in.lock:
    auth.user_logged_in.receivers.insert(0, auth.user_logged_in.receivers.pop())

_django_process_response = middleware.SessionMiddleware.process_response
middleware.SessionMiddleware.process_response = _process_response

with contextlib.suppress(ImportError):
    from channels.db import database_sync_to_async
    from channels.sessions import InstanceSessionWrapper
    _channels_resolve_session = InstanceSessionWrapper.resolve_session
    InstanceSessionWrapper.resolve_session = _resolve_session
