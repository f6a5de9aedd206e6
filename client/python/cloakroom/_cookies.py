"""Validates cookie attributes (RFC 6265bis), and keeps cookies out of shared caches."""

import email.utils
import re
import time
from collections.abc import Iterable, Mapping
from typing import Any

Headers = Iterable[tuple[str, str]]

BROWSER_AGE_MAX_S = 400 * 86400  # Browsers cap Max-Age at 400 days.
# The headers that override Cache-Control in a CDN or a reverse proxy.
_OVERRIDE = re.compile(r"(?i).*cdn-cache-control|surrogate-control|x-accel-expires")
_DIRECTIVE = re.compile(r'[^\s,"](?:[^,"]|"[^"]*")*')


def needs_secure(name: str, attributes: Mapping[str, Any]) -> bool:
    """Whether the cookie requires Secure. Raises ValueError if browsers would reject it anyway."""
    lower = name.lower()
    if lower.startswith("__host-") and attributes["path"] != "/":
        raise ValueError(f'Browsers accept the cookie {name} only with the path "/"')
    if lower.startswith("__host-") and attributes["domain"]:
        raise ValueError(f"Browsers accept the cookie {name} only with no domain")
    if lower.startswith(("__http-", "__host-http-")) and not attributes["httponly"]:
        raise ValueError(f"Browsers accept the cookie {name} only with HttpOnly")
    return lower.startswith(("__host-", "__secure-", "__http-")) or "partitioned" in attributes


def _directives(headers: Headers) -> list[str]:
    return [each.strip() for name, value in headers if name.lower() == "cache-control"
            for each in _DIRECTIVE.findall(value)]


def _forbids_sharing(directives: list[str]) -> bool:
    return bool({"private", "no-store", "no-cache", "0"} & {each.lower() for each in directives})


def _allows_sharing(name: str, value: str) -> bool:
    """Whether a header overrides Cache-Control and lets a CDN cache the response."""
    return bool(_OVERRIDE.fullmatch(name)) and not _forbids_sharing(
        [each.strip() for each in _DIRECTIVE.findall(value)])


def _is_future(date: str) -> bool:
    parsed = email.utils.parsedate(date)
    return parsed is not None and parsed[:6] > time.gmtime()[:6]


def is_shared(headers: Headers) -> bool:
    """Whether the application lets shared caches keep the response."""
    headers = list(headers)
    if any(_allows_sharing(name, value) for name, value in headers):
        return True
    directives = _directives(headers)
    if _forbids_sharing(directives):
        return False
    if any(name.lower() == "expires" and _is_future(value) for name, value in headers):
        return True
    return any(re.match(r'(?i)public|(s-maxage|max-age)="?0*[1-9]', each) for each in directives)


def made_private(headers: Headers) -> list[tuple[str, str]]:
    """Marks a response as private, by the rule "shared caches get no cookie"."""
    headers = list(headers)
    directives = [each for each in _directives(headers)
                  if not re.match(r"(?i)(public|private|s-maxage)\b", each)]
    if "no-store" not in directives:
        directives.append("private")
    others = [(name, value) for name, value in headers
              if name.lower() != "cache-control" and not _allows_sharing(name, value)]
    return [*others, ("cache-control", ", ".join(directives))]
