"""No client makes a server exceed the memory limit of its process."""

import os
import resource
import struct
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

import servers
from clusters import Node, ShardsCase, is_level
from replicas import wait_for
from resp import Connection, ReplyError, encode, send_all
from slow import slow

MB = 1 << 20
LIMIT = 200 * MB
HUGE = 1 << 40
VALUE = os.urandom(MB)
END = b"end of the replies"

# These multiply one value, so no limit is large enough.
REFUSED = (
    ("MGET", *["value"] * 1000),
    ("HMGET", "one", *["f"] * 1000),
    ("HGETEX", "one", "EX", 1, "FIELDS", 1000, *["f"] * 1000),
    ("HRANDFIELD", "one", -1000, "WITHVALUES"),
    ("SRANDMEMBER", "set", -HUGE),
    ("ZRANDMEMBER", "zset", -HUGE),
    ("SORT_RO", "names", "BY", "nosort", "GET", "*"),
    ("SORT", "names", "BY", "nosort", "GET", "*", "STORE", "out"),
    ("SETRANGE", "out", 500 * MB, "x"),
    ("SETBIT", "out", 4000 * MB, 1),
    ("BITFIELD", "out", "SET", "u8", 4000 * MB, 1),
    ("EVAL", "return redis.call('setrange', 'out', 5e8, 'x')", 0),
    ("EVAL", "local t = {} for i = 1, 1e3 do t[i] = redis.call('get', 'value') .. i end", 0),
    ("EVAL", "local s, t = redis.call('get', 'value'), {} for i = 1, 1e3 do t[i] = s end return t",
     0),
)
# These grow with the data. Each may succeed or be refused.
UNBOUNDED = f"""
    GET string; GETRANGE string 0 -1; GETEX string; DUMP string; APPEND string x; COPY string out
    BITOP XOR out string string; LCS a b; KEYS *; SCAN 0 COUNT {HUGE}
    HGETALL hash; HKEYS hash; HVALS hash; HRANDFIELD hash {HUGE} WITHVALUES; DUMP hash
    HSCAN hash 0 COUNT {HUGE}; LRANGE list 0 -1; LPOS list 1 COUNT 0; SORT list; DUMP list
    SORT list BY nosort; SORT names BY * ALPHA LIMIT 0 1; SMEMBERS set; SRANDMEMBER set {HUGE}
    SSCAN set 0 COUNT {HUGE}; SUNION {'set ' * 3000}; SINTER set set; SDIFF set none
    SUNIONSTORE out set; SINTERSTORE out set; SDIFFSTORE out set; ZRANGE zset 0 -1 WITHSCORES
    ZREVRANGE zset 0 -1; ZRANGEBYSCORE zset -inf inf; ZRANGEBYLEX zset - +
    ZRANDMEMBER zset {HUGE}; ZSCAN zset 0 COUNT {HUGE}; ZUNION 3000 {'set ' * 3000}
    ZINTER 2 zset set; ZDIFF 1 zset; ZUNIONSTORE out 1 zset; ZINTERSTORE out 1 zset
    ZDIFFSTORE out 1 zset; ZRANGESTORE out zset 0 -1; SESSION.LIST web ana COUNT 1000
    SESSION.SCAN web COUNT 1000; COMMAND DOCS; CLIENT LIST; SLOWLOG GET -1
    SPOP set {HUGE}; ZPOPMIN zset {HUGE}; ZMPOP 1 zset MAX COUNT {HUGE}; LPOP list {HUGE}
    BLMPOP 0.01 1 list LEFT COUNT {HUGE}; GETDEL string"""


def exchange(client: Connection, *commands: tuple) -> bytearray:
    """The bytes of all replies. Parsing them would take too long."""
    client.send_bytes(b"".join(map(encode, (*commands, ("ECHO", END)))))
    received = bytearray()
    while not received.endswith(END + b"\r\n"):
        if not (piece := client.socket.recv(MB)):
            raise EOFError("the server closed the connection")
        received += piece
    return received


def fill(client: Connection, size: int) -> int:
    """Writes values until one is refused. Returns how many were stored."""
    for first in range(0, HUGE, 100):
        writes = [("SET", f"{size}:{first + i}", VALUE[:size]) for i in range(100)]
        replies = send_all(client, writes)
        if refused := sum(isinstance(reply, ReplyError) for reply in replies):
            break
    return first + 100 - refused


class DataSegment(unittest.TestCase):
    """What depends on the kind of limit. AddressSpace repeats it."""
    option = "--data"

    def setUp(self) -> None:
        self.server = self.enterContext(servers.cloakroom(
            "--save", "", "--appendfsync", "no", "--maxmemory-policy", "allkeys-lru",
            under=("prlimit", f"{self.option}={LIMIT}")))
        self.client = self.connect()
        self.client.call("SET", "value", VALUE)

    def connect(self) -> Connection:
        client: Connection = self.server.connect()
        self.addCleanup(client.close)
        return client

    @slow
    def test_process_memory_limit_rejects_writes_without_evicting_keys(self) -> None:
        for size in (100_000, 3000):  # from malloc, then from the slabs
            self.client.call("FLUSHALL", "SYNC")
            stored = fill(self.client, size)
            self.assertGreater(stored * size, LIMIT / 4)
            self.assertEqual(self.client.call("DBSIZE"), stored)
            self.assertIn(b"-OOM", exchange(self.client, ("MGET", *[f"{size}:0"] * 90_000))[:4])
            self.assertEqual(self.client.call("DEL", f"{size}:0"), 1)
        self.assertIn(b"\nmaxmemory:0\r", self.client.call("INFO", "memory"))

    def test_failed_allocation_is_logged_before_the_server_exits(self) -> None:
        self.client.call("CONFIG", "SET", "maxmemory-clients", 0, "maxmemory", HUGE)
        # The first fails in operator new, the second in malloc.
        words = REFUSED[0] if self.option == "--as" else ("SETRANGE", "out", 500 * MB, "x")
        self.assertRaises((EOFError, OSError), self.client.call, *words)
        self.assertEqual(self.server.process.wait(), 1)
        self.assertIn("Out of memory", self.server.log().splitlines()[-1])


class AddressSpace(DataSegment):
    option = "--as"

    def write_large_keys(self) -> None:
        call = self.client.call
        call("SETRANGE", "string", 15 * MB, "x")
        call("HSET", "one", "f", VALUE)
        call("MSET", "a", VALUE[:11000], "b", VALUE[1:11000])
        call("RPUSH", "names", *["value"] * 1000)
        for _ in range(50):
            members = [os.urandom(2000) for _ in range(100)]
            call("SADD", "set", *members)
            call("ZADD", "zset", *(word for member in members for word in (0, member)))
            call("HSET", "hash", *members)
            call("RPUSH", "list", *[1] * 10000)
            call("SESSION.CREATE", "web", "ana", "FIELDS", 1, "f", VALUE[:30000])

    @slow
    def test_unbounded_replies_stay_within_the_process_memory_limit(self) -> None:
        self.write_large_keys()
        for words in REFUSED:
            with self.subTest(words[:3]):
                self.assertRegex(bytes(exchange(self.client, words)[:200]), b"^-.*(memory|larger)")
        self.assertEqual(self.client.call("EXISTS", "one", "out"), 1)
        for line in UNBOUNDED.strip().replace("\n", ";").split(";"):
            with self.subTest(line[:40]):
                reply = exchange(self.client, tuple(line.split()), ("DEL", "out"))
                self.assertRegex(bytes(reply[:200]), b"^([^-]|-OOM)")

    @slow
    def test_group_with_a_long_name_stays_within_the_process_memory_limit(self) -> None:
        group, ids = "g" * 100_000, [f"{number}-1" for number in range(3000)]
        send_all(self.client, [*(("XADD", "s", each, "f", "v") for each in ids),
                               ("XGROUP", "CREATE", "s", group, 0)])
        read = ("XREADGROUP", "GROUP", group, "ana")
        self.assertRaisesRegex(ReplyError, "^OOM", self.client.call, *read, "STREAMS", "s", ">")
        for _ in range(100):
            self.client.call(*read, "COUNT", 30, "STREAMS", "s", ">")
        for command in (("XACK", "s", group, *ids), ("XCLAIM", "s", group, "bob", 0, *ids),
                        ("XAUTOCLAIM", "s", group, "bob", 0, 0, "COUNT", 3000),
                        (*read, "STREAMS", "s", 0)):
            with self.subTest(command[0]):
                self.assertRaisesRegex(ReplyError, "^OOM", self.client.call, *command)
        self.assertEqual(self.client.call("XACK", "s", group, *ids[:30]), 30)

    def test_restore_rejects_a_decompression_bomb(self) -> None:
        runs = 1_000_000
        lzf = b"\0x" + b"\xe0\xff\0" * runs
        payload = b"\0\xc3" + struct.pack(">BIBI", 128, len(lzf), 128, 1 + 264 * runs) + lzf
        self.assertRaisesRegex(ReplyError, "OOM value", self.client.call, "RESTORE", "out", 0,
                               payload + struct.pack("<HQ", 12, 0))

    @slow
    def test_oversized_requests_and_transactions_fail_with_oom(self) -> None:
        for words in (("SET", "out", bytes(LIMIT)), ("DEL", *[""] * 1_500_000)):
            self.assertRaisesRegex(ReplyError, "OOM", self.client.call, *words)
        writes = [("SET", "out", VALUE)] * 200
        self.assertIn(b"EXECABORT", exchange(self.client, ("MULTI",), *writes, ("EXEC",)))
        reads = [("GET", "value")] * 200
        reply = exchange(self.client, ("MULTI",), *reads, ("INCR", "n"), ("EXEC",))
        self.assertIn(b"memory\r\n:1\r\n", reply[-100:])

    @slow
    def test_stalled_clients_cannot_exhaust_the_process_memory(self) -> None:
        for _ in range(30):
            self.connect().send_bytes(encode(("GET", "value")) * 100)
            self.connect().socket.send(b"*2\r\n$4\r\nECHO\r\n$5000000\r\n" + VALUE * 4)
            self.connect().call("SUBSCRIBE", "news")
            self.connect().call("MONITOR")
        for _ in range(200):
            self.client.call("PUBLISH", "news", b"x" * 50_000)
        self.assertEqual(self.client.call("GET", "value"), VALUE)

    def test_concurrent_incomplete_requests_cannot_exhaust_the_process_memory(self) -> None:
        senders = [self.connect() for _ in range(300)]
        for sender in senders:
            sender.send_bytes(b"*2\r\n$4\r\nECHO\r\n$2000000\r\n")
        for sender in senders:
            sender.socket.send(VALUE)
        self.client.call("SET", "a", "b")
        self.assertEqual(self.client.call("GET", "value"), VALUE)

    @slow
    def test_blocked_clients_are_evicted_before_they_exhaust_the_process_memory(self) -> None:
        request = encode(("BLPOP", *range(5000), 0))
        for waiter in [self.connect() for _ in range(400)]:
            waiter.send_bytes(request)
        wait_for(lambda: b"evicted_clients:0" not in self.client.call("INFO", "stats"))

    @slow
    def test_transaction_frees_overwritten_values_before_it_ends(self) -> None:
        self.client.call("SADD", "set", *(os.urandom(2000) for _ in range(500)))
        for key in ("value", "set"):
            copies = [("COPY", key, "out", "REPLACE")] * 200
            self.assertIn(b":1\r\n" * 200, exchange(self.client, ("MULTI",), *copies, ("EXEC",)))

    def test_script_cache_size_is_bounded(self) -> None:
        loads = [("SCRIPT", "LOAD", f"return {i} --{'x' * 60_000}") for i in range(600)]
        self.assertIn(b"-OOM the script cache", exchange(self.client, *loads))
        self.client.call(*loads[0])
        self.assertEqual(self.client.call("EVAL", "return 1", 0), 1)

    def test_monitor_and_client_list_stay_within_the_process_memory_limit(self) -> None:
        self.connect().call("MONITOR")
        self.assertEqual(self.client.call("EXISTS", bytes(18 * MB)), 0)
        self.client.call("CLIENT", "SETNAME", "x" * MB)
        ids = [self.client.call("CLIENT", "ID")] * 300
        self.assertRaisesRegex(ReplyError, "OOM", self.client.call, "CLIENT", "LIST", "ID", *ids)


class FullReplica(unittest.TestCase):
    def test_replication_and_loading_may_use_more_memory_than_client_writes(self) -> None:
        client = self.enterContext(servers.cloakroom("--save", "")).connect()
        self.addCleanup(client.close)
        send_all(client, [("SETRANGE", i, 500_000, "x") for i in range(70)])
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for options in (("--replicaof", *client.socket.getpeername()), ()):
            with servers.cloakroom(*options, folder=folder,
                                   under=("prlimit", f"--as={125 * MB}")) as server:
                reader = server.connect()
                self.addCleanup(reader.close)
                wait_for(lambda reader=reader: b"keys=70," in reader.call("INFO", "keyspace"))
                wait_for(lambda reader=reader: reader.raw("STRLEN", 69) == b":500001\r\n")


class LateLimit(unittest.TestCase):
    def test_process_memory_limit_set_after_startup_is_detected(self) -> None:
        server = self.enterContext(servers.cloakroom())
        resource.prlimit(server.process.pid, resource.RLIMIT_AS, (LIMIT, LIMIT))
        wait_for(lambda: f"refused above {90 * MB} bytes" in server.log())


@slow
class Forwarding(ShardsCase):
    def test_large_forwarded_replies_exhaust_the_memory_of_no_node(self) -> None:
        nodes = [Node() for _ in range(3)]
        for node in nodes:
            node.under = ("prlimit", f"--as={LIMIT}")
            self.addCleanup(self.end, node)
        self.join(nodes, "--cluster-replicas", "0")
        wait_for(lambda: is_level(nodes[0], 3))
        client = self.connect(nodes[0])
        keys = [f"key{i}" for i in range(30)]
        for key in keys:
            client.call("SET", key, VALUE)
        reads = [("GET", key) for key in keys]
        self.assertRaisesRegex(ReplyError, "OOM", client.call, "MGET", *keys * 8)
        for _ in range(20):
            self.connect(nodes[0]).send_bytes(b"".join(map(encode, reads * 10)))
        self.assertEqual(exchange(client, *reads).count(VALUE), len(keys))
        self.assertEqual([node.call("DBSIZE") for node in nodes], [len(keys)] * 3)

    def test_long_cross_shard_pipeline_completes_if_the_client_reads_only_at_the_end(self) -> None:
        client = self.connect(self.grow(2, 0)[0])
        value = VALUE[:50_000]
        client.call("MSET", "y", value, "b", value)
        for limit in (0, 30 * MB):
            client.call("CONFIG", "SET", "maxmemory", limit)
            swaps = [("GETSET", key, value) for key in "yb" * 400]
            self.assertEqual(exchange(client, *swaps).count(value), len(swaps))

    def test_concurrent_cross_shard_mgets_wait_for_memory_instead_of_failing(self) -> None:
        node = self.grow(2, 0)[0]
        clients = [self.connect(node) for _ in range(10)]  # each waits at most 10 s for its turn
        keys = [f"key{i}" for i in range(8)]
        send_all(clients[0], [("SET", key, VALUE) for key in keys])
        node.call("CONFIG", "SET", "maxmemory", 30 * MB)
        for client in clients:
            client.send_bytes(encode(("MGET", *keys)))
        with ThreadPoolExecutor(len(clients)) as pool:
            counts = [reply.count(VALUE) for reply in pool.map(exchange, clients)]
        self.assertEqual(counts, [len(keys)] * len(clients))

    def test_cross_shard_mget_frees_its_buffers_after_replying(self) -> None:
        node = self.grow(2, 0)[0]
        client = self.connect(node)
        client.call("MSET", "y", VALUE, "b", VALUE)
        before = int(node.info("used_memory"))
        exchange(client, ("MGET", *"yb" * 20))
        self.assertLess(int(node.info("used_memory")), before + 15 * MB)


if __name__ == "__main__":
    unittest.main()
