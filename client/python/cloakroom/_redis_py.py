"""Collects and classifies the errors of redis-py and its fork valkey-py. Also keeps both libraries
from resending commands, and works around their faults."""

import contextlib
import contextvars
import enum
import functools
import importlib
import importlib.util
import inspect
import re
import socket
import ssl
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
NO_PERMISSION = _errors("NoPermissionError")
_POOL_FULL = _errors("MaxConnectionsError")
_DENIED = _errors("AuthenticationError", "AuthorizationError", "ExternalAuthProviderError")
_TIMEOUT = _errors("TimeoutError")
_TRY_AGAIN = _errors("TryAgainError")
_UNAVAILABLE = _errors("BusyLoadingError", "ClusterError", "SlotNotCoveredError",
                       "RedisClusterUnreachableError")
_UNAVAILABLE_TEXTS = "CLUSTERDOWN", "MASTERDOWN", "Redis Cluster cannot be connected"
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


class Failure(enum.Enum):
    PERMANENT = "another attempt would fail in the same way"
    MOVING = "the command has not run, because its session is moving to another shard"
    UNAVAILABLE = "the command has not run, because the server is starting or has no primary"
    LOST = "the connection has failed, or the primary behind it. The command may have run"
    TIMEOUT = "the client has stopped waiting. The command may have run"


def classify(error: Exception) -> Failure:
    text = str(error)
    # BlockingConnectionPool has waited for its own timeout when it says "No connection available".
    if isinstance(error, _DENIED) or is_pool_full(error) or text == "No connection available.":
        return Failure.PERMANENT
    if isinstance(error, _TRY_AGAIN) or text.startswith("TRYAGAIN"):
        return Failure.MOVING
    if isinstance(error, _UNAVAILABLE) or text.startswith(_UNAVAILABLE_TEXTS):
        return Failure.UNAVAILABLE
    if isinstance(error, _TIMEOUT):
        return Failure.TIMEOUT
    is_lost = isinstance(error, LOST) or text.startswith("UNCERTAIN")
    return Failure.LOST if is_lost else Failure.PERMANENT


def is_wrong_address(error: BaseException) -> bool:
    """Whether a connection error is one that a wrong host, port, path or certificate causes."""
    return isinstance(error.__cause__ or error.__context__, (
        ConnectionRefusedError, FileNotFoundError, socket.gaierror, ssl.SSLCertVerificationError))


def is_cluster(client: object) -> bool:
    return hasattr(client, "get_random_node")


def has_other_nodes(client: object) -> bool:
    """Whether the client turns to another node after a failure, as that of `any_node` does."""
    return is_cluster(client) or hasattr(type(client), "has_other_nodes")


# Whether this thread or task is sending a command that `Attempts` repeats.
we_repeat = contextvars.ContextVar("cloakroom_repeats", default=False)


@functools.cache
def suspend_retries_while_we_repeat() -> None:
    """Makes each `Retry` allow a single attempt while `we_repeat` is set. Its attempts would
    multiply ours: by default, redis-py 8 makes 11 for a command, and 11 for each connection. It has
    no option to turn them off for one command."""
    for name in _LIBRARIES:
        backoff = importlib.import_module(f"{name}.backoff").NoBackoff()
        for module in ("retry", "asyncio.retry"):
            retry_class = importlib.import_module(f"{name}.{module}").Retry
            for method in ("call_with_retry", "get_retries"):
                if hasattr(retry_class, method):
                    original = getattr(retry_class, method)
                    setattr(retry_class, method, _deferring_to(retry_class(backoff, 0), original))


def _deferring_to(no_retry: object, method: Any) -> Any:
    def call(retry: object, /, *args: Any, **options: Any) -> Any:
        return method(no_retry if we_repeat.get() else retry, *args, **options)

    async def acall(retry: object, /, *args: Any, **options: Any) -> Any:
        return await method(no_retry if we_repeat.get() else retry, *args, **options)

    return functools.wraps(method)(acall if inspect.iscoroutinefunction(method) else call)


def stays_with_lost_primary(client: object) -> bool:
    """Whether this is a cluster client of redis-py 4.3. It tries the same node five times before it
    reloads its map of slots, and that often fails."""
    return redis.VERSION < (4, 4) and is_cluster(client) and library_of(client) is redis


def is_failed_reload(error: Exception, client: object) -> bool:
    """Whether such a client has lost its primary, and then tripped over its own list of nodes."""
    is_its_bug = isinstance(error, IndexError) or str(error).startswith('ERROR sending "cluster')
    return is_its_bug and stays_with_lost_primary(client)


def look_for_new_primary(client: Any) -> None:
    """Makes such a client reload its map. It asks the replicas first, as a primary may be silent.
    The asyncio client does so at its next command."""
    manager = client.nodes_manager
    primaries = {nodes[0].name for nodes in list(manager.slots_cache.values())}
    known = manager.startup_nodes | manager.nodes_cache
    manager.startup_nodes = dict(sorted(known.items(), key=lambda item: item[0] in primaries))
    if inspect.iscoroutinefunction(manager.initialize):
        client._initialize = True
        return
    with contextlib.suppress(IndexError, redis.exceptions.RedisClusterException):
        manager.create_redis_connections(list(known.values()))
        manager.initialize()
    for primary, *replicas in list(manager.slots_cache.values()):
        primary.server_type = "primary"
        manager.default_node = primary
        for replica in replicas:
            replica.server_type = "replica"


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
    """Wraps the name of a write command, so that the client cannot resend it. Before version 6, a
    cluster client counts its attempts without a `Retry`, so there the reads are wrapped too."""
    upper = name.upper()
    counts_itself = we_repeat.get() and is_cluster(client) and not hasattr(
        getattr(client, "retry", None), "get_retries")
    if not is_write(upper) and not counts_itself:
        return name
    once = _SentOnce(name)
    # Session commands need no redirects, because nodes forward them.
    once.cluster = None if upper.startswith("SESSION.") else client
    return once


@functools.cache
def fix_asyncio() -> None:
    """Corrects the faults that the installed redis-py has in its asyncio clients."""
    if redis.VERSION < (5, 1) and redis.utils.HIREDIS_AVAILABLE:
        _fix_asyncio_hiredis()
    if (7, 2) <= redis.VERSION < (8,):
        _fix_asyncio_roles()


def _fix_asyncio_roles() -> None:
    """The cluster client keeps each node's first role. Once every shard has failed over, it finds
    no primary, and raises IndexError for good."""
    manager_class = importlib.import_module("redis.asyncio.cluster").NodesManager
    original = manager_class.set_nodes

    def set_nodes(manager: Any, old: Any, new: Any, remove_old: bool = False) -> None:
        original(manager, old, new, remove_old)
        for name, node in new.items():
            old[name].server_type = node.server_type

    manager_class.set_nodes = set_nodes


def _fix_asyncio_hiredis() -> None:
    """The parser for hiredis can ignore `disable_decoding`. Replies that are read without this
    flag are not affected by the fix."""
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
