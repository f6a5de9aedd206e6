"""A live `copy-in` follows large values that keep changing, without keeping its source busy."""

import contextlib
import itertools
import pathlib
import random
import re
import time
import typing
import unittest

import peers
import servers
from holdings import call_all
from migration.copy_in_test import Copy, url_of
from replicas import dump, info
from slow import slow

Command = tuple[typing.Any, ...]


class PaceTest(unittest.TestCase):
    def setUp(self) -> None:
        self.redis = self.enterContext(peers.start(pathlib.Path("redis-server")))
        self.target = self.enterContext(servers.cloakroom())
        self.source = self.enterContext(contextlib.closing(self.redis.connect()))
        self.client = self.enterContext(contextlib.closing(self.target.connect()))
        self.numbers = itertools.count(10**6)
        self.draw = random.Random(1)

    def change(self, key: str, number: int) -> Command:
        """Adds an element to the key, whose name begins with its type."""
        text = self.draw.randbytes(8).hex()
        return {"stream": ("XADD", key, "*", "data", text), "list": ("RPUSH", key, text),
                "hash": ("HSET", key, number, text), "set": ("SADD", key, text),
                "zset": ("ZADD", key, number, text),
                "string": ("APPEND", key, text * 20)}[key.partition(":")[0]]

    def start(self, keys: list[str], elements: int) -> Copy:
        call_all(self.source, [self.change(key, n) for key in keys for n in range(elements)])
        return Copy(self, self.target.port, url_of(self.redis)).says("In step")

    def write(self, copy: Copy, keys: list[str]) -> None:
        """Changes all keys, and waits until a small key has followed."""
        number = next(self.numbers)
        call_all(self.source, [*(self.change(key, number) for key in keys),
                               ("SET", "small", number)])
        copy.until(lambda: self.client.call("GET", "small") == b"%d" % number)

    def assert_paced(self, keys: list[str], elements: int) -> None:
        copy = self.start(keys, elements)
        self.source.call("CONFIG", "RESETSTAT")
        began = time.monotonic()
        while time.monotonic() - began < 5:
            self.write(copy, keys)
        stats = self.source.call("INFO", "commandstats").decode()
        busy_us = sum(map(int, re.findall(r"_(?:dump|memory.usage):calls=\d+,usec=(\d+)", stats)))
        # The tool measures more than the source does, so a slow machine only makes it pause longer.
        self.assertLess(busy_us / 1e6 / (time.monotonic() - began), 0.04, stats)
        copy.finish()
        self.assertEqual(dump(self.client), dump(self.source))

    def test_large_values_of_each_type_take_little_of_the_sources_time(self) -> None:
        self.assert_paced(["stream", "list", "hash", "set", "zset", "string"], 10_000)

    @slow
    def test_many_medium_values_take_little_of_the_sources_time(self) -> None:
        self.assert_paced([f"list:{number}" for number in range(100)], 1500)

    @slow
    def test_thousands_of_values_of_a_few_kilobytes_share_that_time(self) -> None:
        self.assert_paced([f"list:{number}" for number in range(4000)], 150)

    @slow
    def test_large_value_arrives_without_a_cutover_and_its_deletion_too(self) -> None:
        copy = self.start(["list"], 10_000)
        self.write(copy, ["list"])
        copy.until(lambda: self.client.call("LLEN", "list") == 10_001)
        self.source.call("DEL", "list")
        copy.until(lambda: not self.client.call("EXISTS", "list"))

    @slow
    def test_replacing_a_value_needs_no_room_for_two(self) -> None:
        for key in ("stream", "list", "hash", "set", "zset", "string"):
            with self.subTest(key):
                for client in (self.source, self.client):
                    client.call("FLUSHALL")
                self.client.call("CONFIG", "SET", "maxmemory-keys", 0)
                copy = self.start([key], 20_000)
                used = int(info(self.client, "memory")["used_memory_keys"])
                self.client.call("CONFIG", "SET", "maxmemory-keys", used * 13 // 10)
                self.write(copy, [key])
                copy.finish()
                self.assertEqual(dump(self.client), dump(self.source))

    @slow
    def test_renaming_or_moving_a_value_needs_no_room_for_two(self) -> None:
        copy = self.start(["hash:0"], 20_000)
        used = int(info(self.client, "memory")["used_memory_keys"])
        self.client.call("CONFIG", "SET", "maxmemory-keys", used * 17 // 10)  # RESTORE needs 1.5
        renames = [("RENAME", f"hash:{n}", f"hash:{n + 1}") for n in range(5)]
        for command in (*renames, ("MOVE", "hash:5", 1), ("SELECT", 1), ("MOVE", "hash:5", 0)):
            self.source.call(*command)
            if command[0] == "SELECT":
                self.client.call(*command)
            self.write(copy, [])
        copy.finish()
        self.assertEqual(dump(self.client), dump(self.source))


if __name__ == "__main__":
    unittest.main()
