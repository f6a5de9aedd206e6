"""Implements device binding for Flask requests."""

import functools
from typing import Any

import flask
from flask import Flask, Request

from .._presented import Contents

# Keys in the WSGI environ.
ANSWER = "cloakroom.answer"  # The response to a device's proof.
PENDING = "cloakroom.pending"  # The RefreshPending error raised while opening the session.


def is_socket(request: Request) -> bool:
    environ = request.environ
    is_socket_io = "flask.app" in environ and (
        b"EIO=" in request.query_string or request.path.startswith("/socket.io"))
    return bool(is_socket_io or environ.get("HTTP_UPGRADE", "").lower() == "websocket")


def _body(request: Request) -> bytes | None:
    """Returns what the application has read of the body, beyond the form, or None if unknown."""
    if is_socket(request):
        return None
    cached = vars(request)
    data: bytes | None = cached.get("_cached_data")
    if data:
        return data
    is_unread = "stream" not in cached
    is_all_in_form = cached.get("form") and not cached.get("files")
    has_body = request.content_length or "Transfer-Encoding" in request.headers
    return b"" if is_unread or is_all_in_form or not has_body else None


def contents(app: Flask) -> Contents:
    """Collects the parts of a request in which the application could have found a session token.
    Uses the body only if Werkzeug has already read it, so that the input stream is not consumed."""
    if not flask.has_request_context() or flask.current_app != app:
        return Contents((), (), b"")
    request = flask.request
    values = [request.path, request.query_string.decode("latin-1")]
    for pairs in filter(None, (request.cookies, vars(request).get("form"))):
        values += (each for pair in pairs.items(multi=True) for each in pair)
    return Contents(list(request.headers.items()), values, _body(request))


@functools.cache
def intercept_requests() -> None:
    """Patches Flask to answer device proofs. A session interface cannot respond by itself, and a
    route would run after the application's checks and redirects. If the interface raised, the error
    page would have no session."""
    dispatch = Flask.full_dispatch_request
    preprocess = Flask.preprocess_request

    def answer_or_dispatch(app: Flask, *args: Any) -> Any:
        if answer := flask.request.environ.get(ANSWER):
            return answer
        return dispatch(app, *args)

    def fail_or_preprocess(app: Flask, *args: Any) -> Any:
        if error := flask.request.environ.get(PENDING):
            raise error
        return preprocess(app, *args)

    setattr(Flask, "full_dispatch_request", answer_or_dispatch)
    setattr(Flask, "preprocess_request", fail_or_preprocess)
