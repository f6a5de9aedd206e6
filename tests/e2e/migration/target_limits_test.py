"""`copy-in` compares the data with the target's memory limits, and names values that suffice."""

import contextlib
import pathlib
import random
import re
import signal
import typing
import unittest

import peers
import servers
from clusters import Node, ShardsCase
from holdings import call_all
from migration.altered_source import AlteredSource, without_lines
from migration.copy_in_test import Copy, url_of
from on_disk import wait_for
from replicas import info
from resp import Connection, ReplyError
from slow import slow

MIB = 1 << 20
GUIDE = ("--maxmemory", "16mb", "--maxmemory-keys", "25%", "--maxmemory-evict-anonymous", "yes")
TOO_LARGE = r"does not fit the target: .* Set maxmemory-keys to \d+mb"


class LimitsCase(ShardsCase):
    def setUp(self) -> None:
        self.draw = random.Random(1)
        self.redis = self.enterContext(peers.start(pathlib.Path("redis-server")))
        self.source = self.client_of(self.redis)

    def client_of(self, server: servers.Server) -> Connection:
        return self.enterContext(contextlib.closing(server.connect()))

    def store(self, count: int, prefix: str = "sess:") -> None:
        call_all(self.source, [("SET", f"{prefix}{number}", self.draw.randbytes(1000), "EX", 3600)
                               for number in range(count)])

    def follow_advice(self, copy: Copy, *clients: Connection | Node) -> None:
        advice = re.findall(r"(maxmemory\S*) to (\d+mb)", copy.text())
        for client in clients:
            client.call("CONFIG", "SET", *(word for pair in advice for word in pair))


class OneServerTest(LimitsCase):
    def start(self, *options: object) -> None:
        self.target = self.enterContext(servers.cloakroom(*options))
        self.client = self.client_of(self.target)
        wait_for(lambda: info(self.client, "persistence")["loading"] == "0")

    def copy(self, *options: object) -> Copy:
        return Copy(self, self.target.port, url_of(self.redis), *options)

    def refused(self, pattern: str, *options: object) -> Copy:
        copy = self.copy(*options)
        copy.ends(1, pattern)
        self.assertNotIn("Verified", copy.text())
        return copy

    def assert_writable(self, keys: int) -> None:
        call_all(self.client, [("SET", f"new:{number}", bytes(1000)) for number in range(200)])
        self.assertEqual(self.client.call("DBSIZE"), keys + 200)

    def test_replica_above_the_key_limit_is_not_verified(self) -> None:
        self.store(6000)
        for policy, effect in ("noeviction", "fail with OOM"), ("allkeys-lru", "are evicted"):
            self.start(*GUIDE, "--maxmemory-policy", policy)
            self.refused(TOO_LARGE, "--check-size")
            self.client.call("REPLICAOF", "127.0.0.1", self.redis.port)
            wait_for(lambda: b"link_status:up" in self.client.call("INFO"))
            self.assertIn("Set maxmemory-keys to 8mb", self.target.log())
            self.follow_advice(self.refused(f"{effect}. Set maxmemory-keys", "--check"),
                               self.client)
            self.copy("--check").ends(0, "^Verified")
            self.client.call("REPLICAOF", "NO", "ONE")
            self.assert_writable(6000)

    @slow
    def test_copy_stops_before_its_first_write_and_succeeds_with_the_named_values(self) -> None:
        self.store(6000)
        for options, pattern in ((GUIDE, TOO_LARGE), (("--maxmemory", "7mb"), "Set maxmemory to"),
                                 (("--maxmemory", "8mb", "--maxmemory-keys", "25%"),
                                  r"maxmemory-keys to \d+mb and maxmemory to")):
            self.start(*options)
            copy = self.refused(pattern, "--finish")
            self.assertEqual(self.client.call("INFO", "keyspace").strip(), b"# Keyspace")
            self.follow_advice(copy, self.client)
            self.copy("--scan").ends(0, "Verified")
            self.assert_writable(6000)

    @slow
    def test_estimate_is_close_for_each_type_and_its_advice_suffices(self) -> None:
        def hexes(count: int) -> list[str]:
            return [self.draw.randbytes(6).hex() for _ in range(count)]

        def pairs(count: int) -> list[object]:
            return [word for pair in enumerate(hexes(count)) for word in pair]

        shapes: dict[str, list[tuple[typing.Any, ...]]] = {
            "tiny strings": [("SET", key, 1) for key in hexes(60_000)],
            "small hashes": [("HSET", key, *pairs(10)) for key in hexes(15_000)],
            "sorted sets": [("ZADD", key, *pairs(300)) for key in hexes(400)],
            "one set": [("SADD", "set", *hexes(1000)) for _ in range(100)],
            "one list": [("RPUSH", "list", *range(1000)) for _ in range(500)],
            "a stream among strings": [("XADD", "stream", "*", "f", key * 50) for key in
                                       hexes(5000)] + [("SET", key, 1) for key in hexes(5000)]}
        for name, commands in shapes.items():
            with self.subTest(name):
                self.source.call("FLUSHALL")
                call_all(self.source, commands)
                self.start("--maxmemory-keys", "1mb")
                copy = self.refused(TOO_LARGE, "--scan")
                self.follow_advice(copy, self.client)
                self.copy("--scan").ends(0, "Verified")
                estimate = float(re.findall(r"needs about (\S+) MB", copy.text())[0]) * MIB
                used = int(info(self.client, "memory")["used_memory_keys"])
                self.assertAlmostEqual(estimate / used, 1, delta=0.15)

    @slow
    def test_data_that_barely_fits_is_copied_with_a_warning_also_a_second_time(self) -> None:
        self.store(3400)
        self.start(*GUIDE)
        self.copy("--check-size").ends(0, r"barely fits.*maxmemory-keys(.|\n)*about 3\.\d MB")
        self.copy("--scan").ends(0, "Verified")
        self.copy("--scan", "--replace").ends(0, "Verified")

    def test_keys_that_an_import_has_evicted_are_explained(self) -> None:
        self.store(6000)
        self.source.call("SAVE")
        self.start(*GUIDE, "--maxmemory-policy", "allkeys-lru",
                   "--import-rdb", pathlib.Path(self.redis.folder, "dump.rdb"))
        self.assertRegex(self.target.log(), "evicts keys. Set maxmemory-keys to 8mb")
        wait_for(lambda: int(info(self.client, "memory")["used_memory_keys"]) <= 4 * MIB)
        self.refused(r"gap of .*\n.*Set maxmemory-keys to 9mb", "--check")

    def test_copy_that_ignores_the_limits_explains_its_failure(self) -> None:
        self.store(6000)
        self.start(*GUIDE)
        self.refused(r"OOM .*\n.*Set maxmemory-keys to", "--scan", "--ignore-limits")

    @slow
    def test_limit_that_was_lowered_during_the_copy_prevents_the_cutover(self) -> None:
        self.store(6000)
        self.start()
        copy = self.copy().says("In step")
        self.client.call("CONFIG", "SET", "maxmemory-keys", "4mb")
        copy.process.send_signal(signal.SIGUSR1)
        copy.ends(1, TOO_LARGE)

    @slow
    def test_evictable_sessions_leave_room(self) -> None:
        self.store(1000)
        self.start(*GUIDE)
        call_all(self.client, [("SESSION.ANON", "shop", "FIELDS", 1, "a", self.draw.randbytes(5000))
                               for _ in range(4000)])
        copy = self.copy("--scan")
        copy.ends(0, "Verified")
        self.assertNotIn("fit", copy.text())

    @slow
    def test_source_that_hides_its_sizes_is_measured_too(self) -> None:
        call_all(self.source, [("HSET", number, "data", self.draw.randbytes(10_000))
                               for number in range(600)])
        self.start(*GUIDE)
        hide = without_lines(b"used_memory")
        proxy = self.enterContext(AlteredSource(self.redis.port, lambda words, reply: ReplyError(
            "ERR unknown command") if words[0] == b"MEMORY" else hide(words, reply)))
        Copy(self, self.target.port, url_of(proxy), "--scan").ends(1, TOO_LARGE)


class ClusterTest(LimitsCase):
    @slow
    def test_each_node_must_hold_the_keys_of_its_own_shard(self) -> None:
        nodes = self.grow(4, 1)
        for node in nodes:
            node.call("CONFIG", "SET", "maxmemory-keys", "5mb")

        def copy(*options: str) -> Copy:
            return Copy(self, nodes[0].port, url_of(self.redis), *options)

        self.store(6000, "{jobs}")
        copy("--check-size").ends(1, TOO_LARGE + " or more on each node")
        self.source.call("FLUSHALL")
        self.store(6000)
        copy("--scan").ends(0, "Verified")
        for node in nodes:
            node.call("CONFIG", "SET", "maxmemory-keys", "2mb")
            copy("--check").ends(1, f":{node.port} needs about 3")
            node.call("CONFIG", "SET", "maxmemory-keys", "5mb")


if __name__ == "__main__":
    unittest.main()
