"""Tells a socket or a stream when its user's session ends."""

import asyncio
import contextlib
import functools
import inspect
import math
import os
import threading
from collections.abc import Callable
from typing import NamedTuple

from . import _clock
from ._checker import Checker, Reason, Watched, check_command
from ._devices import DeviceCalls, Devices
from ._errors import Replaced, log, warn
from ._replies import text
from ._socket_access import SocketAccess
from ._wire import Awaiting, Blocking, Plan, Sender, call, send

OnEnd = Callable[[Reason], object]
# This pause slows down a client that reconnects immediately with the same cookie.
_RECONNECT_PAUSE_S = 0.25
_callbacks: set["asyncio.Future[object]"] = set()  # The loop keeps only weak references to tasks.


class _Active(NamedTuple):
    checker: Checker
    watched: Watched


class _Watch(Sender):
    reason: Reason | None = None  # Why the watch has ended.
    _active: _Active | None = None
    _lifetime_s = 0

    @call
    def touch(self) -> Plan[None]:
        """Restarts the session's idle timeout, which an open socket alone does not."""
        active = self._active
        if not active:
            return
        yield from send(*check_command(self.namespace, [active.watched], "TOUCH"))
        if active.watched.valid_until:
            active.watched.valid_until = _clock.now() + self._lifetime_s

    def stop(self) -> None:
        """Stops watching the session without calling `on_end`. Thread-safe and idempotent."""
        active = self._active
        self._active = None
        if active:
            with contextlib.suppress(RuntimeError):  # The event loop may already be closed.
                active.checker.loop.call_soon_threadsafe(active.checker.remove, active.watched)

    def _end(self, on_end: OnEnd, reason: Reason) -> None:
        self.reason = reason
        self._active = None
        try:
            result = on_end(reason)
            if inspect.isawaitable(result):
                task = asyncio.ensure_future(result)
                _callbacks.add(task)
                task.add_done_callback(_callbacks.discard)
        except Exception:
            log().exception("The callback of a watch has failed")


class Watch(_Watch, Blocking):
    """Watches the session of one socket or stream. Does nothing for an anonymous session."""


class AsyncWatch(_Watch, Awaiting):
    """A `Watch` whose `touch` is a coroutine."""


class _Watcher:
    def __init__(self, *, check_every: float = 10, max_outage: float = 30) -> None:
        """
        check_every  seconds between the checks of all sessions, which make up for lost messages
        max_outage   seconds without an answer, after which a watch ends as "unavailable"
        """
        for name, seconds in (("check_every", check_every), ("max_outage", max_outage)):
            if not 0 < seconds < math.inf:
                raise ValueError(f"{name} is {seconds!r}, must be a positive number of seconds")
        self._check_every = check_every
        self._max_outage = max_outage
        self._checkers: dict[object, Checker] = {}

    async def _start(self, watch: _Watch, session: DeviceCalls, on_end: OnEnd) -> None:
        core = session._core
        reason: Reason | None = None
        if core.user and core.token:
            reason = await self._register(watch, session, core.token, on_end)
        elif core.socket_access and core.socket_access.awaits_cookie:
            # The handshake has left the browser before a new cookie arrived, so it must reconnect.
            await asyncio.sleep(_RECONNECT_PAUSE_S)
            reason = "reauth"
        if reason:
            watch._end(on_end, reason)

    async def _register(self, watch: _Watch, session: DeviceCalls, token: str,
                        on_end: OnEnd) -> Reason | None:
        """Starts watching the session by its handle, which unlike its token survives renewals. If
        that is impossible, returns the reason to close."""
        core = session._core
        user = core.user
        sender = Awaiting(watch.client, watch.namespace)
        access = core.socket_access or SocketAccess(core.store)
        try:
            found = await asyncio.wait_for(sender._run(access.describe(token)), self._max_outage)
        except Replaced:
            return "reauth"
        except Exception as error:
            warn("A session cannot be watched", error)
            return "unavailable"
        if text(found.get("user", b"")) != user:
            return "ended"

        def end_unless_stopped(reason: Reason) -> None:
            if watch._active:
                watch._end(on_end, reason)

        core.socket_access = access
        audit = session._audit()
        watched = Watched(found["user"], found["handle"], found["mark"], end_unless_stopped,
                          core.valid_until, (audit, session) if audit else None)
        checker = self._checker(sender)
        watch._active = _Active(checker, watched)
        watch._lifetime_s = core.lifetime_s()
        checker.add(watched)
        return None

    def _checker(self, sender: Awaiting) -> Checker:
        self._checkers = {key: each for key, each in self._checkers.copy().items() if each.running}
        key = asyncio.get_running_loop(), id(sender.client), sender.namespace
        checker = self._checkers.get(key)
        if checker is None:
            checker = Checker(sender, self._check_every, self._max_outage)
        self._checkers[key] = checker
        return checker


class AsyncWatcher(_Watcher):
    """Watches sessions using each session's own Redis client. Create one per process."""

    async def watch(self, session: DeviceCalls, on_end: OnEnd) -> AsyncWatch:
        """Calls `on_end` once with the reason to close, possibly before this method returns."""
        if isinstance(session, Devices):
            # Django loads sessions lazily and with blocking I/O, so load this one in a thread.
            await asyncio.to_thread(session._opened)
        watch = AsyncWatch(session._client.client, session._client.namespace)
        await self._start(watch, session, on_end)
        return watch


@functools.cache
def _background_loop(pid: int) -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name="cloakroom-watcher", daemon=True).start()
    return loop


class Watcher(_Watcher):
    """`AsyncWatcher` for blocking code. Its thread starts with the first watch of a process."""

    _starting = threading.Lock()

    def watch(self, session: Devices, on_end: OnEnd) -> Watch:
        """Watches a session. `on_end` runs in the watcher's thread, and must not block."""
        session._opened()
        watch = Watch(session._client.client, session._client.namespace)
        with self._starting:
            loop = _background_loop(os.getpid())
        asyncio.run_coroutine_threadsafe(self._start(watch, session, on_end), loop).result()
        return watch
