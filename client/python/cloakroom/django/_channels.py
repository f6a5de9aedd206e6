"""Tells the session what Channels does not tell an engine: whether a cookie reaches the browser,
and which device asks. Importing this module needs Channels."""

import io
from typing import Any

from channels import sessions
from channels.db import database_sync_to_async
from django.conf import settings
from django.core.handlers.asgi import ASGIRequest

from .._hold import Hold
from ..asgi._device import answer_proof, with_device_headers
from ..asgi._sockets import SOCKET, Message, Receive, Scope, Send, watch_session
from ._session import SessionStore
from ._settings import cloakroom, device_settings, is_engine


def _check_device(session: SessionStore, scope: Scope) -> None:
    if device_settings():
        request = ASGIRequest({"method": "GET", **scope}, io.BytesIO())
        request.COOKIES = scope.get("cookies", {})
        session._check_device(request)


async def _call(self: Any, scope: Scope, receive: Receive, send: Send) -> None:
    """Answers a device's proof before the session is read."""
    if scope.get("method") == "POST" and is_engine() and device_settings():
        _check_device(session := SessionStore(), scope)
        if await answer_proof(session._device, cloakroom(), scope, send):
            return
    await _channels_call(self, scope, receive, send)


async def _resolve_session(self: Any) -> None:
    """Channels sends cookies only with the headers of an HTTP response."""
    await _channels_resolve_session(self)
    session, save_and_send, send = self.scope["session"], self.send, self.real_send
    if not isinstance(session, SessionStore):
        return

    def must_keep_cookie() -> bool:
        return session.wrong_device and not session._core.names_new_user(session._session)

    async def save_unless_refused(message: Message) -> None:
        saves = message["type"] == "http.response.start" and (
            session.modified or settings.SESSION_SAVE_EVERY_REQUEST)
        is_refused = saves and await database_sync_to_async(must_keep_cookie)()
        await (note_headers if is_refused else save_and_send)(message)

    async def note_headers(message: Message) -> None:
        if message["type"] == "http.response.start":
            session._core.can_send_cookie = False
            message = await with_device_headers(session._device, cloakroom(), message)
        await send(message)

    if self.scope["type"] == "websocket":
        session._core.can_send_cookie, session._core.hold = False, Hold(session._core.store)
    self.real_send = note_headers
    _check_device(session, self.scope)
    if session._device:
        self.send = save_unless_refused
    # A socket's device cookie expires, so its session cannot wait for the first use.
    if SOCKET in self.scope or (session._device and session._core.hold):
        await database_sync_to_async(session._opened)()  # the switch may query the database
        await watch_session(self.scope)


_channels_call = sessions.SessionMiddleware.__call__
sessions.SessionMiddleware.__call__ = _call
_channels_resolve_session = sessions.InstanceSessionWrapper.resolve_session
sessions.InstanceSessionWrapper.resolve_session = _resolve_session
