"""RENAME, RENAMENX, COPY and SMOVE between the slots of several shards."""

import concurrent.futures
import itertools
import random
import signal
import unittest

import servers
from clusters import is_level, shard_of
from on_disk import wait_for
from resp import Connection, ReplyError, encode
from three_shards import ThreeShardsCase

MAKERS = [
    [("SET", "text")],
    [("SET", 12)],
    [("SET", "")],
    [("HSET", "a", 1, "b", "\0")],
    [("HSET", *range(2000))],
    [("SADD", 1, 2, 3)],
    [("SADD", "m", "n")],
    [("RPUSH", "x", "y", "x")],
    [("ZADD", "1.5", "m", "-inf", "n")],
    [("SET", "ends"), ("PEXPIREAT", 4102444800123)],
    [("SADD", "m"), ("PEXPIREAT", 4102444800456)],
    [],
]
READERS = {b"string": ("GET",), b"hash": ("HGETALL",), b"set": ("SMEMBERS",), b"none": ("EXISTS",),
           b"list": ("LRANGE", 0, -1), b"zset": ("ZRANGE", 0, -1, "WITHSCORES")}


def describe(client, key):
    kind = client.call("TYPE", key)
    command, *words = READERS[kind]
    value = client.call(command, key, *words)
    if kind == b"hash":
        value = dict(zip(value[::2], value[1::2]))
    return kind, sorted(value) if kind == b"set" else value, client.call("PEXPIRETIME", key)


class RenamesTest(ThreeShardsCase):
    names = (f"key:{number}" for number in itertools.count())

    def key_at(self, node):
        """A new key in the shard of the node."""
        ranges = [(first, last) for first, last, primary, *_ in node.call("CLUSTER", "SLOTS")
                  if primary[2].decode() == node.call("CLUSTER", "MYID").decode()]
        for key in self.names:
            slot = self.client.call("CLUSTER", "KEYSLOT", key)
            if any(first <= slot <= last for first, last in ranges):
                return key

    def test_cross_shard_renames_match_redis(self):
        with servers.redis() as redis:
            peers = self.client, Connection(redis.port)
            self.addCleanup(peers[1].close)
            draw = random.Random(1)
            for _ in range(300):
                source, target = next(self.names), next(self.names)
                writes = [(command, key, *words) for key in (source, target)
                          for command, *words in draw.choice(MAKERS + [[]] * 3 * (key == target))]
                command, *words = draw.choice([
                    ("RENAME",), ("RENAMENX",), ("COPY",), ("COPY", "REPLACE"), ("COPY", "DB", 99),
                    ("SMOVE", "m"), ("SMOVE", 2), ("SMOVE", "absent")])
                ends = []
                for peer in peers:
                    for write in writes:
                        peer.call(*write)
                    ends.append((peer.raw(command, source, target, *words),
                                 describe(peer, source), describe(peer, target)))
                self.assertEqual(*ends, (command, words))

    def test_copy_and_rename_keep_field_expiry_across_databases(self):
        client = self.connect(self.nodes[2])
        source, target = self.key_at(self.nodes[0]), self.key_at(self.nodes[1])
        client.call("HSET", source, "a", 1, "b", 2)
        client.call("HPEXPIREAT", source, 4102444800123, "FIELDS", 1, "a")
        self.assertEqual(client.call("COPY", source, target, "DB", 3), 1)
        self.assertEqual(client.call("EXISTS", target), 0)
        client.call("SELECT", 3)
        self.assertEqual(client.call("RENAME", target, source), b"OK")
        self.assertEqual(client.call("HPEXPIRETIME", source, "FIELDS", 2, "a", "b"),
                         [4102444800123, -1])

    def test_pipelined_renames_keep_their_order(self):
        for node in self.nodes:
            client = self.connect(node)
            for a, b, c in itertools.permutations(map(self.key_at, self.nodes)):
                steps = [(("SADD", a, "m", "n"), 2), (("RENAME", a, b), b"OK"),
                         (("EXPIRE", b, 1000), 1), (("COPY", b, c), 1), (("PERSIST", c), 1),
                         (("SMOVE", c, a, "m"), 1), (("DEL", a), 1), (("RENAMENX", b, a), 1),
                         (("SCARD", a), 2), (("DEL", a, b, c), 2)]
                client.send_bytes(b"".join(encode(command) for command, _ in steps))
                self.assertEqual([(command, client.read()) for command, _ in steps], steps)

    def test_renames_publish_keyspace_events(self):
        source, target = self.key_at(self.nodes[1]), self.key_at(self.nodes[2])
        self.client.call("CONFIG", "SET", "notify-keyspace-events", "KA")
        heard = []
        for node, key in (self.nodes[1], source), (self.nodes[2], target):
            heard.append(self.connect(node))
            heard[-1].call("SUBSCRIBE", f"__keyspace@0__:{key}")
        self.client.call("SADD", source, "m")
        for command in (("SMOVE", source, target, "m"), ("COPY", target, source),
                        ("RENAME", source, target)):
            self.client.call(*command)
        self.assertEqual([heard[0].read()[2] for _ in range(5)],
                         [b"sadd", b"srem", b"del", b"copy_to", b"rename_from"])
        self.assertEqual([heard[1].read()[2] for _ in range(2)], [b"sadd", b"rename_to"])
        self.client.call("CONFIG", "SET", "notify-keyspace-events", "")

    def test_rename_rejects_large_values_transactions_and_scripts(self):
        source = self.key_at(self.nodes[0])
        for node in self.nodes[:2]:
            target = self.key_at(node)
            self.client.call("SET", source, "x" * 2_100_000)
            with self.assertRaisesRegex(ReplyError, "^CROSSSLOT .* 2 MB"):
                self.client.call("RENAME", source, target)
            self.client.call("SET", source, "x" * 2_000_000)
            self.client.call("MULTI")
            self.client.raw("RENAME", source, target)
            self.assertIn(b"CROSSSLOT", self.client.raw("EXEC"))
            self.assertIn(b"CROSSSLOT", self.client.raw(
                "EVAL", "return redis.call('rename', KEYS[1], KEYS[2])", 2, source, target))
            self.assertEqual(self.client.call("RENAME", source, target), b"OK")
            self.assertEqual(self.client.call("STRLEN", target), 2_000_000)
            self.client.call("DEL", target)

    def test_rename_wakes_a_blocked_client(self):
        source, target = self.key_at(self.nodes[0]), self.key_at(self.nodes[1])
        blocked = self.connect(self.nodes[1])
        blocked.send("BLPOP", target, 0)
        wait_for(lambda: self.nodes[1].info("blocked_clients") == "1")
        self.client.call("RPUSH", source, "job")
        self.client.call("RENAME", source, target)
        self.assertEqual(blocked.read()[1], b"job")

    def test_concurrent_smoves_lose_no_member(self):
        sets = [self.key_at(node) for node in self.nodes]
        self.client.call("SADD", sets[0], *range(6))

        def move(seed):
            client, draw = self.connect(self.nodes[seed % 3]), random.Random(seed)
            return sum(client.call("SMOVE", *draw.sample(sets, 2), draw.randrange(6))
                       for _ in range(25))

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertGreater(sum(pool.map(move, range(8))), 0)
        members = [int(each) for key in sets for each in self.client.call("SMEMBERS", key)]
        self.assertEqual(sorted(members), list(range(6)))

    def test_rename_to_a_full_shard_keeps_the_source(self):
        source, target = self.key_at(self.nodes[0]), self.key_at(self.nodes[1])
        self.client.call("SET", source, "x" * 1_900_000)
        self.nodes[0].call("CLUSTER", "SET", "MOVES", "NO")
        self.addCleanup(self.nodes[0].call, "CLUSTER", "SET", "MOVES", "YES")
        # The memory limit reduces the shard's share of the slots until all nodes see it lifted.
        self.addCleanup(wait_for, lambda: all(is_level(node, 3) for node in self.nodes))
        used = int(self.nodes[1].info("used_memory"))
        self.nodes[1].call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", used)
        try:
            with self.assertRaisesRegex(ReplyError, "^OOM"):
                self.client.call("RENAME", source, target)
        finally:
            self.nodes[1].call("CONFIG", "SET", "maxmemory", 0)
        self.assertEqual([self.client.call("DEL", key) for key in (source, target)], [1, 0])

    def begin_rename(self, source, target):
        """Sends a rename to the second node, while the third one, which has the target, stands."""
        self.client.call("SET", source, "cart")
        changes = self.nodes[1].info("rdb_changes_since_last_save")
        self.nodes[2].server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.nodes[2].server.process.send_signal, signal.SIGCONT)
        renamer = self.connect(self.nodes[1])
        renamer.send("RENAME", source, target)
        wait_for(lambda: self.nodes[1].info("rdb_changes_since_last_save") != changes)
        return renamer

    def test_reads_wait_for_a_pending_rename(self):
        source, target = self.key_at(self.nodes[1]), self.key_at(self.nodes[2])
        renamer = self.begin_rename(source, target)
        readers = [self.connect(self.nodes[at]) for at in (0, 1, 1)]
        readers[0].send("GET", source)
        readers[1].send("EVAL", "return redis.call('get', KEYS[1])", 1, source)
        readers[2].call("MULTI")
        readers[2].call("GET", source)
        readers[2].send("EXEC")
        self.assertEqual(self.nodes[1].call("PING"), b"PONG")
        self.nodes[2].server.process.send_signal(signal.SIGCONT)
        self.assertEqual([each.read() for each in (renamer, *readers)], [b"OK", None, None, [None]])

    def test_blmove_waits_for_a_pending_rename(self):
        source, target = self.key_at(self.nodes[1]), self.key_at(self.nodes[2])
        jobs, blocked = f"{{{source}}}:jobs", self.connect(self.nodes[0])
        blocked.send("BLMOVE", jobs, source, "LEFT", "LEFT", 0)
        wait_for(lambda: self.nodes[1].info("blocked_clients") == "1")
        renamer = self.begin_rename(source, target)
        self.client.call("RPUSH", jobs, "job")
        self.nodes[2].server.process.send_signal(signal.SIGCONT)
        self.assertEqual([renamer.read(), blocked.read()], [b"OK", b"job"])

    def test_rename_stays_atomic_if_the_source_crashes(self):
        source, target = self.key_at(self.nodes[1]), self.key_at(self.nodes[2])
        self.begin_rename(source, target)
        self.nodes[1].kill()
        self.nodes[2].server.process.send_signal(signal.SIGCONT)
        deleted = self.nodes[2].insist("DEL", target)
        self.nodes[1].start()
        values = [self.nodes[0].insist("GET", key) for key in (source, target)]
        self.assertIn(values, [[None, None]] if deleted else [[b"cart", None], [None, b"cart"]])

    def test_renames_succeed_during_slot_migration(self):
        """Renames without a pause neither keep slots from moving nor get an error."""
        is_drained = False

        def rename(number):
            client = self.connect(self.nodes[number % 3])
            client.call("SET", f"chain:{number}:0", number)
            for step in itertools.count(1):
                client.call("RENAME", f"chain:{number}:{step - 1}", f"chain:{number}:{step}")
                if is_drained:
                    return client.call("GET", f"chain:{number}:{step}")

        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            chains = [pool.submit(rename, number) for number in range(6)]
            try:
                self.nodes[0].manage("drain", shard_of(self.nodes[2]))
            finally:
                is_drained = True
            self.assertEqual([int(each.result()) for each in chains], list(range(6)))
        self.assertEqual(len(self.client.call("KEYS", "chain:*")), 6)


if __name__ == "__main__":
    unittest.main()
