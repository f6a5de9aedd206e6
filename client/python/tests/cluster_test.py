"""Tests the typed calls over a RedisCluster, which looks up keys, follows redirects, and must find
a new primary."""

import asyncio
import contextlib
import logging
import signal
import time
import unittest

import redis.asyncio.cluster
from clients import Shards, result
from on_disk import wait_for
from places import one_shard

from cloakroom import AsyncCloakroom, Cloakroom

# Older redis-py versions log each redirect.
logging.getLogger("redis.cluster").setLevel(logging.CRITICAL)
TIMEOUT_S = 1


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

    @contextlib.asynccontextmanager
    async def logged_in(self):
        """Yields the nodes, a token, and a blocking and an asyncio client's calls."""
        asyncio.get_running_loop().set_debug(False)
        with one_shard() as nodes:
            rooms = [calls(module.RedisCluster("127.0.0.1", nodes[0].client_port,
                                               socket_timeout=TIMEOUT_S), "shop")
                     for calls, module in ((Cloakroom, redis.cluster),
                                           (AsyncCloakroom, redis.asyncio.cluster))]
            token = rooms[0].login("ana")
            await rooms[1].get_session(token)
            with contextlib.closing(nodes[0].connect()) as client:
                client.call("SET", "written", "")
                client.call("WAIT", 2, 0)
            try:
                yield nodes, token, rooms
            finally:
                for room in rooms:
                    await result(getattr(room.client, "aclose", room.client.close)())

    async def test_reads_survive_a_killed_primary(self):
        async with self.logged_in() as (nodes, token, (blocking, awaiting)):
            nodes[0].kill()
            sessions = await asyncio.gather(asyncio.to_thread(blocking.get_session, token),
                                            awaiting.get_session(token))
            self.assertEqual([each.user for each in sessions], ["ana", "ana"])
            self.assertEqual((len(blocking.devices("ana")), len(await awaiting.devices("ana"))),
                             (1, 1))

    async def test_silent_primary_costs_a_client_one_timeout(self):
        async with self.logged_in() as (nodes, token, rooms):
            nodes[0].server.process.send_signal(signal.SIGSTOP)
            wait_for(lambda: all(node.call("CLUSTER", "SLOTS")[0][2][1]
                                 not in (nodes[0].port, nodes[0].client_port)
                                 for node in nodes[1:]))
            for room in rooms:
                began = time.monotonic()
                self.assertEqual((await result(room.get_session(token))).user, "ana")
                self.assertEqual(len(await result(room.devices("ana"))), 1)
                await result(room.login("bob"))
                self.assertLess(time.monotonic() - began, 2 * TIMEOUT_S)
