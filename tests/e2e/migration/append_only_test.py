#!/usr/bin/env python3
"""Tests importing redis-server's append-only files at startup, also after rewrites and crashes."""

import os
import pathlib
import shutil
import tempfile
import unittest

import servers
from migration.follow_test import Writer, contents, fill, lasting
from on_disk import InFolder, info, kill, tool, wait_for
from resp import Connection, encode, send_all
from slow import slow

NEWEST = "appendonlydir/appendonly.aof.1.incr.aof"
# Options with which Redis writes the same data in different ways.
WAYS = {
    "as it is": (),
    "commands alone": ("--aof-use-rdb-preamble", "no"),
    "with times": ("--aof-timestamp-enabled", "yes"),
    "under other names": ("--appendfilename", "my log", "--appenddirname", "appendonlydir"),
}


def files(folder: str) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes()
            for path in pathlib.Path(folder).rglob("*")
            if path.is_file() and path.name not in ("cloakroom.lock", "server.out")}


class AppendOnlyTest(InFolder):
    maxDiff = 2000

    def redis(self, folder: str, *options: str) -> tuple[servers.Server, Connection]:
        # With everysec, Redis may reply before writing to the file while an fsync is running.
        server = servers.redis("--dir", folder, "--appendonly", "yes", "--appendfsync", "no",
                               *options)
        self.addCleanup(server.__exit__)
        client = server.connect()
        self.addCleanup(client.close)
        return server, client

    def write_some(self) -> None:
        """Creates a base and an incremental AOF, and an RDB file that lacks the last change."""
        server, client = self.redis(self.folder)
        client.call("SET", "a", "1")
        client.call("SAVE")
        client.call("SET", "a", "2")
        kill(server)

    def refused(self, *reasons: str, folder: str | None = None) -> None:
        """Expects that a start fails with these reasons and changes no file."""
        folder = folder or self.folder
        before = files(folder)
        code, said = tool(folder, "--port", servers.free_port())
        self.assertEqual(code, 1, said)
        for reason in reasons:
            self.assertIn(reason, said)
        self.assertEqual(files(folder), before)

    @slow
    def test_aof_import_works_after_rewrites_and_crashes(self) -> None:
        for name, options in WAYS.items():
            with self.subTest(name), tempfile.TemporaryDirectory() as folder:
                for life in range(3):
                    server, client = self.redis(folder, *options)
                    if life == 0:
                        fill(client)
                    writer = Writer(server.port, seed=life)
                    self.addCleanup(writer.stop)
                    wait_for(lambda: writer.rounds > 30)
                    client.call("BGREWRITEAOF")
                    if life < 2:  # the last Redis is killed during its rewrite, or soon after
                        wait_for(lambda: info(client, "aof_rewrite_in_progress") == "0")
                    begun = writer.rounds
                    wait_for(lambda: writer.rounds > begun + 30)
                    kill(server)
                    writer.stop()
                self.compare(folder, *options)

    def compare(self, folder: str, *options: str) -> None:
        """Expects that both servers load the same state from the folder."""
        with tempfile.TemporaryDirectory() as copy:
            # The child of a killed Redis goes on with its rewrite, and then renames that file.
            shutil.copytree(folder, copy, dirs_exist_ok=True,
                            ignore=shutil.ignore_patterns("temp-rewriteaof-[0-9]*", "temp-*.rdb"))
            _, theirs = self.redis(folder, *options)
            ours = self.start(folder=copy)
            expected, found = lasting(lambda: contents(theirs)), contents(ours)
            self.assertEqual(sorted(found), sorted(expected))
            for key, value in expected.items():
                self.assertEqual(found[key], value, key)
            self.server.stop()

    def test_aof_with_a_truncated_tail_loads_as_in_redis(self) -> None:
        server, client = self.redis(self.folder)
        client.call("SET", "a", "1")
        client.send_bytes(b"".join(map(encode, (
            ("MULTI",), ("SET", "b", "1"), ("SADD", "c", "1"), ("EXEC",)))))
        for _ in range(4):
            client.read_raw()
        kill(server)
        newest = pathlib.Path(self.folder, NEWEST)
        whole = newest.read_bytes()
        for size in (len(whole) - 1, len(whole) - 20, whole.index(b"MULTI") + 40):
            with self.subTest(size), tempfile.TemporaryDirectory() as folder:
                newest.write_bytes(whole[:size])
                shutil.copytree(self.folder, folder, dirs_exist_ok=True)
                self.compare(folder)

    def test_aof_is_imported_only_at_the_first_start(self) -> None:
        self.write_some()
        os.remove(self.folder + "/dump.rdb")
        before = files(self.folder)
        client = self.start()
        self.assertEqual(client.call("GET", "a"), b"2")
        self.assertEqual(info(client, "rdb_last_load_keys_loaded"), "1")
        self.assertEqual(info(client, "rdb_saves"), "1")
        client.call("SET", "a", "3")
        client = self.restart()
        self.assertEqual(client.call("GET", "a"), b"3")
        wait_for(lambda: "appendonly.aof.manifest is ignored" in self.server.log())
        after = files(self.folder)
        self.assertEqual({name: after[name] for name in before}, before)

    def test_import_takes_the_newer_of_rdb_and_aof(self) -> None:
        self.write_some()
        client = self.start()
        self.assertEqual(client.call("GET", "a"), b"2")
        wait_for(lambda: "appendonly.aof.manifest instead of ./dump.rdb" in self.server.log())
        self.server.stop()
        with tempfile.TemporaryDirectory() as folder:
            for name, text in files(self.folder).items():
                if "image" in name or name.endswith(".wal"):
                    continue
                path = pathlib.Path(folder, name)
                path.parent.mkdir(exist_ok=True)
                path.write_bytes(text)
                # Simulates an AOF that was disabled long before the RDB file was saved.
                os.utime(path, (1, 1))
            client = self.start(folder=folder)
            self.assertEqual(client.call("GET", "a"), b"1")
            wait_for(lambda: "dump.rdb instead of ./appendonlydir/appendonly.aof.manifest"
                     in self.server.log())
            self.server.stop()

    def test_import_aof_option_names_the_file(self) -> None:
        self.write_some()
        manifest = self.folder + "/appendonlydir/appendonly.aof.manifest"
        # In Redis 6, the commands follow the RDB preamble in one file.
        single = self.folder + "/single"
        pathlib.Path(single).write_bytes(b"".join(
            pathlib.Path(self.folder, name).read_bytes() for name in
            ("appendonlydir/appendonly.aof.1.base.rdb", NEWEST)))
        for option, path, value in (("--import-aof", manifest, b"2"),
                                    ("--import-aof", self.folder + "/appendonlydir", b"2"),
                                    ("--import-aof", single, b"2"),
                                    ("--import-rdb", self.folder + "/dump.rdb", b"1")):
            with self.subTest(path), tempfile.TemporaryDirectory() as empty:
                client = self.start(option, path, folder=empty)
                self.assertEqual(client.call("GET", "a"), value)
                self.server.stop()
        client = self.start("--import-rdb", self.folder + "/dump.rdb")
        self.assertEqual(client.call("GET", "a"), b"1")
        wait_for(lambda: "manifest is ignored: another file was specified" in self.server.log())
        self.server.stop()
        code, said = tool(self.folder, "--port", servers.free_port(), "--import-aof", manifest)
        self.assertEqual(code, 1, said)
        self.assertIn("--import-aof: the data directory holds a snapshot or a log already", said)

    def test_aof_import_finds_the_single_file_of_redis_6(self) -> None:
        commands = encode(("SELECT", 3)) + encode(("SET", "a", "1"))
        pathlib.Path(self.folder, "appendonly.aof").write_bytes(commands)
        client = self.start()
        client.call("SELECT", 3)
        self.assertEqual(client.call("GET", "a"), b"1")

    def test_aof_corruption_stops_startup(self) -> None:
        self.write_some()
        newest = pathlib.Path(self.folder, NEWEST)
        whole = newest.read_bytes()
        newest.write_bytes(whole.replace(b"$3\r\nSET", b"$4\r\nSET", 1))
        self.refused(f"{NEWEST}: offset 23: ", "redis-check-aof")
        newest.write_bytes(whole + encode(("ARSET", "queue-of-jobs", 0, "job")))
        self.refused(f"{NEWEST}: offset {len(whole)}: command ARSET of key queu...",
                     "import-other-types skip")
        client = self.start("--import-other-types", "skip")
        self.assertEqual(client.call("KEYS", "*"), [b"a"])

    def test_malformed_aof_stops_startup_until_it_is_repaired(self) -> None:
        self.write_some()
        newest = pathlib.Path(self.folder, NEWEST)
        whole = newest.read_bytes()
        for malformed, offset, reason in (
                (whole.replace(b"\r\n", b"\n"), 0, "line ends may have been converted"),
                (b"\xef\xbb\xbf" + whole, 0, "found the byte 0xEF"),
                (whole + b"*3\r\n$3\r\nSE" + bytes(4096), len(whole), "found the byte 0x00"),
                (whole + b"*3\r\njunk", len(whole), "expected $ and a length")):
            newest.write_bytes(malformed)
            self.refused(f"{NEWEST}: offset {offset}: ", reason)
        newest.write_bytes(whole)
        self.assertEqual(self.start().call("GET", "a"), b"2")

    def test_aof_load_truncated_no_rejects_a_truncated_tail(self) -> None:
        self.write_some()
        with open(self.folder + "/" + NEWEST, "ab") as file:
            file.write(b"*2\r\n$3\r\nDEL\r\n$1")
        code, said = tool(self.folder, "--port", servers.free_port(), "--aof-load-truncated", "no")
        self.assertEqual(code, 1, said)
        self.assertIn("option aof-load-truncated yes leaves it out", said)
        client = self.start()
        self.assertEqual(client.call("GET", "a"), b"2")
        wait_for(lambda: "the last 15 of its" in self.server.log())

    def test_aof_with_missing_files_stops_startup(self) -> None:
        self.write_some()
        os.rename(self.folder + "/" + NEWEST, self.folder + "/elsewhere")
        self.refused("manifest lists appendonly.aof.1.incr.aof, which does not exist",
                     "Select the file to load")
        os.rename(self.folder + "/elsewhere", self.folder + "/" + NEWEST)
        os.remove(self.folder + "/appendonlydir/appendonly.aof.manifest")
        self.refused("but no manifest", "Select the file to load")

    @slow
    def test_clients_get_loading_errors_during_the_import(self) -> None:
        commands = b"".join(encode(("SET", f"{n:07}", "v" * 20)) for n in range(10000))
        size = 0
        with open(self.folder + "/appendonly.aof", "wb") as file:
            for first in range(300):  # each pass writes different keys
                size += file.write(commands.replace(b"$7\r\n0", b"$10\r\n%04d" % first))
        self.server = servers.cloakroom("--dir", self.folder, folder=self.folder)
        client = self.server.connect()
        self.addCleanup(client.close)
        refused, text = send_all(client, [("GET", "0000000001"), ("INFO", "persistence")])
        self.assertIn("LOADING", str(refused))
        state = dict(line.partition(":")[::2] for line in text.decode().splitlines())
        self.assertEqual(state["loading_total_bytes"], str(size))
        self.assertIn(int(state["loading_loaded_bytes"]), range(size + 1))
        wait_for(lambda: info(client, "loading") == "0", 120)
        self.assertEqual(client.call("DBSIZE"), 3000000)


if __name__ == "__main__":
    unittest.main()
