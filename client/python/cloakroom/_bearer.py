"""Implements the option `bearer`, with which a client that is no browser exchanges its session id
in headers. docs/stores.md has the rules."""

import re
from collections.abc import Callable

from ._cookies import Headers, made_private

FindHeader = Callable[[str], str | None]  # Finds a request header by its name in lowercase.

NO_ID = "none"  # What a client sends before its first id, and gets at a logout.
_ID = r"[\w-]{22,128}"
_AUTHORIZATION = re.compile(rf"(?ai)bearer(?: +(?:{NO_ID}|({_ID}(?:~{_ID})?)))? *")


def checked(bearer: object, name: str = "bearer") -> bool:
    if not isinstance(bearer, bool):
        raise ValueError(f"{name} is {bearer!r}, must be True or False")
    return bearer


def bearer_id(header: FindHeader) -> str | None:
    """Returns the id in a request that has no session cookie, "" if the client asks for its first
    id, or None if this is no bearer request."""
    found = _AUTHORIZATION.fullmatch(header("authorization") or "")
    # A page's scripts cannot remove these headers. Libraries send Origin for WebSockets too, to
    # which a script cannot add Authorization.
    if not found or header("sec-fetch-site") or (
            header("origin") and (header("upgrade") or "").lower() != "websocket"):
        return None
    return found[1] or ""


def with_token(headers: Headers, token: str) -> list[tuple[str, str]]:
    """Adds the client's new token to the headers of a response, and keeps it out of all caches."""
    return [*(each for each in made_private(headers) if each[0] != "cache-control"),
            ("cache-control", "no-store"), ("session-token", token)]
