#!/usr/bin/env python3
"""A full disk: what it cannot take is refused, all else goes on, and writes come back with the
space. On a small tmpfs, with real processes."""

import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.request

import servers
from clusters import ClusterCase, Node, ShardsCase, is_level, is_whole, primary_of
from isolation import isolate
from logouts import prepare_logouts
from on_disk import InFolder, info, kill, wait_for
from resp import ReplyError
from slow import slow


def fill_disk(folder):
    """Takes all free space, as another program's log would."""
    with open(os.path.join(folder, "ballast"), "ab", buffering=0) as file:
        for size in 1 << 16, 4096:
            with contextlib.suppress(OSError):
                while True:
                    file.write(b"x" * size)


def fill_log(client):
    """Writes until even the smallest write is refused."""
    for size in 100_000, 1000, 1:
        with contextlib.suppress(ReplyError):
            while True:
                client.call("SET", "filler", "x" * size)


class FullDiskTest(InFolder):
    @contextlib.contextmanager
    def small_disk(self, size="24m"):
        mount = os.path.join(self.folder, "small")
        os.mkdir(mount)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", mount], check=True)
        try:
            yield mount
        finally:
            subprocess.run(["umount", "-l", mount], check=True)

    def assert_refused(self, client, *words, error="MISCONF"):
        with self.assertRaises(ReplyError) as refused:
            client.call(*words)
        self.assertIn(error, str(refused.exception))

    def test_server_without_persistence_runs_on_a_read_only_disk(self):
        with self.small_disk() as mount:
            subprocess.run(["mount", "-o", "remount,ro", mount], check=True)
            self.server = servers.cloakroom("--dir", mount, "--save", "", "--appendonly", "no",
                                            folder=self.folder)
            client = self.server.connect()
            self.addCleanup(client.close)
            self.assertEqual(client.call("SET", "a", "1"), b"OK")
            self.server.stop()

    @slow
    def test_write_larger_than_the_free_disk_space_fails_without_blocking_others(self):
        with self.small_disk() as mount:
            options = ("--save", "", "--auto-aof-rewrite-percentage", "0",
                       "--appendfsync", "everysec")
            client = self.start(*options, folder=mount)
            other = self.server.connect()
            self.addCleanup(other.close)
            self.assert_refused(client, "SET", "huge", "x" * (30 << 20))
            self.assertEqual(client.call("EXISTS", "huge"), 0)
            self.assertEqual(other.call("SET", "small", "1"), b"OK", "it has its space")
            self.assertEqual(client.call("SET", "large", "x" * (4 << 20)), b"OK")
            self.assertEqual(client.call("DEL", "large"), 1)
            for number in range(4):
                for member in range(0, 9000, 1000):
                    client.call("SADD", f"big{number}", *(f"{number}-{i}".ljust(100, "x")
                                                          for i in range(member, member + 1000)))
            union = ("SUNIONSTORE", "d", "big0", "big1", "big2", "big3")
            with self.assertRaises(ReplyError):
                for number in range(9000):
                    client.call("SET", f"k{number}", "x" * 2000)
            self.assert_refused(client, *union)
            client.call("MULTI")
            client.call(*union)
            self.assert_refused(client, "EXEC", error="EXECABORT")
            self.assertEqual(client.call("EXISTS", "d"), 0)
            self.assertEqual(other.call("PING"), b"PONG")
            self.assertEqual(other.call("GET", "small"), b"1")
            subprocess.run(["mount", "-o", "remount,size=200m", mount], check=True)

            def taken():
                try:
                    return client.call(*union) == 36000
                except ReplyError:
                    return False

            wait_for(taken)
            self.assertEqual(client.call("SET", "huge", "x" * (30 << 20)), b"OK")
            kill(self.server)
            client = self.start(*options, folder=mount)
            self.assertEqual(client.call("SCARD", "d"), 36000)
            self.assertEqual(client.call("STRLEN", "huge"), 30 << 20)
            self.server.stop()

    @slow
    def test_server_starts_on_a_full_disk_and_serves_reads(self):
        with self.small_disk() as mount:
            options = ("--save", "", "--auto-aof-rewrite-percentage", "0")
            client = self.start(*options, folder=mount)
            client.call("SET", "before", "1")
            ends = [(end, client.call("SESSION.CREATE", "web", "ana")[1])
                    for end in (kill, kill, servers.Server.stop, kill)]
            with self.assertRaises(ReplyError):
                for number in range(2000):
                    client.call("SET", f"k{number}", "x" * 20000)
            for end, token in ends:
                fill_disk(mount)
                end(self.server)
                client = self.start(*options, folder=mount)
                self.assertEqual(client.call("GET", "before"), b"1")
                wait_for(lambda: info(client, "aof_last_write_status") == "err")
                self.assertEqual(client.call("SESSION.DESTROY", token), 1)
            os.unlink(os.path.join(mount, "ballast"))
            subprocess.run(["mount", "-o", "remount,size=200m", mount], check=True)
            wait_for(lambda: self.is_taken(client))
            self.server.stop()

    @staticmethod
    def is_taken(client):
        try:
            return client.call("SET", "after", "1") == b"OK"
        except ReplyError:
            return False

    def test_writes_fail_on_a_full_disk_and_resume_when_space_is_available(self):
        with self.small_disk() as mount:
            client = self.start("--save", "", "--auto-aof-rewrite-percentage", "0", folder=mount)
            client.call("SET", "before", "1")
            written = 0
            with self.assertRaises(ReplyError) as refused:
                for written in range(2000):
                    client.call("SET", f"k{written}", "x" * 20000)
            self.assertTrue(str(refused.exception).startswith(
                "MISCONF Errors writing to the AOF file: "), refused.exception)
            self.assertEqual(client.call("GET", "before"), b"1")
            self.assertEqual(client.call("EXISTS", f"k{written}"), 0, "it must not be executed")
            self.assertEqual(info(client, "aof_last_write_status"), "err")
            subprocess.run(["mount", "-o", "remount,size=200m", mount], check=True)
            wait_for(lambda: self.is_taken(client))
            kill(self.server)
            client = self.start("--save", "", folder=mount)
            self.assertEqual(client.call("GET", "after"), b"1")
            self.assertEqual(client.call("EXISTS", f"k{written - 1}"), 1)
            self.server.stop()

    def test_logins_can_be_ended_on_a_full_disk(self):
        with self.small_disk() as mount:
            admin_port = servers.free_port()
            client = self.start("--admin-port", admin_port, folder=mount)
            logouts = prepare_logouts(client)
            staying, queued = (client.call("SESSION.CREATE", "shop", "ana")[1] for _ in range(2))
            secret = client.call("SESSION.REMEMBER", staying, 3600)[1]
            client.call("SESSION.POLICY", "bank", "SET", "on-reuse", "revoke")
            stolen = client.call("SESSION.CREATE", "bank", "ana")[1]
            renewed = client.call("SESSION.ROTATE", stolen)[1]
            handle = client.call("SESSION.SAVE", "blog", "id", "FIELDS", 1, "user", "ana")[1]
            adoption = "SESSION.SAVE", "blog", "id", "IFHANDLE", handle, "USER", "ana", "ADOPT", 1
            fill_disk(mount)
            fill_log(client)
            # These also take the last bytes outside the reserve, where the adoption might fit.
            for words in logouts:
                client.call(*words)
            self.assert_refused(client, *adoption)
            client.call("SESSION.REVOKE", "blog", "ana", "ALL")
            self.assertIsNone(client.call(*adoption))
            self.assertIsNone(client.call("SESSION.LOAD", "blog", "id"))
            self.assertEqual(client.call("SESSION.RESUME", "shop", secret, "PEEK")[1], b"ana")
            for token in stolen, renewed:
                self.assertIsNone(client.call("SESSION.GET", token))
            for words in (("SESSION.SET", staying, "FIELDS", 1, "LOGOUT", "x"),
                          ("SESSION.SAVE", "web", "a-new-visitor", "LOGOUT"),
                          ("SESSION.RESUME", "shop", secret),
                          ("SESSION.REMEMBER", staying, 60), ("SESSION.CREATE", "shop", "bo")):
                self.assert_refused(client, *words)
            client.call("MULTI")
            client.call("SESSION.DESTROY", queued)
            self.assert_refused(client, "SET", "key", "value")
            self.assert_refused(client, "EXEC", error="EXECABORT")
            client.call("MULTI")
            client.call("SESSION.DESTROY", queued)
            self.assertEqual(client.call("EXEC"), [1])
            with urllib.request.urlopen(f"http://127.0.0.1:{admin_port}/readyz") as page:
                self.assertEqual(page.status, 200, "a load balancer would stop reads and logouts")
            kill(self.server)
            client = self.start(folder=mount)
            self.assertEqual(client.call("SESSION.STATS", "web")[1], 0)
            self.assertIsNotNone(client.call("SESSION.BLOCKED", "web", "USER", "blocked"))
            self.assertIsNotNone(client.call("SESSION.GET", staying))
            self.assertIsNone(client.call("SESSION.GET", queued))
            self.server.stop()

    def test_restarts_do_not_give_the_reserve_away(self):
        with self.small_disk() as mount:
            client = self.start(folder=mount)
            tokens = [client.call("SESSION.CREATE", "web", user)[1] for user in range(3)]
            fill_disk(mount)
            fill_log(client)
            segment, = pathlib.Path(mount, "appendonlydir").iterdir()
            size = segment.stat().st_size
            for token in tokens:
                kill(self.server)
                if token is tokens[1]:  # as a power failure tears the tail
                    with segment.open("r+b") as file:
                        file.seek(len(segment.read_bytes().rstrip(b"\0")) + 4096)
                        file.write(b"torn")
                client = self.start(folder=mount)
                self.assertGreater(segment.stat().st_size, size - 500_000)
                fill_disk(mount)
                self.assertEqual(client.call("SESSION.DESTROY", token), 1)
            kill(self.server)
            client = self.start(folder=mount)
            self.assertEqual([client.call("SESSION.GET", token) for token in tokens], [None] * 3)
            self.server.stop()

    def test_failed_start_without_a_log_keeps_the_saved_sessions(self):
        with self.small_disk() as mount:
            token = self.start("--appendonly", "no", folder=mount).call("SESSION.ANON", "web")[1]
            self.server.stop()
            fill_disk(mount)
            command = [servers.BUILD / "cloakroom-server", "--port", str(servers.free_port()),
                       "--dir", mount, "--appendonly", "no"]
            failed = subprocess.run(command, capture_output=True, timeout=60, check=False)
            self.assertIn(b"No space left", failed.stdout + failed.stderr)
            os.remove(os.path.join(mount, "ballast"))
            self.assertIsNotNone(self.start(folder=mount).call("SESSION.GET", token))
            self.server.stop()

    def test_rollback_starts_without_space_for_a_copy_of_the_sessions(self):
        with self.small_disk("60m") as mount:
            client = self.start(folder=mount)
            token = client.call("SESSION.CREATE", "web", "ana")[1]
            for name in range(10):
                client.call("SET", name, os.urandom(1 << 20))
            until = re.search(rb"master_repl_offset:(\d+)", client.call("INFO", "replication"))[1]
            client.call("SESSION.DESTROY", token)
            self.server.stop()
            fill_disk(mount)
            ballast = os.path.join(mount, "ballast")
            os.truncate(ballast, os.path.getsize(ballast) - (4 << 20))
            client = self.start("--recover-until", until.decode(), folder=mount)
            self.assertIsNone(client.call("SESSION.GET", token))
            self.assertEqual(client.call("DBSIZE"), 10)
            self.assertIn("Removed with-sessions.img", self.server.log())
            self.server.stop()

    @contextlib.contextmanager
    def starved_replica(self):
        """Yields its disk, its client, the primary and a live token. It lacks a later logout."""
        with self.small_disk("100m") as mount, servers.cloakroom() as server:
            primary = server.connect()
            self.addCleanup(primary.close)
            live, self.ended = (primary.call("SESSION.CREATE", "web", user)[1] for user in "ab")
            replica = self.start("--replicaof", "127.0.0.1", str(server.port), folder=mount)
            for line in b"master_link_status:up", b"slave_priority:100":
                wait_for(lambda line=line: line in replica.call("INFO", "replication"))
            fill_disk(mount)
            for _ in range(200):
                primary.call("SET", "filler", "x" * 100_000)
            primary.call("SESSION.DESTROY", self.ended)
            wait_for(lambda: b"slave_priority:0" in replica.call("INFO", "replication"))
            wait_for(lambda: not self.serves_sessions(replica))
            yield mount, replica, server, live
            kill(self.server)

    def serves_sessions(self, replica):
        with contextlib.suppress(ReplyError):
            replica.call("SESSION.GET", self.ended)
            return True
        return False

    def test_replica_that_had_no_space_to_follow_is_promoted_without_sessions(self):
        with self.starved_replica() as (mount, replica, primary, live):
            kill(primary)
            os.remove(os.path.join(mount, "ballast"))
            self.assertIn(b"slave_priority:0", replica.call("INFO", "replication"))
            replica.call("REPLICAOF", "NO", "ONE")
            self.assertIsNone(replica.call("SESSION.GET", self.ended))
            self.assertIsNone(replica.call("SESSION.GET", live))
            self.assertEqual(replica.call("EXISTS", "filler"), 1)
            self.assertIn("a disk was full", self.server.log())

    def test_restart_does_not_hide_that_a_replica_had_no_space_to_follow(self):
        for option in "--replicaof", "":
            with self.subTest(option), self.starved_replica() as (mount, _, primary, live):
                kill(primary)
                kill(self.server)
                follow = [option, "127.0.0.1", str(primary.port)] if option else []
                replica = self.start(*follow, folder=mount)
                replica.call("REPLICAOF", "NO", "ONE")
                self.assertIsNone(replica.call("SESSION.GET", live))
                wait_for(lambda mount=mount: "starved" not in os.listdir(mount))
            os.rmdir(mount)

    def test_replica_behind_one_without_space_is_promoted_without_sessions(self):
        with self.starved_replica() as (_, _, _, live), servers.cloakroom(
                "--replicaof", "127.0.0.1", str(self.server.port)) as server:
            last = server.connect()
            self.addCleanup(last.close)
            for line in b"master_link_status:up", b"slave_priority:0":
                wait_for(lambda line=line: line in last.call("INFO", "replication"))
            last.call("REPLICAOF", "NO", "ONE")
            self.assertEqual(last.call("EXISTS", "filler"), 1)
            self.assertIsNone(last.call("SESSION.GET", live))

    def test_replica_that_has_caught_up_after_a_full_disk_is_promoted_with_sessions(self):
        with self.starved_replica() as (mount, replica, _, live):
            os.remove(os.path.join(mount, "ballast"))
            wait_for(lambda: self.serves_sessions(replica))
            replica.call("REPLICAOF", "NO", "ONE")
            self.assertIsNone(replica.call("SESSION.GET", self.ended))
            self.assertIsNotNone(replica.call("SESSION.GET", live))

    def test_script_that_outgrows_a_full_disk_fails_and_leaves_the_reserve(self):
        script = "for i = 1, 3000 do redis.call('RPUSH', KEYS[1], string.rep('x', 5000)) end"
        with self.small_disk("100m") as mount:
            client = self.start(folder=mount)
            token = client.call("SESSION.CREATE", "web", "ana")[1]
            client.call("EVAL", script, 1, "fits")
            fill_disk(mount)
            self.assert_refused(client, "EVAL", script, 1, "jobs")
            self.assertEqual(client.call("SESSION.DESTROY", token), 1)
            pushed = client.call("LLEN", "jobs")
            kill(self.server)
            client = self.start(folder=mount)
            self.assertIsNone(client.call("SESSION.GET", token))
            self.assertEqual([client.call("LLEN", key) for key in ("fits", "jobs")], [3000, pushed])
            self.server.stop()

    def test_update_of_more_sessions_than_the_disk_takes_changes_none(self):
        with self.small_disk() as mount:
            client = self.start(folder=mount)
            tokens = [client.call("SESSION.CREATE", "web", "bot")[1] for _ in range(800)]
            fill_disk(mount)
            self.assert_refused(client, "SESSION.UPDATE", "web", "bot", "ALL", "FIELDS", 1, "large",
                                "x" * 20_000)
            self.assertNotIn("large", str([client.call("SESSION.GET", token) for token in tokens]))
            self.assertEqual(client.call("SESSION.REVOKE", "web", "bot", "ALL"), 800)
            self.server.stop()

    @slow
    def test_reserve_holds_the_stated_number_of_logouts_and_reads_outlast_it(self):
        with self.small_disk() as mount:
            client = self.start(folder=mount)
            tokens = [client.call("SESSION.CREATE", "web", user)[1] for user in range(35_000)]
            fill_disk(mount)
            fill_log(client)
            with self.assertRaisesRegex(ReplyError, "MISCONF"):
                while True:
                    client.call("SESSION.DESTROY", tokens[-1])
                    tokens.pop()
            self.assertGreater(35_000 - len(tokens), 20_000)
            self.assertIsNotNone(client.call("SESSION.GET", tokens[-1]))
            self.server.stop()

    def test_disk_with_room_for_only_two_snapshots_works_but_raises_a_warning(self):
        with self.small_disk("72m") as mount:
            client = self.start("--maxmemory", "72mb", "--auto-aof-rewrite-percentage", "0",
                                folder=mount)
            wait_for(lambda: b"disk is too small" in client.call("INFO", "warnings"))
            for number in range(36):
                client.call("SET", number % 24, os.urandom(1 << 20))
                if number % 4 == 3:
                    client.call("BGREWRITEAOF")
                    wait_for(lambda: info(client, "rdb_changes_since_last_save") == "0")
            self.assertIn(b"removed to make room", client.call("INFO", "warnings"))
            subprocess.run(["mount", "-o", "remount,size=360m", mount], check=True)
            wait_for(lambda: b"warning_count:0" in client.call("INFO", "warnings"))
            kill(self.server)
            self.assertEqual(self.start(folder=mount).call("DBSIZE"), 24)
            self.server.stop()

    def test_snapshots_and_backups_do_not_use_disk_space_reserved_for_the_log(self):
        with self.small_disk("46m") as mount:
            client = self.start("--auto-aof-rewrite-percentage", "0", folder=mount)
            for number in range(20):
                client.call("SET", number, os.urandom(1 << 20))
            for command in (("SAVE",), ("BACKUP", "copy")):
                with self.assertRaises(ReplyError):
                    client.call(*command)
                self.assertEqual(client.call("SET", "a", os.urandom(1 << 20)), b"OK")
            self.assertIn("No space left", self.server.log())
            self.assertNotIn("Writes are refused", self.server.log())
            self.server.stop()


class ClusterTest(ClusterCase):
    def form_on_small_disks(self):
        self.needs_failover = True
        nodes = [Node() for _ in range(3)]
        for node in nodes:
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100m", "tmpfs", node.folder],
                           check=True)
            self.addCleanup(subprocess.run, ["umount", "-l", node.folder], check=True)
            self.addCleanup(self.end, node)
        self.join(nodes, "--save", "")
        return nodes

    @slow
    def test_full_disks_stop_neither_reads_nor_logouts_nor_a_failover(self) -> None:
        nodes = self.form_on_small_disks()
        client = nodes[0].connect()
        self.addCleanup(client.close)
        logouts = prepare_logouts(client)
        staying = client.call("SESSION.CREATE", "shop", "ana")[1]
        client.call("WAIT", 2, 0)
        for node in nodes:
            fill_disk(node.folder)
        dead = primary_of(nodes)
        kill(dead.server)
        node = next(node for node in nodes if node is not dead)
        self.assertIsNotNone(node.insist("SESSION.GET", staying))
        client = node.connect()
        self.addCleanup(client.close)
        fill_log(client)
        for words in logouts:
            node.insist(*words)
        self.assertEqual(node.insist("SESSION.STATS", "web")[1], 0)
        self.assertIsNotNone(node.insist("SESSION.GET", staying))

    @slow
    def test_primary_with_a_full_disk_fails_over_to_a_replica(self) -> None:
        nodes = self.form_on_small_disks()
        full = primary_of(nodes)
        client = next(node for node in nodes if node is not full).connect()
        self.addCleanup(client.close)
        fill_disk(full.folder)

        def is_replaced() -> bool:
            with contextlib.suppress(ReplyError):  # until the disk takes no more, and for a moment
                client.call("SET", "large", "x" * (1 << 20))
            return primary_of(nodes) is not full

        wait_for(is_replaced)
        self.assertEqual(client.call("SET", "k", "v"), b"OK")
        os.remove(os.path.join(full.folder, "ballast"))
        wait_for(lambda: is_whole(full, 3))


class ShardsTest(ShardsCase):
    @slow
    def test_login_into_a_full_shard_is_refused_and_leaves_its_session_usable(self) -> None:
        first, = self.grow(1, 0)
        full = Node()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100m", "tmpfs", full.folder],
                       check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", full.folder], check=True)
        self.addCleanup(self.end, full)
        self.add(first, [full])
        wait_for(lambda: is_level(first, 2) and is_level(full, 2))
        fill_disk(full.folder)
        with self.assertRaisesRegex(ReplyError, "MISCONF"):
            for name in range(10_000):
                full.call("SET", name % 32, "x" * 100_000)
        wait_for(lambda: "its disk" in str(first.status()["warnings"]))
        with self.assertRaisesRegex(ReplyError, "MISCONF"):
            for name in range(32):
                visitor = first.call("SESSION.ANON", "web")[1]
                first.call("SESSION.ROTATE", visitor, "USER", name)
        self.assertIsNotNone(first.call("SESSION.GET", visitor))
        self.assertGreater(first.call("SESSION.REVOKEALL", "web"), 0)


def may_mount():
    with tempfile.TemporaryDirectory() as folder:
        tried = subprocess.run(["mount", "-t", "tmpfs", "tmpfs", folder], capture_output=True,
                               check=False)
        if tried.returncode == 0:
            subprocess.run(["umount", folder], check=True)
        return tried.returncode == 0


if __name__ == "__main__":
    if "isolated" in sys.argv or not may_mount():
        isolate("--mount")
    unittest.main()
