"""Opens the session of an ASGI request, commits it, and sets its cookie."""

import contextlib
import json
from collections.abc import Callable, Mapping
from typing import Any, Literal

from .._bearer import with_token
from .._binding import DeviceCheck, device_options, unavailable
from .._cookies import is_shared, made_private
from .._devices import device_meta
from .._errors import RefreshPending
from .._socket_access import SocketAccess
from .._presented import PresentedTokens
from .._store import FindUser
from .._wire import Client
from ..core import AsyncSessions, MaxAge
from ._cookie import CookieFormat, Headers, cookies_of, decoded, encoded, form_of, header
from ._device import answer_proof, contents, header_finder, respond, with_device_headers
from ._session import LOGIN_KEY, Session
from ._sockets import App, Message, Receive, Scope, Send, watch_session


def _device(scope: Scope) -> Mapping[str, str]:
    return device_meta({"HTTP_USER_AGENT": header(scope, b"user-agent"),
                        "REMOTE_ADDR": (scope.get("client") or [""])[0]})


def _is_automatic(scope: Scope) -> bool:
    """Whether this is a Socket.IO or EventSource request, which does not count as activity."""
    return b"EIO=" in scope.get("query_string", b"") or (
        scope.get("method") == "GET" and header(scope, b"accept") == "text/event-stream")


class SessionMiddleware:
    """A replacement for Starlette's SessionMiddleware, with the same cookie options.

    https_only        whether the cookie is Secure; by default, if the request has come over HTTPS
    user              the key of the session that names the user, or a function of the session
    meta              a function of the scope that describes the device
    skip              a function of the scope that tells whether the request needs no session
    bind_to_device    binds logins to a key in the browser: True, or a dict with any of
                      `report_only`, `max_age`, `path`, `cookie` and `allowed_refresh_initiators`
    record_addresses  lets a session keep the recent values of the meta `ip`
    secret            a long random key. With it, a login form that is sent twice makes one device
    bearer            lets clients other than browsers exchange the id in headers
    """

    def __init__(self, app: App, client: Client, namespace: str, *, session_cookie: str = "session",
                 max_age: MaxAge = ..., path: str = "/", domain: str | None = None,
                 same_site: Literal["lax", "strict", "none"] = "lax",
                 https_only: bool | None = None, partitioned: bool = False, serializer: Any = json,
                 user: FindUser | None = None,
                 meta: Callable[[Scope], Mapping[str, str]] = _device,
                 skip: Callable[[Scope], object] | None = None,
                 bind_to_device: bool | Mapping[str, Any] = False,
                 record_addresses: bool = False, secret: str | bytes | None = None,
                 bearer: bool = False) -> None:
        self.app, self._meta, self._skip = app, meta, skip
        self._cookie = CookieFormat(session_cookie, path, domain, same_site, https_only,
                                    partitioned)
        options = device_options(bind_to_device, record_addresses)
        self._device_options = options and options.for_session_cookie(session_cookie, {
            "path": path, "domain": domain, "samesite": same_site.title(),
            "partitioned": partitioned})
        self._sessions = AsyncSessions(client, namespace, max_age=max_age, serializer=serializer,
                                       user=user, secret=secret, bearer=bearer)
        if user is None:
            self._sessions.cloakroom._rules.login_key = LOGIN_KEY

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        if not (options := self._device_options) or not options.binds:
            return await self._serve(scope, receive, send)
        with contextlib.closing(PresentedTokens(
                self._sessions.cloakroom.namespace, options.checks(cookies_of(scope)),
                lambda: contents(scope))):
            await self._serve(scope, receive, send)

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        session, before_headers = self._new_session(scope), scope["type"] == "http"
        if session._device and await answer_proof(session._device, session._client, scope, send):
            return
        try:
            await self._open(scope, session)
        except RefreshPending as error:
            if not before_headers:
                raise
            return await respond(unavailable(error), send)

        async def store_logout() -> None:
            """Saves a logout immediately, since a socket or stream may stay open for long."""
            if not before_headers:
                await session._store_user()

        async def commit_and_send(message: Message) -> None:
            nonlocal before_headers
            await store_logout()
            if message["type"] == "http.response.start":
                message, before_headers = await self._commit(scope, session, message), False
            await send(message)

        async def log_out_and_receive() -> Message:
            await store_logout()
            return await receive()

        try:
            await self.app(scope, receive if before_headers else log_out_and_receive,
                           commit_and_send)
        except Exception:
            # Send the error response here, because the framework's error page comes from an outer
            # middleware and would lack the new session cookie.
            if before_headers and (session._core.new_bearer or (
                    session.cookie and session.cookie.value)):
                headers = self._with_id(scope, session, [("content-type", "text/plain")])
                await send(await with_device_headers(session._device, session._client, {
                    "type": "http.response.start", "status": 500, "headers": encoded(headers)}))
                await send({"type": "http.response.body", "body": b"Internal Server Error"})
            if session._cleared:
                await session.logout()
            raise
        finally:
            session._core.can_send_cookie = False
        await session._finish()  # Save changes made by a stream, a background task or a WebSocket.

    def _new_session(self, scope: Scope) -> Session:
        session = Session(self._sessions)
        session._core.meta = self._meta(scope) or {}
        if self._sessions._accepts_bearer:
            session._core.detect_bearer(header_finder(scope), *self._cookie.presented(scope))
        if self._device_options:
            session._device = DeviceCheck(self._device_options, session._core, cookies_of(scope),
                                          header_finder(scope), scope.get("root_path", ""))
        return session

    async def _open(self, scope: Scope, session: Session) -> None:
        cookie = session._core.presented_id(self._cookie.take(scope))
        if self._skip and self._skip(scope):
            cookie, session._core.is_skipped = None, True
        elif _is_automatic(scope):
            session._core.socket_access = SocketAccess(session._core.store)
        await session._run(session._open(cookie, session._core.meta, scope["type"] == "http",
                                         form_of(scope)))
        scope["session"] = session
        await watch_session(scope)

    def _with_id(self, scope: Scope, session: Session, headers: Headers) -> Headers:
        """Adds the session's cookie or bearer token, if the client needs one."""
        if token := session._core.new_bearer:
            return with_token(headers, token)
        if not (cookie := session.cookie):
            return headers
        return made_private([*headers, self._cookie.line(scope, cookie, session._core.is_guest)])

    async def _commit(self, scope: Scope, session: Session, start: Message) -> Message:
        headers, inner = decoded(start), scope.get("session")
        if not isinstance(inner, Session) or inner._client.namespace != session._client.namespace:
            headers = self._cookie.rename_inner(headers)
        elif inner is session and self._cookie.is_deleted_by(headers):
            session.clear()  # Deleting the cookie is a logout, as with Starlette's signed cookies.
        cookie = await session._finish(not session._core.socket_access and not is_shared(headers))
        headers = self._with_id(scope, session, headers)
        if cookie or session.accessed:
            headers.append(("vary", "Cookie" + ", Authorization" * self._sessions._accepts_bearer))
        return await with_device_headers(session._device, session._client,
                                         {**start, "headers": encoded(headers)})
