"""Sends commands through blocking and asyncio clients.

To support both, each operation is written as a Plan: a generator that yields commands, receives
their replies or exceptions, and returns the result.
"""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import itertools
import os
import time
from collections.abc import Callable, Collection, Coroutine, Generator, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, overload

import redis

from . import _direct
from ._attempts import Arg as Arg, Attempts, Health, Preceded, Resendable, health_of, is_repeatable
from ._clock import Age, monotonic
from ._context import recording_revocation
from ._errors import BY_CODE, reword, with_remedy
from ._own_clients import client_for_loop
from ._redis_py import (ERROR_REPLIES, LOST, REUSES_INTERRUPTED_CONNECTIONS, Failure, Resent,
                        classify, fix_asyncio, is_cluster, is_failed_reload, is_pool_full,
                        is_write, library_of, look_for_new_primary, stays_with_lost_primary,
                        suspend_retries_while_we_repeat, we_repeat, without_retries)

P = ParamSpec("P")
T = TypeVar("T")
Plan = Generator[Sequence[Arg], Any, T]
Command = Callable[..., Plan[Any]]  # Sends a command, with any further options as its arguments.
# The keyless commands, for which RedisCluster needs an explicit target node.
_FOR_ANY_NODE = ("ID.UUID", "SESSION.ANON", "SESSION.CHECK")


class Client(Protocol):
    """A client of redis-py or valkey-py."""

    @property
    def execute_command(self) -> Callable[..., Any]: ...


# During a test, maps the application's client to one for the test server. Given None, it returns a
# blocking client.
redirect: Callable[[Client | None], Client] | None = None


def may_have_run(error: Exception) -> bool:
    """Whether a command that has failed with this error may still have taken effect.

    Only `_issue` asks, and a needless yes only puts a second id into the cookie. So every
    NOREPLICAS counts, even one that refuses a write beforehand. No login or renewal gets PARTIAL.
    """
    return isinstance(error, LOST) or str(error).startswith(("UNCERTAIN", "NOREPLICAS"))


def send(*command: Arg, resend: bool = True) -> Plan[Any]:
    """Sends a command, and returns its reply. `Attempts` repeats it after a failure. Pass
    `resend=False` for a write that must not run twice, or that is not worth a wait."""
    return (yield Resendable(command) if resend else command)


def send_both(first: Sequence[Arg], second: Sequence[Arg]) -> Plan[Any]:
    """Sends two writes as a Preceded, and returns the second reply. Neither is resent."""
    command = Preceded(second)
    command.first = first
    return (yield command)


def option(name: str, value: Arg | None) -> list[Arg]:
    return [] if value is None else [name, value]


def listed(name: str, args: Collection[str] | None) -> list[Arg]:
    if isinstance(args, str):
        raise TypeError(f"{name} takes a list of names, not the string {args!r}")
    return [name, len(args), *args] if args else []


def paired(name: str, pairs: Mapping[str, Arg] | None) -> list[Arg]:
    return [name, len(pairs), *itertools.chain(*pairs.items())] if pairs else []


@functools.cache
def _threads(pid: int) -> ThreadPoolExecutor:
    """Returns a per-process thread pool, so that a stalled server cannot fill the default one."""
    return ThreadPoolExecutor(64, "cloakroom")


def is_asyncio(client: Client) -> bool:
    return inspect.iscoroutinefunction(client.execute_command)


async def without_blocking(client: Client, function: Callable[..., Any], *args: Any) -> Any:
    """Calls `function` directly if `client` is an asyncio client, and in a thread otherwise."""
    if is_asyncio(client):
        result = function(*args)
    else:
        context = contextvars.copy_context()
        threads = _threads(os.getpid())
        result = await asyncio.wrap_future(threads.submit(lambda: context.run(function, *args)))
    if inspect.isawaitable(result):
        return await result
    return result


def _prepare(client: Any, name: Arg, *args: Arg) -> Callable[[], Any]:
    """Prepares a command that sends and returns bytes, whatever the client's encoding options."""
    encoded: list[bytes | int] = []
    for arg in args:
        if isinstance(arg, str):
            encoded.append(arg.encode("utf-8", "surrogateescape"))
        elif isinstance(arg, Age):
            encoded.append(arg.milliseconds())
        else:
            encoded.append(arg)
    options: dict[str, object] = {}
    # Skip NEVER_DECODE if the command has a response callback, as old callbacks reject the option.
    if name not in getattr(client, "response_callbacks", ()):
        options["NEVER_DECODE"] = True
    if name in _FOR_ANY_NODE and is_cluster(client):
        options["target_nodes"] = client.get_random_node()
    if isinstance(name, str):
        name = without_retries(name, client)
    return functools.partial(client.execute_command, name, *encoded, **options)


async def _attempt(client: Any, command: Sequence[Arg]) -> Any:
    if is_cluster(client) and hasattr(client, "initialize"):
        await client.initialize()  # RedisCluster knows no nodes until it is initialized.
    sending = without_blocking(client, lambda: _prepare(client, *command)())
    if REUSES_INTERRUPTED_CONNECTIONS:
        return await asyncio.shield(sending)  # A cancelled call still reads its reply.
    return await sending


class Blocks:
    """Tells type checkers that each `call` of a class returns its result."""


class Awaits:
    """Tells type checkers that each `call` of a class returns a coroutine."""


class Sender:
    _last_health: tuple[Client, Health] | None = None

    def __init__(self, client: Client, namespace: str) -> None:
        self._client = client
        self.namespace = namespace

    @property
    def client(self) -> Client:
        return redirect(self._client) if redirect else self._client

    @client.setter
    def client(self, client: Client) -> None:
        self._client = client

    def _record_reply(self, client: Client) -> None:
        last = self._last_health
        if not last or last[0] is not client:
            last = self._last_health = client, health_of(client)
        last[1].record_reply()

    def _translated(self, error: Exception, client: Client, command: Sequence[Arg]) -> Exception:
        """Returns the error that the application would get. It holds no token."""
        if isinstance(error, Resent) or is_failed_reload(error, client):
            lost: Exception = library_of(client).ConnectionError(str(error))
            return lost
        code = str(error).partition(" ")[0]
        if isinstance(error, ERROR_REPLIES) and code in BY_CODE:
            return BY_CODE[code](with_remedy(str(error)))
        reword(error, (arg for arg in command[1:] if arg != self.namespace))
        return error


class Planning(Sender):
    """A sender whose methods return their command generators, for use inside other generators."""

    def _run(self, plan: Plan[T]) -> Plan[T]:
        return plan


class Blocking(Sender, Blocks):
    def send(self, *command: Arg) -> Any:
        """Sends any command. Strings in the reply are bytes, unless redis-py parses it."""
        with recording_revocation(command):
            return self._send(command, is_raw=True)

    def _send(self, command: Sequence[Arg], is_raw: bool = False) -> Any:
        suspend_retries_while_we_repeat()
        client: Any = redirect(self._client) if redirect else self._client
        is_direct = not is_raw and _direct.is_plain(client)
        repeats = not is_raw and is_repeatable(command)
        if type(command) is Preceded and not is_direct:
            self._send(command.first)
        attempts = None
        while True:
            sent_at, earlier = monotonic(), we_repeat.set(repeats)
            try:
                reply = (_direct.execute(client.connection_pool, command) if is_direct
                         else _prepare(client, *command)())
            except Exception as caught:
                error = self._translated(caught, client, command)
            else:
                self._record_reply(client)
                return reply
            finally:
                we_repeat.reset(earlier)
            if isinstance(error, LOST) and stays_with_lost_primary(client):
                look_for_new_primary(client)
            attempts = attempts or Attempts(client, command, is_raw)
            time.sleep(attempts.pause_after(error, sent_at))
            command = attempts.command

    def _send_all(self, commands: Sequence[Sequence[Arg]]) -> Iterator[Exception]:
        """Sends writes in one pipeline, and yields their errors. A command that has not run,
        because the pool is full or its session is moving, is sent again alone, and can wait."""
        suspend_retries_while_we_repeat()
        client: Any = self.client
        earlier = we_repeat.set(True)
        try:
            pipeline = client.pipeline(transaction=False)
            for command in commands:
                with recording_revocation(command):
                    _prepare(pipeline, *command)()
            replies = pipeline.execute(raise_on_error=False)
        except Exception as error:
            replies = [error] * len(commands)
        finally:
            we_repeat.reset(earlier)
        for command, reply in zip(commands, replies):
            if not isinstance(reply, Exception):
                continue
            if not is_pool_full(reply) and classify(reply) is not Failure.MOVING:
                yield self._translated(reply, client, command)
                continue
            try:
                self._send(command)
            except Exception as error:
                yield error

    def _run(self, plan: Plan[T]) -> T:
        try:
            step = next(plan)
            while True:
                try:
                    reply = self._send(step)
                except Exception as error:
                    step = plan.throw(error)
                else:
                    step = plan.send(reply)
        except StopIteration as stop:
            result: T = stop.value
            return result


class Awaiting(Sender, Awaits):
    async def send(self, *command: Arg) -> Any:
        """Sends any command. Strings in the reply are bytes, unless redis-py parses it."""
        with recording_revocation(command):
            return await self._send(command, is_raw=True)

    async def _send(self, command: Sequence[Arg], is_raw: bool = False) -> Any:
        fix_asyncio()
        suspend_retries_while_we_repeat()
        given: Any = redirect(None) if redirect else self._client
        is_plain = _direct.is_plain(given)
        is_async = type(given) is not redis.Redis if is_plain else is_asyncio(given)
        client = client_for_loop(given) if is_async else given
        repeats = not is_raw and is_repeatable(command)
        needs_no_retry = repeats or not is_raw and is_write(str(command[0]))
        is_direct = needs_no_retry and is_async and (is_plain if client is given
                                                     else _direct.is_plain(client))
        if type(command) is Preceded and not is_direct:
            await self._send(command.first)
        attempts = None
        while True:
            sent_at, earlier = monotonic(), we_repeat.set(repeats)
            try:
                reply = await (_direct.execute_async(client.connection_pool, command) if is_direct
                               else _attempt(client, command))
            except Exception as caught:
                error = self._translated(caught, client, command)
            else:
                self._record_reply(given)
                return reply
            finally:
                # A task that is destroyed while it waits ends in another context.
                with contextlib.suppress(ValueError):
                    we_repeat.reset(earlier)
            if isinstance(error, LOST) and stays_with_lost_primary(client):
                await without_blocking(client, look_for_new_primary, client)
            attempts = attempts or Attempts(given, command, is_raw)
            await asyncio.sleep(attempts.pause_after(error, sent_at))
            command = attempts.command

    async def _run(self, plan: Plan[T]) -> T:
        try:
            step = next(plan)
            while True:
                try:
                    reply = await self._send(step)
                except Exception as error:
                    step = plan.throw(error)
                else:
                    step = plan.send(reply)
        except StopIteration as stop:
            result: T = stop.value
            return result


class call(Generic[P, T]):
    """A decorator that turns a generator of commands into a method, run by the object's `_run`."""

    def __init__(self, plan: Callable[Concatenate[Any, P], Plan[T]]) -> None:
        @functools.wraps(plan)
        def method(sender: Any, /, *args: Any, **kwargs: Any) -> Any:
            return sender._run(plan(sender, *args, **kwargs))
        self._method: Any = method

    @overload
    def __get__(self, sender: None, owner: object) -> Callable[Concatenate[Any, P], T]: ...

    @overload
    def __get__(self, sender: Blocks, owner: object) -> Callable[P, T]: ...

    @overload
    def __get__(self, sender: Planning, owner: object) -> Callable[P, Plan[T]]: ...

    @overload
    def __get__(self, sender: Awaits, owner: object) -> Callable[P, Coroutine[Any, Any, T]]: ...

    def __get__(self, sender: object, owner: object) -> Any:
        return self._method.__get__(sender, owner)
