#!/usr/bin/env python3
"""CLIENT TRACKING: beside redis-server, with accounts, on replicas, and through cluster nodes."""

import random
import signal
import typing
import unittest

import servers
from clusters import ShardsCase, is_whole, nodes_of, primary_of, shard_of
from on_disk import wait_for
from resp import Connection, decode, encode, send_all
from slow import slow

KEYS = [b"k%d" % number for number in range(12)]


class Cache:
    """A RESP3 connection that collects invalidated keys. None stands for all keys."""

    def __init__(self, case: unittest.TestCase, connection: Connection, *mode: str | int) -> None:
        case.addCleanup(connection.close)
        self.connection = connection
        self.keys: list[bytes | None] = []
        self.call("HELLO", 3)
        case.assertEqual(self.call("CLIENT", "TRACKING", "ON", *mode), b"OK")

    def read(self) -> typing.Any:
        while (raw := self.connection.read_raw()).startswith(b">"):
            self.keys += decode(raw)[1] or [None]
        return decode(raw)

    def call(self, *words: str | bytes | int) -> typing.Any:
        self.connection.send(*words)
        return self.read()

    def take(self, count: int = 0) -> list[bytes | None]:
        """Waits for `count` invalidations, and returns all that have come."""
        while len(self.keys) < count:
            self.keys += self.connection.read()[1] or [None]
        self.call("PING")
        keys, self.keys = self.keys, []
        return keys


class ServerTest(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(servers.cloakroom())
        self.other = self.server.connect()
        self.addCleanup(self.other.close)

    def cache(self, *mode: str | int) -> Cache:
        return Cache(self, self.server.connect(), *mode)

    @slow
    def test_client_tracking_matches_redis_for_random_commands(self) -> None:
        servers.need_model()
        model = self.enterContext(servers.redis())
        modes = ["OFF", "OFF", "ON", "ON NOLOOP", "ON OPTIN", "ON OPTOUT", "ON OPTIN OPTOUT",
                 "ON BCAST PREFIX a", "ON BCAST NOLOOP PREFIX b PREFIX c", "ON PREFIX a", "ON x",
                 "ON BCAST OPTIN", "ON REDIRECT 99999"]
        commands = [f"CLIENT TRACKING {mode}" for mode in modes] + 2 * """
            GET ?|GET ?|MGET ? ?|EXISTS ?|HGET ? f|SET ? 1|SET ? 1 NX|DEL ?|INCR ?|HSET ? f 1|
            EXPIRE ? 999|PERSIST ?|RENAME ? ?|COPY ? ?|SELECT 1|SELECT 0|FLUSHDB|GETEX ?|
            CLIENT CACHING YES|CLIENT CACHING NO|CLIENT TRACKINGINFO|CLIENT GETREDIR|
            MULTI;GET ?;SET ? 2;EXEC|EVAL redis.call('exists',KEYS[1]) 2 ? ?""".split("|")
        # The third client keeps the table alive while the others have tracking off.
        sides = [[Cache(self, each.connect()) for _ in range(3)] for each in (self.server, model)]
        draw = random.Random(1)
        for step in range(1500):
            who = draw.randrange(2)
            lines = [[draw.choice(["a1", "a2", "b"]) if word == "?" else word
                      for word in line.split()] for line in draw.choice(commands).split(";")]
            seen = []
            for side in sides:
                replies = [repr(side[who].call(*words)) for words in lines]
                for cache in side:
                    cache.call("CLIENT", "ID")  # unlike PING, it leaves CLIENT CACHING in effect
                    replies.append(repr(sorted(cache.keys, key=repr)))
                    cache.keys = []
                seen.append(replies)
            self.assertEqual(seen[0], seen[1], (step, lines))

    def test_tracking_reports_expiry_and_eviction_despite_noloop(self) -> None:
        cache = self.cache("BCAST", "NOLOOP")
        cache.call("SET", "short", 1, "PX", 1)
        self.assertEqual(cache.take(1), [b"short"])
        cache.call("HSET", "hash", "f", 1, "g", 1)
        cache.call("HPEXPIRE", "hash", 20, "FIELDS", 1, "f")
        self.assertEqual(cache.take(1), [b"hash"])
        cache.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "16mb")
        for number in range(40):
            cache.call("SETRANGE", number, 1 << 20, "x")
        cache.call("CONFIG", "SET", "maxmemory", 0)  # or eviction may go on between the two reads
        self.assertEqual(len(cache.take()), 41 - cache.call("DBSIZE"))

    def test_full_tracking_table_invalidates_its_oldest_keys(self) -> None:
        cache = self.cache()
        cache.call("CONFIG", "SET", "tracking-table-max-keys", 5)
        cache.call("MGET", *KEYS)
        self.assertEqual(cache.take(), KEYS[:-5])
        cache.call("CONFIG", "SET", "tracking-table-max-keys", 0, "maxmemory", "20mb")
        for number in range(50):
            cache.call("GET", f"{number:0100000}")
        self.assertGreater(len(cache.take()), 25)

    def test_client_tracking_ignores_sessions(self) -> None:
        cache, broadcast = self.cache(), self.cache("BCAST")
        token = self.other.call("SESSION.CREATE", "web", "ana")[1]
        cache.call("SESSION.GET", token)
        cache.call("EVAL", "redis.call('GET', 'k') redis.call('SESSION.GET', KEYS[1])", 1, token)
        self.assertIn(b"tracking_total_keys:1\r", self.other.call("INFO"))
        self.other.call("SESSION.DESTROY", token)
        self.assertEqual(cache.take() + broadcast.take(), [])

    def test_tracking_never_reveals_a_key_that_the_client_may_not_read(self) -> None:
        self.other.call("ACL", "SETUSER", "app", "on", ">pw", "+@all", "~a*", "%W~w*")
        limited = self.server.connect()
        limited.call("AUTH", "app", "pw")
        cache = Cache(self, limited, "BCAST")
        self.other.call("MSET", "a", 1, "w", 1, "secret", 1)
        self.assertEqual(cache.take(), [b"a"])
        self.cache("REDIRECT", cache.call("CLIENT", "ID")).call("GET", "secret")
        self.other.call("DEL", "secret")
        self.assertEqual(cache.take(), [None])
        self.other.call("ACL", "SETUSER", "app", "resetkeys")
        send_all(self.other, [["INCR", "a"]] * 2)
        self.assertEqual(cache.take(), [None])

    def test_tracking_reports_a_broken_redirect_when_the_subscriber_disconnects(self) -> None:
        target = self.other.call("CLIENT", "ID")
        self.other.call("SUBSCRIBE", "__redis__:invalidate")
        cache = self.cache("BCAST", "REDIRECT", target)
        cache.call("SET", "k", 1)
        self.assertEqual(self.other.read(), [b"message", b"__redis__:invalidate", [b"k"]])
        self.other.call("QUIT")
        cache.call("SET", "k", 2)
        self.assertEqual(cache.connection.read(), [b"tracking-redir-broken", target])
        self.assertRegex(cache.call("CLIENT", "INFO"), b"flags=tRB .* redir=%d " % target)
        cache.call("RESET")
        self.assertEqual(cache.call("CLIENT", "GETREDIR"), -1)

    def test_tracking_on_a_replica_reports_a_full_sync_and_replicated_writes(self) -> None:
        replica = self.enterContext(servers.cloakroom())
        self.other.call("SET", "k", 1)
        cache = Cache(self, replica.connect())
        cache.call("GET", "k")
        cache.call("REPLICAOF", "127.0.0.1", self.server.port)
        self.assertIn(None, cache.take(1))
        wait_for(lambda: cache.call("GET", "k") == b"1")
        cache.take()
        self.other.call("SET", "k", 2)
        self.assertEqual(cache.take(1), [b"k"])


class ClusterTest(ShardsCase):
    def assert_told(self, cache: Cache, keys: typing.Sequence[bytes | None]) -> None:
        cache.call("DBSIZE")  # its reply follows the pushes of all shards
        self.assertCountEqual(cache.take(), keys)

    def test_tracking_reports_each_change_once_on_every_node(self) -> None:
        nodes = self.grow(4, 1)
        writer = self.connect(nodes[0])
        change = ["MSET", *(word for key in KEYS for word in (key, b"1"))]
        for node in nodes_of(nodes, shard_of(nodes[0])):
            plain, optin, optout, noloop, broadcast = (
                Cache(self, node.connect(), *mode.split())
                for mode in ("", "OPTIN", "OPTOUT", "NOLOOP", "BCAST NOLOOP PREFIX k"))
            for key in KEYS:
                plain.call("GET", key)
            plain.call("MGET", *KEYS)
            for key in KEYS[:6]:
                send_all(optin.connection, [["CLIENT", "CACHING", "YES"], ["MULTI"], ["PTTL", key],
                                            ["GET", key], ["EXEC"], ["MGET", *KEYS]])
            send_all(optout.connection,
                     [["CLIENT", "CACHING", "NO"], ["MGET", *KEYS], ["MGET", *KEYS[6:]]])
            writer.call(*change)
            for cache, keys in ((plain, KEYS), (optin, KEYS[:6]), (optout, KEYS[6:]),
                                (broadcast, KEYS)):
                self.assert_told(cache, keys)
            for cache in (broadcast, noloop):
                for key in KEYS:
                    cache.call("GET", key)
                cache.call(*change)
                self.assert_told(cache, [])
            self.check_invalidation_follows_the_read_reply(plain)
            self.check_blocked_client_gets_invalidations(plain, writer)
        plain.call("MGET", *KEYS)
        writer.call("FLUSHALL")
        self.assert_told(plain, [None])

    def check_invalidation_follows_the_read_reply(self, cache: Cache) -> None:
        cache.connection.send_bytes(
            b"".join(encode([name, key]) for key in KEYS for name in ("GET", "INCR")))
        for key in KEYS:
            cache.read()
            self.assertNotIn(key, cache.keys)
            cache.read()
        self.assert_told(cache, KEYS)

    def check_blocked_client_gets_invalidations(self, cache: Cache, writer: Connection) -> None:
        cache.call("MGET", *KEYS)
        cache.connection.send("BLPOP", "queue", 0)
        for key in KEYS:
            writer.call("INCR", key)
            self.assertEqual(cache.connection.read(), [b"invalidate", [key]])
        writer.call("LPUSH", "queue", "x")
        self.assertEqual(cache.read(), [b"queue", b"x"])

    @slow
    def test_tracking_flushes_client_caches_soon_after_the_primary_stops_responding(self) -> None:
        self.needs_failover = True
        primary, replica = self.form(2)  # the replica cannot take over
        cache = Cache(self, replica.connect())
        cache.call("GET", "k")
        for node in (primary, replica):
            self.addCleanup(node.kill)
        primary.server.process.send_signal(signal.SIGSTOP)
        self.assertEqual(cache.take(1), [None])
        self.assertLess(max(each["silent_ms"] for each in replica.status()["nodes"]), 9000)

    def test_tracking_covers_all_shards_of_a_split_transaction(self) -> None:
        nodes = self.grow(2, 0)
        nodes[0].call("CLUSTER", "SET", "MULTI", "SPLIT")
        cache = Cache(self, nodes[0].connect(), "OPTIN")
        send_all(cache.connection, [["CLIENT", "CACHING", "YES"], ["MULTI"],
                                    *(["PTTL", key] for key in KEYS), ["MGET", *KEYS]])
        self.assertEqual(cache.call("EXEC")[-1], [None] * len(KEYS))
        send_all(self.connect(nodes[1]), [["INCR", key] for key in KEYS])
        self.assert_told(cache, KEYS)

    @slow
    def test_failover_flushes_client_caches_and_tracking_continues(self) -> None:
        nodes = self.form(3)
        caches = [Cache(self, node.connect(), mode)
                  for node in nodes for mode in ("OPTOUT", "BCAST")]
        for cache in caches:
            cache.call("GET", "k")
        first = primary_of(nodes)
        first.manage("failover")
        wait_for(lambda: all(is_whole(node, 3) for node in nodes))
        for cache in caches:
            self.assertIn(None, cache.take(1))
            cache.call("GET", "k")
            cache.take()
        first.call("SET", "k", 1)
        for cache in caches:
            self.assertEqual(cache.take(1), [b"k"])


if __name__ == "__main__":
    unittest.main()
