#!/usr/bin/env python3
"""A state that may lack confirmed logouts comes back without its sessions."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import servers
from on_disk import InFolder, info, kill, tool, wait_for
from resp import Connection, ReplyError

NO_LOG = ("--appendonly", "no")
KEEP = ("--restore-revoked", "no")
LEFT_OUT = "Sessions were left out"


def field(reply: list, name: bytes) -> bytes:
    return dict(zip(reply[::2], reply[1::2]))[name]


class PastSessions(InFolder):
    def fill(self, client: Connection) -> None:
        """Creates sessions of each kind, and other data."""
        self.filled_at = int(client.call("TIME")[0]) * 1000 - 1
        client.call("SESSION.POLICY", "web", "SET", "max", 7)
        client.call("SESSION.BLOCK", "web", "eve")
        client.call("SET", "session:plain", "1")
        self.token = client.call("SESSION.CREATE", "web", "ana")[1]
        rotated = client.call("SESSION.ROTATE", client.call("SESSION.CREATE", "shop", "ben")[1])[1]
        self.tokens = [self.token, rotated, client.call("SESSION.ANON", "web")[1]]
        device = client.call("SESSION.CREATE", "app", "cem", "IDLE", 1)[1]
        self.secret = field(client.call("SESSION.REMEMBER", device, 3600), b"secret")

    def check(self, client: Connection, has_sessions: bool) -> None:
        # A login that has yet to migrate from another store may have been revoked too.
        for namespace in () if has_sessions else ("web", "shop"):
            with self.assertRaisesRegex(ReplyError, "REVOKED"):
                client.call("SESSION.CREATE", namespace, "dan", "AUTHAT", self.filled_at)
        found = [client.call("SESSION.GET", token, "NOTOUCH") for token in self.tokens]
        try:
            found.append(client.call("SESSION.RESUME", "app", self.secret, "PEEK"))
        except ReplyError:
            found.append(None)
        self.assertEqual([each is not None for each in found], [has_sessions] * len(found))
        self.assertEqual(client.call("GET", "session:plain"), b"1")
        self.assertIn(7, client.call("SESSION.POLICY", "web"))
        self.assertTrue(client.call("SESSION.BLOCKED", "web", "USER", "eve"))

    def empty(self) -> str:
        return self.enterContext(tempfile.TemporaryDirectory())

    def message(self) -> str:
        wait_for(lambda: "Ready to accept connections" in self.server.log())
        [line] = [line for line in self.server.log().splitlines() if LEFT_OUT in line]
        for words in ("--restore-revoked no", "blocks are lost and must be repeated"):
            self.assertIn(words, line)
        return line

    def check_left_out(self, client: Connection, *options: str) -> None:
        """The sessions are gone for good, newer ones last, and the message leads to the old."""
        self.check(client, False)
        file = re.search(r"stay in (\S+) (until|for as long as)", self.message())[1]
        folder = client.call("CONFIG", "GET", "dir")[1].decode()
        kill(self.server)
        client = self.start(*options, folder=folder)
        self.check(client, False)
        fresh = client.call("SESSION.CREATE", "web", "ana")[1]
        for number in range(3):
            client.call("SET", "more", number)
            client.call("SAVE")
        self.server.stop()
        client = self.start(*options, folder=folder)
        self.check(client, False)
        self.assertIsNotNone(client.call("SESSION.GET", fresh))
        self.server.stop()
        self.check(self.start("--restore", file, *KEEP, folder=self.empty()), True)

    def log_out_after_record(self, *options: str) -> int:
        """Stops a server after a logout. Returns the number of an earlier record."""
        client = self.start(*options)
        self.fill(client)
        client.call("SAVE")
        record = int(self.images()[-1].stem.removeprefix("image-"))
        client.call("SESSION.DESTROY", self.token)
        kill(self.server)
        return record

    def test_backup_file(self) -> None:
        client = self.start()
        self.fill(client)
        client.call("BACKUP", "a.img")
        self.server.stop()
        backup, merged = f"{self.folder}/backups/a.img", f"{self.folder}/merged.img"
        self.assertEqual(tool(self.folder, "--merge-backup", backup, "--into", merged)[0], 0)
        for words in (("--restore", backup), ("--recover-from", backup), ("--restore", merged)):
            with self.subTest(words):
                self.check_left_out(self.start(*words, folder=self.empty()))
                self.server.stop()

    def test_own_rdb_file_however_it_is_loaded(self) -> None:
        self.log_out_after_record()
        dump = f"{self.folder}/dump.rdb"
        for option in ("--restore", "--import-rdb", "--import-aof", "--recover-from", None):
            with self.subTest(option):
                folder = self.empty()
                if option is None:
                    shutil.copy(dump, folder)
                self.check_left_out(self.start(*([option, dump] if option else []), folder=folder))
                self.server.stop()

    def test_snapshot_without_its_log(self) -> None:
        self.log_out_after_record()
        copy = self.empty()
        shutil.copy(self.images()[-1], copy)
        shutil.rmtree(f"{self.folder}/appendonlydir")
        for words, folder in ((("--recover-from", self.folder), self.empty()), ((), copy),
                              ((), self.folder)):
            with self.subTest(words=words, folder=folder):
                self.check(self.start(*words, folder=folder), False)
                self.message()
                self.server.stop()

    def segments(self) -> list[pathlib.Path]:
        return sorted(pathlib.Path(self.folder, "appendonlydir").glob("*.wal"))

    def log_out_in_second_run(self, *options: str) -> None:
        self.fill(self.start(*options))
        self.server.stop()
        self.start(*options).call("SESSION.DESTROY", self.token)
        self.server.stop()

    def check_each_way_to_load(self, *options: str) -> None:
        self.check(self.start("--recover-from", self.folder, folder=self.empty()), False)
        self.server.stop()
        self.check_left_out(self.start(*options), *options)

    def test_deleted_newest_segment(self) -> None:
        self.log_out_in_second_run()
        self.segments()[-1].unlink()
        self.check_each_way_to_load()

    def test_newest_segment_that_was_emptied_after_a_clean_stop(self) -> None:
        self.log_out_in_second_run()
        os.truncate(self.segments()[-1], 0)
        self.check(self.start(), False)

    def test_torn_first_record_of_the_newest_segment_keeps_sessions(self) -> None:
        self.log_out_in_second_run()
        os.truncate(self.segments()[-1], 70)
        self.check(self.start(), True)
        self.check(self.restart(), True)

    def test_deleted_newest_snapshot_without_a_log(self) -> None:
        self.log_out_in_second_run(*NO_LOG)
        self.images()[-1].unlink()
        self.check_each_way_to_load(*NO_LOG)

    def test_copy_of_a_whole_directory_keeps_sessions(self) -> None:
        for options in ((), NO_LOG):
            folder = self.empty()
            self.fill(self.start(*options, folder=folder))
            self.server.stop()
            copy = shutil.copytree(folder, self.empty() + "/copy")
            self.check(self.start(*options, folder=copy), True)
            self.server.stop()

    def test_later_state_of_a_release_that_ignores_the_record_keeps_sessions(self) -> None:
        for first in ((), NO_LOG):
            record = pathlib.Path(self.empty(), "newest-state")
            self.fill(self.start(*first, folder=str(record.parent)))
            self.server.stop()
            outdated = record.read_bytes()
            self.start(*first, folder=str(record.parent))
            self.server.stop()
            for second in (NO_LOG, ()):
                self.start(*second, folder=str(record.parent)).call("SET", "later", 1)
                self.server.stop()
                record.write_bytes(outdated)
                self.check(self.start(*second, folder=str(record.parent)), True)
                self.server.stop()

    def test_saved_stop_of_a_server_without_persistence_keeps_sessions(self) -> None:
        client = self.start("--appendonly", "no", "--save", "")
        self.fill(client)
        client.send("SHUTDOWN", "SAVE")
        self.server.process.wait()
        self.check(self.restart(), True)

    def test_rollback_is_not_repeated_when_only_the_other_option_changes(self) -> None:
        until = ("--recover-until", str(self.log_out_after_record()))
        self.start(*until, *KEEP).call("SET", "later", 1)
        self.assertEqual(self.restart(*until).call("GET", "later"), b"1")

    def test_option_for_one_start_is_not_written_to_the_configuration_file(self) -> None:
        file = pathlib.Path(self.folder, "cloakroom.conf")
        file.touch()
        port = servers.free_port()
        command = [str(servers.BUILD / "cloakroom-server"), str(file), "--port", str(port), *KEEP]
        with servers.Server(command, port, self.folder, False) as server:
            client = server.connect()
            self.addCleanup(client.close)
            wait_for(lambda: info(client, "loading") == "0")
            client.call("CONFIG", "REWRITE")
        self.assertIn(f"port {port}", file.read_text())
        self.assertNotIn("restore-revoked", file.read_text())

    def test_backup_restore(self) -> None:
        def run(*words: str) -> subprocess.CompletedProcess:
            return subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(self.server.port),
                                   "backup", *words], capture_output=True, text=True, check=False)

        self.fill(self.start())
        vault = self.empty()
        run("create", vault)
        self.server.stop()
        client = self.start(folder=self.empty())
        self.assertNotEqual(run("restore", vault, "--with-sessions", "--no-sessions").returncode, 0)
        said = run("restore", vault).stdout
        self.check(client, False)
        self.assertRegex(said, f"(?s){LEFT_OUT}.*--with-sessions.*blocks to repeat")
        self.server.stop()
        client = self.start(folder=self.empty())
        run("restore", re.search(r"stay in (\S+) for as long", said)[1], "--with-sessions")
        self.check(client, True)

    def test_recover_until_goes_back_once_though_the_option_stays(self) -> None:
        until = ("--recover-until", str(self.log_out_after_record()))
        self.check_left_out(self.start(*until), *until)

    def test_recover_until_goes_back_again_after_a_start_without_it(self) -> None:
        until = ("--recover-until", str(self.log_out_after_record()))
        self.start(*until).call("SET", "later", 1)
        self.assertEqual(self.restart().call("GET", "later"), b"1")
        self.assertIsNone(self.restart(*until).call("GET", "later"))

    def test_truncated_log(self) -> None:
        code, said = tool(self.folder, "--truncate-log-at", self.log_out_after_record() + 1)
        self.assertEqual(code, 0, said)
        self.assertIn("--restore-revoked no", said)
        self.check_left_out(self.start())

    def test_rollbacks_that_discard_nothing_keep_sessions(self) -> None:
        self.fill(self.start())
        self.server.stop()
        self.assertEqual(tool(self.folder, "--truncate-log-at", 10**6)[0], 1)
        last = int(re.search(r"ends with record (\d+)",
                             tool(self.folder, "--truncate-log-at", 10**6)[1])[1])
        self.assertEqual(tool(self.folder, "--truncate-log-at", last + 1)[0], 0)
        self.check(self.start(), True)
        self.check(self.restart("--recover-until", "2200-01-01 00:00:00"), True)

    def test_option_of_the_configuration_file_covers_every_start(self) -> None:
        config = pathlib.Path(self.empty(), "cloakroom.conf")
        config.write_text("restore-revoked no\n")
        record = self.log_out_after_record()
        truncated, crashed = (shutil.copytree(self.folder, self.empty() + "/copy") for _ in "ab")
        tool(truncated, "--truncate-log-at", record + 1)
        tool(crashed, "--truncate-log-at", record + 1, *KEEP)
        self.check(self.start(*NO_LOG, folder=crashed), True)
        kill(self.server)
        for folder, *words in ((self.empty(), "--restore", self.folder + "/dump.rdb"),
                               (self.folder, "--recover-until", record), (truncated,), (crashed,)):
            with self.subTest(words):
                self.check(self.start("--include", config, *words, folder=folder), True)
                wait_for(lambda: "LIVE AGAIN" in self.server.log())
                self.server.stop()

    def test_crash_without_a_log(self) -> None:
        self.log_out_after_record(*NO_LOG)
        self.check_left_out(self.start(*NO_LOG, "--image-keep", 1), *NO_LOG, "--image-keep", "1")

    def test_remembered_device_whose_token_has_expired_is_left_out(self) -> None:
        client = self.start(*NO_LOG)
        token = client.call("SESSION.CREATE", "app", "cem", "IDLE", 1)[1]
        secret = field(client.call("SESSION.REMEMBER", token, 3600), b"secret")
        wait_for(lambda: client.call("SESSION.GET", token, "NOTOUCH") is None)
        self.assertIsNotNone(client.call("SESSION.RESUME", "app", secret, "PEEK"))
        client.call("SAVE")
        self.assertIsNone(self.restart(*NO_LOG).call("SESSION.RESUME", "app", secret, "PEEK"))

    def test_without_a_log_only_a_stop_that_saves_keeps_sessions(self) -> None:
        self.fill(self.start(*NO_LOG))
        self.server.stop()
        client = self.start(*NO_LOG)
        self.check(client, True)
        client.send("SHUTDOWN", "NOSAVE")
        self.server.process.wait()
        self.server.stop()
        self.check_left_out(self.start())

    def test_failed_last_save(self) -> None:
        client = self.start(*NO_LOG)
        self.fill(client)
        client.call("SAVE")
        record = int(self.images()[-1].stem.removeprefix("image-"))
        client.call("SESSION.DESTROY", self.token)
        obstacles = [f"{self.folder}/image-{record + n:020}.img.now.tmp" for n in range(200)]
        for path in obstacles:
            os.mkdir(path)
        client.send("SHUTDOWN", "FORCE")
        self.server.process.wait()
        self.server.stop()
        for path in obstacles:
            os.rmdir(path)
        self.check(self.start(*NO_LOG), False)

    def test_server_without_persistence_uses_an_old_snapshot_with_sessions_once(self) -> None:
        nothing = (*NO_LOG, "--save", "")
        self.fill(self.start(*NO_LOG))
        self.server.stop()
        self.check(self.start(*nothing), True)
        self.server.stop()
        self.check(self.start(*nothing), False)
        self.assertIn(str(self.images()[-1].resolve()), self.message())
        self.check(self.restart(*nothing, *KEEP), True)

    def test_log_switched_at_runtime(self) -> None:
        client = self.start(*NO_LOG)
        self.fill(client)
        client.call("CONFIG", "SET", "appendonly", "yes")
        wait_for(lambda: not os.path.exists(f"{self.folder}/may-lack-logouts"))
        client = self.restart()
        self.check(client, True)
        client.call("CONFIG", "SET", "appendonly", "no")
        self.check_left_out(self.restart())

    def test_replica_without_a_log_gets_the_sessions_of_its_primary_after_a_crash(self) -> None:
        primary = self.enterContext(servers.cloakroom())
        leader = primary.connect()
        self.addCleanup(leader.close)
        self.fill(leader)
        follow = (*NO_LOG, "--replicaof", f"127.0.0.1 {primary.port}")
        for start in (self.start, self.restart):
            client = start(*follow)
            wait_for(lambda: b"master_link_status:up" in client.call("INFO", "replication"))
            wait_for(lambda: info(client, "rdb_bgsave_in_progress") == "0")
            for token in self.tokens:
                self.assertIsNotNone(client.call("SESSION.GET", token, "NOTOUCH"))
            client.call("SAVE")
        self.message()
        self.check(leader, True)


if __name__ == "__main__":
    unittest.main()
