#!/usr/bin/env python3
"""Memory limits: refusals, policies and options beside redis-server; and that they hold."""

import random
import resource
import time
import unittest

import servers
from on_disk import wait_for
from resp import ReplyError, encode, send_all
from slow import slow

MIB = 1 << 20
FEW_SECONDS = 20
POLICIES = ["noeviction", "allkeys-lru", "volatile-lru", "volatile-ttl", "allkeys-random",
            "volatile-random", "allkeys-lfu", "volatile-lfu"]


def words(line):
    return line.split()


class BesideRedis(unittest.TestCase):
    """What does not depend on how many bytes a key takes must be the same to the byte."""

    @classmethod
    def setUpClass(cls):
        servers.need_model()
        cls.servers = [servers.cloakroom(), servers.redis()]

    @classmethod
    def tearDownClass(cls):
        for server in cls.servers:
            server.stop()

    def setUp(self):
        self.clients = [server.connect() for server in self.servers]
        for client in self.clients:
            for option, value in [("maxmemory", "0"), ("maxmemory-policy", "noeviction"),
                                  ("maxmemory-clients", "0"), ("lfu-decay-time", "1"),
                                  ("maxmemory-samples", "5")]:
                client.call("CONFIG", "SET", option, value)
            client.call("FLUSHALL")

    def tearDown(self):
        for client in self.clients:
            client.close()

    def both_idle(self, key, began):
        """Compares the idle times of a key set after `began`. Each may be a second too high."""
        replies = [client.raw("OBJECT", "IDLETIME", key) for client in self.clients]
        possible = [b":%d\r\n" % idle for idle in range(int(time.monotonic() - began) + 2)]
        ours, theirs = (b":0\r\n" if reply in possible else reply for reply in replies)
        self.assertEqual(ours, theirs, key)

    def both(self, *command):
        ours, theirs = (client.raw(*command) for client in self.clients)
        self.assertEqual(ours, theirs, command)
        return ours

    def test_options(self):
        for option in ["maxmemory", "maxmemory-clients", "maxmemory-samples",
                       "maxmemory-eviction-tenacity", "lfu-log-factor", "lfu-decay-time"]:
            for value in ["0", "1", "64", "100", "101", "-1", "100mb", "1gb", "2k", "abc", "5%",
                          "0%", "100%", "101%", "%", "1.5", "9223372036854775807"]:
                self.both("CONFIG", "SET", option, value)
                self.both("CONFIG", "GET", option)
        for policy in POLICIES:
            self.both("CONFIG", "SET", "maxmemory-policy", policy.upper())
            self.both("CONFIG", "GET", "maxmemory-policy")

    def test_flags(self):
        """Every command that both know is refused, or not, alike."""
        ours, theirs = ({info[0]: info for info in client.call("COMMAND", "INFO", *self.names())
                         if info} for client in self.clients)
        self.assertGreater(len(ours), 80)
        for name, info in ours.items():
            if name in theirs:
                self.assertEqual(b"denyoom" in info[2], b"denyoom" in theirs[name][2], name)

    def names(self):
        return [name for name in self.clients[0].call("COMMAND", "LIST")
                if not name.startswith(b"session.")]

    def test_over_the_limit(self):
        for line in ["SET s 1", "HSET h f 1", "SADD set a b", "SET n 5 EX 1000", "RPUSH l 1 2 3 4",
                     "ZADD z 1 a 2 b 3 c"]:
            self.both(*words(line))
        self.both("CONFIG", "SET", "maxmemory", "1")
        for line in ["SET s 2", "SET s", "SET s 1 NX XX", "GET s", "APPEND s x", "SETRANGE s 0 x",
                     "INCR n", "DECR n", "INCRBYFLOAT n 1", "GETSET s 1", "GETDEL none", "GETEX s",
                     "MSET a 1", "MSETNX a 1", "SETNX s 1", "SETEX s 5 x", "PSETEX s 5 x",
                     "HSET h f 2", "HSETNX h f 2", "HINCRBY h f 1", "HINCRBYFLOAT h f 1",
                     "HMSET h f 2", "HDEL h none", "HGET h f", "SADD set a", "SREM set none",
                     "SMOVE set other a", "SPOP none", "SINTERSTORE d set set",
                     "SUNIONSTORE d set set", "SDIFFSTORE d set set", "SMEMBERS none",
                     "COPY s t", "RENAME none t", "RENAMENX none t", "MOVE s 1", "EXPIRE s 1000",
                     "PERSIST s", "DEL none", "UNLINK none", "TOUCH s", "EXISTS s", "TYPE s",
                     "HSET s f v", "SADD s x", "INCR h", "SELECT 0", "PING", "DBSIZE",
                     "LPUSH l 1", "LSET l 0 1", "LMOVE l l LEFT LEFT", "LPOP l", "BLPOP l 0",
                     "LTRIM l 1 1", "SORT l", "SORT_RO l", "ZADD z 1 a", "ZUNION 1 z",
                     "ZRANGESTORE d z 0 1", "ZREM z a", "BZPOPMIN z 0", "CONFIG GET maxmemory"]:
            self.both(*words(line))
        self.both("FLUSHALL")
        self.both("SET", "s", "1")

    def test_transactions(self):
        def limit(value):
            for client in [server.connect() for server in self.servers]:
                client.call("CONFIG", "SET", "maxmemory", value)
                client.close()
        self.both("SET", "s", "1")
        self.both("MULTI")
        self.both("SET", "s", "2")
        self.both("GET", "s")
        limit(1)
        self.both("EXEC")
        self.both("GET", "s")
        self.both("MULTI")
        self.both("SET", "s", "3")
        self.both("EXEC")
        for last in ["DISCARD", "EXEC", "RESET"]:
            self.both("MULTI")
            self.both(last)
        limit(0)
        self.both("MULTI")
        self.both("GET", "s")
        limit(1)
        self.both("EXEC")
        limit(0)
        self.both("INFO", "nonsense")

    def test_clocks(self):
        began = time.monotonic()
        self.both("CONFIG", "SET", "lfu-decay-time", "0")  # or counters fall at each full minute
        self.both("SET", "s", "1")
        self.both_idle("s", began)
        for policy in POLICIES:
            self.both("CONFIG", "SET", "maxmemory-policy", policy)
            key = "new-" + policy
            self.both("SET", key, "text")  # small integers are shared there, and never used
            self.both("OBJECT", "FREQ", key)
            self.both_idle(key, began)
            for what in ["FREQ", "IDLETIME"]:
                self.both("OBJECT", what, "none")
            self.both("GET", key)
            self.both("OBJECT", "FREQ", key)

    def test_error_counts(self):
        self.both("CONFIG", "RESETSTAT")
        self.both("CONFIG", "SET", "maxmemory", "1")
        self.both("SET", "a", "1")
        for client in self.clients:
            self.assertIn(b"errorstat_OOM:count=1", client.call("INFO", "errorstats"))
            self.assertIn(b"cmdstat_set:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1",
                          client.call("INFO", "commandstats"))


class Limits(unittest.TestCase):
    """What a limit promises, with real bytes."""

    def setUp(self):
        # To the byte, so without what waits for the disk, which no limit counts.
        self.server = servers.cloakroom("--appendonly", "no", "--save", "")
        self.client = self.server.connect(timeout=FEW_SECONDS)

    def tearDown(self):
        self.client.close()
        self.assertIsNone(self.server.process.poll(), self.server.log())
        self.server.stop()

    def figures(self, *names):
        """Figures of INFO, all of one moment."""
        lines = self.client.call("INFO", "everything").decode().splitlines()
        values = dict(line.split(":", 1) for line in lines if ":" in line)
        return [int(values[name]) for name in names]

    def info(self, name):
        return self.figures(name)[0]

    def resident_bytes(self):
        with open(f"/proc/{self.server.process.pid}/statm") as file:
            return int(file.read().split()[1]) * resource.getpagesize()

    def fill(self, keys, size, prefix="key", more=()):
        """Sets keys by pipeline; returns how many were refused."""
        refused = 0
        for first in range(0, keys, 500):
            batch = range(first, min(keys, first + 500))
            self.client.send_bytes(b"".join(encode(["SET", f"{prefix}{i}", "v" * size, *more])
                                            for i in batch))
            for _ in batch:
                reply = self.client.read_raw()
                self.assertIn(reply[:4], [b"+OK\r", b"-OOM"])
                refused += reply[:4] == b"-OOM"
        return refused

    @slow
    def test_used_memory_stays_within_the_limit(self):
        limit = 32 * MIB
        self.client.call("CONFIG", "SET", "maxmemory", limit)
        refused = self.fill(200_000, 150)
        self.assertGreater(refused, 10_000)
        # Buffers are measured ten times a second, and what they take cannot be refused.
        self.assertLessEqual(self.info("used_memory"), limit + MIB)
        self.assertGreater(self.info("used_memory"), limit * 0.95)
        self.assertLess(self.resident_bytes(), limit * 1.3 + 8 * MIB)
        self.client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        self.assertEqual(self.fill(200_000, 150, prefix="other"), 0)
        self.assertLessEqual(self.info("used_memory"), limit + MIB)
        self.assertLess(self.resident_bytes(), limit * 1.3 + 8 * MIB)
        self.assertGreater(self.info("evicted_keys"), 100_000)

    @slow
    def test_no_more_goes_than_must(self):
        """Entries of many sizes leave holes, whose memory has gone back: they count no more."""
        sizes = random.Random(1)
        self.client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-random")
        for first in range(0, 60_000, 500):
            self.client.send_bytes(b"".join(
                encode(["SET", f"key{i}", "v" * sizes.randrange(300)])
                for i in range(first, first + 500)))
            for _ in range(500):
                self.assertEqual(self.client.read_raw(), b"+OK\r\n")
        self.client.call("CONFIG", "SET", "maxmemory", self.info("used_memory") * 2 // 3)
        deadline = time.monotonic() + FEW_SECONDS
        while self.info("used_memory") > int(self.client.call("CONFIG", "GET", "maxmemory")[1]):
            self.assertLess(time.monotonic(), deadline)
        for at in range(5_000):  # what a limit counts is measured ten times a second
            self.client.call("SET", "key", "v" * (at % 300))
        self.assertGreater(self.client.call("DBSIZE"), 60_000 * 0.5)

    @slow
    def test_large_values_within_the_limit(self):
        self.client.call("CONFIG", "SET", "maxmemory", 64 * MIB)
        self.client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        self.fill(100_000, 150)
        for at in range(20):
            self.client.call("SET", f"large{at}", "x" * (4 * MIB))
            # What was evicted is freed in slices, and buffers cannot be refused.
            used, going = self.figures("used_memory", "mem_not_counted_for_evict")
            self.assertLessEqual(used - going, 65 * MIB)
        self.assertEqual(self.client.raw("SET", "huge", "x" * (80 * MIB))[:4], b"-OOM")
        self.assertEqual(self.client.raw("SETRANGE", "huge", 500_000_000, "x")[:4], b"-OOM")
        self.assertEqual(self.client.call("EXISTS", "huge"), 0)
        self.assertLess(self.resident_bytes(), 200 * MIB)

    def test_lists_and_sorted_sets_count_and_give_their_memory_back(self):
        empty = self.info("used_memory")
        self.client.call("CONFIG", "SET", "maxmemory", empty + 8 * MIB)
        for verb, score, shrink in (("RPUSH", (), ("LTRIM", "k", 0, 9)),
                                    ("ZADD", (1,), ("ZREMRANGEBYRANK", "k", 10, -1))):
            with self.assertRaisesRegex(ReplyError, "^OOM"):
                for first in range(0, 100_000, 500):
                    self.client.call(verb, "k", *(word for i in range(first, first + 500)
                                                  for word in (*score, b"%0200d" % i)))
            self.assertLessEqual(self.info("used_memory"), empty + 9 * MIB)
            self.assertAlmostEqual(self.client.call("MEMORY", "USAGE", "k"), 8 * MIB, delta=2 * MIB)
            self.client.call(*shrink)
            wait_for(lambda: self.info("used_memory") < empty + 2 * MIB)
            self.client.call("DEL", "k")

    def test_transactions_are_whole(self):
        """What EXEC needs is evicted before, over several turns; then nothing in it is refused."""
        self.client.call("CONFIG", "SET", "maxmemory", 20 * MIB)
        self.client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        self.fill(30_000, 700)
        for at in range(8):
            self.fill(300, 700, prefix=f"more{at}:")
            for command in [("MULTI",), ("SET", "marker", at),
                            ("HSET", f"hash{at}", "f", "x" * 3_000_000)]:
                self.client.call(*command)
            self.assertEqual(self.client.raw("EXEC"), b"*2\r\n+OK\r\n:1\r\n", at)

    @slow
    def test_transactions_do_not_multiply_what_they_make(self):
        self.fill(1000, 150)
        self.client.call("CONFIG", "SET", "maxmemory", self.info("used_memory") + 8 * MIB)
        members = [f"member{i}" for i in range(20_000)]
        for first, copy in [(("SET", "a", "x" * MIB), ("COPY", "a", "copy{}")),
                            (("SADD", "a", *members), ("SUNIONSTORE", "copy{}", "a")),
                            (("SADD", "a", *members), ("ZUNIONSTORE", "copy{}", "1", "a"))]:
            for names, answer in [(range(20), b"-EXECABORT"), ([0] * 20, b"*21\r\n")]:
                self.client.call("MULTI")
                self.client.call(*first)
                for name in names:
                    self.client.call(*(word.format(name) for word in copy))
                self.assertTrue(self.client.raw("EXEC").startswith(answer), (copy, answer))
                self.assertEqual(self.client.call("DEL", "a", "copy0"), 2 * (names == [0] * 20))

    def test_lru_keeps_the_hot_half(self):
        self.client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        keys = 20_000
        self.fill(keys, 200)
        hot = [f"key{i}" for i in range(keys // 2)]
        while self.client.call("OBJECT", "IDLETIME", f"key{keys - 1}") < 2:  # it counts seconds
            pass
        for key in range(0, len(hot), 500):
            self.client.call("TOUCH", *hot[key:key + 500])
        used = self.info("used_memory")
        self.client.call("CONFIG", "SET", "maxmemory", used - keys * 200 * 45 // 100)
        deadline = time.monotonic() + FEW_SECONDS
        while self.info("used_memory") > int(self.client.call("CONFIG", "GET", "maxmemory")[1]):
            self.assertLess(time.monotonic(), deadline)
        kept = sum(self.client.call("EXISTS", *hot[at:at + 500]) for at in range(0, len(hot), 500))
        self.assertGreater(kept, len(hot) * 0.9)
        self.assertLess(self.client.call("DBSIZE"), keys * 0.7)

    @slow
    def test_volatile_policies_end_in_refusal(self):
        # Buffers come and go by some hundred kilobytes: what is evicted must be far more.
        self.fill(20_000, 200)
        lasting = self.info("used_memory")
        self.fill(40_000, 200, prefix="volatile", more=("EX", "1000"))
        for policy in ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"]:
            self.client.call("CONFIG", "SET", "maxmemory", self.info("used_memory") - 500_000)
            self.client.call("CONFIG", "SET", "maxmemory-policy", policy)
            self.client.call("SET", "key1", "v")
        self.client.call("CONFIG", "SET", "maxmemory", lasting - 3_000_000)
        deadline = time.monotonic() + FEW_SECONDS
        while self.client.raw("SET", "key1", "v")[:4] != b"-OOM":  # it is reached in slices
            self.assertLess(time.monotonic(), deadline)
        self.assertEqual(self.client.call("DBSIZE"), 20_000)

    def test_sessions_anonymous_first(self):
        self.client.call("CONFIG", "SET", "maxmemory-policy", "sessions-anonymous-first")
        self.client.call("SET", "key", "stays")
        users = [self.client.call("SESSION.CREATE", "web", f"user{i}")[1] for i in range(500)]
        for _ in range(4_000):
            self.client.call("SESSION.ANON", "web", "FIELDS", "1", "f", "x" * 200)
        self.client.call("CONFIG", "SET", "maxmemory", self.info("used_memory") + 10_000)
        for i in range(500, 1_000):
            users.append(self.client.call("SESSION.CREATE", "web", f"user{i}")[1])
        for token in random.Random(1).sample(users, 200):
            self.assertIsNotNone(self.client.call("SESSION.GET", token))
        stats = self.client.call("SESSION.STATS", "web")
        stats = dict(zip(stats[::2], stats[1::2]))
        self.assertGreater(stats[b"evicted"], 100)
        self.assertEqual(stats[b"live"] - stats[b"anonymous"], 1_000)
        with self.assertRaises(ReplyError) as refused:
            for i in range(100_000):
                self.client.call("SESSION.CREATE", "web", f"more{i}", "FIELDS", "1", "f", "x" * 500)
        self.assertTrue(str(refused.exception).startswith("OOM "))
        self.assertEqual(self.client.call("GET", "key"), b"stays")
        for token in users:
            self.assertIsNotNone(self.client.call("SESSION.GET", token))

    @slow
    def test_lowering_the_limit_stops_nobody(self):
        self.client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        self.fill(200_000, 150)
        *replies, left = send_all(self.client, [("CONFIG", "SET", "maxmemory", 8 * MIB),
                                                ("SET", "new", "v"), ("DBSIZE",)])
        self.assertEqual(replies, [b"OK", b"OK"])
        self.assertGreater(left, 150_000, "the commands waited for the eviction")
        wait_for(lambda: self.client.call("SET", "new", "v")
                 and self.info("used_memory") <= 8 * MIB)
        self.assertLess(self.client.call("DBSIZE"), 50_000)
        self.assertGreater(self.info("total_eviction_exceeded_time"), 0)

    @slow
    def test_a_request_of_many_words_leaves_nothing_behind(self):
        self.client.call("CONFIG", "SET", "maxmemory", 40 * MIB)
        self.client.call("SET", "a", 1)
        self.assertEqual(self.client.call("EXISTS", *["a"] * 2_000_000), 2_000_000)
        deadline = time.monotonic() + FEW_SECONDS
        while self.info("used_memory") > 8 * MIB:
            self.assertLess(time.monotonic(), deadline)

    def test_a_longer_name_must_fit_too(self):
        self.fill(1000, 150)
        self.client.call("CONFIG", "SET", "maxmemory", self.info("used_memory"))
        self.assertEqual(self.client.call("RENAME", "key1", "KEY1"), b"OK")
        with self.assertRaisesRegex(ReplyError, "^OOM"):
            self.client.call("RENAME", "KEY1", "k" * MIB)
        self.assertEqual(self.client.call("EXISTS", "KEY1"), 1)

    def test_a_copy_does_not_push_out_its_source(self):
        self.client.call("CONFIG", "SET", "maxmemory", 20 * MIB)
        self.client.call("CONFIG", "SET", "maxmemory-policy", "volatile-ttl")
        self.client.call("SET", "source", "x" * 6 * MIB, "EX", 1000)
        self.fill(5000, 2000, more=("EX", 2000))
        self.assertEqual(self.client.call("COPY", "source", "copy"), 1)
        self.assertEqual(self.client.call("EXISTS", "source", "copy"), 2)

    @slow
    def test_resident_memory_follows_values_of_other_sizes(self):
        limit = 48 * MIB
        self.client.call("CONFIG", "SET", "maxmemory", limit)
        self.client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        for size, keys in (700, 100_000), (2500, 30_000), (5000, 15_000), (150, 400_000):
            self.fill(keys, size, prefix=f"{size}:")
            self.assertLess(self.resident_bytes(), limit * 1.3 + 8 * MIB, size)

    def test_clients_that_hold_too_much_are_closed(self):
        self.client.call("CONFIG", "SET", "maxmemory-clients", "4mb")
        self.client.call("SET", "large", "x" * MIB)
        lazy = [self.server.connect() for _ in range(3)]
        for client in lazy:
            client.send_bytes(encode(["GET", "large"]) * 30)
        deadline = time.monotonic() + FEW_SECONDS
        while self.info("evicted_clients") < 2:
            self.assertLess(time.monotonic(), deadline)
        self.assertLess(self.info("mem_clients_normal"), 5 * MIB)
        for client in lazy:
            client.close()

    def test_a_long_string_counts_once_towards_maxmemory_however_many_clients_read_it(self):
        self.client.call("CONFIG", "SET", "maxmemory", "100mb", "maxmemory-clients", "1gb")
        self.client.call("SET", "large", random.Random(1).randbytes(16 * MIB))
        for _ in range(10):
            reader = self.server.connect()
            self.addCleanup(reader.close)
            reader.send("GET", "large")
            self.assertEqual(reader.socket.recv(1), b"$")
        self.assertEqual(self.client.call("SET", "small", "x"), b"OK")
        self.assertLess(self.info("used_memory"), 50 * MIB)

    def test_purge_gives_memory_back(self):
        self.fill(200_000, 200)
        full = self.resident_bytes()
        self.client.call("FLUSHALL")
        deadline = time.monotonic() + FEW_SECONDS
        while self.info("lazyfree_pending_objects") > 0:
            self.assertLess(time.monotonic(), deadline)
        self.assertEqual(self.client.call("MEMORY", "PURGE"), b"OK")
        self.assertLess(self.resident_bytes(), full / 3)
        self.assertIn(b"jemalloc", self.client.call("MEMORY", "MALLOC-STATS"))
        self.assertIn(b"memory", self.client.call("MEMORY", "DOCTOR"))


if __name__ == "__main__":
    unittest.main()
