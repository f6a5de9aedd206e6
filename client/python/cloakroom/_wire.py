"""Sends commands, blocking or with asyncio. A call is written once, as a plan: a generator that
yields commands, is sent their replies or thrown their errors, and returns the result."""

import asyncio
import contextlib
import functools
import time
from collections.abc import Callable, Collection, Coroutine, Generator, Iterator, Mapping, Sequence
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, cast, overload

import redis

from ._errors import BY_CODE
from ._redis_py import Resent, fix_asyncio_hiredis, without_retries

P = ParamSpec("P")
T = TypeVar("T")
Word = str | bytes | int
Plan = Generator[Sequence[Word], Any, T]
PAUSE = ()  # a plan yields this in place of a command to wait a moment
_PAUSE_S = 0.02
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
    except Resent as error:
        raise redis.ConnectionError(str(error)) from None
    except redis.ResponseError as error:
        if kind := BY_CODE.get(str(error).partition(" ")[0]):
            raise kind(str(error)) from None
        raise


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
        if isinstance(name, str):
            name = without_retries(name, self.client)
        return self.client.execute_command(name, *encoded, **options)


class Blocking(Sender):
    def send(self, *command: Word) -> Any:
        """Sends any command. Strings in the reply are bytes, unless redis-py parses it."""
        with _typed_errors():
            return self._execute(*command)

    def _run(self, plan: Plan[T]) -> T:
        try:
            step = next(plan)
            while True:
                if step is PAUSE:
                    time.sleep(_PAUSE_S)
                try:
                    reply = step and self.send(*step)
                except Exception as error:
                    step = plan.throw(error)
                else:
                    step = plan.send(reply)
        except StopIteration as stop:
            return cast(T, stop.value)


class Awaiting(Sender):
    async def send(self, *command: Word) -> Any:
        """Sends any command. Strings in the reply are bytes, unless redis-py parses it."""
        fix_asyncio_hiredis()
        if hasattr(self.client, "get_random_node") and hasattr(self.client, "initialize"):
            await self.client.initialize()  # a RedisCluster knows no nodes before
        with _typed_errors():
            return await self._execute(*command)

    async def _run(self, plan: Plan[T]) -> T:
        try:
            step = next(plan)
            while True:
                if step is PAUSE:
                    await asyncio.sleep(_PAUSE_S)
                try:
                    reply = step and await self.send(*step)
                except Exception as error:
                    step = plan.throw(error)
                else:
                    step = plan.send(reply)
        except StopIteration as stop:
            return cast(T, stop.value)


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
