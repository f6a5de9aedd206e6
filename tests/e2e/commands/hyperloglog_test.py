#!/usr/bin/env python3
"""HyperLogLogs have the bytes and counts of redis-server, on one server and across shards."""

import random
import unittest

import servers
from clusters import ShardsCase
from on_disk import wait_for
from replicas import ReplicaCase, info
from resp import send_all
from slow import slow

STALE_SPARSE = b"HYLL\1" + bytes(10) + b"\x80"


def sparse_value(rng):
    """Runs of low ranks, which new elements split and join, in any of their encodings."""
    value, left = STALE_SPARSE, 16384
    while left:
        last = min(rng.randrange(4), left - 1)
        value += bytes(rng.choice(([last], [0x40, last], [0x80 + last], [0x84 + last])))
        left -= last + 1
    return value


def dense_value(rng, least):
    ranks = (min(51, least + int(rng.expovariate(0.7))) for _ in range(16384))
    bits = int("".join(f"{rank:06b}" for rank in ranks), 2)
    return b"HYLL\0" + STALE_SPARSE[5:] + bits.to_bytes(12288, "little")


class OneServer(ReplicaCase):
    def test_hyperloglog_bytes_and_counts_match_redis(self):
        servers.need_model()
        redis = self.enterContext(servers.redis("--repl-diskless-sync-delay", 0))
        theirs = redis.connect()
        self.addCleanup(theirs.close)
        (_, ours), (_, follower) = self.start(), self.start()
        self.follow(follower, redis.port)

        def both(*words):
            self.assertEqual(ours.raw(*words), theirs.raw(*words), words[:2])

        rng = random.Random(1)
        for limit, value in ((3000, None), (0, None), (100, None), (20000, sparse_value(rng)),
                             (3000, dense_value(rng, 10)), (3000, dense_value(rng, 45))):
            for client in (ours, theirs, follower):
                client.call("CONFIG", "SET", "hll-sparse-max-bytes", limit)
            both("FLUSHALL")
            both(*(("SET", "a", value) if value else ("PFADD", "a")))
            both("EXPIREAT", "a", 4_000_000_000)
            for _ in range(150):
                key, other = rng.sample("abc", 2)
                elements = [rng.randbytes(rng.randrange(20)) for _ in range(rng.choice((1, 1, 99)))]
                both(*rng.choices((("PFADD", key, *elements), ("PFCOUNT", key), ("DEL", "c"),
                                   ("PFCOUNT", key, other), ("PFMERGE", key, other)),
                                  (20, 6, 1, 3, 1))[0])
                both("GET", key)
            for line in ("EXPIRETIME a", "PFDEBUG DECODE b", "PFDEBUG GETREG a", "GET a"):
                both(*line.split())
            wait_for(lambda: follower.raw("MGET", *"abc") == theirs.raw("MGET", *"abc"))
        send_all(theirs, [("SET", "damaged", STALE_SPARSE + b"\x7f\xffx"), ("PFADD", "damaged", 1)])
        wait_for(lambda: follower.raw("GET", "damaged") == theirs.raw("GET", "damaged"))
        self.assertEqual(ours.call("PFSELFTEST"), b"OK")

    def test_malformed_hyperloglog_is_rejected_and_left_unchanged(self):
        _, client = self.start()
        runs = (b"", b"\x7f", b"\x7f\xfe", b"\x7f\xff\x80", b"\x7f\xfe\x40", b"\x7f\xff" * 200_000)
        headers = (b"", b"HYLL", b"HYLL" + bytes(99), b"HYLL\2" + bytes(12299))
        for error, values in ((b"-INVALIDOBJ", [STALE_SPARSE + each for each in runs]),
                              (b"-WRONGTYPE Key is not", headers)):
            for value in values:
                client.call("SET", "k", value)
                for line in ("PFADD k a", "PFCOUNT k", "PFCOUNT o k", "PFMERGE k", "PFMERGE o k",
                             "PFDEBUG TODENSE k"):
                    self.assertIn(error, client.raw(*line.split()), line)
                self.assertEqual(client.call("MGET", "k", "o"), [value, None])

    def test_pfmerge_without_sources_checks_the_acl_of_its_destination(self):
        _, client = self.start()
        client.call("ACL", "SETUSER", "default", "resetkeys", "~mine")
        self.assertEqual(client.call("PFMERGE", "mine"), b"OK")
        self.assertIn(b"-NOPERM", client.raw("PFMERGE", "other"))

    def test_pfcount_works_when_writes_are_not_allowed(self):
        (server, client), (_, replica) = self.start(), self.start()
        self.follow(replica, server.port)
        client.call("PFADD", "k", *"abc")
        value = client.call("GET", "k")
        self.wait_level(client, replica)
        self.assertEqual(replica.call("PFCOUNT", "k"), 3)
        self.assertEqual(client.call("EVAL_RO", "return redis.call('PFCOUNT', 'k')", 0), 3)
        client.call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.assertEqual(client.call("PFCOUNT", "k"), 3)
        client.call("CLIENT", "UNPAUSE")
        client.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1)
        self.assertIn(b"-OOM", client.raw("PFADD", "k", "d"))
        self.assertEqual(client.call("PFCOUNT", "k"), 3)
        self.assertEqual([each.call("GET", "k") for each in (client, replica)], [value] * 2)

    # Each addition shifts the rest of a sparse value, so together they log far more than it holds.
    @slow
    def test_pfadd_transaction_can_exceed_the_reserved_log_space(self):
        client = self.enterContext(servers.cloakroom("--appendonly", "yes")).connect()
        self.addCleanup(client.close)
        client.call("MULTI")
        for key in range(16):
            send_all(client, [("PFADD", key, element) for element in range(1600)])
        self.assertEqual({str(reply) for reply in client.call("EXEC")}, {"0", "1"})

    def test_pfadd_does_not_log_the_whole_dense_value(self):
        (server, client), (_, replica) = self.start("--hll-sparse-max-bytes", 0), self.start()
        self.follow(replica, server.port)
        client.call("PFADD", "k", "a")
        self.wait_level(client, replica)
        before = int(info(client, "persistence")["aof_current_size"])
        send_all(client, [("PFADD", "k", i) for i in range(1000)])
        self.wait_level(client, replica)
        logged = int(info(client, "persistence")["aof_current_size"]) - before
        self.assertIn(logged, range(1000, 200_000))
        self.assertEqual(replica.call("GET", "k"), client.call("GET", "k"))


class Shards(ShardsCase):
    def test_pfcount_merges_keys_from_different_shards(self):
        nodes = self.grow(2, 0)
        client = self.connect(nodes[0])
        days = [f"logins:{day}" for day in range(8)]
        for i, day in enumerate(days):
            for key in (day, "all"):
                client.call("PFADD", key, *range(10 * i, 10 * i + 3 ** i))
        count = client.call("PFCOUNT", "all")
        for node in nodes:
            self.assertEqual(node.call("PFCOUNT", *days, "none"), count)
        client.call("HELLO", 3)
        client.call("CLUSTER", "SET", "MULTI", "SPLIT")
        self.assertEqual(send_all(client, [["MULTI"], ["PFCOUNT", "none", *days], ["EXEC"]])[-1],
                         [count])
        send_all(client, [("SADD", "set", 1), ("MSET", "text", "x", "damaged", STALE_SPARSE)])
        for key in ("set", "text", "damaged"):
            self.assertEqual(client.raw("PFCOUNT", *days, key), client.raw("PFCOUNT", key))
        self.assertIn(b"-CROSSSLOT", client.raw("PFMERGE", *days))


if __name__ == "__main__":
    unittest.main()
