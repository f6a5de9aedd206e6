"""Collects the exception types of redis-py and its fork valkey-py. Also keeps both libraries from
resending writes, and makes NEVER_DECODE work with hiredis."""

import functools
import importlib
import importlib.util
import re
from types import SimpleNamespace
from typing import Any

import redis

from ._errors import log

# A plain folder named "valkey" is found as a namespace package, which has no origin.
_LIBRARIES = {name: importlib.import_module(name) for name in ("redis", "valkey")
              if getattr(importlib.util.find_spec(name), "origin", None)}


def _errors(*names: str) -> tuple[type[Exception], ...]:
    return tuple(getattr(library.exceptions, name) for library in _LIBRARIES.values()
                 for name in names if hasattr(library.exceptions, name))


LOST = _errors("ConnectionError", "TimeoutError")
CLIENT_ERRORS = _errors("RedisError", "ValkeyError")
ERROR_REPLIES = _errors("ResponseError")
TRY_AGAIN = _errors("TryAgainError")
NO_PERMISSION = _errors("NoPermissionError")
_POOL_FULL = _errors("MaxConnectionsError")
READS = {"SESSION.GET", "SESSION.LIST", "SESSION.WHY", "SESSION.ENDED", "USER.GET", "USER.FIND",
         "USER.SCAN", "FRIEND.CHECK", "FRIEND.LIST", "FRIEND.COUNT", "FRIEND.SCAN", "SESSION.CHECK",
         "USER.COUNT", "SESSION.READ", "SESSION.SECRET"}

# redis-py 4.4 to 4.5.4 reuse a connection whose reply is unread, after a call has been cancelled or
# interrupted. `_wire` keeps the calls of an asyncio client safe from that.
REUSES_INTERRUPTED_CONNECTIONS = bool(re.match(r"4\.(4\.|5\.[0-4]\b)", redis.__version__))
if REUSES_INTERRUPTED_CONNECTIONS:
    log().warning("cloakroom-session: redis %s can give the reply of an interrupted call to the "
                  "next caller, and so one user's session to another: upgrade it to 4.5.5 or later",
                  redis.__version__)


def library_of(client: object) -> Any:
    """Returns the module, `redis` or `valkey`, that the client's class derives from."""
    names = (each.__module__.partition(".")[0] for each in type(client).__mro__)
    return next((_LIBRARIES[name] for name in names if name in _LIBRARIES), redis)


def is_memory_full(error: Exception) -> bool:
    """Whether the server has answered OOM. Newer clients have a class in place of that word."""
    return isinstance(error, _errors("OutOfMemoryError")) or str(error).startswith("OOM")


def is_pool_full(error: Exception) -> bool:
    """Whether the command was not sent because all of the client's connections are in use."""
    return isinstance(error, _POOL_FULL) or str(error) == "Too many connections"


class Resent(Exception):
    """Raised to break out of redis-py's retry loop, which catches only its own errors."""


class _SentOnce(str):
    """A command name that raises Resent when it is encoded a second time. redis-py cannot turn
    retries off for one command, but each of its clients encodes the name for each attempt."""

    # The cluster client, whose redirect counter shows whether a resend follows a MOVED reply.
    cluster: object = None
    _redirects: int | None = None

    def encode(self, *args: str, **kwargs: str) -> bytes:
        if args or kwargs:  # RedisCluster first encodes the name for COMMAND GETKEYS.
            return super().encode(*args, **kwargs)
        redirects = getattr(self.cluster, "reinitialize_counter", 0)
        if redirects == self._redirects:
            raise Resent(f"The reply to {self} was lost. The command may have had its effect.")
        self._redirects = redirects
        return super().encode()


def is_write(name: str) -> bool:
    """Whether a command changes sessions or tables, so that resending it would be unsafe."""
    return name not in READS and name.startswith(("SESSION.", "USER.", "FRIEND."))


def without_retries(name: str, client: object) -> str:
    """Wraps the name of a write command, so that the client cannot resend it."""
    upper = name.upper()
    if not is_write(upper):
        return name
    once = _SentOnce(name)
    # Session commands need no redirects, because nodes forward them.
    once.cluster = None if upper.startswith("SESSION.") else client
    return once


@functools.cache
def fix_asyncio_hiredis() -> None:
    """Before redis-py 5.1, the asyncio parser for hiredis can ignore `disable_decoding`. Replies
    that are read without this flag are not affected by the fix."""
    if redis.VERSION >= (5, 1) or not redis.utils.HIREDIS_AVAILABLE:
        return
    parser_class = importlib.import_module("redis.asyncio.connection").DefaultParser
    original = parser_class.read_response

    async def read_response(parser: Any, disable_decoding: bool = False) -> Any:
        reader = parser._reader
        if not disable_decoding or not reader:
            return await original(parser, disable_decoding)
        parser._reader = raw = SimpleNamespace(feed=reader.feed, gets=lambda *_: reader.gets(False))
        try:
            return await original(parser, disable_decoding)
        finally:
            if parser._reader is raw:  # A disconnect removes the parser's reader.
                parser._reader = reader

    parser_class.read_response = read_response
