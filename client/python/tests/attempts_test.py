"""Tests how often a read is repeated, with clients that are set to retry by themselves."""

import asyncio
import itertools
import socket
import unittest
from unittest import mock

import redis
import redis.asyncio.retry
from clients import StoreCase, result
from redis.backoff import NoBackoff
from tap import RESET

from cloakroom import AsyncCloakroom, Cloakroom, _attempts

RETRIES = 5


class AttemptsTest(StoreCase, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)

    def rooms(self, port=None, **options):
        for calls, module in ((Cloakroom, redis), (AsyncCloakroom, redis.asyncio)):
            client = module.Redis(host="127.0.0.1", port=port or self.tap.port, **options,
                                  retry=module.retry.Retry(NoBackoff(), RETRIES),
                                  retry_on_error=[redis.ConnectionError, redis.TimeoutError])
            self.addAsyncCleanup(self.close, client)
            yield calls(client, "shop")

    async def close(self, client):
        await result(client.connection_pool.disconnect())

    async def resets(self, call):
        """Returns how often the command is sent while each attempt loses its connection."""
        sent = []
        with (self.tap.calling(lambda name: sent.append(name) or RESET),
              self.assertRaises(redis.ConnectionError)):
            await result(call())
        return len(sent)

    async def test_commands_share_one_outage_until_the_server_answers(self):
        for room in self.rooms():
            await result(room.devices("ana"))
            with mock.patch.object(_attempts, "monotonic", itertools.count(1e9, 0.5).__next__):
                with mock.patch("cloakroom._wire.monotonic", _attempts.monotonic):
                    first, second = [await self.resets(lambda: room.devices("ana")) for _ in "12"]
                    await result(room.devices("ana"))
                    third = await self.resets(lambda: room.devices("ana"))
            self.assertEqual((first, second, third), (3, 2, 3))

    async def test_read_is_repeated_once_after_a_timeout(self):
        for room in self.rooms(socket_timeout=0.05, socket_connect_timeout=30):
            with (mock.patch.object(_attempts, "classify", wraps=_attempts.classify) as failures,
                  self.tap.stalled(), self.assertRaises(redis.TimeoutError)):
                await result(room.devices("ana"))
            self.assertEqual(failures.call_count, 2)

    async def test_own_commands_of_the_application_keep_the_retries_of_its_client(self):
        for room in self.rooms():
            await result(room.devices("ana"))
            self.assertEqual(await self.resets(lambda: room.client.get("key")), RETRIES + 1)

    async def test_wrong_password_or_address_is_not_retried(self):
        unused = self.enterContext(socket.socket())
        unused.bind(("127.0.0.1", 0))
        for room in (*self.rooms(unused.getsockname()[1]),
                     *self.rooms(username="nobody", password="wrong")):
            with (mock.patch.object(_attempts, "classify", wraps=_attempts.classify) as failures,
                  self.assertRaises(redis.RedisError)):
                await result(room.devices("ana"))
            self.assertEqual(failures.call_count, 1)
