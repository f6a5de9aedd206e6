"""Copies the application's Redis client, with the same settings but separate connections."""

import asyncio
import contextlib
import importlib
import inspect
import weakref
from typing import Any

from ._redis_py import REUSES_INTERRUPTED_CONNECTIONS, library_of

# Maps each asyncio client to the event loop that first used it, and to its copies for other loops.
_loops: "weakref.WeakKeyDictionary[Any, tuple[object, dict[object, tuple[Any, object]]]]" = (
    weakref.WeakKeyDictionary())


def copy_client(client: Any, **options: Any) -> Any:
    """Copies a client with a new connection pool. A cluster client's copy uses one random node."""
    library = library_of(client)
    model = client
    is_asyncio = inspect.iscoroutinefunction(client.execute_command)
    module = importlib.import_module(f"{library.__name__}.asyncio") if is_asyncio else library
    if hasattr(client, "get_random_node"):
        node = client.get_random_node()
        model = node if is_asyncio else getattr(client, f"get_{library.__name__}_connection")(node)
    model = getattr(model, "connection_pool", model)
    pool = module.ConnectionPool(connection_class=model.connection_class,
                                 **(model.connection_kwargs | options))
    return getattr(module, library.__name__.title())(connection_pool=pool)


def client_for_loop(client: Any) -> Any:
    """Returns a client for the running event loop. Async connections only work in the loop that
    opened them, and Starlette's TestClient uses a new loop per request. A copied client is closed
    with its loop. It also keeps the application's cancelled calls away from our connections."""
    loop = asyncio.get_running_loop()
    known = _loops.get(client)
    if known is None:
        known = _loops.setdefault(client, (loop, {}))
    first, copies = known
    if loop is first and not REUSES_INTERRUPTED_CONNECTIONS:
        return client

    async def close_with_loop(copy: Any) -> None:
        try:
            await loop.create_future()
        finally:
            del copies[loop]
            with contextlib.suppress(Exception):
                await copy.connection_pool.disconnect()

    if loop not in copies:
        copy = copy_client(client)
        copies[loop] = copy, loop.create_task(close_with_loop(copy))
    return copies[loop][0]
