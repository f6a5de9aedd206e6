"""Without options, memory is bounded, and crawlers that fill it stop no login."""

import itertools
import os
import pathlib
import tempfile
import unittest
from typing import Any

import isolation
import servers
from replicas import info, wait_for
from resp import Connection, ReplyError, send_all
from slow import slow

MB = 1 << 20
MACHINE = 64 * MB
THRESHOLD = (MACHINE - 8 * MB) // 4 * 3
IDS = (f"a-session-id-{number:020}" for number in itertools.count())


def save(session_id: str, size: int = 20) -> tuple:
    """What a drop-in store without the option `user` sends."""
    return ("SESSION.SAVE", "shop", session_id, "IDLE", 86400,
            "FIELDS", 1, "data", os.urandom(size))


def refusals(client: Connection, commands: list[tuple]) -> list[ReplyError]:
    return [reply for reply in send_all(client, commands) if isinstance(reply, ReplyError)]


def fill(client: Connection, size: int) -> list[ReplyError]:
    return [error for _ in range(size // MB) for error in refusals(
        client, [("SET", next(IDS), os.urandom(MB // 100)) for _ in range(100)])]


def figure(client: Connection, name: str) -> int:
    return int(info(client, "everything")[name])


class MachineCase(unittest.TestCase):
    def small_machine(self) -> list[str]:
        """The command that runs another on a machine with little memory."""
        meminfo = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "meminfo")
        meminfo.write_text(f"MemTotal: {MACHINE // 1024} kB\n", encoding="ascii")
        unshare = [word for word in isolation.own_spaces("--mount") if word != "--fork"]
        return [*unshare, "sh", "-c", 'mount --bind "$0" /proc/meminfo && exec "$@"', str(meminfo)]

    def start(self, *options: Any, **how: Any) -> tuple[servers.Server, Connection]:
        server = self.enterContext(servers.cloakroom(*options, **how))
        wait_for(lambda: "Ready to accept connections" in server.log())
        client = server.connect()
        self.addCleanup(client.close)
        return server, client


class Flood(MachineCase):
    def flood(self, *options: str, under: Any = ()) -> None:
        _, client = self.start("--test-mode", "yes", *options, under=under)
        login, crawler = next(IDS), next(IDS)
        send_all(client, [save(login), save(crawler)])
        client.call("TEST.ADVANCE", 61_000)
        client.call("SESSION.LOAD", "shop", login)
        limit = figure(client, "maxmemory_effective")
        users = []
        for number in range(3 * limit // MB):
            form = client.call("SESSION.ANON", "shop", "FIELDS", 1, "csrf", "x")[1]
            # Sizes change, so that memory is fragmented.
            size = 500 + number * 37 % 3000
            self.assertFalse(refusals(client, [save(next(IDS), size) for _ in range(MB // size)]))
            users.append(client.call("SESSION.ROTATE", form, "USER", f"user{number}")[1])
        self.assertGreater(figure(client, "evicted_keys"), 1000)
        self.assertLess(figure(client, "used_memory")
                        - figure(client, "mem_not_counted_for_evict"), limit * 1.02)
        self.assertIsNone(client.call("SESSION.LOAD", "shop", crawler))
        for token in (login, *users):
            self.assertIsNotNone(client.call("SESSION.GET", token), token)

    def test_logins_go_on_at_maxmemory(self) -> None:
        self.flood("--maxmemory", "16mb")

    @slow
    def test_logins_go_on_under_an_rlimit(self) -> None:
        for limit in (f"--as={110 * MB}", f"--data={110 * MB}"):
            with self.subTest(limit):
                self.flood(under=("prlimit", limit))

    @slow
    def test_logins_go_on_in_the_memory_of_the_machine(self) -> None:
        self.flood(under=self.small_machine())


class MachineMemory(MachineCase):
    def assert_only_warns(self, server: servers.Server, client: Connection) -> None:
        wait_for(lambda: "memory_unbounded" in info(client, "warnings").values())
        self.assertIn("does not limit its memory", server.log())
        self.assertFalse(fill(client, MACHINE // 2))

    def test_writes_fail_before_the_machine_is_full(self) -> None:
        _, client = self.start("--save", "", "--maxmemory-keys", "25%", under=self.small_machine())
        self.assertEqual(figure(client, "maxmemory_effective"), THRESHOLD)
        self.assertFalse(fill(client, THRESHOLD // 2))
        self.assertRegex(str(fill(client, MACHINE)[0]), "OOM")
        self.assertLess(figure(client, "used_memory"), MACHINE)
        # The operator's own limit replaces the machine's, even if it is higher.
        client.call("CONFIG", "SET", "maxmemory", "1gb")
        self.assertFalse(fill(client, MACHINE // 2))

    def test_the_size_of_the_machine_asks_for_no_disk_space(self) -> None:
        _, client = self.start()
        self.assertGreater(figure(client, "maxmemory_effective"), 0)
        wait_for(lambda: figure(client, "disk_recommended_bytes") > 0)
        self.assertLess(figure(client, "disk_recommended_bytes"), 512 * MB)

    @slow
    def test_a_server_that_starts_near_the_threshold_only_warns(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        server, client = self.start(folder=folder)
        fill(client, THRESHOLD // 4)
        server.stop()
        server, client = self.start(folder=folder, under=self.small_machine())
        wait_for(lambda: figure(client, "maxmemory_effective") == THRESHOLD)
        while figure(client, "used_memory_keys") < 0.85 * THRESHOLD:
            self.assertFalse(fill(client, MB))
        server.stop()
        self.assert_only_warns(*self.start(folder=folder, under=self.small_machine()))

    @slow
    def test_a_restart_after_a_flood_keeps_the_bound(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        server, client = self.start(folder=folder, under=self.small_machine())
        while figure(client, "evicted_keys") == 0:
            self.assertFalse(refusals(client, [save(next(IDS), 4000) for _ in range(200)]))
        server.stop()
        _, client = self.start(folder=folder, under=self.small_machine())
        self.assertGreater(figure(client, "used_memory"), 0.8 * THRESHOLD)
        wait_for(lambda: figure(client, "maxmemory_effective") == THRESHOLD)

    @slow
    def test_a_replica_with_too_much_data_accepts_writes_after_its_promotion(self) -> None:
        source, primary = self.start("--save", "")
        options = ("--replicaof", "127.0.0.1", source.port)
        growing = self.start(*options, under=self.small_machine())
        wait_for(lambda: info(growing[1])["master_link_status"] == "up")
        fill(primary, MACHINE)
        for server, client in (growing, self.start(*options, under=self.small_machine())):
            wait_for(lambda client=client: info(client)["master_link_status"] == "up"
                     and client.call("DBSIZE") == primary.call("DBSIZE"))
            client.call("REPLICAOF", "NO", "ONE")
            self.assert_only_warns(server, client)


if __name__ == "__main__":
    unittest.main()
