"""Sends commands, blocking or with asyncio. A call is written once, as a plan: a generator that
yields commands, is sent their replies, and returns the result."""

import contextlib
import functools
from collections.abc import Callable, Collection, Coroutine, Generator, Iterator, Mapping, Sequence
from types import SimpleNamespace
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, overload

import redis
from redis.exceptions import ResponseError

from ._errors import BY_CODE

P = ParamSpec("P")
T = TypeVar("T")
Word = str | bytes | int
Plan = Generator[Sequence[Word], Any, T]
_FOR_ANY_NODE = ("ID.UUID", "SESSION.ANON")  # a RedisCluster must be told where these go


class Client(Protocol):
    """A client of redis-py."""

    @property
    def execute_command(self) -> Callable[..., Any]: ...


def option(name: str, value: Word | None) -> list[Word]:
    return [] if value is None else [name, value]


def listed(name: str, words: Collection[str] | None) -> list[Word]:
    if isinstance(words, str):
        raise TypeError(f"{name} takes a list of names, not the string {words!r}")
    return [name, len(words), *words] if words else []


def paired(name: str, pairs: Mapping[str, Word] | None) -> list[Word]:
    return [name, len(pairs), *(word for pair in pairs.items() for word in pair)] if pairs else []


@contextlib.contextmanager
def _typed_errors() -> Iterator[None]:
    try:
        yield
    except ResponseError as error:
        if kind := BY_CODE.get(str(error).partition(" ")[0]):
            raise kind(str(error)) from None
        raise


@contextlib.contextmanager
def _undecoded(parser: Any) -> Iterator[None]:
    """Before redis-py 5.1, the asyncio parser for hiredis can ignore NEVER_DECODE. This gives it a
    reader that does not decode, for one reply."""
    reader = getattr(parser, "_reader", None)
    if reader:
        parser._reader = SimpleNamespace(feed=reader.feed, gets=lambda *_: reader.gets(False))
    try:
        yield
    finally:
        if reader and parser._reader:  # a disconnect removes it
            parser._reader = reader


async def _execute_undecoded(client: Any, *command: Word, **options: object) -> Any:
    connection = await client.connection_pool.get_connection(command[0])
    try:
        await connection.send_command(*command)
        with _undecoded(connection._parser):
            return await client.parse_response(connection, command[0], **options)
    finally:
        await client.connection_pool.release(connection)


class Sender:
    def __init__(self, client: Client, namespace: str) -> None:
        self.client = client
        self.namespace = namespace

    def _execute(self, name: Word, *words: Word) -> Any:
        # Bytes go out and come back, whatever the client's encoding and decode_responses are.
        encoded = (word.encode("utf-8", "surrogateescape") if isinstance(word, str) else word
                   for word in words)
        options: dict[str, object] = {}
        if name not in getattr(self.client, "response_callbacks", ()):  # old ones fail on options
            options["NEVER_DECODE"] = True
        if name in _FOR_ANY_NODE and hasattr(self.client, "get_random_node"):
            options["target_nodes"] = self.client.get_random_node()
        pool = getattr(self.client, "connection_pool", None)
        if (isinstance(self, Awaiting) and options and redis.VERSION < (5, 1)
                and pool and pool.connection_kwargs.get("decode_responses")):
            return _execute_undecoded(self.client, name, *encoded, **options)
        return self.client.execute_command(name, *encoded, **options)


class Blocking(Sender):
    def send(self, *command: Word) -> Any:
        """Sends any command. Strings in the reply are bytes, unless redis-py parses it."""
        with _typed_errors():
            return self._execute(*command)

    def _run(self, plan: Plan[Any]) -> Any:
        reply = None
        try:
            while True:
                reply = self.send(*plan.send(reply))
        except StopIteration as stop:
            return stop.value


class Awaiting(Sender):
    async def send(self, *command: Word) -> Any:
        """Sends any command. Strings in the reply are bytes, unless redis-py parses it."""
        if hasattr(self.client, "get_random_node") and hasattr(self.client, "initialize"):
            await self.client.initialize()  # a RedisCluster knows no nodes before
        with _typed_errors():
            return await self._execute(*command)

    async def _run(self, plan: Plan[Any]) -> Any:
        reply = None
        try:
            while True:
                reply = await self.send(*plan.send(reply))
        except StopIteration as stop:
            return stop.value


class call(Generic[P, T]):
    """Makes a plan a method: an ordinary one of `Blocking`, and a coroutine of `Awaiting`."""

    def __init__(self, plan: Callable[Concatenate[Any, P], Plan[T]]) -> None:
        @functools.wraps(plan)
        def method(sender: Any, /, *args: Any, **kwargs: Any) -> Any:
            return sender._run(plan(sender, *args, **kwargs))
        self._method: Any = method

    @overload
    def __get__(self, sender: Blocking, owner: object) -> Callable[P, T]: ...

    @overload
    def __get__(self, sender: Awaiting, owner: object) -> Callable[P, Coroutine[Any, Any, T]]: ...

    def __get__(self, sender: object, owner: object) -> Any:
        return self._method.__get__(sender, owner)
