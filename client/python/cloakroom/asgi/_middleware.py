"""Opens the session of an ASGI request, commits it, and sets its cookie."""

import contextlib
import json
from collections.abc import Callable, Mapping
from typing import Any, Literal

from .. import _activity
from .._activity import PASSIVE, UNDECIDED, checked_predicate
from .._bearer import with_token
from .._binding import DeviceCheck, device_options, unavailable
from .._cookies import is_shared, made_private
from .._devices import device_meta
from .._errors import REFUSED_LOGINS, RefreshPending
from .._format import TWO_WEEKS
from .._history import Label
from .._impersonation import Impersonator
from .._presented import PresentedTokens
from .._socket_access import SocketAccess
from .._store import FindUser
from .._wire import Client
from ..core import AsyncSessions
from . import _refusals
from ._cookie import CookieFormat, Headers, cookies_of, decoded, encoded, form_of, header
from ._device import answer_proof, contents, header_finder, respond, with_device_headers
from ._session import LOGIN_KEY, Session
from ._sockets import SOCKET, App, Message, Receive, Scope, Send, watch_session


def _device(scope: Scope) -> Mapping[str, str]:
    return device_meta({"HTTP_USER_AGENT": header(scope, b"user-agent"),
                        "REMOTE_ADDR": (scope.get("client") or [""])[0]})


def _acts_as_socket(scope: Scope) -> bool:
    """Whether this is a Socket.IO or EventSource request, which does not count as activity."""
    return b"EIO=" in scope.get("query_string", b"") or (
        scope.get("method") == "GET" and header(scope, b"accept") == "text/event-stream")


def _has_new_id(session: Session) -> bool:
    cookie = session.cookie
    return bool(session._core.new_bearer or (cookie and cookie.value))


class _PageDropped(Exception):
    """Stops a response whose login was refused. The application has no handler for this class."""


class SessionMiddleware:
    """A replacement for Starlette's SessionMiddleware, with the same cookie options.

    https_only        whether the cookie is Secure; by default, if the request has come over HTTPS
    user              the key of the session that names the user, or a function of the session
    meta              a function of the scope that describes the device
    skip              a function of the scope that tells whether the request needs no session
    bind_to_device    binds logins to a key in the browser: True, or a dict with any of
                      `report_only`, `max_age`, `path`, `cookie` and `allowed_refresh_initiators`
    record_addresses  lets a session keep the recent values of the meta `ip`
    secret            a long random key, in place of the server's for forms that are sent twice
    bearer            lets clients other than browsers exchange the id in headers
    impersonator      with `user`: the key that names an employee while he acts as that user, or a
                      pair of that key and a function that turns its value into his id
    passive           a function of the scope that tells whether the request is passive
    label             the key of the session that has a login's label, or a function of the session
    """

    def __init__(self, app: App, client: Client, namespace: str, *, session_cookie: str = "session",
                 max_age: int | None = TWO_WEEKS, path: str = "/", domain: str | None = None,
                 same_site: Literal["lax", "strict", "none"] = "lax",
                 https_only: bool | None = None, partitioned: bool = False, serializer: Any = json,
                 user: FindUser | None = None,
                 meta: Callable[[Scope], Mapping[str, str]] = _device,
                 skip: Callable[[Scope], object] | None = None,
                 bind_to_device: bool | Mapping[str, Any] = False,
                 record_addresses: bool = False, secret: str | bytes | None = None,
                 bearer: bool = False, impersonator: Impersonator | None = None,
                 passive: Callable[[Scope], object] | None = None,
                 label: Label | None = None) -> None:
        self.app = app
        self._has_seen_stack = False
        self._meta = meta
        self._skip = skip
        self._passive = checked_predicate(passive)
        self._cookie = CookieFormat(session_cookie, path, domain, same_site, https_only,
                                    partitioned)
        options = device_options(bind_to_device, record_addresses)
        self._device_options = options and options.for_session_cookie(session_cookie, {
            "path": path, "domain": domain, "samesite": same_site.title(),
            "partitioned": partitioned})
        self._sessions = AsyncSessions(client, namespace, max_age=max_age, serializer=serializer,
                                       user=user, secret=secret, bearer=bearer,
                                       impersonator=impersonator, label=label)
        self._id_headers = "Cookie, Authorization" if bearer else "Cookie"
        if user is None:
            self._sessions.cloakroom._rules.login_key = LOGIN_KEY

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if not self._has_seen_stack:
            self._has_seen_stack = True
            _refusals.answer_outside_of_own_middleware(scope, self)
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        options = self._device_options
        if not options or not options.binds:
            return await self._serve(scope, receive, send)
        with contextlib.closing(PresentedTokens(
                self._sessions.cloakroom.namespace, options.checks(cookies_of(scope)),
                lambda: contents(scope))):
            await self._serve(scope, receive, send)

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        session = self._new_session(scope)
        if session._device:
            is_answered = await answer_proof(session._device, session._client, scope, send)
            if is_answered:
                return
        before_headers = scope["type"] == "http"
        try:
            await self._open(scope, session)
        except RefreshPending as error:
            if not before_headers:
                raise
            return await respond(unavailable(error), send)

        refused_commit: Exception | None = None

        # A socket or stream may stay open for long, so each of its messages first saves a logout.
        async def commit_and_send(message: Message) -> None:
            nonlocal before_headers, refused_commit
            if refused_commit:
                raise _PageDropped
            if not before_headers:
                await session._store_user()
            if message["type"] == "http.response.start":
                try:
                    message = await self._commit(scope, session, message)
                except REFUSED_LOGINS as refusal:
                    # Starlette counts the response as begun, and would call no handler for it.
                    refused_commit = refusal
                    raise _PageDropped from None
                before_headers = False
            await send(message)

        async def log_out_and_receive() -> Message:
            await session._store_user()
            return await receive()

        try:
            await self.app(scope, receive if before_headers else log_out_and_receive,
                           commit_and_send)
            if refused_commit:
                raise refused_commit
        except Exception as caught:
            failure = refused_commit or caught
            is_answered = False
            if before_headers and isinstance(failure, REFUSED_LOGINS):
                is_answered = await self._refuse(failure, scope, session, receive, send)
            elif before_headers:
                await self._send_new_id_after_error(scope, session, send)
            if session._cleared:
                await session.logout()
            if is_answered:
                return
            if refused_commit:
                raise refused_commit from None
            raise
        finally:
            session._core.can_send_cookie = False
            await session._extend()
        # Save changes made by a stream, a background task or a WebSocket.
        if before_headers or session._has_unsaved_changes():
            await session._finish()

    async def _refuse(self, refusal: Exception, scope: Scope, session: Session, receive: Receive,
                      send: Send) -> bool:
        """Sends the page of a refused login. Returns False if that is left to an outer layer, which
        cannot add a new id."""
        if _refusals.ANSWERED_OUTSIDE in scope and not _has_new_id(session):
            return False

        async def send_with_id(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = encoded(self._with_id(scope, session, decoded(message)))
                message = await with_device_headers(session._device, session._client,
                                                    {**message, "headers": headers})
            await send(message)

        await _refusals.answer(refusal, scope, receive, send_with_id)
        return True

    async def _send_new_id_after_error(self, scope: Scope, session: Session, send: Send) -> None:
        """The request has failed. If it has replaced the id, or may have because a reply was lost,
        the browser needs the new cookie. The framework's error page comes from an outer middleware
        and would lack it, so send one here."""
        if not _has_new_id(session):
            return
        headers = self._with_id(scope, session, [("content-type", "text/plain")])
        start: Message = {"type": "http.response.start", "status": 500, "headers": encoded(headers)}
        start = await with_device_headers(session._device, session._client, start)
        await send(start)
        await send({"type": "http.response.body", "body": b"Internal Server Error"})

    def _new_session(self, scope: Scope) -> Session:
        session = Session(self._sessions)
        session._core.meta = self._meta(scope) or {}
        session._core.find_header = header_finder(scope)
        if self._sessions._accepts_bearer:
            session._core.detect_bearer(header_finder(scope), *self._cookie.presented(scope))
        if self._device_options:
            session._device = DeviceCheck(self._device_options, session._core, cookies_of(scope),
                                          header_finder(scope), scope.get("root_path", ""))
        return session

    async def _open(self, scope: Scope, session: Session) -> None:
        cookie = session._core.presented_id(self._cookie.take(scope))
        if self._skip and self._skip(scope):
            cookie = None
            session._core.is_skipped = True
        elif _acts_as_socket(scope):
            session._core.socket_access = SocketAccess(session._core.store)
        elif self._passive and self._passive(scope):
            session._core.activity = PASSIVE
        elif _activity.has_passive_views and scope["type"] == "http":
            session._core.activity = UNDECIDED
        session._begin(cookie, session._core.meta, form=form_of(scope),
                       can_set_cookie=scope["type"] == "http")
        if cookie:  # No lock is needed, because the application does not have the session yet.
            session._set_data(await session._client._run(session._core.open(cookie)))
        if session._core.activity is UNDECIDED:
            session._await_endpoint(scope)
        scope["session"] = session
        if SOCKET in scope:
            await watch_session(scope)

    def _with_id(self, scope: Scope, session: Session, headers: Headers) -> Headers:
        """Adds the session's cookie or bearer token, if the client needs one."""
        if token := session._core.new_bearer:
            return with_token(headers, token)
        cookie = session.cookie
        if not cookie:
            return headers
        return made_private([*headers, self._cookie.line(scope, cookie, session._core.is_guest)])

    async def _commit(self, scope: Scope, session: Session, start: Message) -> Message:
        """Saves the session, and adds its headers to the message that starts the response."""
        inner = scope.get("session")  # A mounted application may have replaced it with its own.
        start = {**start, "headers": list(start.get("headers", ()))}
        sets_cookie = b"set-cookie" in [name.lower() for name, _ in start["headers"]]
        if not sets_cookie and await session._save_ordinary():
            if session.accessed:
                start["headers"].append((b"vary", self._id_headers.encode()))
            return start
        headers = decoded(start)
        if not isinstance(inner, Session) or inner._client.namespace != session._client.namespace:
            headers = self._cookie.rename_inner(headers)
        elif inner is session and self._cookie.is_deleted_by(headers):
            session.clear()  # Deleting the cookie is a logout, as with Starlette's signed cookies.
        core = session._core
        may_extend = bool(core.token) and not core.socket_access and not is_shared(headers)
        cookie = await session._finish(extend_cookie=may_extend)
        headers = self._with_id(scope, session, headers)
        if cookie or session.accessed:
            headers.append(("vary", self._id_headers))
        return await with_device_headers(session._device, session._client,
                                         {**start, "headers": encoded(headers)})
