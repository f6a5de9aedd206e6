"""Tests the watchers with each kind of client, and what an application sees of a closed socket."""

import asyncio
import os
import queue
import unittest
from unittest import mock

import redis.asyncio.cluster
from clients import KINDS, Shards, StoreCase, result

from cloakroom import AsyncSessions, AsyncWatcher, NoSession, Sessions, Watcher
from cloakroom.asgi import CloakroomSocketMiddleware, SessionMiddleware

PATIENCE = 30


async def taken(items):
    return await asyncio.wait_for(items.get(), PATIENCE)


async def close(client):
    await result(getattr(client, "aclose", client.close)())


class WatcherTest(StoreCase, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.sessions = Sessions(self.client, self._testMethodName)
        self.room = self.sessions.cloakroom
        self.token = self.room.login("ana")
        self.incoming, self.outgoing = asyncio.Queue(), asyncio.Queue()

    async def check_messages_arrive(self, client):
        """Ends watched sessions one at a time, so that only Pub/Sub can report the later ones."""
        self.addAsyncCleanup(close, client)
        sessions, reasons = AsyncSessions(client, "shop"), asyncio.Queue()
        watcher = AsyncWatcher(check_every=3600, max_outage=36000)
        tokens = [await sessions.cloakroom.login(f"\udcff{n}") for n in range(4)]
        with self.assertNoLogs("cloakroom"):
            for token in tokens:
                await (await watcher.watch(await sessions.open(token), reasons.put)).touch()
            for token in tokens:
                await sessions.cloakroom.logout(token)
                self.assertEqual(await taken(reasons), "ended")

    async def test_watch_detects_logouts_with_each_kind_of_client(self):
        for kind in KINDS:
            with self.subTest(str(kind)):
                await self.check_messages_arrive(kind.connect(self.port))

    async def test_watch_detects_logouts_with_cluster_clients(self):
        place = self.enterContext(Shards())
        for module in (redis.cluster, redis.asyncio.cluster):
            await self.check_messages_arrive(
                module.RedisCluster("127.0.0.1", place.node.client_port))

    async def test_watch_reports_an_unreachable_shard_as_unavailable(self):
        reasons, session = asyncio.Queue(), self.sessions.open(self.token)
        with self.tap.calling(lambda name: b"*1\r\n:0\r\n" if name == b"SESSION.CHECK" else None):
            await AsyncWatcher(max_outage=0.3).watch(session, reasons.put)
            self.assertEqual(await taken(reasons), "unavailable")

    def test_watch_works_in_a_forked_worker(self):
        watcher, reasons = Watcher(check_every=0.05), queue.Queue()
        watcher.watch(self.sessions.open(self.token), reasons.put).stop()
        if not (child := os.fork()):
            try:
                watcher.watch(self.sessions.open(self.token), reasons.put)
                self.room.logout(self.token)
                os._exit(reasons.get(timeout=PATIENCE) != "ended")
            finally:
                os._exit(1)
        self.assertEqual((os.waitpid(child, 0)[1], reasons.empty()), (0, True))

    def connect(self, app, subprotocols=(), **options):
        app = SessionMiddleware(CloakroomSocketMiddleware(app, **options), self.client,
                                self._testMethodName)
        scope = {"type": "websocket", "subprotocols": subprotocols,
                 "headers": [(b"cookie", f"session={self.token}".encode())]}
        return asyncio.create_task(app(scope, self.incoming.get, self.outgoing.put))

    async def assert_closed(self, code, reason, **accepted):
        self.assertEqual([await taken(self.outgoing) for _ in range(2)], [
            {"type": "websocket.accept", **accepted},
            {"type": "websocket.close", "code": code, "reason": reason}])

    async def test_close_code_depends_on_the_subprotocol(self):
        self.room.send("SESSION.ROTATE", self.token, "REAUTH")
        for protocol, codes, code in (("chat", {}, 4409), ("graphql-transport-ws", {}, 4403),
                                      ("chat", {"reauth": 4205}, 4205)):
            await self.connect(None, [protocol], close_codes=codes)
            await self.assert_closed(code, "reauth", subprotocol=protocol)

    async def test_socket_logout_raises_if_it_cannot_end_the_login(self):
        self.room.send("SESSION.ROTATE", self.token, "REAUTH")
        with self.assertRaises(NoSession):
            self.sessions.open(self.token, can_set_cookie=False).logout()

        async def app(scope, receive, send):
            for _ in range(9):  # The server remembers only the last 8 replaced tokens.
                page.renew()
            await scope["session"].logout()

        page = self.sessions.open(None)
        page.data["user"] = "bob"
        self.token = page.commit().value
        page = self.sessions.open(self.token)
        with self.assertRaises(NoSession):
            await self.connect(app)

    async def test_socket_passes_no_messages_after_it_is_closed(self):
        closed = asyncio.Event()

        async def app(scope, receive, send):
            await send({"type": "websocket.accept"})
            await scope["session"].logout()
            await closed.wait()
            await send({"type": "websocket.send", "text": "secret"})
            self.assertEqual((await receive())["type"], "websocket.disconnect")

        self.incoming.put_nowait({"type": "websocket.receive", "text": "queued"})
        serving = self.connect(app)
        await self.assert_closed(4401, "ended")
        closed.set()
        await serving
        self.assertTrue(self.outgoing.empty())

    async def test_socket_close_cancels_an_application_that_never_receives(self):
        async def app(scope, receive, send):
            await scope["session"].logout()
            await asyncio.Future()

        with mock.patch("cloakroom.asgi._sockets._CLEANUP_S", 0):
            await asyncio.wait_for(self.connect(app), PATIENCE)
        await self.assert_closed(4401, "ended")

    async def test_socket_that_cannot_be_watched_never_reaches_the_application(self):
        for reply, closing in ((b"-ERR out of order\r\n", (4503, "unavailable")),
                               (b"$-1\r\n", (4401, "ended"))):
            replies = [reply, None]
            with self.tap.calling(lambda _: replies.pop()):
                await self.connect(None)
            await self.assert_closed(*closing)
