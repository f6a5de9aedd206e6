"""Neither a script nor a single reply can make the server build more than its limits allow."""

import unittest

import servers
from resp import Connection, ReplyError, encode
from slow import slow

MANY = "local s, t = string.rep('x', 1048576), {} for i = 1, 3000 do t[i] = s end "
TOO_LARGE = (
    "return t",
    "for i = 1, #t do t[i] = {ok = s} end return t",
    "return #cjson.encode(t)",
    "return #cjson.new().new().encode(t)",
    "return #cmsgpack.pack(t)",
    "cjson.encode_max_depth(2000) for i = 1, 1500 do t = {t} end return #cjson.encode(t)",
    "local j = cjson.new() j.encode_sparse_array(false, 0) "
    "for i = 1, #t do t[i] = {[900000] = 1} end return #j.encode(t)",
    "return #cjson.decode('[' .. string.rep('[],', 3000000) .. '1]')",
    "redis.log(3, unpack(t))",
    "return redis.call('mset', unpack(t))",
    "redis.call('set', 'k', s) for i = 1, #t do t[i] = 'k' end redis.call('mget', unpack(t))",
    "for i = 1, #t do redis.call('set', 'k', s) end",
    "for i = 1, #t do redis.call('setrange', i, 1000000, 'x') end",
    "for i = 1, 1e7 do redis.call('setrange', i, 900, 'x') end",
    "for i = 1, 1e7 do redis.call('session.anon', 'n' .. i) end",
    "redis.call('set', 'k', s) for i = 1, #t do redis.call('copy', 'k', i) end",
    "redis.call('hset', 'h', 'a', 1) redis.call('hrandfield', 'h', -50000000)",
)


class Bounds(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(servers.cloakroom(
            "--script-memory-max", "32mb", "--save", "",
            under=("prlimit", "--as=1000000000")))
        self.client = self.connect()

    def connect(self) -> Connection:
        client: Connection = self.server.connect()
        self.addCleanup(client.close)
        return client

    @slow
    def test_script_fails_when_it_exceeds_the_memory_or_reply_limit(self) -> None:
        for script in TOO_LARGE:
            with self.subTest(script):
                with self.assertRaisesRegex(ReplyError, "memory|reply is larger"):
                    self.client.call("EVAL", MANY + script, 0)
                self.client.call("FLUSHALL", "SYNC")
                self.assertEqual(self.client.call("EVAL", MANY + "return #cjson.encode(s)", 0),
                                 2 + (1 << 20))

    @slow
    def test_scripts_in_one_transaction_share_the_memory_limit(self) -> None:
        script = "return redis.call('set', 'k', string.rep('x', 4194304))"
        self.client.call("MULTI")
        for _ in range(20):
            self.client.call("EVAL", script, 0)
        replies = self.client.raw("EXEC").splitlines()[1:]
        self.assertEqual(replies[0], b"+OK")
        self.assertIn(b"script-memory-max", replies[-1])
        self.assertEqual(self.client.raw("EVAL", script, 0), b"+OK\r\n")

    @slow
    def test_cjson_keeps_no_buffers_outside_the_script_memory_limit(self) -> None:
        script = "for i = 1, 6000 do t[i] = cjson.new() t[i].encode(s:sub(1, 100000)) end return 1"
        self.assertEqual(self.client.call("EVAL", MANY + script, 0), 1)

    def test_script_log_messages_escape_control_characters(self) -> None:
        self.client.call("EVAL", "server.log(server.LOG_WARNING, ARGV[1], 7)", 0,
                         "Zoë\n1:M \x1b[2J\0\u2028".encode() + b"\xff")
        self.assertIn(" Zoë\\x0a1:M \\x1b[2J\\x00\\xe2\\x80\\xa8\\xff 7\n", self.server.log())
        self.assertEqual(self.client.call("EVAL", "return server == redis", 0), 1)

    def test_hrandfield_and_srandmember_reject_huge_counts_before_allocating(self) -> None:
        self.client.call("HSET", "h", "a", 1)
        self.client.call("SADD", "s", "a")
        for words in (("HRANDFIELD", "h", -999_999_999), ("SRANDMEMBER", "s", -80_000_000)):
            self.assertRaisesRegex(ReplyError, "reply is larger", self.client.call, *words)
        self.assertLess(self.peak_bytes(), 100 << 20)

    def peak_bytes(self) -> int:
        with open(f"/proc/{self.server.process.pid}/status") as status:
            return 1024 * next(int(line.split()[1]) for line in status if line.startswith("VmHWM"))

    def test_output_buffer_limit_disconnects_a_client_while_its_reply_is_built(self) -> None:
        self.client.call("SET", "k", "x" * (1 << 20))
        for option, value, none in (
                ("client-output-buffer-limit", "normal 4mb 0 0", "normal 0 0 0"),
                ("maxmemory-clients", "4mb", "0")):
            self.client.call("CONFIG", "SET", option, value)
            for commands in ([["MGET", *["k"] * 3000]], [["EVAL", MANY + "return t", 0]],
                             [["MULTI"], *[["GET", "k"]] * 3000, ["INCR", "n"], ["EXEC"]]):
                greedy = self.connect()
                greedy.send_bytes(b"".join(map(encode, commands)))
                with self.assertRaises((EOFError, ConnectionError)):
                    for _ in commands:
                        greedy.read()
            self.client.call("CONFIG", "SET", option, none)
        self.assertEqual(self.client.call("GET", "n"), b"2", "a transaction stays whole")
        stats = self.client.call("INFO", "stats")
        self.assertIn(b"evicted_clients:3\r", stats)
        self.assertIn(b"output_buffer_limit_disconnections:3\r", stats)
        self.assertLess(self.peak_bytes(), 100 << 20)


if __name__ == "__main__":
    unittest.main()
