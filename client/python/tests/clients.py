"""Test helpers: each client type of the installed redis-py, and a server behind a proxy."""

import contextlib
import contextvars
import inspect
import itertools
import sys
import time
import typing
import unittest
from unittest import mock

import redis
import redis.asyncio
import servers

from cloakroom import Cloakroom, _clock
from cloakroom._replies import named

sys.path.append(str(servers.ROOT / "tests" / "stores"))

from matrix import IS_FULL  # noqa: E402, F401
from places import Shards  # noqa: E402, F401
from tap import Fault, Plan, Tap  # noqa: E402


class Kind(typing.NamedTuple):
    asynchronous: bool
    hiredis: bool
    protocol: int
    decode: bool

    def __str__(self):
        return (f"{'Asyncio' if self.asynchronous else 'Blocking'}{'Hiredis' * self.hiredis}"
                f"Resp{self.protocol}{'Decoded' * self.decode}")

    @property
    def module(self):
        return redis.asyncio if self.asynchronous else redis

    def parser(self):
        if self.hiredis and not redis.utils.HIREDIS_AVAILABLE:
            raise unittest.SkipTest("hiredis is not installed")
        if redis.VERSION < (5,):
            name = "Hiredis" if self.hiredis else "Python"
            return getattr(self.module.connection, f"{name}Parser")
        name = "Hiredis" if self.hiredis else f"RESP{self.protocol}"
        return getattr(redis._parsers, f"_{'Async' * self.asynchronous}{name}Parser")

    def connect(self, port, **options):
        if redis.VERSION >= (5,):
            options["protocol"] = self.protocol
        client = self.module.Redis(host="127.0.0.1", port=port, decode_responses=self.decode,
                                   **options)
        client.connection_pool.connection_kwargs["parser_class"] = self.parser()
        return client


KINDS = [Kind(*each) for each in itertools.product(
    (False, True), (False, True), (2, 3) if redis.VERSION >= (5,) else (2,), (False, True))]


async def result(returned):
    return await returned if inspect.isawaitable(returned) else returned


def later(seconds):
    """Moves the clock of this process, though not the server's."""
    return mock.patch("time.time", lambda now=time.time: now() + seconds)


def begun_earlier():
    """Returns a patch under which requests appear to have started a minute ago."""
    return mock.patch("cloakroom._context.monotonic", lambda: _clock.monotonic() - 60)


def in_another_request(function, *args):
    return contextvars.Context().run(function, *args)


class StoreCase:
    """A test base whose `client` goes through the proxy `tap`. Each test has its own namespace."""

    SERVER_OPTIONS = "--appendonly", "no", "--save", ""

    @classmethod
    def setUpClass(cls):
        cls.port = cls.enterClassContext(servers.cloakroom(*cls.SERVER_OPTIONS)).port
        cls.tap = cls.enterClassContext(Tap(cls.port))

    def setUp(self):
        self.client = redis.from_url(f"redis://127.0.0.1:{self.tap.port}", decode_responses=True)
        # Close only idle connections: redis-py cannot close one that a watcher thread is using.
        self.addCleanup(self.client.connection_pool.disconnect, inuse_connections=False)

    def policy(self, *words):
        self.client.execute_command("SESSION.POLICY", self._testMethodName, "SET", *words)

    @contextlib.contextmanager
    def outage(self, spared, executed):
        """Simulates an outage that begins after `spared` commands. If `executed` is true, later
        commands still run, but their replies are lost. The store gives up after one repetition."""
        count = itertools.count()

        def hook(_):
            if next(count) >= spared:
                if not executed:
                    raise EOFError
                self.tap.plan = Plan(Fault.DROPPED, 0, 0)

        with (self.tap.spoiling(Fault.DROPPED, spared, 0), self.tap.calling(hook),
              mock.patch("cloakroom._attempts._PERIOD_S", 0)):
            yield


def example(page, heading):
    """Returns the first Python block below a heading of the manual."""
    text = (servers.ROOT / "docs" / page).read_text("utf-8")
    return text.split(f"# {heading}\n")[1].split("```python\n")[1].split("```")[0]


class ClockCase(StoreCase):
    """A StoreCase whose server keeps a history, and has a clock that the test can advance."""

    SERVER_OPTIONS = *StoreCase.SERVER_OPTIONS, "--test-mode", "yes"

    def setUp(self):
        super().setUp()
        self.room = Cloakroom(self.client, self._testMethodName)
        self.policy("preset", "aal2", "history", "1d")
        # A decorated view would make the requests of all later tests undecided.
        self.enterContext(mock.patch("cloakroom._activity.has_passive_views", False))

    def advance(self, seconds):
        self.client.execute_command("TEST.ADVANCE", seconds * 1000)

    def session_of(self, user):
        """Returns what SESSION.LIST tells about the user's only session."""
        session, = self.room.send("SESSION.LIST", self.room.namespace, user)[1]
        return named(session)

    def last_use(self, user):
        """Counts from the session's creation, because advancing the clock shifts both times."""
        session = self.session_of(user)
        return session["seen"] - session["created"]

    def acting_as(self, user):
        return [each.acting_as for each in self.room.devices(user)]

    def labels(self, user):
        return [each.meta.get("user_label") for each in self.room.devices(user)]

    def details(self, user):
        return [(each.reason, each.detail) for each in self.room.ended_devices(user)]

    @contextlib.contextmanager
    def commands(self):
        sent = []
        with self.tap.calling(sent.append):
            yield sent
