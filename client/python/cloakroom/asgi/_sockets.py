"""Closes a WebSocket when its user's session ends."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping, MutableMapping
from typing import Any

from .._checker import Reason
from .._devices import DeviceCalls
from .._errors import log
from .._watcher import AsyncWatch, AsyncWatcher

Scope = MutableMapping[str, Any]
Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
App = Callable[[Scope, Receive, Send], Awaitable[None]]

_CODES = {"ended": 4401, "reauth": 4409, "unavailable": 4503}
# graphql-ws clients treat the close code 4409 as fatal, but reconnect after 4403.
_GRAPHQL_CODES = _CODES | {"reauth": 4403}
SOCKET = "cloakroom.socket"
_CLEANUP_S = 5  # How long an application may ignore a disconnect before it is cancelled.


class _Refused(Exception):
    """The session check failed during the handshake, so the application must not run."""


async def watch_session(scope: Scope) -> None:
    """Starts watching the socket's session, if CloakroomSocketMiddleware is an outer layer. The
    session middleware calls this function, so that the application's own session is watched."""
    socket = scope.get(SOCKET)
    session = scope.get("session")
    if socket and not socket.watch and isinstance(session, DeviceCalls):
        socket.watch = await socket.watcher.watch(session, socket.ended.set_result)
        scope["cloakroom.watch"] = socket.watch
        if socket.ended.done():
            raise _Refused


class _Socket:
    """Relays WebSocket messages until the session's watch ends."""

    def __init__(self, watcher: AsyncWatcher, codes: Mapping[str, int], scope: Scope,
                 receive: Receive, send: Send) -> None:
        self.watcher = watcher
        self._codes = codes
        self._receive = receive
        self._send = send
        # Browsers fail a handshake that accepts none of the subprotocols that they have offered.
        self._subprotocol = next(iter(scope.get("subprotocols") or ()), None)
        self.watch: AsyncWatch | None = None
        self.ended: asyncio.Future[Reason] = asyncio.Future()
        self.accepted = False
        # The pending read, which survives a cancelled `receive`.
        self._incoming: asyncio.Future[Message] | None = None
        self._lock = asyncio.Lock()

    async def receive(self) -> Message:
        async with self._lock:
            if not self.ended.done():
                if self._incoming is None:
                    self._incoming = asyncio.ensure_future(self._receive())
                incoming = self._incoming
                await self.until_ended_or(incoming)
            if self.ended.done():
                return self._closing("websocket.disconnect")
            message = incoming.result()
            self._incoming = None
        if message["type"] == "websocket.disconnect":
            self.stop()
        return message

    async def send(self, message: Message) -> None:
        if self.ended.done():
            # Drop the message silently, or Channels would skip the consumer's `disconnect`.
            return await asyncio.sleep(0)
        if message["type"] == "websocket.accept":
            self.accepted = True
            self._subprotocol = message.get("subprotocol")
        await self._send(message)

    async def until_ended_or(self, other: "asyncio.Future[Any]") -> None:
        await asyncio.wait([other, self.ended], return_when=asyncio.FIRST_COMPLETED)

    async def close(self) -> None:
        # ASGI servers raise different exceptions for a socket that is already closed.
        with contextlib.suppress(Exception):
            # Accept first, because a rejected handshake cannot give the browser a reason.
            if not self.accepted:
                chosen = {"subprotocol": self._subprotocol} if self._subprotocol else {}
                await self._send({"type": "websocket.accept", **chosen})
            await self._send(self._closing("websocket.close"))

    def stop(self) -> None:
        if self.watch:
            self.watch.stop()
        if self._incoming:
            self._incoming.cancel()

    def _closing(self, kind: str) -> Message:
        usual = _GRAPHQL_CODES if self._subprotocol == "graphql-transport-ws" else _CODES
        reason = self.ended.result()
        return {"type": kind, "code": self._codes.get(reason, usual[reason]), "reason": reason}


class CloakroomSocketMiddleware:
    """Closes WebSockets when their session ends. Place it outside or inside the session middleware
    of Channels or of this package. The socket's watch is `scope["cloakroom.watch"]`. `close_codes`
    replaces the codes of some reasons, and the other options are those of AsyncWatcher."""

    def __init__(self, app: App, *, check_every: float = 10, max_outage: float = 30,
                 close_codes: Mapping[str, int] | None = None) -> None:
        self.app = app
        self._warned = False
        self._codes = dict(close_codes or {})
        for reason, code in self._codes.items():
            if reason not in _CODES or code not in range(3000, 5000):
                raise ValueError(f"close_codes has {reason!r}: {code!r}, must map some of "
                                 f"{', '.join(_CODES)} to codes from 3000 to 4999")
        self._watcher = AsyncWatcher(check_every=check_every, max_outage=max_outage)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "websocket":
            return await self.app(scope, receive, send)
        socket = _Socket(self._watcher, self._codes, scope, receive, send)
        serving = asyncio.create_task(self._serve({**scope, SOCKET: socket}, socket))
        try:
            await socket.until_ended_or(serving)
            if socket.ended.done():
                await socket.close()
                await asyncio.wait([serving], timeout=_CLEANUP_S)
        finally:
            socket.stop()
            if not serving.done():
                serving.cancel()
                await asyncio.wait([serving])
        if not serving.cancelled():
            serving.result()

    async def _serve(self, scope: Scope, socket: _Socket) -> None:
        async def send(message: Message) -> None:
            await socket.send(message)
            if socket.accepted and not socket.watch and not self._warned:
                self._warned = True
                log().warning("No logout closes the WebSocket at %r: no middleware has given it a "
                              "Cloakroom session", scope.get("path"))

        with contextlib.suppress(_Refused):
            await watch_session(scope)
            await self.app(scope, socket.receive, send)
