"""The server of one test worker."""

import contextlib
import math
import os
import threading
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import redis
import redis.asyncio

from .. import _clock, _wire
from . import _claims, _process
from ._setups import Command, Setups

_active: list["Server"] = []  # The stack of active servers. Stores use the last one.


class _Client(redis.Redis):  # type: ignore[misc]
    on_reply: Callable[[Command, Any], None]

    def execute_command(self, name: Any, *args: Any, **options: Any) -> Any:
        reply = super().execute_command(name, *args, **options)
        first, *rest = name.split()  # Split multi-arg command names, as redis-py does.
        self.on_reply([first.upper(), *rest, *args], reply)
        return reply


class Server:
    """A server in test mode, which starts at its first use. Within `with`, all stores and typed
    calls of the process use it, whatever client they were given.

    worker  counts from 0, and chooses one of CLOAKROOM_TEST_URLS
    """

    def __init__(self, worker: int = 0) -> None:
        self._worker = worker
        self._url = ""
        # The threads of a live test server use this object concurrently.
        self._lock = threading.RLock()
        self._cleanup = contextlib.ExitStack()
        self._clients: dict[tuple[bool, bool], Any] = {}
        self._setups = Setups()

    def __enter__(self) -> "Server":
        return self._activate()

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def url(self) -> str:
        return self._connect()

    @property
    def client(self) -> Any:
        """A `redis.Redis` client for sending arbitrary commands to the test server."""
        return self._client_like(None)

    def reset(self) -> None:
        """Empties the server, and replays the setup commands that several tests share."""
        self._connect()
        self._claim.execute_command("TEST.RESET")
        _clock.advanced_s = 0
        self._setups.repeat(self._send)

    def advance(self, duration: timedelta | float) -> None:
        """Advances the server's clock by a timedelta or a number of seconds."""
        seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
        if not isinstance(seconds, int | float) or not 0 <= seconds < math.inf:
            raise ValueError(f"The duration is {duration!r}, must be 0 or more seconds")
        self.client.execute_command("TEST.ADVANCE", round(seconds * 1000))

    def close(self) -> None:
        self._deactivate()
        self._disconnect()

    @property
    def _is_active(self) -> bool:
        return self in _active

    def _activate(self) -> "Server":
        if not self._is_active:
            _active.append(self)
            _wire.redirect = self._client_like
        return self

    def _deactivate(self) -> None:
        if self._is_active:
            _active.remove(self)
            _wire.redirect = _active[-1]._client_like if _active else None
            _clock.advanced_s = 0

    def _connect(self) -> str:
        with self._lock, contextlib.ExitStack() as cleanup:
            if self._url:
                return self._url
            urls = _claims.configured_urls(int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", 1)))
            if not urls:
                process, url = _process.start()
                cleanup.callback(process.wait)
                cleanup.callback(process.kill)
                urls = [url]
            # A worker that replaces a crashed one has no URL of its own, so it takes any free
            # server.
            candidates = urls[self._worker:self._worker + 1] or urls
            for url in candidates:
                try:
                    self._claim = cleanup.enter_context(_claims.claim(url))
                    break
                except _claims.InUse:
                    if url == candidates[-1]:
                        raise
            # A server in a container may still hold data from the previous run.
            self._claim.execute_command("TEST.RESET")
            self._cleanup = cleanup.pop_all()
            self._url = url
        return self._url

    def _disconnect(self) -> None:
        self._url = ""
        self._clients = {}
        self._cleanup.close()

    def _hand_over(self, workers: int) -> None:
        """Releases the main process's server before the test workers start, and checks that there
        is a server for each worker."""
        self._disconnect()
        urls = _claims.configured_urls(workers)
        if not urls:
            _process.find_program()
        with contextlib.ExitStack() as claims:
            for url in urls[:workers]:
                claims.enter_context(_claims.claim(url))

    def _client_like(self, model: Any) -> Any:
        """Returns a client for the test server with the async and decoding settings of `model`,
        because application code may use the client too."""
        options = getattr(getattr(model, "connection_pool", None), "connection_kwargs", {})
        is_asyncio = model is not None and _wire.is_asyncio(model)
        decodes = bool(options.get("decode_responses"))
        kind = is_asyncio, decodes
        with self._lock:
            if kind not in self._clients:
                client_class = redis.asyncio.Redis if is_asyncio else _Client
                client = client_class.from_url(self.url, decode_responses=decodes,
                                               socket_timeout=_claims.TIMEOUT_S)
                self._clients[kind] = client
                if not is_asyncio:
                    client.on_reply = self._on_reply
                    self._cleanup.callback(client.connection_pool.disconnect)
            return self._clients[kind]

    def _send(self, *command: Any) -> Any:
        """Sends a command without recording it."""
        with self._lock:
            reply = self._claim.execute_command(*command)
        self._follow_time(command)
        return reply

    def _on_reply(self, command: Command, reply: Any) -> None:
        self._follow_time(command)
        self._setups.record(command, reply, self._send)

    @staticmethod
    def _follow_time(command: Command) -> None:
        if command[0] == "TEST.ADVANCE":
            _clock.advanced_s += int(command[1]) / 1000


def server() -> Server:
    """The server of the running test."""
    if not _active:
        raise RuntimeError("This test has no Cloakroom server. Run pytest with --cloakroom, or set "
                           'TEST_RUNNER = "cloakroom.testing.django.Runner".')
    return _active[-1]


def advance(duration: timedelta | float) -> None:
    """Advances the test server's clock by a timedelta or a number of seconds."""
    server().advance(duration)
