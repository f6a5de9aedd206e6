"""Answers a refused login with status 403, unless the application handles its error."""

import asyncio
import inspect
from typing import Any

from .._binding import Answer
from .._errors import REFUSED_LOGINS, REFUSED_TEXT, warn
from ._device import respond
from ._sockets import App, Message, Receive, Scope, Send

ANSWERED_OUTSIDE = "cloakroom.refusals"  # A key of the scope, set by `_Outside`.


async def answer(refusal: Exception, scope: Scope, receive: Receive, send: Send) -> None:
    """Sends the page of the application's handler for this error, or else of that for 403."""
    warn("A login was refused", refusal)
    handlers = getattr(scope.get("app"), "exception_handlers", None)
    page = await _page(refusal, handlers, scope) if handlers and _is_starlette(scope) else None
    if page is not None:
        await page(scope, receive, send)
    else:
        await respond(Answer(403, [("content-type", "text/plain")], REFUSED_TEXT.encode()), send)


def _is_starlette(scope: Scope) -> bool:
    return hasattr(scope.get("app"), "middleware_stack")


async def _page(refusal: Exception, handlers: dict[Any, Any], scope: Scope) -> Any:
    from starlette.exceptions import HTTPException
    from starlette.requests import Request

    async def call(keys: list[Any], error: Exception) -> Any:
        handler = next((handlers[key] for key in keys if key in handlers), None)
        if handler is None:
            return None
        page = await asyncio.to_thread(handler, Request(scope), error)
        return await page if inspect.isawaitable(page) else page

    page = await call([*type(refusal).__mro__, 500], refusal)
    # A handler for all exceptions answers those that it does not know with 500.
    if page is None or page.status_code == 500:
        page = await call([403, HTTPException], HTTPException(403, REFUSED_TEXT))
    return page


class _Outside:
    """Answers the refusals that no middleware of the application has caught."""

    def __init__(self, app: App) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        has_begun = scope["type"] != "http"

        async def note_and_send(message: Message) -> None:
            nonlocal has_begun
            has_begun = True
            await send(message)

        scope[ANSWERED_OUTSIDE] = True
        try:
            await self.app(scope, receive, note_and_send)
        except REFUSED_LOGINS as refusal:
            if has_begun:
                raise
            await answer(refusal, scope, receive, send)


def answer_outside_of_own_middleware(scope: Scope, session_middleware: object) -> None:
    """Lets the application's middleware around the session's catch a refusal first. Starlette's and
    this package's catch none, and CORS must see the page. This takes effect after the first scope,
    which is usually the lifespan."""
    layer = getattr(scope.get("app"), "middleware_stack", None)
    first_own = None
    while layer is not None and not isinstance(layer, _Outside):
        inner = getattr(layer, "app", None)
        if inner is session_middleware:
            if first_own is not None:
                first_own.app = _Outside(first_own.app)
            return
        is_library = type(inner).__module__.startswith(("starlette.", "fastapi.", "cloakroom."))
        if first_own is None and (not is_library or hasattr(inner, "dispatch_func")):
            first_own = layer
        layer = inner
