"""Creates a redis-py client that can connect to any of several cluster nodes."""

import collections
import contextlib
import urllib.parse
from collections.abc import Sequence
from typing import Any

import redis

from ._redis_py import LOST, READS, we_repeat


class _Client(redis.Redis):  # type: ignore[misc]
    has_other_nodes = True

    def execute_command(self, *command: Any, **options: Any) -> Any:
        if command[0] in READS and not we_repeat.get():
            with contextlib.suppress(*LOST):
                return super().execute_command(*command, **options)
        return super().execute_command(*command, **options)


def _address(node: str) -> tuple[str, int]:
    try:
        parts = urllib.parse.urlsplit(f"//{node}")
        if parts.hostname and parts.netloc == node and "@" not in node:
            return parts.hostname, 6379 if parts.port is None else parts.port
    except ValueError:
        pass
    raise ValueError(f"{node!r} is not an address of the form HOST or HOST:PORT")


def any_node(nodes: Sequence[str], *, connection_class: Any = redis.Connection,
             **options: Any) -> Any:
    """Returns a `redis.Redis` that connects to the reachable `nodes` in turn. It never resends a
    write. `options` are passed to `redis.ConnectionPool`."""
    if not nodes or isinstance(nodes, str):
        raise ValueError(f"any_node takes a list of addresses, not {nodes!r}")
    addresses = collections.deque(map(_address, nodes))

    class Connection(connection_class):  # type: ignore[misc]
        def connect(self) -> None:
            if self._sock:
                return
            for self.host, self.port in addresses.copy():
                addresses.rotate(-1)
                try:
                    super().connect()
                    return
                except LOST as error:
                    failure = error
            raise failure

    # A node holds a command for up to 5 s while a shard has no primary.
    options = {"socket_connect_timeout": 2, "socket_timeout": 10, **options}
    return _Client(connection_pool=redis.ConnectionPool(connection_class=Connection, **options))
