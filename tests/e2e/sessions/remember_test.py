#!/usr/bin/env python3
"""Remembered sessions with restarts, accounts, bindings, full memory and clusters."""

import contextlib
import pathlib
import unittest

from clusters import Node, ShardsCase, is_level, primary_of, shard_of
from holdings import named
from on_disk import InFolder, wait_for
from resp import Connection
from sessions.audit_test import brief, lines_of
from sessions.device_binding_test import Browser
from slow import slow

WEEK = 7 * 86400


def remembered(client: Connection, user: str = "ana", *options: str | int) -> tuple[bytes, bytes]:
    """The token and the secret of a new session."""
    token = client.call("SESSION.CREATE", "web", user, "FIELDS", 1, "cart", 3, *options)[1]
    return token, client.call("SESSION.REMEMBER", token, WEEK)[1]


def resume(client: Connection, secret: bytes, *options: str | bytes) -> bytes | None:
    reply = client.call("SESSION.RESUME", "web", secret, *options)
    return reply and named(reply)[b"token"]


class OneServer(InFolder):
    def test_secret_survives_a_restart_but_appears_in_no_file_or_log(self) -> None:
        client = self.start("--slowlog-log-slower-than", "0", "--audit-log", "audit.log")
        in_snapshot = remembered(client, "ana", "IDLE", 1)
        client.call("SAVE")
        in_log = remembered(client, "bob", "IDLE", 1)
        resumed = remembered(client, "eve")[1]
        secrets = [*in_snapshot, *in_log, resumed, resume(client, resumed, "FROM", "10.0.0.7")]
        self.assertIn("resume eve 10.0.0.7 default", map(brief, lines_of(client, self.folder)))
        kept = client.raw("SLOWLOG", "GET", -1) + b"".join(
            path.read_bytes() for path in pathlib.Path(self.folder).rglob("*") if path.is_file())
        self.assertEqual([each for each in secrets if each in kept], [])
        client = self.restart()
        for token, secret in (in_snapshot, in_log):
            wait_for(lambda token=token: not client.call("SESSION.GET", token, "NOTOUCH"))
            self.assertEqual(len(client.call("SESSION.GET", resume(client, secret, "IDLE", "600"),
                                             "BRIEF")), 2)

    def test_fields_of_a_timed_out_device_leave_memory_and_new_files(self) -> None:
        client = self.start()
        token = client.call("SESSION.CREATE", "web", "ana", "FIELDS", 1, "key", "private" * 500)[1]
        secret = client.call("SESSION.REMEMBER", token, WEEK)[1]

        def is_exported() -> bool:
            client.call("SAVE")
            return b"privateprivate" in pathlib.Path(self.folder, "dump.rdb").read_bytes()

        client.call("CONFIG", "SET", "rdbcompression", "no")
        self.assertTrue(is_exported())
        client.call("SESSION.TOUCH", token, "IDLE", 1)
        wait_for(lambda: named(client.call("SESSION.STATS", "web"))[b"bytes"] < 200)
        self.assertFalse(is_exported())
        self.assertTrue(resume(client, secret))

    def test_resume_checks_the_binding_which_can_be_refreshed_after_a_timeout(self) -> None:
        client = self.start("--test-mode", "yes")
        browser = Browser(client, "web").bind()
        secret = client.call("SESSION.REMEMBER", browser.token, WEEK)[1]
        client.call("TEST.ADVANCE", 86_400_000)
        for cookie in (b"", browser.cookie):
            self.assertRegex(client.raw("SESSION.RESUME", "web", secret, "DEVICE", cookie),
                             b"^-WRONGDEVICE")
        browser.token = resume(client, secret, "DEVICE", browser.refresh().cookie)
        self.assertTrue(browser.is_enforced())

    def test_block_ends_the_secret_for_good(self) -> None:
        client = self.start()
        secret = remembered(client)[1]
        client.call("SESSION.BLOCK", "web", "ana")
        client.call("SESSION.UNBLOCK", "web", "ana")
        self.assertIsNone(resume(client, secret))

    def test_full_memory_stops_neither_resuming_nor_logging_out(self) -> None:
        client = self.start()
        secret = remembered(client)[1]
        client.call("CONFIG", "SET", "maxmemory", 1)
        token = resume(client, secret)
        self.assertIn(secret, client.call("SESSION.REMEMBER", token, WEEK, "SECRET", secret))
        self.assertEqual(client.call("SESSION.FORGET", "web", secret), 1)

    def test_account_gains_no_right_that_it_was_denied(self) -> None:
        admin = self.start()
        token, secret = remembered(admin)
        commands = (("SESSION.REMEMBER", token, WEEK, "SECRET", secret),
                    ("SESSION.RESUME", "web", secret), ("SESSION.FORGET", "web", secret))
        for rules, replies in (
                ("ns:blog", [b"-NOSE", b"-NOPE", b"-NOPE"]),
                ("ns:web -session.rotate -session.destroy", [b"-NOPE"] * 3),
                ("ns:web", [b"*4\r\n$", b"*12\r\n", b":1\r\n"])):
            admin.call("ACL", "SETUSER", "shop", "reset", "on", ">pw", "+@session", *rules.split())
            with contextlib.closing(self.server.connect()) as client:
                client.call("AUTH", "shop", "pw")
                self.assertEqual([client.raw(*each)[:5] for each in commands], replies)


class ClusterChanges(ShardsCase):
    @slow
    def test_secrets_and_logouts_survive_a_failover(self) -> None:
        self.needs_failover = True
        nodes = self.form(3, "--replica-reads", "yes")
        primary = primary_of(nodes)
        nodes.remove(primary)
        client = self.connect(nodes[0])
        (token, kept), (_, ended) = (remembered(client, "ana", "IDLE", 2) for _ in range(2))
        self.assertEqual(client.call("SESSION.FORGET", "web", ended), 1)
        wait_for(lambda: not client.call("SESSION.GET", token, "NOTOUCH"))
        primary.kill()
        nodes[0].insist("SET", "after", "failover")
        self.assertEqual([bool(resume(client, each)) for each in (kept, ended)], [True, False])

    @slow
    def test_secrets_survive_slot_migration_also_outside_the_users_slot(self) -> None:
        first, second = self.grow(1, 0)[0], Node()
        client = self.connect(first)
        secrets = []
        for number in range(8):
            token = f"an-id-that-the-framework-made-{number}"
            client.call("SESSION.SAVE", "web", token, "USER", f"user{number}")
            secrets += [client.call("SESSION.REMEMBER", token, WEEK)[1],
                        remembered(client, f"user{number}")[1]]
            client.call("SESSION.TOUCH", token, "IDLE", 1)
        wait_for(lambda: not client.call("SESSION.GET", token, "NOTOUCH"))
        self.addCleanup(self.end, second)
        self.add(first, [second])
        wait_for(lambda: is_level(first, 2))
        for number, secret in enumerate(secrets):
            token = resume(client, secret, "IDLE", "600", "TO", f"the-id-after-a-restart-{number}")
            self.assertTrue(client.call("SESSION.GET", token))
        first.manage("drain", shard_of(first))
        client = self.connect(second)
        self.assertEqual({client.call("SESSION.FORGET", "web", each) for each in secrets}, {1})

    @slow
    def test_login_under_any_id_ends_a_timed_out_device_in_another_shard(self) -> None:
        """A short id, or one whose device has timed out, is stored under a key of its namespace."""
        client = self.connect(self.grow(2, 0)[0])
        client.call("SESSION.POLICY", "web", "SET", "max", 1, "on-limit", "reject")
        ids = {f"user{number}": f"an-id-that-the-framework-made-{number}" for number in range(12)}
        for user, token in ids.items():
            client.call("SESSION.SAVE", "web", token, "USER", user)
            client.call("SESSION.REMEMBER", token, WEEK)
            client.call("SESSION.TOUCH", token, "IDLE", 1)
        wait_for(lambda: not client.call("SESSION.GET", token, "NOTOUCH"))
        for number, (user, token) in enumerate(ids.items()):
            new_id = (f"short-{number}", token, f"{token}-again")[number % 3]
            handle = client.call("SESSION.SAVE", "web", new_id, "USER", user)[1]
            devices = client.call("SESSION.LIST", "web", user)[1]
            self.assertEqual([named(each)[b"handle"] for each in devices], [handle])


if __name__ == "__main__":
    unittest.main()
