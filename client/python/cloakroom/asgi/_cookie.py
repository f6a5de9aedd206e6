"""Reads the session cookie from ASGI requests, and sets it on responses."""

import re
from typing import Any

from .._binding import GUEST
from .._cookies import needs_secure
from ..core import Cookie
from ._sockets import Message, Scope

Headers = list[tuple[str, str]]


def header(scope: Scope, name: bytes) -> str:
    return b"; ".join([value for key, value in scope["headers"] if key == name]).decode("latin-1")


def cookies_of(scope: Scope) -> dict[str, str]:
    """Parses the cookies. If a name repeats, the last one wins, as in Starlette and Django."""
    pairs = [each.partition("=") for each in header(scope, b"cookie").split(";")]
    return {key.strip(): value.strip() for key, _, value in pairs}


def form_of(scope: Scope) -> tuple[str, str]:
    return scope.get("method", ""), scope.get("path", "")


def decoded(start: Message) -> Headers:
    return [(name.decode("latin-1"), value.decode("latin-1"))
            for name, value in start.get("headers", ())]


def encoded(headers: Headers) -> list[tuple[bytes, bytes]]:
    return [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in headers]


def _is_https(scope: Scope) -> bool:
    """Detects HTTPS. Forging a forwarding header can only mark the sender's own cookie Secure."""
    return bool(scope.get("scheme") == "https"
                or re.match(r"(?i)https\b", header(scope, b"x-forwarded-proto"))
                or re.match(r'(?i)[^,]*\bproto="?https\b', header(scope, b"forwarded")))


def _flags(path: str, domain: str | None, same_site: str, partitioned: bool) -> list[str]:
    flags = [f"Path={path}"]
    if domain:
        flags.append(f"Domain={domain}")
    flags += "HttpOnly", f"SameSite={same_site.title()}"
    if partitioned:
        flags.append("Partitioned")
    return flags


class CookieFormat:
    """Reads and formats the session cookie. A mounted application, such as SQLAdmin, may have its
    own session middleware with the same cookie name. That cookie is renamed for the browser, so
    that neither replaces the other."""

    def __init__(self, name: str, path: str, domain: str | None, same_site: str,
                 https_only: bool | None, partitioned: bool) -> None:
        if same_site.lower() not in ("lax", "strict", "none"):
            raise ValueError(f"same_site is {same_site!r}, must be 'lax', 'strict' or 'none'")
        attributes: dict[str, Any] = {"path": path, "domain": domain, "httponly": True}
        if partitioned:
            attributes["partitioned"] = True
        if needs_secure(name, attributes):
            if https_only is False:
                kind = "partitioned cookie" if partitioned else "cookie"
                raise ValueError(f"Browsers accept the {kind} {name} only with https_only")
            https_only = True
        elif https_only is None and same_site.lower() == "none":
            https_only = True
        self._name = name
        self._inner_name = f"{name}-inner"
        self._https_only = https_only
        self._flags = _flags(path, domain, same_site, partitioned)

    def take(self, scope: Scope) -> str | None:
        """Reads the session cookie, and restores the cookie name for an inner middleware."""
        cookies = cookies_of(scope)
        if inner := cookies.get(self._inner_name):
            line = header(scope, b"cookie")
            scope["headers"] = [*(each for each in scope["headers"] if each[0] != b"cookie"),
                                (b"cookie", f"{line}; {self._name}={inner}".encode("latin-1"))]
        return cookies.get(self._name, "").strip('"') or None

    def presented(self, scope: Scope) -> tuple[str | None, str | None]:
        """Returns the session cookie and the guest cookie."""
        cookies = cookies_of(scope)
        return cookies.get(self._name), cookies.get(self._name + GUEST)

    def rename_inner(self, headers: Headers) -> Headers:
        return [(name, self._inner_name + value[len(self._name):] if self._sets(name, value)
                 else value) for name, value in headers]

    def is_deleted_by(self, headers: Headers) -> bool:
        return any(self._sets(name, value) and re.search(r"(?i);\s*max-age=0\s*(;|$)", value)
                   for name, value in headers)

    def line(self, scope: Scope, cookie: Cookie, is_guest: bool = False) -> tuple[str, str]:
        name = self._name + GUEST if is_guest else self._name
        parts = [f"{name}={cookie.value}", *self._flags]
        if cookie.max_age is not None:
            parts.append(f"Max-Age={cookie.max_age}")
        is_secure = _is_https(scope) if self._https_only is None else self._https_only
        if is_secure:
            parts.append("Secure")
        return "set-cookie", "; ".join(parts)

    def _sets(self, name: str, value: str) -> bool:
        return name.lower() == "set-cookie" and value.startswith(f"{self._name}=")
