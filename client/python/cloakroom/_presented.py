"""Enforces device binding when the application opens a session by token. A token that appears in
the current request is checked, while one from the application's own records is trusted."""

import base64
import contextlib
import contextvars
import json
import re
import urllib.parse
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from ._errors import Replaced
from ._replies import named, text
from ._wire import Arg, Plan, send


class Contents(NamedTuple):
    """The parts of a request that the application may have read."""

    headers: Sequence[tuple[str, str]]
    values: Sequence[str]  # The path, the query, and the parsed cookies and form.
    body: bytes | None  # The request body, or None if the store cannot read it, as on a WebSocket.

    def has(self, token: str) -> bool | None:
        """Whether the request contains the token, or None if the store cannot tell."""
        body = _readable(self.body)
        if any(token in _unescaped(each) for each in (*self._headers(), *self.values, body or "")):
            return True
        if body is None or any(_may_hide(token, name, value) for name, value in self.headers):
            return None
        return False

    def _headers(self) -> Iterator[str]:
        for _, value in self.headers:
            yield value
            with contextlib.suppress(ValueError, IndexError):  # Also try base64, as in Basic auth.
                yield base64.urlsafe_b64decode(value.split()[-1] + "==").decode("latin-1")


def _may_hide(token: str, header: str, value: str) -> bool:
    """Whether a header may let the request carry the token in a form that a search misses."""
    if header.lower() == "content-type":
        return bool(re.search(r"""(?i)charset(?!="?utf-?8\b)""", value))
    # The token may be split by text that the application removes from a header, for example with
    # `.replace("Bearer ", "")`.
    return header.lower() != "cookie" and _is_subsequence(token, value)


def _readable(body: bytes | None) -> str | None:
    """Returns a JSON or form body as text, regardless of its Content-Type, or else None."""
    if body is None:
        return None
    with contextlib.suppress(ValueError, RecursionError):
        return json.dumps(json.loads(body))
    return body.decode() if re.fullmatch(rb"[\w%&=+.*~!'()@:/,-]*", body) else None


def _unescaped(value: str) -> str:
    """Decodes URL and JSON escapes, which may be nested."""
    value = urllib.parse.unquote(urllib.parse.unquote(value))
    return re.sub(r"(?<!\\)\\+u([0-9a-fA-F]{4})", lambda found: chr(int(found[1], 16)), value)


def _is_subsequence(token: str, value: str) -> bool:
    rest = iter(value)
    return all(character in rest for character in token)


class PresentedTokens:
    """Checks the tokens that the current request presents, until `close` is called.

    checks  the request's options for SESSION.GET
    """

    def __init__(self, namespace: str, checks: list[Arg],
                 contents: Callable[[], Contents]) -> None:
        self._namespace = namespace
        self._checks = checks
        self._contents: Callable[[], Contents] | None = contents
        self.admitted: dict[str, str] = {}  # The user of each token that has passed the check.
        _current.set((self, *(each for each in _current.get()
                              if each._contents and each._namespace != namespace)))

    def close(self) -> None:
        self._contents = None

    def checks(self, token: str) -> Plan[list[Arg]]:
        """Returns the SESSION.GET options that enforce device binding for this token, if any."""
        if token in self.admitted or not self._contents:
            return []
        is_presented = self._contents().has(token)
        if is_presented is False:
            return []
        if is_presented is None:
            # The token's source is unknown. Trust it if it is of a user who has passed the check.
            is_trusted = yield from self._is_of_admitted_user(token)
            if is_trusted:
                return []
        return self._checks

    def _is_of_admitted_user(self, token: str) -> Plan[bool]:
        if not any(self.admitted.values()):
            return False
        try:
            reply = yield from send("SESSION.GET", token, "NOTOUCH", "NODATA", "NOREUSE",
                                    "NS", self._namespace)
        except Replaced:
            return False
        return bool(reply) and text(named(reply)["user"]) in self.admitted.values()


_current: contextvars.ContextVar[tuple[PresentedTokens, ...]] = contextvars.ContextVar(
    "cloakroom_presented_tokens", default=())


def presented_tokens(namespace: str) -> PresentedTokens | None:
    for each in _current.get():
        if each._namespace == namespace:
            return each
    return None
