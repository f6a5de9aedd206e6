"""Fault injection for the typed calls, the core and Django's async methods. Each reply in turn is
delayed, lost or truncated, or its task is cancelled. The clients are set to retry."""

import asyncio
import contextlib
import itertools
import pickle
import unittest

import clients
import django
import redis
import redis.asyncio.retry
from clients import Fault, StoreCase, result
from django.contrib import auth
from django_site import DjangoCase, saved, stored
from redis.backoff import NoBackoff

from cloakroom import AsyncCloakroom, Cloakroom
from cloakroom._codec import Codec
from cloakroom._core import RequestSession
from cloakroom._store import Store
from cloakroom.django import SessionStore, cloakroom

LOST = redis.ConnectionError, redis.TimeoutError
TIMEOUT_S = 0.03
FAILED = object()
names = map(str, itertools.count())


async def patiently(call):
    """Repeats a read that times out on a busy machine."""
    for _ in range(1000):
        with contextlib.suppress(*LOST):
            return await result(call())
    raise AssertionError("the client does not recover")


class Spoiling:
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.flaky = self.kind.connect(
            self.tap.port, socket_timeout=TIMEOUT_S, socket_connect_timeout=30,
            retry=self.kind.module.retry.Retry(NoBackoff(), 3), retry_on_error=list(LOST))

    async def asyncTearDown(self):
        await result(self.flaky.connection_pool.disconnect())

    def faults(self, cancellable):
        """Selects each fault in turn, and yields a fresh user name for it."""
        ways = [(fault, False) for fault in Fault]
        for fault, cancel in ways + [(Fault.LATE, True), (Fault.STALLED, True)] * cancellable:
            for spared in itertools.count():
                self.way = fault, spared, cancel
                yield next(names)
                if not self.plan.command:
                    break

    async def spoiled(self, call):
        fault, spared, cancel = self.way
        with (self.tap.spoiling(fault, spared, 60) as self.plan,
              contextlib.suppress(asyncio.CancelledError, *LOST)):
            task = asyncio.ensure_future(result(call()))
            while cancel and not task.done():
                if self.plan.struck.is_set():
                    task.cancel()
                    break
                await asyncio.wait([task], timeout=0.001)
            return await task
        return FAILED


class Calls(Spoiling, StoreCase):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.room = (AsyncCloakroom if self.kind.asynchronous else Cloakroom)(self.flaky, "shop")
        self.direct = Cloakroom(self.enterContext(redis.Redis("127.0.0.1", self.port)), "shop")
        self.bystander = self.direct.login("bob", {"key": b"\xff"})

    async def assert_in_step(self):
        session = await patiently(lambda: self.room.get_session(self.bystander))
        self.assertEqual((session.user, session.fields), ("bob", {"key": "\udcff"}), self.way)

    async def test_typed_call_returns_the_right_result_or_raises_under_faults(self):
        room, direct = self.room, self.direct
        for call, right in (
                (lambda: room.get_session(token), lambda found: found.user == name),
                (lambda: room.login(name), lambda _: len(direct.devices(name)) == 2),
                (lambda: room.send("SESSION.INCR", token, "count", 1), lambda count: count == 1),
                (lambda: room.end_device(name, direct.devices(name)[0].handle), bool),
                (lambda: room.create_user(name, {}), lambda _: direct.get_user(name)),
                (lambda: room.add_friend(name, "bob"), lambda state: state == "friends")):
            for name in self.faults(self.kind.asynchronous):
                token = direct.login(name)
                answer = await self.spoiled(call)
                await self.assert_in_step()
                self.assertTrue(answer is FAILED or right(answer), (self.way, answer))
                self.assertLessEqual(len(direct.devices(name)), 2)

    async def test_login_and_renewal_leave_a_valid_cookie_under_faults(self):
        def request(session, cookie, name):
            data = yield from session.open(cookie)
            yield from session.login(name, data)
            yield from session.renew(data)

        store = Store("shop", lambda data: None, Codec(pickle.dumps, pickle.loads))
        for name in self.faults(self.kind.asynchronous):
            first, second, third = (RequestSession(store, lambda data: 600) for _ in range(3))
            self.direct._run(first.commit({"cart": name}))
            answer = await self.spoiled(lambda: self.room._run(request(second, first.token, name)))
            await self.assert_in_step()
            data = self.direct._run(third.open(second.new_cookie or first.token))
            self.assertEqual(data, {"cart": name}, self.way)
            if answer is not FAILED:
                self.assertEqual((third.user, len(self.direct.devices(name))), (name, 1))


class DjangoMethods(Spoiling):
    async def test_async_method_takes_effect_once_or_raises_under_faults(self):
        methods = [("aincrement", ["count"], {"count": 2}), ("acycle_key", [], {}),
                   ("adevices", [], {}), ("aflush", [], None)]
        if django.VERSION >= (5, 1):
            methods += [("aget", ["count"], {}), ("asave", [], {}), ("adelete", [], None)]
        bystander = saved(cart="bob").session_key
        for method, args, change in methods:
            for name in self.faults(cancellable=True):
                before = {auth.SESSION_KEY: name, "count": 1}
                key = saved(**before).session_key
                self.configure(CLIENT=self.flaky)
                session = SessionStore(key)
                answer = await self.spoiled(lambda: getattr(session, method)(*args))
                # Wait for the worker thread, which a cancellation does not stop.
                await SessionStore().adevices()
                self.assertEqual(await patiently(lambda: stored(bystander)), {"cart": "bob"})
                self.configure()
                after = {} if change is None else before | change
                self.assertIn(stored(session._core.new_cookie or key),
                              [after, before] if answer is FAILED else [after], (method, self.way))
                self.assertLessEqual(len(cloakroom().devices(name)), 1)


for kind in clients.KINDS:
    if kind.hiredis == kind.asynchronous and not clients.IS_FULL:
        continue  # The remaining clients still cover both parsers, and both sync and async.
    if kind.decode == (kind.protocol == 2):
        globals()[str(kind)] = type(str(kind), (Calls, unittest.IsolatedAsyncioTestCase),
                                    {"kind": kind})
    if kind.decode and kind.protocol == 2 and not kind.asynchronous:
        globals()[f"Django{kind}"] = type(f"Django{kind}", (DjangoMethods, DjangoCase),
                                          {"kind": kind})
