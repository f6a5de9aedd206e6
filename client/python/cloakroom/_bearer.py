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


def _is_from_browser(header: FindHeader, has_cookie: bool) -> bool:
    """Whether a browser has sent the request. Its scripts must not get an id that HttpOnly hides.

    has_cookie  whether the request has a session cookie or a guest cookie
    """
    # A page's scripts cannot remove these two headers. Libraries send Origin for WebSockets too, to
    # which a script cannot add Authorization.
    if header("sec-fetch-site"):
        return True
    if header("origin") and (header("upgrade") or "").lower() != "websocket":
        return True
    # Over plain HTTP, a same-origin GET has neither. A cookie alone proves nothing, because the
    # HTTP clients of phones keep cookies too.
    return has_cookie and (header("user-agent") or "").startswith("Mozilla/")


def bearer_id(header: FindHeader, has_cookie: bool) -> str | None:
    """Returns the id in a bearer request, "" if the client asks for its first id, or None if this
    is no bearer request."""
    found = _AUTHORIZATION.fullmatch(header("authorization") or "")
    if not found or _is_from_browser(header, has_cookie):
        return None
    return found[1] or ""


def with_token(headers: Headers, token: str) -> list[tuple[str, str]]:
    """Adds the client's new token to the headers of a response, and keeps it out of all caches."""
    return [*(each for each in made_private(headers) if each[0] != "cache-control"),
            ("cache-control", "no-store"), ("session-token", token)]
