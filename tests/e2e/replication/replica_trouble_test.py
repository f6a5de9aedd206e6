#!/usr/bin/env python3
"""Replicas that are stopped, hang on a slow link, or have a full disk, or share theirs: the
primary goes on, and they catch up."""

import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

import servers
from on_disk import wait_for
from replicas import Relay, ReplicaCase, info


class ReplicaTroubleTest(ReplicaCase):
    def test_a_stopped_replica_holds_nobody_up_and_goes_on(self):
        server, primary = self.start()
        other_server, other = self.start()
        _, third = self.start()
        for replica in (other, third):
            self.follow(replica, server.port)
        self.wait_level(primary, other, third)
        other_server.process.send_signal(signal.SIGSTOP)
        try:
            self.write(primary, 1)
            self.assertEqual(primary.call("WAIT", 1, 0), 1)
            self.assert_equal(primary, third)
        finally:
            other_server.process.send_signal(signal.SIGCONT)
        self.wait_level(primary, other)
        self.assert_equal(primary, other)
        self.assertEqual(info(primary, "stats")["sync_full"], "2")

    def test_a_slow_link_costs_the_primary_no_memory(self):
        server, primary = self.start("--repl-backlog-size", "1000000")
        relay = Relay(server.port)
        self.addCleanup(relay.close)
        _, replica = self.start()
        self.follow(replica, relay.port)
        self.wait_level(primary, replica)
        relay.slow = True
        before = int(info(primary, "memory")["used_memory"])
        for number in range(400):
            primary.call("SET", "large", f"{number}" + "x" * 100_000)
        self.assertLess(int(info(primary, "memory")["used_memory"]), before + 10_000_000)
        self.assertEqual(primary.call("WAIT", 1, 1), 0)
        relay.slow = False
        self.wait_level(primary, replica)
        self.assert_equal(primary, replica)
        self.assertEqual(info(primary, "stats")["sync_full"], "1")

    def test_a_full_sync_evicts_nothing(self):
        server, primary = self.start("--maxmemory-policy", "allkeys-lru")
        for number in range(400):
            primary.call("SET", f"key{number}", "x" * 100_000)
        used = int(info(primary, "memory")["used_memory"])
        # The backlog counts, and what the allocator adds to each string.
        primary.call("CONFIG", "SET", "maxmemory", used + 12_000_000)
        relay = Relay(server.port)
        self.addCleanup(relay.close)
        relay.slow = True
        _, replica = self.start()
        self.follow(replica, relay.port)
        wait_for(lambda: info(primary, "stats")["sync_full"] == "1")
        for number in range(400):
            primary.call("SET", f"key{number}", "y" * 100_000)
        memory = info(primary, "memory")
        self.assertGreater(int(memory["mem_clients_slaves"]), 25_000_000)
        self.assertGreater(int(memory["used_memory"]), int(memory["maxmemory"]))
        self.assertEqual(info(primary, "stats")["evicted_keys"], "0")
        self.assertEqual(primary.call("DBSIZE"), 400)
        relay.slow = False
        self.wait_level(primary, replica)
        self.assert_equal(primary, replica)

    def test_a_replica_that_keeps_nothing_leaves_its_directory_as_it_is(self):
        server, primary = self.start()
        self.write(primary, 1)
        folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, folder)
        with servers.cloakroom("--save", "", "--dir", folder) as before:
            client = before.connect()
            client.call("SET", "a", "1")
            client.call("SAVE")
            client.close()

        def files():
            return {path: path.read_bytes() for path in pathlib.Path(folder).rglob("*")
                    if path.is_file() and not path.parent.name.startswith("diverged-")}
        for _ in range(2):
            _, replica = self.start("--appendonly", "no", "--dir", folder)
            wait_for(lambda: info(replica, "persistence")["loading"] == "0")
            self.assertEqual(replica.call("GET", "a"), b"1")
        there = files()
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        self.assert_equal(primary, replica)
        self.assertEqual(files(), there)

    def test_a_replica_with_a_full_disk_waits_for_space(self):
        server, primary = self.start()
        mount = tempfile.mkdtemp()
        self.addCleanup(os.rmdir, mount)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=24m", "tmpfs", mount], check=True)
        self.addCleanup(subprocess.run, ["umount", mount], check=True)
        _, replica = self.start("--auto-aof-rewrite-percentage", "0", folder=mount)
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        for number in range(400):
            primary.call("SET", f"k{number % 10}", f"{number}" + "x" * 100_000)
        newest = int(info(primary)["master_repl_offset"])
        wait_for(lambda: replica.call("EXISTS", "k1"))
        self.assertEqual(primary.call("WAIT", 1, 300), 0)
        self.assertEqual(replica.call("PING"), b"PONG")
        self.assertLess(int(info(replica)["slave_repl_offset"]), newest)
        self.assertIsNotNone(replica.call("GET", "k1"), "it serves reads")
        subprocess.run(["mount", "-o", "remount,size=200m", mount], check=True)
        self.wait_level(primary, replica)
        self.assert_equal(primary, replica)


if __name__ == "__main__":
    unittest.main()
