#!/usr/bin/env python3
"""What a replica does when its primary comes back without the state that it had: it may be the only
one who has it by then, and keeps a copy before it follows."""

import os
import pathlib
import subprocess
import tempfile
import unittest

import servers
from on_disk import kill, wait_for
from replicas import ReplicaCase, dump, info
from resp import Connection
from slow import slow

TOKEN = "ticket-0123456789abcdefghijkl"


class DivergedTest(ReplicaCase):
    def reborn(self, server: servers.Server) -> Connection:
        """The primary's disk is lost, and another one with nothing on it takes its address."""
        kill(server)
        return self.start(port=server.port)[1]

    def fill(self, client: Connection) -> dict:
        self.write(client, 1)
        client.call("SESSION.PUT", "web", TOKEN, "ana", "FIELDS", 1, "cart", "avocado")
        client.call("SESSION.POLICY", "web", "SET", "idle", 900)
        return dump(client)

    def copies(self, folder: str) -> list[pathlib.Path]:
        return sorted(pathlib.Path(folder).glob("diverged-*"))

    def assert_restored(self, copy: pathlib.Path, state: dict) -> None:
        _, restored = self.start("--restore", copy, "--restore-revoked", "no")
        wait_for(lambda: info(restored, "persistence")["loading"] == "0")
        self.assertEqual(dump(restored), state)
        session = restored.call("SESSION.GET", TOKEN)
        self.assertEqual(session[session.index(b"user") + 1], b"ana")
        policy = restored.call("SESSION.POLICY", "web")
        self.assertEqual(int(policy[policy.index(b"idle") + 1]), 900)

    def test_replica_saves_its_data_before_following_a_primary_that_restarted_empty(self) -> None:
        server, primary = self.start()
        replica_server, replica = self.start("--replicaof", f"127.0.0.1 {server.port}")
        state = self.fill(primary)
        self.wait_level(primary, replica)
        self.assertNotIn("diverged_kept_in", info(replica))
        primary = self.reborn(server)
        self.wait_level(primary, replica)
        self.assertEqual(replica.call("DBSIZE"), 0)
        copy, = self.copies(replica_server.folder)
        wait_for(lambda: copy.name in replica_server.log())
        kept_in = info(replica)["diverged_kept_in"]
        self.assertEqual(pathlib.Path(replica_server.folder, kept_in), copy)
        image, = copy.iterdir()
        self.assert_restored(image, state)
        self.assert_restored(copy, state)

    @slow
    def test_replica_saves_only_one_copy_if_the_primary_restarts_empty_repeatedly(self) -> None:
        server, primary = self.start()
        replica_server, replica = self.start("--replicaof", f"127.0.0.1 {server.port}")
        self.fill(primary)
        self.wait_level(primary, replica)
        for _ in range(4):
            kill(server)
            server, primary = self.start(port=server.port)
            self.wait_level(primary, replica)
        self.assertEqual(len(self.copies(replica_server.folder)), 1)
        primary.call("SET", "something", "new")
        self.wait_level(primary, replica)
        self.reborn(server)
        wait_for(lambda: len(self.copies(replica_server.folder)) == 2)

    @slow
    def test_replica_serves_reads_while_it_saves_diverged_data(self) -> None:
        server, primary = self.start()
        replica_server, replica = self.start("--replicaof", f"127.0.0.1 {server.port}")
        for start in range(0, 200_000, 10_000):
            primary.call("MSET", *(word for number in range(start, start + 10_000)
                                   for word in (f"key{number}", number)))
        self.wait_level(primary, replica)
        kill(server)
        # The first attempt comes at once, and the next one leaves a second to begin reading.
        wait_for(lambda: "refused" in info(replica).get("master_link_error", ""))
        self.start(port=server.port)
        reads = 0
        while True:
            replica.send("GET", f"key{reads}")
            value = replica.read()
            if self.copies(replica_server.folder):  # the state may be replaced from then on
                break
            self.assertEqual(value, str(reads).encode())
            reads += 1
        self.assertGreater(reads, 0)
        wait_for(lambda: replica.raw("DBSIZE") == b":0\r\n")

    @slow
    def test_replica_saves_diverged_data_even_without_persistence(self) -> None:
        server, primary = self.start()
        replica_server, replica = self.start("--appendonly", "no", "--replicaof",
                                             f"127.0.0.1 {server.port}")
        state = self.fill(primary)
        self.wait_level(primary, replica)
        self.wait_level(self.reborn(server), replica)
        copy, = self.copies(replica_server.folder)
        self.assert_restored(copy, state)

    def test_new_replica_saves_no_diverged_data(self) -> None:
        server, primary = self.start()
        self.fill(primary)
        replica_server, replica = self.start()
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        self.assertEqual(self.copies(replica_server.folder), [])

    @slow
    def test_delayed_replica_includes_unapplied_records_when_it_saves_diverged_data(self) -> None:
        server, primary = self.start()
        replica_server, replica = self.start("--replica-apply-delay", "3600", "--replicaof",
                                             f"127.0.0.1 {server.port}")
        wait_for(lambda: info(replica)["master_link_status"] == "up")
        state = self.fill(primary)
        newest = info(primary)["master_repl_offset"]
        wait_for(lambda: info(replica)["slave_read_repl_offset"] == newest)
        self.reborn(server)
        wait_for(lambda: "replica-apply-delay" in info(replica).get("master_link_error", ""))
        self.assertEqual(info(replica)["slave_read_repl_offset"], newest, "it has it still")
        replica.call("CONFIG", "SET", "replica-apply-delay", 0)
        wait_for(lambda: info(replica)["master_link_status"] == "up")
        copy, = self.copies(replica_server.folder)
        self.assert_restored(copy, state)

    @slow
    def test_replica_saves_only_one_copy_if_the_primary_restores_a_backup_repeatedly(self) -> None:
        server, primary = self.start("--backup-dir", "backups")
        self.fill(primary)
        self.assertEqual(primary.call("BACKUP", "nightly.img"), b"OK")
        replica_server, replica = self.start("--replicaof", f"127.0.0.1 {server.port}")
        self.wait_level(primary, replica)
        backup = pathlib.Path(server.folder, "backups", "nightly.img")
        kill(server)
        for _ in range(3):
            again, primary = self.start("--restore", backup, "--restore-revoked", "no",
                                        port=server.port)
            self.wait_level(primary, replica)
            self.assertGreater(replica.call("DBSIZE"), 0)
            kill(again)
        self.assertEqual(len(self.copies(replica_server.folder)), 1)

    @slow
    def test_replica_saves_its_data_before_following_a_redis_that_restarted_empty(self) -> None:
        redis_server = servers.redis("--repl-diskless-sync-delay", "0")
        self.addCleanup(redis_server.__exit__)
        redis = redis_server.connect()
        self.addCleanup(redis.close)
        self.write(redis, 1)
        state = dump(redis)
        copy_server, copy = self.start()
        self.follow(copy, redis_server.port)
        wait_for(lambda: info(copy)["master_link_status"] == "up")
        self.assertEqual(self.copies(copy_server.folder), [])
        wait_for(lambda: copy.call("DBSIZE") == len(state))
        redis_server.process.kill()
        redis_server.process.wait()
        again = servers.Server(["redis-server", "--port", str(redis_server.port), "--save", "",
                                "--repl-diskless-sync-delay", "0"],
                               redis_server.port, redis_server.folder, False)
        self.addCleanup(again.stop)
        wait_for(lambda: copy.raw("DBSIZE") == b":0\r\n")
        kept, = self.copies(copy_server.folder)
        _, restored = self.start("--restore", kept)
        self.assertEqual(dump(restored), state)

    @slow
    def test_replica_delays_a_full_sync_until_it_has_space_to_save_diverged_data(self) -> None:
        mount = tempfile.mkdtemp()
        self.addCleanup(os.rmdir, mount)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=40m", "tmpfs", mount], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", mount], check=True)
        server, primary = self.start()
        _, replica = self.start("--rdbcompression", "no", "--auto-aof-rewrite-percentage", "0",
                                "--replicaof", f"127.0.0.1 {server.port}", folder=mount)
        self.wait_level(primary, replica)
        for number in range(200):
            primary.call("SET", f"k{number}", f"{number}".ljust(100_000, "x"))
        self.wait_level(primary, replica)
        primary = self.reborn(server)
        wait_for(lambda: "No space left" in info(replica).get("master_link_error", ""))
        self.assertIn("must save a snapshot", info(replica)["master_link_error"])
        self.assertEqual(replica.call("DBSIZE"), 200)
        self.assertEqual(len(replica.call("GET", "k199")), 100_000)
        subprocess.run(["mount", "-o", "remount,size=200m", mount], check=True)
        self.wait_level(primary, replica)
        self.assertEqual(replica.call("DBSIZE"), 0)
        self.assertEqual(len(self.copies(mount)), 1)


if __name__ == "__main__":
    unittest.main()
