"""Strings and numbers at each boundary of Redis's encodings move in both directions, in each type,
between Cloakroom and redis-server or the servers of CLOAKROOM_PEERS."""

import pathlib
import random
import re
import subprocess
import typing
import unittest

import peers
from holdings import call_all
from migration.peers_test import PeersCase
from on_disk import tool, wait_for
from replicas import dump
from resp import Connection
from slow import slow

VERSION_DEPENDENT = (16_378, 2_097_146)
# The last size before a step: in a listpack's encodings and size fields, in an RDB length, in the
# nodes of a list, and where compression begins.
BOUNDARIES = (0, 20, 63, 125, 4095, 8176, 16_377, 16_378, 16_383, 2_097_145, 2_097_146)
SIZES = sorted({size + step for size in BOUNDARIES for step in (0, 1)})
NUMBERS = [sign * 2**bits + step for bits in (7, 12, 15, 23, 31, 63) for sign in (1, -1)
           for step in (-1, 0)]
WIDE_LISTPACKS = ("--hash-max-listpack-value", "3mb", "--zset-max-listpack-value", "3mb")


def store_sizes(client: Connection) -> None:
    draw = random.Random(1)
    texts = {str(size): draw.randbytes(size) for size in SIZES}
    commands: list[tuple[typing.Any, ...]] = []
    for name, text in {**texts, **{f"n{n}": b"%d" % n for n in NUMBERS}}.items():
        commands += [("SET", f"string:{name}", text), ("RPUSH", f"list:{name}", "a", text, "b"),
                     ("HSET", f"hash:{name}", "a", text, "b", 1), ("SADD", f"set:{name}", text),
                     ("ZADD", f"zset:{name}", 1, text, 2, "b"),
                     ("XADD", f"value:{name}", "1-1", "a", text, "b", 1),
                     ("XADD", f"field:{name}", "1-1", text, 1),
                     ("XADD", f"field:{name}", "1-2", "a", 1, text, 2)]
    # The export writes a long stream in parts.
    commands += [("XADD", "long", f"{n}-1", "a", bytes(16_378 if n == 900 else 100))
                 for n in range(1, 2000)]
    call_all(client, commands)


def form_of(program: pathlib.Path) -> str:
    text = subprocess.check_output([program, "--version"], text=True)
    version = tuple(map(int, re.findall(r" v=(\d+)\.(\d+)", text)[0]))
    return "new" if version >= ((9, 1) if "Valkey" in text else (8, 8)) else "old"


class EncodingSizesTest(PeersCase):
    PROGRAMS = (pathlib.Path("redis-server"), *peers.programs())

    def setUp(self) -> None:
        self.server, self.client = self.ours("--appendonly", "yes", *WIDE_LISTPACKS)
        store_sizes(self.client)
        self.expected = dump(self.client)

    def theirs(self, program: pathlib.Path, *options: str) -> tuple[int, Connection]:
        server, client = self.connected(
            peers.start(program, "--sanitize-dump-payload", "yes", *WIDE_LISTPACKS, *options))
        wait_for(lambda: client.raw("PING") == b"+PONG\r\n")
        return server.port, client

    def assert_complete(self, client: Connection) -> None:
        found = dump(client)
        self.assertEqual([key for key in found | self.expected
                          if found.get(key) != self.expected.get(key)], [])

    def test_export_names_the_streams_that_depend_on_the_form_and_each_form_is_read(self) -> None:
        self.server.stop()
        affected = {"long", *(f"{kind}:{size}" for kind in ("value", "field")
                              for size in VERSION_DEPENDENT)}
        for form, other in ("old", "new"), ("new", "old"):
            options = ("--rdb-stream-form", form) if form == "new" else ()
            code, said = tool(self.server.folder, "--export-rdb", f"{form}.rdb", *options)
            self.assertEqual((code, set(re.findall(r"  (\S+) \(db 0\)", said))), (0, affected))
            self.assertIn(f"rdb-stream-form {other}", said)
            self.assert_complete(self.ours("--import-rdb", f"{self.server.folder}/{form}.rdb")[1])
        for program in self.PROGRAMS:
            self.assert_complete(self.theirs(program, "--dir", self.server.folder,
                                             "--dbfilename", f"{form_of(program)}.rdb")[1])

    @slow
    def test_other_data_is_read_by_all_versions_without_a_warning(self) -> None:
        affected = [key for key in self.expected
                    if re.fullmatch(rb"long|(value|field):(16378|2097146)", key)]
        self.client.call("DEL", *affected)
        self.expected = dump(self.client)
        self.server.stop()
        self.assertNotIn("stream", tool(self.server.folder, "--export-rdb", "dump.rdb")[1])
        for program in self.PROGRAMS:
            self.assert_complete(self.theirs(program, "--dir", self.server.folder)[1])

    @slow
    def test_dump_and_save_follow_the_option_and_log_a_warning(self) -> None:
        for program in self.PROGRAMS:
            self.client.call("CONFIG", "SET", "rdb-stream-form", form_of(program))
            self.client.call("SAVE")
            self.assert_complete(self.theirs(program, "--dir", self.server.folder)[1])
            _, theirs = self.theirs(program)
            for key in self.expected:
                theirs.call("RESTORE", key, 0, self.client.call("DUMP", key))
            self.assert_complete(theirs)
        self.assertRegex(self.server.log(), "rdb-stream-form new. In the RDB file, .* 5 streams")
        self.assertRegex(self.server.log(), "rdb-stream-form new. This affects the DUMP of")

    @slow
    def test_copy_out_suits_each_version_and_its_dumps_come_back(self) -> None:
        for program in self.PROGRAMS:
            port, theirs = self.theirs(program)
            for words in ("START", f"redis://127.0.0.1:{port}"), ("WAIT",), ("STOP",):
                self.client.call("COPYOUT", *words)
            self.assert_complete(theirs)
            _, back = self.ours()
            for key in self.expected:
                back.call("RESTORE", key, 0, theirs.call("DUMP", key))
            self.assert_complete(back)


if __name__ == "__main__":
    unittest.main()
