"""The data of a Redis comes into a cluster of several shards: from a file, and while it is used."""

import random
import shutil
import tempfile
import typing
import unittest

from migration import follow_test
import servers
from clusters import Node, ShardsCase, is_level, nodes_of
from holdings import value_of
from migration.copy_out_test import status
from on_disk import info, wait_for
from resp import Connection, ReplyError
from slow import slow

MARK = b"cloakroom:copy-out"


def holdings(client: Connection) -> dict[tuple[int, bytes], typing.Any]:
    """Each key with its value, and whether it has a deadline."""
    found = {}
    for db in range(16):
        client.call("SELECT", db)
        for key in set(client.call("KEYS", "*")) - {MARK}:
            value = value_of(client, client.call("TYPE", key), key)
            found[db, key] = (value, client.call("TTL", key) > 0)
    client.call("SELECT", 0)
    return found


def fill(client: Connection) -> None:
    client.call("MSET", *(word for i in range(500) for word in (f"sess:{i}", i)))
    client.call("SET", "large", "x" * 300_000, "EX", 3600)
    client.call("SADD", "members", *(f"member of a large set {i}" for i in range(10_000)))
    client.call("SORT", "members", "ALPHA", "STORE", "queue")
    client.call("ZUNIONSTORE", "ranking", 1, "members")
    client.call("SELECT", 3)
    client.call("HSET", "cart", "apples", 3)
    client.call("EXPIRE", "cart", 3600)
    client.call("SELECT", 0)


class ImportTest(ShardsCase):
    def setUp(self) -> None:
        self.redis = self.enterContext(servers.redis("--repl-diskless-sync-delay", 0))
        self.source = self.redis.connect()
        self.addCleanup(self.source.close)
        fill(self.source)

    def bridge(self, *arguments: str | int) -> Connection:
        server = self.enterContext(servers.cloakroom("--save", "", "--appendonly", "no",
                                                     *arguments))
        client = server.connect()
        self.addCleanup(client.close)
        return typing.cast(Connection, client)

    def test_rdb_file_can_be_imported_into_a_new_or_running_cluster(self) -> None:
        self.source.call("SAVE")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        dump = shutil.copy(f"{self.redis.folder}/dump.rdb", folder)
        nodes = [Node() for _ in range(3)]
        for node in nodes:
            self.addCleanup(self.end, node)
        nodes[0].start("--import-rdb", dump, "--cluster-replicas", "0")
        wait_for(lambda: nodes[0].info("loading") == "0")
        self.create_cluster(nodes[0])
        self.add(nodes[0], nodes[1:])
        wait_for(lambda: is_level(nodes[0], 3))
        cluster = self.connect(nodes[2])
        self.assertEqual(holdings(cluster), holdings(self.source))

        cluster.call("FLUSHALL")
        cluster.call("SELECT", 5)
        cluster.call("MSET", *(word for i in range(30) for word in (f"other:{i}", i)))
        bridge = self.bridge("--import-rdb", dump)
        wait_for(lambda: info(bridge, "loading") == "0")
        with self.assertRaisesRegex(ReplyError, "holds 30 keys that were not copied"):
            bridge.call("COPYOUT", "START", f"redis://127.0.0.1:{nodes[1].port}")
        with self.assertRaisesRegex(ReplyError, "cluster-client-port"):
            bridge.call("COPYOUT", "START", f"redis://127.0.0.1:{nodes[1].client_port}")
        bridge.call("COPYOUT", "START", f"redis://127.0.0.1:{nodes[1].port}", "REPLACE")
        bridge.call("COPYOUT", "STOP")
        self.assertEqual(holdings(cluster), holdings(self.source))
        self.assertEqual(cluster.call("EXISTS", MARK), 0)

    @slow
    def test_live_import_from_redis_survives_resharding_and_failover(self) -> None:
        self.needs_failover = True
        nodes = self.grow(4, 1)
        bridge = self.bridge("--replicaof", "127.0.0.1", self.redis.port,
                             "--copy-out", f"redis://127.0.0.1:{nodes[0].port}")
        draw = random.Random(1)

        def write(count: int = 20) -> None:
            for _ in range(count):
                self.source.raw(*follow_test.random_command(draw))

        def write_until(condition: typing.Callable[[], bool]) -> None:
            wait_for(lambda: write() is None and condition(), 60)
        write_until(lambda: status(bridge)["state"] == "following")
        more = [Node() for _ in range(2)]
        for node in more:
            self.addCleanup(self.end, node)
        self.add(nodes[0], more)
        write_until(lambda: is_level(nodes[0], 3))
        copies = status(bridge)["copies"]
        nodes_of(nodes + more, 2)[0].kill()
        write_until(lambda: status(bridge)["copies"] > copies
                    and status(bridge)["state"] == "following")
        # Keys that end by themselves could not be compared.
        for db in range(16):
            self.source.call("SELECT", db)
            for key in self.source.call("KEYS", "*"):
                self.source.call("EXPIRE", key, 3600, "XX")
        self.source.call("SELECT", 0)
        fill(self.source)
        self.assertEqual(self.source.call("WAIT", 1, 20_000), 1)
        bridge.call("COPYOUT", "STOP")
        self.assertEqual(holdings(self.connect(nodes[0])), holdings(self.source))

    @slow
    def test_copyout_stops_before_slots_move_to_a_second_shard(self) -> None:
        first = self.grow(1, 0)[0]
        client = self.connect(first)
        fill(client)
        client.call("COPYOUT", "START", f"redis://127.0.0.1:{self.redis.port}", "REPLACE")
        client.call("COPYOUT", "WAIT")
        client.call("CLUSTER", "SET", "SHARDS", 2)  # `fill` has used keys of several slots
        second = Node()
        self.addCleanup(self.end, second)
        self.add(first, [second])
        wait_for(lambda: is_level(first, 2))
        self.assertIn("second shard", status(client)["error"])
        self.assertEqual(holdings(self.source), holdings(client))

    def test_copyout_can_be_stopped_while_the_source_redis_is_unreachable(self) -> None:
        bridge = self.bridge("--replicaof", "127.0.0.1", servers.free_port(),
                             "--copy-out", f"redis://127.0.0.1:{self.redis.port}")
        self.assertEqual(status(bridge)["state"], "paused")
        bridge.call("COPYOUT", "STOP")
        self.assertEqual(bridge.call("CONFIG", "GET", "copy-out")[1], b"")


if __name__ == "__main__":
    unittest.main()
