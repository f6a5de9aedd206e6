"""Sends commands directly on a pooled connection of a client. This avoids the overhead of
`execute_command`, which takes up to a seventh of a small page's CPU time."""

import contextlib
from collections.abc import Sequence
from types import MethodType
from typing import Any

import redis
import redis.asyncio

from ._attempts import Preceded
from ._clock import Age
from ._redis_py import is_write, we_repeat

# Before redis-py 5.3, `get_connection` needs a command name.
_POOL_ARGUMENTS = () if redis.VERSION >= (5, 3) else ("SESSION",)
# Each plain class of clients, with its module's globals. Old asyncio clients need the fixes of
# `_wire`.
_PLAIN: dict[type, object] = {redis.Redis: vars(redis.client)}
if redis.VERSION >= (5, 3):
    _PLAIN[redis.asyncio.Redis] = vars(redis.asyncio.client)


def is_plain(client: Any) -> bool:
    """Whether it is safe to bypass the client's `execute_command`. It is not if a tracer or mock
    has replaced that method, or if the client has a dedicated connection or a cache."""
    method = client.execute_command
    return (type(client) in _PLAIN and type(method) is MethodType
            and method.__func__.__globals__ is _PLAIN[type(client)] and client.connection is None
            and not getattr(client, "single_connection_client", False)
            and getattr(client.connection_pool, "cache", None) is None)


def _packed(command: Sequence[Any], connection: Any) -> list[bytes]:
    request = _packed(command.first, connection) if type(command) is Preceded else []
    request.append(b"*%d\r\n" % len(command))
    for arg in command:
        if isinstance(arg, str):
            arg = arg.encode("utf-8", "surrogateescape")
        elif type(arg) is int:
            arg = b"%d" % arg
        elif type(arg) is Age:
            arg = b"%d" % arg.milliseconds()
        elif type(arg) is not bytes:
            arg = connection.encoder.encode(arg)
        request.append(b"$%d\r\n%b\r\n" % (len(arg), arg))
    return [b"".join(request)]


def execute(pool: Any, command: Sequence[Any]) -> Any:
    """Sends a command as UTF-8, and returns raw bytes. The client's `retry` applies only to a
    command that is no write, and that we do not repeat ourselves."""
    def attempt() -> Any:
        try:
            connection.send_packed_command(request)
            if type(command) is Preceded:
                with contextlib.suppress(redis.ResponseError):
                    connection.read_response(disable_decoding=True)
            return connection.read_response(disable_decoding=True)
        except redis.ResponseError:
            raise
        except BaseException:  # Disconnect, so that a late reply cannot reach the next caller.
            connection.disconnect()
            raise

    connection = pool.get_connection(*_POOL_ARGUMENTS)
    try:
        request = _packed(command, connection)
        if we_repeat.get() or is_write(command[0]):
            return attempt()
        return connection.retry.call_with_retry(attempt, lambda error: None)
    finally:
        pool.release(connection)


async def execute_async(pool: Any, command: Sequence[Any]) -> Any:
    """Like `execute`, for an asyncio client, and a write or a command that we repeat ourselves."""
    connection = await pool.get_connection()
    try:
        await connection.send_packed_command(_packed(command, connection))
        if type(command) is Preceded:
            with contextlib.suppress(redis.ResponseError):
                await connection.read_response(disable_decoding=True)
        return await connection.read_response(disable_decoding=True)
    except redis.ResponseError:
        raise
    except BaseException:
        await connection.disconnect(nowait=True)
        raise
    finally:
        await pool.release(connection)
