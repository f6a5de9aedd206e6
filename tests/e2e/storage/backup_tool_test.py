"""`cloakroom-cli backup create`, `list` and `verify` with a standalone server."""

import hashlib
import json
import pathlib
import random
import signal
import stat
import subprocess
import tempfile
import unittest

import servers
from on_disk import info, wait_for
from resp import ReplyError
from slow import slow


class BackupToolTest(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "a" / "b"
        self.start()
        self.client.call("SET", "k", "v")

    def start(self, *options: object) -> None:
        self.server = self.enterContext(
            servers.cloakroom("--appendonly", "no", "--save", "", *options))
        self.client = self.server.connect()
        self.addCleanup(self.client.close)
        wait_for(lambda: info(self.client, "loading") == "0")

    def command(self, *words: object) -> list[str]:
        return [str(servers.BUILD / "cloakroom-cli"), "-p", str(self.server.port), *map(str, words)]

    def tool(self, *words: object, code: int = 0, under: tuple[str, ...] = ()) -> str:
        done = subprocess.run([*under, *self.command(*words)], capture_output=True, text=True,
                              timeout=120, umask=0, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def create(self, *options: object) -> pathlib.Path:
        printed = self.tool("backup", "create", self.dir, *options)
        return pathlib.Path(printed.split("saved in ")[1].splitlines()[0])

    def fill(self, count: int, size: int = 50_000) -> bytes:
        value = random.Random(size).randbytes(size)
        for i in range(count):
            self.client.call("SET", f"big:{i}", value)
        return value

    def test_backup_contains_data_and_accounts_and_only_its_owner_can_read_it(self) -> None:
        value = self.fill(3, 700_000)
        self.client.call("SESSION.CREATE", "web", "ana")
        self.client.call("ACL", "SETUSER", "shop", "on", ">pw", b"%R~\xff*", "+@all", "-@admin")
        self.client.call("ACL", "SETUSER", "saver", "on", ">pw", "+@admin")
        words = ("-a", "pw", "backup", "create", self.dir)
        self.assertIn("NOPERM", self.tool("--user", "shop", *words, code=1))
        self.assertNotIn("warning", self.tool("--user", "saver", *words))
        backup, = self.dir.iterdir()
        for path in (self.dir, *self.dir.rglob("*")):
            self.assertEqual(stat.S_IMODE(path.stat().st_mode), 0o700 if path.is_dir() else 0o600)
        manifest = json.loads((backup / "manifest.json").read_text())
        self.assertIn("%25R~%ff*", manifest["settings"]["user:shop"])
        self.assertEqual(manifest["files"][0]["sha256"],
                         hashlib.sha256((backup / "shard-0.img").read_bytes()).hexdigest())
        self.assertRegex(self.tool("backup", "verify", self.dir), r"MB +4 +1 +0 +0 +ok")
        self.start("--restore", backup / "shard-0.img")
        self.assertEqual(self.client.call("MGET", "k", "big:2"), [b"v", value])

    def test_backups_that_begin_in_the_same_millisecond_are_all_kept(self) -> None:
        frozen = ("env", "TZ=UTC", "faketime", "--exclude-monotonic", "-f", "2027-01-01 00:00:00")
        for _ in range(3):
            self.tool("backup", "create", self.dir, under=frozen)
        self.assertEqual(sorted(each.name for each in self.dir.iterdir()),
                         [f"20270101T000000.00{ms}Z" for ms in range(3)])
        self.tool("backup", "verify", self.dir)

    @slow
    def test_backup_verify_detects_corrupt_and_missing_files(self) -> None:
        self.create()
        backup = self.create()
        for file in list(backup.iterdir()):
            good = file.read_bytes()
            flips = [good[:i] + bytes([good[i] ^ 1]) + good[i + 1:]
                     for i in range(0, len(good), 23)]
            for bad in {*flips, good[:-9], good + b"x", b"", b'{"files":' + b"[" * 9999,
                        good.replace(b'"shard-0', b'"../shard-0')} - {good}:
                file.write_bytes(bad)
                self.assertIn(file.name, self.tool("backup", "verify", backup, code=1))
            file.unlink()
            self.tool("backup", "verify", self.dir, code=1)
            self.assertRegex(self.tool("backup", "list", self.dir), f"damaged: {file.name}.*\n.*ok")
            file.write_bytes(good)
        self.tool("backup", "verify", f"{backup}/")

    def test_corrupt_backup_does_not_hide_intact_backups(self) -> None:
        old, good, damaged = (self.create() for _ in range(3))
        (self.dir / "manifest.json").touch()
        self.start()
        for text, reason in ((b"[" * 10**6, "nested too deeply"), (b"[" + b"0," * 2**20, "values")):
            (damaged / "manifest.json").write_bytes(text)
            self.assertRegex(self.tool("backup", "list", self.dir), f"{reason}\n.*ok\n.*ok")
            for command in ("verify", "restore"):
                self.assertIn(f"the newest intact backup is {good}",
                              self.tool("backup", command, self.dir, code=1))
        self.tool("backup", "restore", good)
        self.create("--keep", 2)
        self.assertEqual([each.exists() for each in (old, good, damaged)], [False, True, True])

    def test_backup_and_export_never_rename_or_delete_an_open_file(self) -> None:
        share = ("env", f"LD_PRELOAD={servers.BUILD / 'network_share.so'}")
        (self.dir / ".cloakroom-partial-killed" / "file").mkdir(parents=True)
        for _ in range(2):
            self.tool("backup", "create", self.dir, "--keep", 1, under=share)
        self.tool("table", "export", "users", "web", self.dir / "users", under=share)
        self.fill(40)
        self.client.call("USER.CREATE", "web", 1, "FIELDS", 1, "bio", "x" * 9000)
        for words in (("backup", "create", self.dir),
                      ("table", "export", "users", "web", self.dir / "more")):
            self.assertEqual(len(list(self.dir.iterdir())), 2)
            subprocess.run(["prlimit", "--fsize=1000", "env", "--ignore-signal=XFSZ", *share,
                            *self.command(*words)], capture_output=True, timeout=120, check=False)
        self.assertEqual(len(list(self.dir.iterdir())), 2)

    def test_backup_retention_counts_only_intact_backups_and_keeps_modified_ones(self) -> None:
        renamed = self.create().rename(self.dir / "before-upgrade")
        annotated, _, good, damaged = (self.create() for _ in range(4))
        (annotated / "notes").touch()
        (damaged / "shard-0.img").write_bytes(b"")
        newest = self.create("--keep", 2)
        self.assertEqual(set(self.dir.iterdir()), {renamed, annotated, good, damaged, newest})

    def test_backup_retention_keeps_the_last_backup_from_before_a_data_loss(self) -> None:
        self.fill(500, 1)
        good = self.create()
        self.start()
        for words in (("PING",), ("PING",), ("SET", "first", "visitor")):
            self.client.call(*words)
            newest = self.create("--keep", 1)
            self.assertEqual(set(self.dir.iterdir()), {good, newest})

    def test_backup_to_a_full_disk_leaves_existing_backups_unchanged(self) -> None:
        good = self.create()
        self.fill(40)
        self.tool("backup", "create", self.dir, "--keep", 1, code=1,
                  under=("prlimit", "--fsize=100000"))
        self.assertEqual(list(self.dir.iterdir()), [good])
        wait_for(lambda: info(self.client, "backup_in_progress") == "0")

    def test_interrupted_backup_is_not_listed_and_is_cleaned_up(self) -> None:
        self.fill(40)
        self.client.call("SNAPSHOT", "BEGIN")  # the tool has to wait for it
        for number, left in ((signal.SIGTERM, 0), (signal.SIGKILL, 1)):
            with subprocess.Popen(self.command("backup", "create", self.dir),
                                  stderr=subprocess.DEVNULL) as run:
                wait_for(lambda: any(self.dir.glob(".*/manifest.json")))
                run.send_signal(number)
            self.assertEqual(len(list(self.dir.iterdir())), left)
            self.assertIn("no backups", self.tool("backup", "list", self.dir))
        self.client.close()
        self.assertEqual([self.create()], list(self.dir.iterdir()))

    @slow
    def test_snapshot_download_spills_old_values_to_disk_for_a_slow_client(self) -> None:
        self.client.call("CONFIG", "SET", "rdbcompression", "no", "save", "3600 1")
        self.fill(1600)
        digest = self.client.call("DEBUG", "DIGEST")
        self.client.call("SNAPSHOT", "BEGIN")
        chunks = [self.client.call("SNAPSHOT", "READ", 0)[2]]
        self.fill(1600, 1)
        while chunk := self.client.call("SNAPSHOT", "READ", len(chunks)):
            chunks.append(chunk[2])
        self.assertEqual(list(pathlib.Path(self.server.folder).glob("*.spill")), [])
        image = pathlib.Path(self.server.folder, "fetched")
        image.write_bytes(b"".join(chunks))
        with servers.cloakroom("--restore", image) as server:
            client = server.connect()
            self.addCleanup(client.close)
            wait_for(lambda: info(client, "loading") == "0")
            self.assertEqual(client.call("DEBUG", "DIGEST"), digest)

    def test_stalled_snapshot_download_is_aborted_if_it_cannot_spill_to_disk(self) -> None:
        self.client.call("CONFIG", "SET", "rdbcompression", "no", "save", "", "appendonly", "no")
        self.fill(1600)
        self.client.call("SNAPSHOT", "BEGIN")
        self.assertEqual(self.client.call("SNAPSHOT", "READ", 0),
                         self.client.call("SNAPSHOT", "READ", 0))
        self.fill(1600, 1)
        with self.assertRaisesRegex(ReplyError, "too slow"):
            for number in range(1, 9):
                self.client.call("SNAPSHOT", "READ", number)

    def test_backup_of_a_replica_fails_before_its_first_sync(self) -> None:
        primary = self.server.port
        self.start("--replicaof", f"127.0.0.1 {servers.free_port()}")
        self.tool("backup", "create", self.dir, code=1)
        self.client.call("REPLICAOF", "127.0.0.1", primary)
        wait_for(lambda: b"master_link_status:up" in self.client.call("INFO"))
        self.assertRegex(self.tool("backup", "verify", self.create()), r"MB +1 ")

    def test_cli_sends_backup_with_a_file_name_to_the_server(self) -> None:
        self.assertEqual(self.tool("backup", "nightly.img"), "OK\n")


if __name__ == "__main__":
    unittest.main()
