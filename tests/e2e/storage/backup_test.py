#!/usr/bin/env python3
"""Backups that a cron job takes: dated names, of which the newest stay; and what lives again when
one is restored."""

import datetime
import os
import pathlib
import tempfile
import unittest

import servers
from on_disk import InFolder, tool, wait_for
from resp import Connection, ReplyError, encode


class Backups(InFolder):
    def backups(self) -> pathlib.Path:
        return pathlib.Path(self.folder, "backups")

    def names(self) -> list[str]:
        return sorted(path.name for path in self.backups().iterdir())

    def test_backup_keep_retains_the_newest_dated_backups(self) -> None:
        client = self.start()
        client.call("SET", "a", "1")
        self.backups().mkdir()
        elsewhere = pathlib.Path(self.folder, "elsewhere.img")
        elsewhere.write_text("moved away")
        others = ["nightly-20200230.img", "nightly-20200101.img.gz", "weekly-20200101.img",
                  "nightly-%Y%m%d.img"]
        for name in [*others, *(f"nightly-2020010{day}.img" for day in range(1, 6))]:
            (self.backups() / name).write_text("old")
        (self.backups() / "nightly-20190101.img").symlink_to(elsewhere)
        (self.backups() / "nightly-20190102.img").mkdir()
        stay = [*others, "nightly-20190101.img", "nightly-20190102.img"]
        before = datetime.datetime.now(datetime.timezone.utc)
        self.assertEqual(client.call("BACKUP", "nightly-%Y%m%d.img", "KEEP", 3), b"OK")
        after = datetime.datetime.now(datetime.timezone.utc)
        made = sorted(set(self.names()) - set(stay))
        self.assertEqual(made[:2], ["nightly-20200104.img", "nightly-20200105.img"])
        self.assertIn(made[2:], [[f"nightly-{time:%Y%m%d}.img"] for time in (before, after)])
        self.assertEqual(set(stay) - set(self.names()), set())
        if before.date() == after.date():
            self.refuses_the_second(client, made[2])

        backup = self.backups() / made[2]
        with tempfile.TemporaryDirectory() as other:
            self.server.stop()
            self.assertEqual(self.start("--restore", backup, folder=other).call("GET", "a"), b"1")

    def test_backup_waits_for_a_running_snapshot(self) -> None:
        client = self.start()
        client.call("MSET", *(word for i in range(20_000) for word in (f"key:{i}", "v")))
        client.send_bytes(encode(("BGSAVE",)) + encode(("BACKUP", "a.img")) +
                          encode(("BGSAVE", "SCHEDULE")) +
                          encode(("BACKUP", "b-%Y.img", "KEEP", 1)))
        self.assertEqual(client.read(), b"Background saving started")
        self.assertEqual(client.read(), b"OK")
        self.assertIn(b"Background saving", client.read())
        self.assertEqual(client.read(), b"OK")
        self.assertEqual(len(self.names()), 2)

    def refuses_the_second(self, client: Connection, name: str) -> None:
        """Expects that BACKUP refuses an existing name, and removes no older backup."""
        names = self.names()
        try:
            client.call("BACKUP", "nightly-%Y%m%d.img", "KEEP", 1)
        except ReplyError as refused:
            self.assertIn(f"'{name}'", str(refused))
            self.assertIn("already exists", str(refused))
            self.assertEqual(self.names(), names)
        else:  # a new day has begun, which gives another name
            self.assertNotIn(name, self.names(), "the backup was replaced")

    def test_backup_keep_rejects_invalid_names_and_counts(self) -> None:
        client = self.start()
        for words, said in ((("a-%y.img", "KEEP", 3), "'%y'"), (("a.img", "KEEP", 3), "the date"),
                            (("%F", "KEEP", 0), "KEEP 0"), (("%F", "KEEP", "x"), "not an integer"),
                            (("%F", "KEEP"), "needs one number"), (("%F", "KEPT", 3), "'KEPT'"),
                            (("/tmp/%F", "KEEP", 3), "not a valid backup name"),
                            (("image-0000%Y000000000000.img", "KEEP", 3), "name is reserved")):
            with self.subTest(words), self.assertRaises(ReplyError) as refused:
                client.call("BACKUP", *words)
            self.assertIn(said, str(refused.exception))
        self.assertEqual(client.call("BACKUP", "100%Y.img"), b"OK")
        self.assertEqual(self.names(), ["100%Y.img"])

    def test_restore_revoked_option_ends_all_sessions_of_the_backup(self) -> None:
        client = self.start()
        client.call("HELLO", 3)
        token = client.call("SESSION.CREATE", "web", "ana")[b"token"]
        own = "a-token-that-a-framework-minted-0001"
        client.call("SESSION.PUT", "shop", own, "")
        client.call("SESSION.POLICY", "web", "SET", "max", 7)
        client.call("SET", "a", "1")
        client.call("BACKUP", "a.img")
        client.call("SESSION.DESTROY", token)
        self.server.stop()
        backup = os.path.join(self.folder, "backups", "a.img")
        for revoked in ("no", "yes"):
            with self.subTest(revoked), tempfile.TemporaryDirectory() as other:
                client = self.start("--restore", backup, "--restore-revoked", revoked, folder=other)
                lives = revoked == "no"
                wait_for(lambda: "Ready to accept connections" in self.server.log())
                self.assertEqual("LIVE AGAIN" in self.server.log(), lives)
                self.assertEqual(client.call("SESSION.GET", token) is not None, lives)
                self.server.stop()
                client = self.start(folder=other)
                for each in (token, own):
                    self.assertEqual(client.call("SESSION.GET", each) is not None, lives)
                self.assertEqual(client.call("GET", "a"), b"1")
                self.assertIn(7, client.call("SESSION.POLICY", "web"))
                fresh = client.call("SESSION.CREATE", "web", "ana")[1]
                self.server.stop()
                self.assertIsNotNone(self.start(folder=other).call("SESSION.GET", fresh),
                                     "they are ended once, not at each start")
                self.server.stop()

    def test_restore_revoked_option_requires_a_valid_value(self) -> None:
        port = servers.free_port()
        for words, said in ((("--restore", "x", "--restore-revoked", "x"), "must be yes or no"),
                            (("--restore", "x", "--restore-revoked"), "needs a value")):
            code, text = tool(self.folder, "--port", port, *words)
            self.assertEqual((code, said in text), (1, True), text)


if __name__ == "__main__":
    unittest.main()
