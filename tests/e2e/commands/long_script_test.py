#!/usr/bin/env python3
"""What a server owes others while a script runs for long, and after it: answers, a way to end it,
one whole record, and no token where people look."""

import select
import signal
import tempfile
import unittest

import servers
from on_disk import info, wait_for
from resp import Connection, ReplyError
from slow import slow

BUSY = b"-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
FOREVER = "while true do end"
HALF = "for i = 1, 100 do redis.call('SET', 'half:' .. i, i) end while true do end"


def wait_until_busy(asks: Connection, runs: Connection) -> None:
    while not asks.raw("PING").startswith(BUSY):
        if select.select([runs.socket], [], [], 0)[0]:
            raise AssertionError(f"never busy, but {runs.read_raw()!r}")


class LongScripts(unittest.TestCase):
    def start(self, *options: object, **more: object) -> servers.Server:
        server = self.enterContext(servers.cloakroom("--busy-reply-threshold", 1, *options, **more))
        client = self.connect(server)
        wait_for(lambda: info(client, "loading") == "0")
        return server

    def connect(self, server: servers.Server) -> Connection:
        client = server.connect()
        self.addCleanup(client.close)
        return client

    def test_script_kill_works_from_a_new_connection_after_the_caller_disconnects(self) -> None:
        server = self.start()
        runs, asks = server.connect(), self.connect(server)
        runs.send("EVAL", FOREVER, 0)
        wait_until_busy(asks, runs)
        runs.close()
        comes = self.connect(server)
        self.assertEqual(comes.raw("GET", "a")[:len(BUSY)], BUSY)
        for words in (("MULTI",), ("DISCARD",), ("WATCH", "a"), ("UNWATCH",), ("RESET",)):
            self.assertEqual(comes.raw(*words)[:1], b"+", words)
        self.assertEqual(comes.call("SCRIPT", "KILL"), b"OK")
        while comes.raw("PING") != b"+PONG\r\n":
            pass
        while b"cmd=eval" in comes.call("CLIENT", "LIST"):
            pass

    def test_commands_pipelined_after_a_killed_script_are_answered_in_order(self) -> None:
        server = self.start()
        runs, asks = self.connect(server), self.connect(server)
        runs.send("EVAL", FOREVER, 0)
        for i in range(50):
            runs.send("ECHO", i)
        wait_until_busy(asks, runs)
        asks.call("SCRIPT", "KILL")
        self.assertTrue(runs.read_raw().startswith(b"-ERR Script killed by user"))
        self.assertEqual([runs.read() for _ in range(50)], [b"%d" % i for i in range(50)])

    def test_script_kill_interrupts_pattern_matching_and_slow_string_functions(self) -> None:
        server = self.start()
        runs, asks = self.connect(server), self.connect(server)
        slow_calls = ("s:find(p)", "s:match(p)", "s:gmatch(p)()", "s:gsub(p, '')",
                      "pcall(string.find, s, p)", "s:rep(1e5):upper()")
        for call in slow_calls:
            runs.send("EVAL", "local s, p = ('a'):rep(99), ('.-'):rep(30) .. 'b' "
                      f"while true do {call} end", 0)
            wait_until_busy(asks, runs)
            self.assertEqual(asks.call("SCRIPT", "KILL"), b"OK")
            self.assertIn(b"killed", runs.read_raw(), call)

    def test_script_kill_lets_the_rest_of_the_transaction_run(self) -> None:
        server = self.start()
        runs, asks = self.connect(server), self.connect(server)
        for words in (("MULTI",), ("SET", "a", 1), ("EVAL", FOREVER, 0), ("SET", "b", 2)):
            runs.call(*words)
        runs.send("EXEC")
        wait_until_busy(asks, runs)
        self.assertEqual(asks.call("SCRIPT", "KILL"), b"OK")
        reply = runs.read_raw()
        self.assertTrue(reply.startswith(b"*3\r\n+OK\r\n-ERR Script killed by user"), reply)
        self.assertEqual(asks.call("MGET", "a", "b"), [b"1", b"2"])

    def test_shutdown_nosave_drops_the_changes_of_a_running_script(self) -> None:
        folder = tempfile.mkdtemp(prefix="cloakroom-test-")
        server = self.start(folder=folder)
        runs, asks = self.connect(server), self.connect(server)
        runs.call("SET", "before", 1)
        runs.send("EVAL", HALF, 0)
        wait_until_busy(asks, runs)
        for words in (("SCRIPT", "KILL"), ("SHUTDOWN",), ("SHUTDOWN", "SAVE")):
            self.assertRaises(ReplyError, asks.call, *words)
        asks.send("SHUTDOWN", "NOSAVE")
        self.assertEqual(server.process.wait(30), 0, server.log())
        again = self.start(folder=folder)
        self.assertEqual(self.connect(again).call("KEYS", "*"), [b"before"])

    @slow
    def test_sigterm_waits_for_a_running_script_to_finish(self) -> None:
        folder = tempfile.mkdtemp(prefix="cloakroom-test-")
        server = self.start(folder=folder)
        runs, asks = self.connect(server), self.connect(server)
        runs.send("EVAL", "redis.call('SET', 'a', 1) local t = redis.call('TIME')[1] + 2 repeat "
                  "until tonumber(redis.call('TIME')[1]) >= t "
                  "and redis.call('INFO', 'errorstats'):find('UNKILLABLE') "
                  "return redis.call('SET', 'b', 2)", 0)
        wait_until_busy(asks, runs)
        server.process.send_signal(signal.SIGTERM)
        self.assertRegex(asks.raw("SCRIPT", "KILL"), b"^-UNKILLABLE")  # lets the script end
        self.assertEqual(runs.read(), b"OK")
        self.assertEqual(server.process.wait(30), 0, server.log())
        again = self.start(folder=folder)
        self.assertEqual(self.connect(again).call("MGET", "a", "b"), [b"1", b"2"])

    def test_script_writes_are_replicated_atomically(self) -> None:
        primary = self.start()
        replica = self.start("--replicaof", f"127.0.0.1 {primary.port}")
        writes, reads = self.connect(primary), self.connect(replica)
        while b"master_link_status:up" not in reads.call("INFO", "replication"):
            pass
        sha = writes.call("SCRIPT", "LOAD", "for i = 1, 50 do redis.call('INCR', 'n' .. i) end")
        for _ in range(200):
            writes.send("EVALSHA", sha, 0)
        counts: set[bytes] = set()
        while counts != {b"200"}:
            counts = set(reads.call("MGET", *(f"n{i}" for i in range(1, 51))))
            self.assertEqual(len(counts), 1)
        for _ in range(200):
            writes.read()
        self.assertEqual(reads.raw("EVAL", "return redis.call('SET', 'a', 1)", 0)[:9], b"-READONLY")
        self.assertEqual(reads.call("EVAL_RO", "return redis.call('GET', 'n1')", 0), b"200")


class Settings(unittest.TestCase):
    def setUp(self) -> None:
        self.client = self.enterContext(servers.cloakroom()).connect()
        self.addCleanup(self.client.close)

    def test_script_memory_limit_can_be_changed_at_runtime(self) -> None:
        take = ("EVAL", "return #string.rep('x', 2e7)", 0)
        self.assertEqual(self.client.call(*take), 20_000_000)
        self.client.call("CONFIG", "SET", "script-memory-max", "1mb")
        self.assertRaisesRegex(ReplyError, "not enough memory", self.client.call, *take)
        self.assertEqual(self.client.call("EVAL", "return 1", 0), 1)

    def test_errorstats_counts_a_command_error_in_a_script_once(self) -> None:
        self.client.call("SET", "text", "x")
        self.client.call("CONFIG", "RESETSTAT")
        self.client.raw("EVAL", "return redis.call('INCR', 'text')", 0)
        self.assertIn(b"errorstat_ERR:count=1\r", self.client.call("INFO", "errorstats"))

    def test_read_only_script_runs_while_writes_are_paused(self) -> None:
        self.client.call("CLIENT", "PAUSE", 100_000_000, "WRITE")
        self.assertEqual(self.client.call("EVAL", "#!lua flags=no-writes\nreturn 1", 0), 1)
        self.client.call("CLIENT", "UNPAUSE")


class Secrets(unittest.TestCase):
    def test_tokens_in_scripts_are_hidden_from_monitor_slowlog_and_the_log(self) -> None:
        with servers.cloakroom("--slowlog-log-slower-than", 0) as server:
            client, watcher = server.connect(), server.connect()
            watcher.call("MONITOR")
            token = client.call("EVAL", "return redis.call('SESSION.CREATE', 'web', 'ana')[2]", 0)
            get = "return redis.call('SESSION.GET', {})"
            sha = client.call("SCRIPT", "LOAD", get.format("KEYS[1]"))
            for words in (("EVALSHA", sha, 1, token), ("EVAL", get.format("ARGV[1]"), 0, token),
                          ("EVAL", get.format(f"'{token.decode()}'"), 0),
                          ("EVAL", "return redis.call(ARGV[1], ARGV[2])", 0, "SESSION.GTE", token),
                          ("EVAL", "return", 1, token, "SESSION.GET", token),
                          ("EVAL", "if redis.call('EXISTS', 'x') == 0 then return 1 end return "
                           "redis.call('SESSION.GET', ARGV[1])", 0, token),
                          ("EVAL", "redis.call('SESSION.GET', ARGV[1]) return redis.call('SET', "
                           "'last', ARGV[1])", 0, token),
                          ("MULTI",), ("EVAL", "return redis.call('EXISTS', 'x')", 0),
                          ("EVALSHA", "f" * 40, 0, token), ("EXEC",),
                          ("EVAL", "x", "many", token), ("EVAL", "this is no Lua", 0, token)):
                client.raw(*words)
            client.call("EVAL", "return redis.call('GET', KEYS[1])", 1, "shown")
            client.call("ECHO", "the end")
            seen = b""
            while b"the end" not in seen:
                seen += watcher.read_raw()
            for trace in (seen, client.raw("SLOWLOG", "GET", -1), server.log().encode()):
                self.assertNotIn(token, trace)
            self.assertIn(b"shown", seen)
            self.assertLess(seen.index(b"return redis.call('GET'"), seen.index(b'lua] "GET"'))


if __name__ == "__main__":
    unittest.main()
