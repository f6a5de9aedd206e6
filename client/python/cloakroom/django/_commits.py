"""Collects the changes of a transaction, so that one call can handle them all after the commit."""

import functools
import itertools
from collections.abc import Callable
from typing import Any, Generic, TypeVar
from weakref import WeakKeyDictionary

from django.db import connections, transaction

T = TypeVar("T")


class _Ticket:
    """Stands for an item. Only the item's commit hook keeps it alive."""


class AfterCommit(Generic[T]):
    """Calls `handle` with the items of each committed transaction, and the name of its database.

    Each item has a commit hook. Django drops the hooks of a transaction or savepoint that is rolled
    back, and their items vanish with them. The first hook that runs takes the later items too.
    """

    def __init__(self, handle: Callable[[list[T], str], None]) -> None:
        self._handle = handle
        self._by_connection: WeakKeyDictionary[Any, WeakKeyDictionary[_Ticket, T]] = (
            WeakKeyDictionary())

    def add(self, item: T, database: str) -> None:
        connection = connections[database]
        if connection not in self._by_connection:
            self._by_connection[connection] = WeakKeyDictionary()
        waiting, ticket = self._by_connection[connection], _Ticket()
        waiting[ticket] = item
        hook = functools.partial(self._run, waiting, ticket, database)
        if transaction.get_autocommit(database):
            transaction.on_commit(hook, database)
            return
        # With autocommit turned off, Django accepts a hook only inside of an atomic block.
        with transaction.atomic(database, savepoint=False):
            transaction.on_commit(hook, database)

    def _run(self, waiting: WeakKeyDictionary[_Ticket, T], ticket: _Ticket, database: str) -> None:
        if ticket in waiting:
            # Earlier items stay: a test's `captureOnCommitCallbacks` runs only the latest hooks.
            tickets = list(itertools.dropwhile(lambda each: each is not ticket, waiting))
            self._handle([waiting.pop(each) for each in tickets], database)
