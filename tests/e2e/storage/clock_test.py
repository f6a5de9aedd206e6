#!/usr/bin/env python3
"""Real servers whose wall clock somebody sets while they run, or while they do not: what is to live
for an hour does, and what a client calls a time of day is that of the clock as it is set."""

import os
import pathlib
import struct
import tempfile
import time
import unittest
from typing import Any

import servers
from on_disk import kill, wait_for
from replicas import ReplicaCase, info, wait_delayed_on_disk

HOUR = 3_600_000
YEAR = 365 * 24 * HOUR
TOKEN = "ticket-0123456789abcdefghij"


class Clock:
    """The wall clock of the servers that are started while it is `worn`."""

    def __init__(self) -> None:
        file, self.path = tempfile.mkstemp(prefix="cloakroom-clock-")
        os.close(file)
        self.step(0)

    def step(self, ms: int) -> None:
        """From now on the clock is `ms` ahead of the true time."""
        with open(self.path, "r+b") as file:
            file.write(struct.pack("<q", ms))

    def __enter__(self) -> None:
        os.environ["LD_PRELOAD"] = str(servers.BUILD / "clock_step.so")
        os.environ["CLOCK_STEP"] = self.path

    def __exit__(self, *_: Any) -> None:
        del os.environ["LD_PRELOAD"], os.environ["CLOCK_STEP"]


class ClockTest(ReplicaCase):
    def setUp(self) -> None:
        self.clock = Clock()
        self.addCleanup(os.unlink, self.clock.path)

    def start_with_clock(self, *arguments: Any, **options: Any) -> Any:
        with self.clock:
            return self.start(*arguments, **options)

    def wait_for_clock(self, client: Any, ms: int) -> None:
        """Waits until the server has seen that the clock is `ms` ahead."""
        def seen() -> bool:
            seconds, micros = client.call("TIME")
            ahead = int(seconds) * 1000 + int(micros) // 1000 - time.time() * 1000
            return abs(ahead - ms) < 60_000
        wait_for(seen)

    def log_in(self, client: Any) -> None:
        client.call("SESSION.PUT", "web", TOKEN, "ana")  # idle for half an hour
        client.call("SET", "login", "ana", "EX", 1800)

    def assert_logged_in(self, client: Any) -> None:
        self.assertIsNotNone(client.call("SESSION.GET", TOKEN, "NODATA", "NOTOUCH"))
        left = client.call("PTTL", "login")
        self.assertTrue(1_700_000 < left <= 1_800_000, left)

    def test_wall_clock_changes_do_not_expire_sessions(self) -> None:
        server, client = self.start_with_clock("--timeout", "300")
        idle = server.connect()
        self.addCleanup(idle.close)
        idle.call("PING")
        self.log_in(client)
        for step in (2 * HOUR, -5 * HOUR, 3 * YEAR, -20 * YEAR, 0):
            self.clock.step(step)
            self.wait_for_clock(client, step)
            self.assert_logged_in(client)
            now = int(client.call("TIME")[0])
            client.call("SET", "hour", "v", "EXAT", now + 3600)
            left = client.call("PTTL", "hour")
            self.assertTrue(3_590_000 < left <= 3_600_000 + 10, (step, left))
            self.assertEqual(client.call("EXPIRETIME", "hour"), now + 3600)
        self.assertEqual(idle.call("PING"), b"PONG", "timeout 300 counts what has passed")

    def test_restart_with_a_changed_wall_clock_does_not_expire_sessions(self) -> None:
        server, client = self.start_with_clock()
        self.log_in(client)
        for step in (2 * HOUR, 0, -3 * HOUR, 0):
            kill(server)
            self.clock.step(step)
            server, client = self.start_with_clock(folder=server.folder)
            wait_for(lambda: info(client, "persistence")["loading"] == "0")
            self.assert_logged_in(client)

    def test_failover_to_a_replica_with_a_wrong_clock_keeps_sessions(self) -> None:
        _, primary = self.start()
        other, replica = self.start_with_clock()
        self.follow(replica, self.port_of(primary))
        self.log_in(primary)
        self.wait_level(primary, replica)
        for step in (2 * HOUR, 0, -YEAR):
            self.clock.step(step)
            self.wait_for_clock(replica, step)
            self.assert_logged_in(replica)
            self.assert_equal(primary, replica)
        primary.call("FAILOVER", "TO", "127.0.0.1", other.port, "TIMEOUT", 5000)
        wait_for(lambda: info(replica)["role"] == "master")
        self.assert_logged_in(replica)
        self.assertGreater(replica.call("SESSION.TOUCH", TOKEN), 1_700_000)
        wait_for(lambda: info(primary)["role"] == "slave"
                 and info(primary)["master_link_status"] == "up")
        self.assert_logged_in(primary)

    def test_replica_backup_keeps_session_lifetimes_despite_a_wrong_primary_clock(self) -> None:
        """Only the clock of the replica tells how long ago the backup was made."""
        for step in (-5 * HOUR, 2 * YEAR):
            self.clock.step(step)
            first, primary = self.start_with_clock()
            other, replica = self.start("--replicaof", f"127.0.0.1 {first.port}")
            self.log_in(primary)
            self.wait_level(primary, replica)
            replica.call("BACKUP", "all.img")
            _, restored = self.start("--restore", f"{other.folder}/backups/all.img",
                                     "--restore-revoked", "no")
            wait_for(lambda client=restored: info(client, "persistence")["loading"] == "0")
            self.assert_logged_in(restored)

    def test_promote_until_works_on_a_delayed_replica_with_a_wrong_clock(self) -> None:
        first, primary = self.start()
        delayed = ("--replicaof", f"127.0.0.1 {first.port}", "--replica-apply-delay", "600")
        self.clock.step(-2 * HOUR)
        late, replica = self.start_with_clock(*delayed)
        wait_for(lambda: info(replica)["master_link_status"] == "up")
        primary.call("SET", "good", "v")
        until = int(primary.call("TIME")[0]) + 1
        wait_for(lambda: int(primary.call("TIME")[0]) > until)
        primary.call("FLUSHALL")
        primary.call("SET", "after the mistake", "v")
        wait_delayed_on_disk(late, b"after the mistake")
        kill(first)
        kill(late)
        _, replica = self.start_with_clock(*delayed, folder=late.folder)
        wait_for(lambda: info(replica, "persistence")["loading"] == "0")
        replica.call("PROMOTE", "UNTIL", until * 1000)
        self.assertEqual(replica.call("KEYS", "*"), [b"good"])

    def test_recover_until_uses_the_wall_clock_time_at_which_writes_were_made(self) -> None:
        server, client = self.start_with_clock("--log-keep", "7d")
        client.call("SET", "before", "v")
        clock_file = pathlib.Path(server.folder, "clock")
        unstepped = clock_file.read_bytes()
        self.clock.step(-6 * HOUR)
        self.wait_for_clock(client, -6 * HOUR)
        wait_for(lambda: clock_file.read_bytes() != unstepped)  # it is saved in the background
        client.call("SET", "good", "v")
        seconds, micros = client.call("TIME")
        wrong = int(seconds) * 1000 + int(micros) // 1000
        wait_for(lambda: int(client.call("TIME")[0]) * 1000 > wrong + 1)
        client.call("FLUSHALL")
        kill(server)
        self.clock.step(0)
        _, client = self.start_with_clock("--log-keep", "7d", "--recover-until", wrong,
                                          folder=server.folder)
        wait_for(lambda: info(client, "persistence")["loading"] == "0")
        self.assertEqual(sorted(client.call("KEYS", "*")), [b"before", b"good"])


if __name__ == "__main__":
    unittest.main()
