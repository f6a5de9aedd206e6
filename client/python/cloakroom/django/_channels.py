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
from .._presented import PresentedTokens
from .._socket_access import SocketAccess
from ..asgi._cookie import cookies_of, decoded, encoded, form_of
from ..asgi._device import answer_proof, contents, header_finder, respond, with_device_headers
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
        context = Context()
        options = device_settings()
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


def _withholds_cookie(session: SessionStore) -> bool:
    """Whether the session cookie that Channels sets or deletes must not reach the browser."""
    if session.is_bearer:
        return True
    has_saved = session.modified or settings.SESSION_SAVE_EVERY_REQUEST
    return bool(has_saved and session._leaves_cookie())


def _new_bearer(session: SessionStore) -> str | None:
    token = session._core.new_bearer
    if token and session._core.has_ended and not session.keys():
        return NO_ID  # Channels has saved the empty session that a logout leaves.
    return token


def _with_right_cookie(start: Message, session: SessionStore) -> Message:
    """Withholds the session cookie that Channels sets or deletes, or turns it into the guest
    cookie or a bearer token. A nested Django application has its own session object, so its cookies
    stay."""
    name = settings.SESSION_COOKIE_NAME
    own_prefixes = f"{name}={session.session_key};", f'{name}="";'
    is_withheld = _withholds_cookie(session)
    if not is_withheld and not session._core.is_guest:
        return start
    headers = []
    for key, value in decoded(start):
        is_own_cookie = key.lower() == "set-cookie" and value.lstrip().startswith(own_prefixes)
        if not is_own_cookie:
            headers.append((key, value))
        elif not is_withheld:
            headers.append((key, value.replace(name, name + GUEST, 1)))
    if token := _new_bearer(session):
        headers = with_token(headers, token)
    return {**start, "headers": encoded(headers)}


def _apply_client_options(session: SessionStore, scope: Scope) -> None:
    if device_settings() or option("BEARER"):
        request = ASGIRequest({"method": "GET", **scope}, io.BytesIO())
        request.COOKIES = scope.get("cookies", {})
        session._apply_client_options(request)


async def _call(self: Any, scope: Scope, receive: Receive, send: Send) -> None:
    """Answers a device's proof before the session is read."""
    if scope.get("method") == "POST" and is_engine() and device_settings():
        session = SessionStore()
        _apply_client_options(session, scope)
        if session._device:
            is_answered = await answer_proof(session._device, cloakroom(), scope, send)
            if is_answered:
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
    session = self.scope["session"]
    send = self.real_send
    if not isinstance(session, SessionStore):
        return

    async def send_with_headers(message: Message) -> None:
        if message["type"] == "http.response.start":
            if self.activated:
                message = _with_right_cookie(message, session)
            session._core.can_send_cookie = False
            message = await with_device_headers(session._device, cloakroom(), message)
        await send(message)

    if self.scope["type"] == "websocket":
        session._core.can_send_cookie = False
        session._core.socket_access = SocketAccess(session._core.store)
    self.real_send = send_with_headers
    _apply_client_options(session, self.scope)
    if self.scope["type"] == "http" and self.activated:
        session._core.request_cookie = session._cookie
        session._core.form = form_of(self.scope)
        session._core.find_header = header_finder(self.scope)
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
