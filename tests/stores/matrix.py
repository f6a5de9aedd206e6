"""Chooses what runs with each Redis client. CLOAKROOM_MATRIX='*' asks for everything."""

import os
import typing
from collections.abc import Callable

PATTERNS = os.environ.get("CLOAKROOM_MATRIX", "").split()
IS_FULL = PATTERNS == ["*"]
Test = Callable[[typing.Any], None]
_basic: set[Test] = set()


def basic(test: Test) -> Test:
    """Marks a test that always runs with every client."""
    _basic.add(test)
    return test


def by_client(base: type, clients: list[str]) -> dict[str, dict[str, typing.Any]]:
    """The members of a subclass of `base` for each client. By default, only the first client gets
    all tests. The others get the basic tests, with one seed."""
    fewer = {name: None for name in dir(base)
             if name.startswith("test_") and getattr(base, name) not in _basic} | {"seeds": 1}
    return {client: {"client": client} | ({} if IS_FULL or client == clients[0] else fewer)
            for client in clients}
