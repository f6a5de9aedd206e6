"""Tests the manual's client setups under a burst of requests, and with a stopped or hung server."""

import asyncio
import pathlib
import re
import signal
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import redis.asyncio
import servers
from clients import result

from cloakroom import AsyncSessions, Sessions, _attempts, _wire, any_node

README = (pathlib.Path(__file__).parents[2] / "README.md").read_text()
BURST = 150


class OutagesTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.server = self.enterContext(servers.cloakroom(folder=self.folder))
        self.threads = self.enterContext(ThreadPoolExecutor(BURST))
        self.addCleanup(self.server.process.send_signal, signal.SIGCONT)
        with redis.Redis("127.0.0.1", self.server.port) as client:
            self.token = Sessions(client, "shop").cloakroom.login("ana")

    def clients(self, timeout_s=10):
        lines = set(re.findall(r"^client = (redis\..*)", README, re.M))
        self.assertEqual(len(lines), 2)
        made = [eval(line.replace("6379", str(self.server.port)).replace("=10", f"={timeout_s}"))
                for line in lines]
        made.append(any_node([f"127.0.0.1:{self.server.port}"], socket_timeout=timeout_s))
        for client in made:
            self.addAsyncCleanup(self.close, client)
        return made

    async def close(self, client):
        await result(client.connection_pool.disconnect())

    async def visit(self, client):
        if _wire.is_asyncio(client):
            return await (await AsyncSessions(client, "shop").open(self.token)).increment("n")
        return await asyncio.wrap_future(self.threads.submit(
            lambda: Sessions(client, "shop").open(self.token).increment("n")))

    async def test_request_burst_waits_for_free_connections(self):
        counts, is_pool_full = [], _attempts.is_pool_full
        for client in self.clients(timeout_s=60):
            full = threading.Event()
            self.server.process.send_signal(signal.SIGSTOP)
            with mock.patch.object(_attempts, "is_pool_full",
                                   lambda e: full.set() or is_pool_full(e)):
                pages = asyncio.gather(*(self.visit(client) for _ in range(BURST)))
                self.assertTrue(await asyncio.to_thread(full.wait, 30))
            self.server.process.send_signal(signal.SIGCONT)
            counts += await pages
        self.assertEqual(sorted(counts), list(range(1, 3 * BURST + 1)))

    async def test_request_fails_if_the_connection_pool_stays_full(self):
        with redis.Redis("127.0.0.1", self.server.port, max_connections=1) as client:
            client.connection_pool.get_connection()
            with mock.patch("time.sleep"), self.assertRaises(redis.MaxConnectionsError):
                await self.visit(client)

    async def test_hung_server_fails_the_request(self):
        self.server.process.send_signal(signal.SIGSTOP)
        for client in self.clients(timeout_s=0.05):
            with self.assertRaises(redis.TimeoutError):
                await self.visit(client)

    async def test_default_clients_do_not_multiply_the_attempts(self):
        """Each would try 11 times to connect, and 11 times to send the command."""
        self.server.process.send_signal(signal.SIGSTOP)
        for module in (redis, redis.asyncio):
            client = module.Redis(host="127.0.0.1", port=self.server.port, socket_timeout=0.05)
            self.addAsyncCleanup(self.close, client)
            with (mock.patch.object(module.Connection, "_connect", autospec=True,
                                    side_effect=module.Connection._connect) as connect,
                  self.assertRaises(redis.TimeoutError)):
                await self.visit(client)
            self.assertEqual(connect.call_count, 2)

    async def test_server_restart_fails_only_the_requests_during_it(self):
        busy, idle = self.clients(), self.clients()
        for client in busy + idle:
            await self.visit(client)
        self.server.stop()
        for client in busy:
            with (mock.patch.object(_attempts, "_PERIOD_S", 0.1),
                  self.assertRaises(redis.ConnectionError)):
                await self.visit(client)
        self.enterContext(servers.cloakroom(folder=self.folder, port=self.server.port))
        self.assertEqual([await self.visit(client) for client in busy + idle], list(range(7, 13)))
