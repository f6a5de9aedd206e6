"""Detects when watched sessions end. A Pub/Sub message only triggers a check, whose result
determines whether the session has ended."""

import asyncio
import contextlib
import json
import random
import threading
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable
from dataclasses import dataclass
from typing import Any, Literal

from . import _clock
from ._errors import warn
from ._own_clients import copy_client
from ._redis_py import NO_PERMISSION
from ._replies import VALID_UNTIL, named
from ._wire import Arg, Awaiting, without_blocking

Reason = Literal["ended", "reauth", "unavailable"]
# A framework's own check of many sessions. For each, it returns a reason to close, or None.
Audit = Callable[[list[Any]], Coroutine[Any, Any, list[Reason | None]]]

_PAIRS_MAX = 1000  # Sessions per SESSION.CHECK command.
_UNKNOWN = 0  # SESSION.CHECK's result for a session whose shard has not answered.
_GATHER_S = 0.005  # Session checks requested within this time are sent as one batch.
_RETRY_S = 0.5
_PROBES_PER_OUTAGE = 60
_DEVICES_MAX = 10_000  # Sessions per SESSION.LIST command.
# The reply timeout. A node can delay a command by up to 5 s while a shard has no primary.
_REPLY_S = 10


@dataclass(eq=False)
class Watched:
    user: bytes
    handle: bytes
    mark: int  # The server's number that changes at a reauthentication or an impersonation.
    on_end: Callable[[Reason], object]
    valid_until: float | None  # Django's own expiry time, which reads do not extend.
    # The framework's own validity check, and the session object to pass to it.
    audit: tuple[Audit, object] | None
    # The latest batch of checks that included this session. Earlier batches must not retry it.
    batch: object = None
    outage: asyncio.TimerHandle | None = None  # A timer that runs while a check is unanswered.

    def stop_outage_timer(self) -> None:
        if self.outage:
            self.outage.cancel()
        self.outage = None


def check_command(namespace: str, batch: list[Watched], option: Arg) -> list[Arg]:
    return ["SESSION.CHECK", namespace, option, "USERS", len(batch),
            *(arg for each in batch for arg in (each.user, each.handle))]


@contextlib.asynccontextmanager
async def _private_client(model: Any) -> AsyncIterator[Any]:
    """Yields a client with a separate pool, so that no request can read the leftover reply of an
    abandoned call."""
    client = copy_client(model, socket_timeout=_REPLY_S, decode_responses=False)
    try:
        yield client
    finally:
        # An error while disconnecting must not mask a cancellation.
        with contextlib.suppress(Exception):
            await without_blocking(client, client.connection_pool.disconnect)


class Checker:
    """Checks the watched sessions of one event loop, and owns their Pub/Sub subscription. The
    checker stops when no watched session is left."""

    def __init__(self, sender: Awaiting, check_every: float, max_outage: float) -> None:
        self._sender = sender
        self._check_every = check_every
        self._max_outage = max_outage
        self.loop = asyncio.get_running_loop()
        self._by_handle: dict[bytes, set[Watched]] = {}
        self._due: set[Watched] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._sweep: asyncio.TimerHandle | None = None
        self._subscribed = False
        self._warned: set[str] = set()
        self.running = True
        self._spawn(self._poll())
        self._spawn(self._probe())
        self._spawn(self._expire())
        self._spawn(self._audit())
        self._spawn(self._stay_subscribed())

    def add(self, watched: Watched) -> None:
        self._by_handle.setdefault(watched.handle, set()).add(watched)
        self._check_soon([watched])  # Check at once, in case the session has already ended.

    def remove(self, watched: Watched) -> None:
        watched.stop_outage_timer()
        if self._has(watched):
            self._by_handle[watched.handle].remove(watched)
            if not self._by_handle[watched.handle]:
                del self._by_handle[watched.handle]

    def _has(self, watched: Watched) -> bool:
        return watched in self._by_handle.get(watched.handle, ())

    def _all(self) -> Iterable[Watched]:
        return (each for group in self._by_handle.values() for each in group)

    def _end(self, watched: Watched, reason: Reason) -> None:
        if self._has(watched):
            self.remove(watched)
            watched.on_end(reason)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = self.loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _warn_once(self, command: str, error: Exception) -> None:
        # Do not warn during interpreter shutdown, when the thread pool rejects all work.
        if command not in self._warned and threading.main_thread().is_alive():
            self._warned.add(command)
            warn(f"{command} for watched sessions has failed, and is retried", error)

    async def _poll(self) -> None:
        try:
            while self._by_handle:
                await asyncio.sleep(self._check_every)
                self._check_soon(each for each in self._all() if not each.outage)
        finally:
            self.running = False
            for task in self._tasks:
                task.cancel()

    async def _probe(self) -> None:
        """Frequently checks a single session, to detect an unresponsive server before the next
        periodic check of all sessions."""
        probed: Watched | None = None
        misses = 0
        while self.running:
            await asyncio.sleep(max(self._max_outage / _PROBES_PER_OUTAGE, _RETRY_S / 2))
            misses = misses + 1 if probed and probed.outage else 0
            if misses == 1:
                self._check_soon(self._all())
            elif misses == 0:
                probed = next(iter(self._all()), None)
                if probed:
                    self._check_soon([probed])

    async def _expire(self) -> None:
        while self.running:
            await asyncio.sleep(self._check_every)
            now = _clock.now()
            for each in [each for each in self._all() if (each.valid_until or now) < now]:
                try:
                    await asyncio.wait_for(self._end_unless_prolonged(each, now), _REPLY_S)
                except Exception as error:
                    self._warn_once("SESSION.LIST", error)

    async def _end_unless_prolonged(self, watched: Watched, now: float) -> None:
        _, devices = await self._sender.send("SESSION.LIST", self._sender.namespace,
                                             watched.user, "COUNT", _DEVICES_MAX)
        for device in map(named, devices):
            if device["handle"] == watched.handle:
                stored_end = float(named(device["meta"]).get(VALID_UNTIL, 0))
                watched.valid_until = max(watched.valid_until or 0, stored_end)
                if watched.valid_until < now:
                    self._end(watched, "ended")

    async def _audit(self) -> None:
        while self.running:
            await asyncio.sleep(self._check_every)
            groups: dict[Audit, dict[Watched, object]] = {}
            for each in self._all():
                if each.audit:
                    groups.setdefault(each.audit[0], {})[each] = each.audit[1]
            for audit, group in groups.items():
                try:
                    reasons = await audit(list(group.values()))
                    for each, reason in zip(group, reasons):
                        if reason:
                            self._end(each, reason)
                except Exception as error:
                    self._warn_once("The password check", error)

    def _check_soon(self, watched: Iterable[Watched]) -> None:
        was_idle = not self._due
        self._due.update(watched)
        if was_idle and self._due:
            self.loop.call_later(_GATHER_S, self._check_due)

    def _check_all(self) -> None:
        self._sweep = None
        self._check_soon(self._all())

    def _check_due(self) -> None:
        due = list(filter(self._has, self._due))
        self._due = set()
        for start in range(0, len(due), _PAIRS_MAX):
            self._spawn(self._check(due[start:start + _PAIRS_MAX]))

    async def _check(self, batch: list[Watched]) -> None:
        """Checks the sessions again and again, until each has an answer or is in a later batch."""
        for each in batch:
            each.batch = batch
        while pending := self._unanswered(batch):
            for each in pending:
                if not each.outage:
                    each.outage = self.loop.call_later(self._max_outage, self._end, each,
                                                       "unavailable")
            marks = await self._marks(pending)
            for each, mark in zip(pending, marks):
                if mark != _UNKNOWN:
                    self._apply_answer(each, mark, batch)
            await asyncio.sleep(min(_RETRY_S, self._max_outage / 4))

    def _unanswered(self, batch: list[Watched]) -> list[Watched]:
        return [each for each in batch if each.batch is batch and self._has(each)]

    def _apply_answer(self, watched: Watched, mark: int | None, batch: list[Watched]) -> None:
        watched.stop_outage_timer()
        if watched.batch is batch:
            watched.batch = None
        if mark is None:
            self._end(watched, "ended")
        elif mark != watched.mark:
            self._end(watched, "reauth")

    async def _marks(self, batch: list[Watched]) -> list[int | None]:
        command = check_command(self._sender.namespace, batch, "PARTIAL")
        try:
            return await asyncio.wait_for(self._sender.send(*command), _REPLY_S)
        except Exception as error:
            self._warn_once("SESSION.CHECK", error)
            return [_UNKNOWN] * len(batch)

    async def _stay_subscribed(self) -> None:
        while self.running:
            pause = _RETRY_S
            try:
                async with _private_client(self._sender.client) as client:
                    await self._listen(client, client.pubsub())
            except Exception as error:
                self._warn_once("SUBSCRIBE", error)
                if isinstance(error, NO_PERMISSION):
                    pause = _REPLY_S
            if self._subscribed:
                self._subscribed = False
                self._check_all()
            await asyncio.sleep(pause)

    async def _listen(self, client: Any, pubsub: Any) -> None:
        """Receives session events, and repeats SUBSCRIBE as a heartbeat. An unexpected confirmation
        means that redis-py has reconnected, so messages may have been lost."""
        asked_at = float("-inf")
        confirmed = True
        while self.running:
            if time.monotonic() > asked_at + _REPLY_S:
                if not confirmed:
                    raise TimeoutError(f"No reply within {_REPLY_S} s")
                asked_at = time.monotonic()
                confirmed = False
                await without_blocking(client, pubsub.subscribe,
                                       f"__sessions__:{self._sender.namespace}")
            message = await without_blocking(client, lambda: pubsub.get_message(timeout=0.5))
            if message and message["type"] == "subscribe":
                if confirmed or not self._subscribed:
                    self._warned.clear()
                    self._check_all()
                self._subscribed = True
                confirmed = True
            elif message:
                with contextlib.suppress(ValueError, LookupError, TypeError):
                    self._handle(json.loads(message["data"]))

    def _handle(self, message: Any) -> None:
        if message["event"] in ("end", "reauth", "impersonation", "reconnect"):
            self._check_soon(self._by_handle.get(str(message["handle"]).encode(), ()))
        elif message["event"] == "check" and not self._sweep:
            # All processes get a `check` event at once, so add a random delay.
            self._sweep = self.loop.call_later(random.uniform(0, min(self._check_every / 2, 0.5)),
                                               self._check_all)
