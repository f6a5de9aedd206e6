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


def contents(app: Flask) -> Contents:
    """Collects the parts of a request in which the application could have found a session token.
    Uses the body only if Werkzeug has already read it, so that the input stream is not consumed."""
    if not flask.has_request_context() or flask.current_app != app:
        return Contents((), (), b"")
    request = flask.request
    cached = vars(request)
    values = [request.path, request.query_string.decode("latin-1")]
    for pairs in filter(None, (request.cookies, cached.get("form"))):
        values += (each for pair in pairs.items(multi=True) for each in pair)
    is_known = "stream" not in cached or (cached.get("form") and not cached.get("files")) or not (
        request.content_length or "Transfer-Encoding" in request.headers)
    body = cached.get("_cached_data") or (b"" if is_known else None)
    return Contents(list(request.headers.items()), values, None if is_socket(request) else body)


@functools.cache
def intercept_requests() -> None:
    """Patches Flask to answer device proofs. A session interface cannot respond by itself, and a
    route would run after the application's checks and redirects. If the interface raised, the error
    page would have no session."""
    dispatch, preprocess = Flask.full_dispatch_request, Flask.preprocess_request

    def answer_or_dispatch(app: Flask, *args: Any) -> Any:
        return flask.request.environ.get(ANSWER) or dispatch(app, *args)

    def fail_or_preprocess(app: Flask, *args: Any) -> Any:
        if error := flask.request.environ.get(PENDING):
            raise error
        return preprocess(app, *args)

    setattr(Flask, "full_dispatch_request", answer_or_dispatch)
    setattr(Flask, "preprocess_request", fail_or_preprocess)
