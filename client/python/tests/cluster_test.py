"""Tests the typed calls over a RedisCluster, which looks up keys and follows redirects."""

import asyncio
import logging
import unittest

import redis.asyncio.cluster
from clients import Shards, result

from cloakroom import AsyncCloakroom, Cloakroom

# Older redis-py versions log each redirect.
logging.getLogger("redis.cluster").setLevel(logging.CRITICAL)


class ClusterTest(unittest.IsolatedAsyncioTestCase):
    async def test_writes_follow_cluster_redirects_although_retries_are_off(self):
        asyncio.get_running_loop().set_debug(False)
        port = self.enterContext(Shards()).node.client_port
        for calls, module in ((Cloakroom, redis.cluster), (AsyncCloakroom, redis.asyncio.cluster)):
            client = module.RedisCluster("127.0.0.1", port, decode_responses=True)
            room = calls(client, calls.__name__)
            await result(room.uuid())
            for user in range(12):
                slots, primary = client.nodes_manager.slots_cache, client.get_primaries()[0]
                # Make the client's slot map stale, as after a slot migration.
                slots.update({slot: [primary] for slot in slots})
                await result(room.create_user(user, {"key": b"\xff"}))
                self.assertEqual((await result(room.get_user(user))).fields, {"key": "\udcff"})
                self.assertTrue(await result(room.logout(await result(room.login(user)))))
            await result(getattr(client, "aclose", client.close)())
