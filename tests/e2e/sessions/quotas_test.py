#!/usr/bin/env python3
"""The quotas of namespaces: on one server, after a restart, on a replica, and in a cluster."""

import unittest
from typing import Any

from operation.admin_test import AdminCase
from clusters import Node, ShardsCase, is_level
from holdings import named
from on_disk import InFolder, wait_for
from replicas import info
from resp import Connection, ReplyError


def stats(client: Connection, ns: str) -> dict[str, int]:
    return {name.decode(): value for name, value in named(client.call("SESSION.STATS", ns)).items()}


def use(client: Connection, ns: str) -> list[int]:
    return [stats(client, ns)[name] for name in ("live", "anonymous", "bytes")]


def attempt(client: Connection, *words: Any) -> bytes | None:
    """The new token, or None if the quota refuses it."""
    try:
        return client.call(*words)[1]
    except ReplyError as error:
        assert str(error).startswith("QUOTA max-"), error
        return None


def flood(client: Connection, ns: str, count: int) -> None:
    """Visitors of many sizes, some with names that no other has."""
    for i in range(count):
        client.call("SESSION.ANON", ns, "FIELDS", 1, f"f{i % 3 and i}", "x y" * (i % 200))


def owner(client: Connection, key: str | bytes) -> int:
    """The port of the node that has the key."""
    slot = client.call("CLUSTER", "KEYSLOT", key)
    return next(node[1] for first, last, node in client.call("CLUSTER", "SLOTS")
                if first <= slot <= last)


class OneServer(AdminCase):
    def test_quota_confines_a_session_flood_to_its_namespace(self) -> None:
        _, client, port = self.serve("--maxmemory", "8mb", "--maxmemory-policy",
                                     "sessions-anonymous-first")
        client.call("SESSION.POLICY", "blog", "SET", "max-memory", "1mb")
        kept = [client.call(*words)[1] for words in (
            ("SESSION.ANON", "shop"), ("SESSION.CREATE", "shop", "ana"),
            ("SESSION.CREATE", "blog", "bob"))]
        for _ in range(1000):
            client.call("SESSION.ANON", "blog", "FIELDS", 1, "a", "x" * 20_000)
        for token in kept:
            self.assertIsNotNone(client.call("SESSION.GET", token))
        blog = stats(client, "blog")
        self.assertEqual((blog["live"], blog["evicted"]), (53, 948))
        self.assertIsNone(attempt(client, "SESSION.ANON", "blog", "FIELDS", 1, "a",
                                  "x" * ((1 << 20) - 1)))
        self.assertTrue(info(client, "sessions")["blog"].endswith(
            f",evicted=948,refused=1,bytes={blog['bytes']},max_sessions=0,max_memory=1048576"))
        metrics = self.metrics(port)
        for name, value in (("sessions_memory_bytes", blog["bytes"]), ("sessions_limit", None),
                            ("sessions_memory_limit_bytes", 1 << 20),
                            ("session_quota_refusals_total", 1)):
            self.assertEqual(metrics.get(f'cloakroom_{name}{{namespace="blog"}}'), value, name)
        self.assertEqual(metrics['cloakroom_errors_total{error="QUOTA"}'], 1)

    def test_quota_applies_in_transactions_and_scripts_and_publishes_evictions(self) -> None:
        server, client = self.start("--notify-keyspace-events", "Ed")
        listener = server.connect()
        self.addCleanup(listener.close)
        listener.call("SUBSCRIBE", "__keyevent@0__:session.evicted")
        client.call("SESSION.POLICY", "default", "SET", "max-sessions", 1)
        handle = named(client.call("SESSION.ANON", "shop"))[b"handle"]
        client.call("MULTI")
        for ns, user in (("shop", "ana"), ("shop", "bob"), ("blog", "bob")):
            client.call("SESSION.CREATE", ns, user)
        self.assertEqual([isinstance(each, list) for each in client.call("EXEC")],
                         [True, False, True])
        self.assertEqual(listener.read()[2], b"shop:" + handle)
        with self.assertRaisesRegex(ReplyError, "^QUOTA max-sessions 1 "):
            client.call("EVAL", "return redis.call('SESSION.ANON', 'shop')", 0)

    def test_quota_is_enforced_by_a_promoted_replica(self) -> None:
        server, primary = self.start()
        primary.call("SESSION.POLICY", "shop", "SET", "max-memory", 50_000)
        flood(primary, "shop", 300)
        _, replica = self.start()
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        flood(primary, "shop", 50)
        self.wait_level(primary, replica)
        self.assertEqual(use(replica, "shop"), use(primary, "shop"))
        replica.call("REPLICAOF", "NO", "ONE")
        flood(replica, "shop", 300)
        self.assertIn(stats(replica, "shop")["bytes"], range(49_000, 50_001))


class Restart(InFolder):
    def test_quota_and_usage_are_restored_from_the_snapshot_and_the_log(self) -> None:
        client = self.start()
        client.call("SESSION.POLICY", "shop", "SET", "max-sessions", 200, "max-memory", "1gb")
        flood(client, "shop", 300)
        client.call("SAVE")
        flood(client, "shop", 50)
        before = use(client, "shop"), client.call("SESSION.POLICY", "shop")
        client = self.restart()
        self.assertEqual((use(client, "shop"), client.call("SESSION.POLICY", "shop")), before)
        made = [attempt(client, "SESSION.CREATE", "shop", i) for i in range(201)]
        self.assertEqual(made.index(None), 200)


class Shards(ShardsCase):
    def test_quota_is_divided_among_shards_and_resharding_evicts_no_session(self) -> None:
        nodes = self.grow(2, 0)
        clients = [self.connect(node) for node in nodes]
        client = clients[0]
        client.call("SESSION.POLICY", "shop", "SET", "max-sessions", 200)
        for each in clients:
            flood(each, "shop", 150)
        self.assertEqual(use(client, "shop")[:2], [200, 200])
        tokens = [attempt(client, "SESSION.CREATE", "shop", f"user{i}") for i in range(300)]
        self.assertEqual(use(client, "shop")[:2], [200, 0])

        # A login needs room in the shard of its user, and a refused one keeps its old token.
        client.call("SESSION.DESTROY", tokens[0])
        visitor = next(filter(None, (attempt(each, "SESSION.ANON", "shop") for each in clients)))
        far = next(user for user in map(str, range(100))
                   if owner(client, user) != owner(client, visitor))
        self.assertIsNone(attempt(client, "SESSION.ROTATE", visitor, "USER", far))
        self.assertIsNotNone(client.call("SESSION.GET", visitor))

        third = Node()
        self.addCleanup(self.end, third)
        self.add(nodes[0], [third])
        wait_for(lambda: is_level(nodes[0], 3))
        for token in filter(None, [visitor, *tokens[1:]]):
            self.assertIsNotNone(client.call("SESSION.GET", token))
        for node in [*nodes, third]:
            wait_for(lambda: "max_sessions=67," in node.info("shop"))


if __name__ == "__main__":
    unittest.main()
