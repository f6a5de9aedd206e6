"""Opens the session of an ASGI request, commits it, and sets its cookie."""

import contextlib
import json
import re
from collections.abc import Callable, Mapping
from typing import Any, Literal

from .._devices import device_meta
from .._errors import NoSession
from .._wire import Client, Plan, T
from ..core import AsyncSession, AsyncSessions, Cookie, MaxAge
from ._sockets import App, Message, Receive, Scope, Send, watch_session


def _header(scope: Scope, name: bytes) -> str:
    return "; ".join(value.decode("latin-1") for key, value in scope["headers"] if key == name)


def _cookie(scope: Scope, name: str) -> str | None:
    """Of several cookies with this name the last counts, as in Starlette and Django."""
    pairs = (each.partition("=") for each in _header(scope, b"cookie").split(";"))
    return {key.strip(): value.strip().strip('"') for key, _, value in pairs}.get(name)


def _is_https(scope: Scope) -> bool:
    """These headers need no trusted proxy: a forged one only restricts the sender's own cookie."""
    return bool(scope.get("scheme") == "https"
                or re.match(r"(?i)https\b", _header(scope, b"x-forwarded-proto"))
                or re.match(r'(?i)[^,]*\bproto="?https\b', _header(scope, b"forwarded")))


def _device(scope: Scope) -> Mapping[str, str]:
    return device_meta({"HTTP_USER_AGENT": _header(scope, b"user-agent"),
                        "REMOTE_ADDR": (scope.get("client") or [""])[0]})


class Session(AsyncSession, dict[str, Any]):
    """`request.session`: the dict that Starlette expects, with the calls of AsyncSession."""

    def __init__(self, sessions: AsyncSessions) -> None:
        super().__init__(sessions)
        self.data = self
        self.accessed = self._cleared = False

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy or a pickle has only the data."""
        return dict, (dict(self),)

    @property
    def user(self) -> str | None:
        return None if self._cleared else super().user

    @property
    def id(self) -> str | None:
        return None if self._cleared else super().id

    def mark_accessed(self) -> None:
        """Starlette calls this from version 1 on."""
        self.accessed = True

    def clear(self) -> None:
        """Starlette's way to log out. The stored session ends with the next call or the commit."""
        self._show({})
        self._cleared = True

    async def _finish(self) -> Cookie | None:
        """The middleware's commit, which drops the changes to a session that has ended."""
        with contextlib.suppress(NoSession):
            await self.commit()
        self._core.can_send_cookie = False
        return self.cookie

    async def _run(self, plan: Plan[T]) -> T:
        def after_clearing() -> Plan[T]:
            if self._cleared:
                yield from self._core.logout()
                self._cleared, self._ended = False, True
            return (yield from plan)
        return await super()._run(after_clearing())


class SessionMiddleware:
    """Replaces Starlette's middleware of this name, and has its options for the cookie.

    https_only  whether the cookie is Secure; by default, if the request has come over HTTPS
    meta        a function of the scope that describes the device
    """

    def __init__(self, app: App, client: Client, namespace: str, *, session_cookie: str = "session",
                 max_age: MaxAge = ..., path: str = "/", domain: str | None = None,
                 same_site: Literal["lax", "strict", "none"] = "lax",
                 https_only: bool | None = None, serializer: Any = json,
                 meta: Callable[[Scope], Mapping[str, str]] = _device) -> None:
        if same_site.lower() not in ("lax", "strict", "none"):
            raise ValueError(f"same_site is {same_site!r}, must be 'lax', 'strict' or 'none'")
        if https_only is None and (same_site.lower() == "none"
                                   or session_cookie.startswith(("__Host-", "__Secure-"))):
            https_only = True  # browsers refuse such a cookie otherwise
        self.app, self._name, self._https_only, self._meta = app, session_cookie, https_only, meta
        self._sessions = AsyncSessions(client, namespace, max_age=max_age, serializer=serializer)
        self._flags = [f"Path={path}", *([f"Domain={domain}"] if domain else []), "HttpOnly",
                       f"SameSite={same_site.title()}"]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        session, before_headers = Session(self._sessions), scope["type"] == "http"
        await session._run(
            session._open(_cookie(scope, self._name), self._meta(scope), before_headers))
        scope["session"] = session
        await watch_session(scope)

        async def commit_and_send(message: Message) -> None:
            nonlocal before_headers
            if message["type"] == "http.response.start":
                headers = list(message.get("headers", ()))
                if cookie := await session._finish():
                    headers.append(self._set_cookie(scope, cookie))
                if cookie or session.accessed:
                    headers.append((b"vary", b"Cookie"))
                message, before_headers = {**message, "headers": headers}, False
            await send(message)

        try:
            await self.app(scope, receive, commit_and_send)
        except Exception:
            # The framework's error page is made further out, and would lack the new id.
            if before_headers and (cookie := session.cookie) and cookie.value:
                await send({"type": "http.response.start", "status": 500, "headers": [
                    (b"content-type", b"text/plain"), self._set_cookie(scope, cookie)]})
                await send({"type": "http.response.body", "body": b"Internal Server Error"})
            if session._cleared:
                await session.logout()
            raise
        finally:
            session._core.can_send_cookie = False
        await session._finish()  # the changes of a stream, a background task or a WebSocket

    def _set_cookie(self, scope: Scope, cookie: Cookie) -> tuple[bytes, bytes]:
        parts = [f"{self._name}={cookie.value}", *self._flags]
        if cookie.max_age is not None:
            parts.append(f"Max-Age={cookie.max_age}")
        if _is_https(scope) if self._https_only is None else self._https_only:
            parts.append("Secure")
        return b"set-cookie", "; ".join(parts).encode("latin-1")
