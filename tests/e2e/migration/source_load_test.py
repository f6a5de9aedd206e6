"""`copy-in` does not make the source evict keys, and stops if the source starts to."""

import contextlib
import os
import threading
import typing
import unittest

import peers
import servers
from migration.altered_source import AlteredSource
from migration.copy_in_test import Copy, url_of
from redis_cluster import call, field
from resp import send_all
from slow import slow


class SourceLoadTest(unittest.TestCase):
    def setUp(self) -> None:
        self.redis = self.enterContext(servers.redis(
            "--repl-diskless-sync-delay", 0, "--maxmemory-policy", "volatile-lru"))
        self.target = self.enterContext(servers.cloakroom())
        self.old = self.enterContext(contextlib.closing(self.redis.connect()))
        send_all(self.old, [("SET", f"sess:{n}", "ana", "EX", 3600) for n in range(100)])

    def copy(self, *options: object) -> Copy:
        return Copy(self, self.target.port, url_of(self.redis), *options)

    def add_pages(self) -> None:
        """Adds 12 MB of random strings and hashes, in a database of their own."""
        self.old.call("SELECT", 1)
        for number in range(30):
            self.old.call("SET", f"page:{number}", os.urandom(200_000))
            self.old.call("HSET", f"parts:{number}", "body", os.urandom(200_000))

    def leave_free(self, free_bytes: int) -> None:
        self.old.call("CONFIG", "SET", "maxmemory",
                      int(field(self.redis, "used_memory")) + free_bytes)

    def assert_unharmed(self, copy: Copy, keys: int) -> None:
        copy.ends(0, f"Verified.*\nFinished: all {keys} keys")
        self.assertEqual(field(self.redis, "evicted_keys"), "0")

    def test_scan_of_large_values_after_small_ones_evicts_nothing(self) -> None:
        self.add_pages()
        self.leave_free(2_000_000)
        self.assert_unharmed(self.copy("--scan"), 160)

    @slow
    def test_values_that_are_much_smaller_in_memory_evict_nothing(self) -> None:
        self.old.call("CONFIG", "SET", "list-compress-depth", 1)
        self.old.call("EVAL", """
            local numbers, text = {}, string.rep('x', 200)
            for i = 1, 500 do numbers[i] = 10000 + i end
            for i = 1, 300 do redis.call('SADD', 'set:' .. i, unpack(numbers)) end
            redis.call('SELECT', 1)
            for i = 1, 20000 do redis.call('RPUSH', 'list:' .. i % 10, text) end
            redis.call('SELECT', 2)
            for i = 1, 10000 do redis.call('XADD', 'stream:' .. i % 50, '*', text, 1) end""", 0)
        self.leave_free(1_000_000)
        self.assert_unharmed(self.copy("--scan"), 460)

    @slow
    def test_values_of_unknown_size_evict_nothing(self) -> None:
        self.old.call("ACL", "SETUSER", "default", "-memory")
        self.add_pages()
        self.leave_free(2_000_000)
        copy = self.copy("--scan")
        self.assert_unharmed(copy, 160)
        self.assertIn("one at a time", copy.text())

    @slow
    def test_live_copy_of_many_changed_large_values_evicts_nothing(self) -> None:
        self.add_pages()
        self.leave_free(3_000_000)
        copy = self.copy().says("In step")
        send_all(self.old, [("MULTI",), *(("EXPIRE", key, 3600)
                                          for key in self.old.call("KEYS", "*")), ("EXEC",)])
        copy.finish()
        self.assert_unharmed(copy, 160)

    @slow
    def test_value_above_the_free_memory_is_read_only_from_an_idle_source(self) -> None:
        call(self.redis, "SET", "large", os.urandom(6_000_000))
        self.old.call("CLIENT", "KILL", "SKIPME", "yes")  # frees that connection's large buffer
        self.leave_free(2_000_000)

        def with_another_client(words: list[bytes], reply: typing.Any) -> typing.Any:
            if words[0] == b"INFO":
                self.old.call("PING")
            return reply
        busy = self.enterContext(AlteredSource(self.redis.port, with_another_client))
        Copy(self, self.target.port, url_of(busy), "--scan").ends(1, "would make it evict")
        self.assert_unharmed(self.copy("--scan", "--replace"), 101)

    @slow
    def test_full_source_is_not_read(self) -> None:
        self.leave_free(250_000)
        self.copy("--scan").ends(1, "so full.*--allow-evictions")
        self.old.call("CONFIG", "SET", "maxmemory-policy", "noeviction")
        self.assert_unharmed(self.copy("--scan"), 100)

    def test_evictions_stop_the_copy_unless_they_are_allowed(self) -> None:
        def evict() -> None:
            send_all(self.old, [("SET", "page", 1, "EX", 3600), ("CONFIG", "SET", "maxmemory", 1),
                                ("CONFIG", "SET", "maxmemory", 0)])
        copy = self.copy().says("In step")
        evict()
        copy.ends(1, r"has evicted \d+ key.*--allow-evictions\nThe copy is not finished")
        copy = self.copy("--allow-evictions").says("In step")
        evict()
        copy.finish()

    @slow
    def test_usual_evictions_do_not_stop_the_copy(self) -> None:
        began = threading.Event()
        evicted = 0

        def evicting(words: list[bytes], reply: typing.Any) -> typing.Any:
            """Reports many evictions at each INFO before the copy, and one at each later INFO."""
            nonlocal evicted
            if words[0] == b"SCAN":
                began.set()
            if words[0] != b"INFO":
                return reply
            evicted += 1 if began.is_set() else 10_000
            return reply.replace(b"evicted_keys:0", b"evicted_keys:%d" % evicted)
        cache = self.enterContext(AlteredSource(self.redis.port, evicting))
        Copy(self, self.target.port, url_of(cache), "--scan").ends(0, "Finished: all 100 keys")

    @slow
    def test_reads_do_not_count_as_uses_since_redis_7_2(self) -> None:
        for program in peers.programs():
            self.redis = self.enterContext(peers.start(program))
            with contextlib.closing(self.redis.connect()) as old:
                old.call("SET", "model", "ana")
                old.call("RESTORE", "sess:1", 0, old.call("DUMP", "model"), "IDLETIME", 5000)
                self.copy("--scan", "--replace").ends(0, "Verified")
                self.assertGreaterEqual(old.call("OBJECT", "IDLETIME", "sess:1"), 5000)


if __name__ == "__main__":
    unittest.main()
