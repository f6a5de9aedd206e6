"""Passes on request details that Channels hides from session engines: whether a cookie reaches the
browser, and which device sent the request. Importing this module needs Channels 3.0.1."""

import contextlib
import functools
import io
from typing import Any

from channels import consumer, routing
from channels.db import database_sync_to_async
from channels.sessions import InstanceSessionWrapper, SessionMiddleware
from django.conf import settings
from django.core.handlers.asgi import ASGIRequest

from .._bearer import NO_ID, with_token
from .._binding import GUEST, unavailable
from .._context import Context
from .._errors import RefreshPending
from .._socket_access import SocketAccess
from .._presented import PresentedTokens
from ..asgi._cookie import cookies_of, decoded, encoded, form_of
from ..asgi._device import answer_proof, contents, respond, with_device_headers
from ..asgi._sockets import SOCKET, Message, Receive, Scope, Send, watch_session
from ._session import SessionStore
from ._settings import cloakroom, device_settings, is_engine, option

_FOLLOWED = "cloakroom.followed"


def _follow_requests(application: Any) -> None:
    """Patches a Channels class to track each request in the outermost layer that sees it."""
    call = application.__call__

    async def follow(self: Any, scope: Scope, receive: Receive, send: Send) -> Any:
        if _FOLLOWED in scope or "headers" not in scope:
            return await call(self, scope, receive, send)
        context, options = Context(), device_settings()
        # Only HTTP logins use the request's start time, since a socket may log in days later.
        context.is_shared = scope.get("type") == "http"
        with contextlib.ExitStack() as end:
            end.callback(setattr, context, "is_shared", False)
            scope[_FOLLOWED] = True
            end.callback(functools.partial(scope.pop, _FOLLOWED, None))
            if options and options.binds:
                end.callback(PresentedTokens(option("NAMESPACE"), options.checks(cookies_of(scope)),
                                             lambda: contents(scope)).close)
            return await call(self, scope, receive, send)

    application.__call__ = follow


def _with_right_cookie(start: Message, session: SessionStore) -> Message:
    """Withholds the session cookie that Channels sets or deletes, or turns it into the guest
    cookie or a bearer token. A nested Django application has its own session object, so its cookies
    stay."""
    name, headers = settings.SESSION_COOKIE_NAME, []
    own = f"{name}={session.session_key};", f'{name}="";'
    is_withheld = session.is_bearer or session._leaves_cookie() and (
        session.modified or settings.SESSION_SAVE_EVERY_REQUEST)
    if not (is_withheld or session._core.is_guest):
        return start
    for key, value in decoded(start):
        if key.lower() != "set-cookie" or not value.lstrip().startswith(own):
            headers.append((key, value))
        elif not is_withheld:
            headers.append((key, value.replace(name, name + GUEST, 1)))
    token = session._core.new_bearer
    if token and session._core.has_ended and not session.keys():
        token = NO_ID  # Channels has saved the empty session that a logout leaves.
    return {**start, "headers": encoded(with_token(headers, token) if token else headers)}


def _check_device(session: SessionStore, scope: Scope) -> None:
    if device_settings() or option("BEARER"):
        request = ASGIRequest({"method": "GET", **scope}, io.BytesIO())
        request.COOKIES = scope.get("cookies", {})
        session._check_device(request)


async def _call(self: Any, scope: Scope, receive: Receive, send: Send) -> None:
    """Answers a device's proof before the session is read."""
    if scope.get("method") == "POST" and is_engine() and device_settings():
        _check_device(session := SessionStore(), scope)
        if session._device and await answer_proof(session._device, cloakroom(), scope, send):
            return
    try:
        await _channels_call(self, scope, receive, send)
    except RefreshPending as error:
        if scope["type"] != "http":
            raise
        await respond(unavailable(error), send)


async def _resolve_session(self: Any) -> None:
    """Channels sends cookies only with the headers of an HTTP response."""
    await _channels_resolve_session(self)
    session, send = self.scope["session"], self.real_send
    if not isinstance(session, SessionStore):
        return

    async def note_headers(message: Message) -> None:
        if message["type"] == "http.response.start":
            if self.activated:
                message = _with_right_cookie(message, session)
            session._core.can_send_cookie = False
            message = await with_device_headers(session._device, cloakroom(), message)
        await send(message)

    if self.scope["type"] == "websocket":
        session._core.can_send_cookie, session._core.socket_access = False, SocketAccess(session._core.store)
    self.real_send = note_headers
    _check_device(session, self.scope)
    if self.scope["type"] == "http" and self.activated:
        session._core.request_cookie, session._core.form = session._cookie, form_of(self.scope)
    # Load a socket's session now rather than lazily, because its device cookie expires.
    if SOCKET in self.scope or (session._device and session._core.socket_access):
        # Load in a thread, because a migration may query the database.
        await database_sync_to_async(session._opened)()
        await watch_session(self.scope)


_channels_call = SessionMiddleware.__call__
SessionMiddleware.__call__ = _call
_channels_resolve_session = InstanceSessionWrapper.resolve_session
InstanceSessionWrapper.resolve_session = _resolve_session
for _each in (routing.ProtocolTypeRouter, routing.URLRouter, SessionMiddleware,
              consumer.AsyncConsumer):
    _follow_requests(_each)
