"""Implements device binding at the ASGI level, for Starlette and Channels."""

from collections.abc import Callable
from http.cookies import SimpleCookie
from typing import Any

from .._binding import Answer, DeviceCheck
from .._cookies import made_private
from .._presented import Contents
from .._wire import Awaiting, Plan, Sender, T
from ._cookie import cookies_of, decoded, encoded, header
from ._sockets import Message, Scope, Send


async def _run(sender: Sender, plan: Plan[T]) -> T:
    return await Awaiting(sender.client, sender.namespace)._run(plan)


def header_finder(scope: Scope) -> Callable[[str], str]:
    """The result does not refer to the scope, which would put the session in a reference cycle."""
    request = {"headers": scope["headers"]}
    return lambda name: header(request, name.encode())


def _has_no_body(scope: Scope) -> bool:
    if scope["type"] != "http" or header(scope, b"transfer-encoding"):
        return False
    length = header(scope, b"content-length")
    if length:
        return length == "0"
    return scope.get("method") in ("GET", "HEAD")


def contents(scope: Scope) -> Contents:
    """Returns a request's headers, URL and cookies. Its body and WebSocket messages are available
    only to the application."""
    unquote: Callable[[str], Any] = SimpleCookie().value_decode
    cookies = [unquote(each)[0] for each in cookies_of(scope).values()]
    url = [scope.get("path", ""), scope.get("query_string", b"").decode("latin-1")]
    return Contents(decoded(scope), url + cookies, b"" if _has_no_body(scope) else None)


async def respond(answer: Answer, send: Send) -> None:
    status, headers, body = answer
    await send({"type": "http.response.start", "status": status, "headers": encoded(headers)})
    await send({"type": "http.response.body", "body": body})


async def answer_proof(device: DeviceCheck, sender: Sender, scope: Scope, send: Send) -> bool:
    """Answers a device proof. Returns False for any other request."""
    if not device.is_proof(scope.get("method"), scope["path"], header_finder(scope)):
        return False
    query = scope.get("query_string", b"").decode("latin-1")
    answer = await _run(sender, device.answer(header_finder(scope), query))
    await respond(answer, send)
    return True


async def with_device_headers(device: DeviceCheck | None, sender: Sender,
                              start: Message) -> Message:
    if not device:
        return start
    added = await _run(sender, device.headers())
    if not added:
        return start
    return {**start, "headers": encoded(made_private([*decoded(start), *added]))}
