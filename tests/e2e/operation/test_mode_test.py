"""Test mode: a server without files that an application's tests can reset and fast-forward."""

import os
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest

import servers
from resp import Connection

SERVER = [*servers.EMULATOR, str(servers.BUILD / "cloakroom-server")]
TEST_MODE = ("--test-mode", "yes")
MINUTE_MS = 60_000
YEAR_MS = 365 * 24 * 60 * MINUTE_MS


def named(reply):
    return dict(zip(reply[::2], reply[1::2]))


class Commands(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(servers.cloakroom(*TEST_MODE))
        self.client = self.connect()

    def connect(self):
        client = self.server.connect()
        self.addCleanup(client.close)
        return client

    def call(self, line):
        return self.client.call(*line.split())

    def log_in(self, options=""):
        return named(self.call(f"SESSION.CREATE web ana {options}"))[b"token"].decode()

    def test_reset_command_restores_the_state_of_a_new_server(self):
        questions = ["DEBUG DIGEST", "SESSION.POLICY web", "SESSION.NAMESPACES", "SESSION.STATS",
                     "SESSION.ENDED web ana", "SESSION.BLOCKED web", "USER.GET web ana",
                     "FRIEND.LIST web ana", "INFO keyspace", "ID.NEXT ids"]
        with servers.cloakroom() as ordinary:
            client = ordinary.connect()
            expected = [client.call(*line.split()) for line in questions]
            client.close()
        for _ in range(3):
            self.assertEqual([self.call(line) for line in questions], expected)
            for line in ["SESSION.POLICY default SET idle 5", "SESSION.POLICY web SET history 1d",
                         "SESSION.CREATE web ana", "SESSION.BLOCK web ana", "SESSION.ANON web",
                         "USER.CREATE web ana FIELDS 1 name Ana", "FRIEND.ADD web ana bob",
                         "SESSION.REVOKEALL shop", "SET key value", "COPY key key DB 3"]:
                self.call(line)
            self.call("TEST.RESET")
        self.call(f"SESSION.CREATE shop ana AUTHAT {int(time.time()) * 1000 - 10 * MINUTE_MS}")

    def test_reset_command_aborts_watch_and_keeps_clients_blocked(self):
        watching, blocked = self.connect(), self.connect()
        self.call("SET key value")
        watching.call("WATCH", "key")
        blocked.send("BLPOP", "jobs", 0)
        self.call("TEST.RESET")
        watching.call("MULTI")
        self.assertIsNone(watching.call("EXEC"))
        self.call("RPUSH jobs one")
        self.assertEqual(blocked.read(), [b"jobs", b"one"])

    def test_advancing_the_clock_expires_sessions_keys_and_user_blocks(self):
        self.call("SESSION.POLICY web SET idle 30min")
        used, idle = self.log_in(), self.log_in()
        self.call("SESSION.BLOCK web eve FOR 1800")
        self.call("SET key value EX 1800")
        self.call(f"TEST.ADVANCE {20 * MINUTE_MS}")
        self.assertIsNotNone(self.call(f"SESSION.GET {used}"))
        self.assertRegex(self.client.raw("SESSION.CREATE", "web", "eve"), b"^-BLOCKED")
        self.call(f"TEST.ADVANCE {10 * MINUTE_MS}")
        self.assertIsNotNone(self.call(f"SESSION.GET {used}"))
        self.assertEqual(named(self.call(f"SESSION.WHY {idle}"))[b"reason"], b"idle")
        self.assertIsNone(self.call("GET key"))
        self.call("SESSION.CREATE web eve")

    def test_advancing_the_clock_keeps_timestamps_consistent_with_real_time(self):
        token = self.log_in()
        created = named(self.call(f"SESSION.GET {token}"))[b"created"]
        self.call(f"TEST.ADVANCE {MINUTE_MS}")
        self.assertEqual(named(self.call(f"SESSION.GET {token}"))[b"created"], created - MINUTE_MS)
        self.call(f"TEST.ADVANCE {YEAR_MS}")
        self.assertLessEqual(int(self.call("TIME")[0]), time.time())
        self.call(f"SET key value EXAT {int(time.time()) + 3600}")
        self.assertEqual(self.call("GET key"), b"value")
        token = self.log_in(f"AUTHAT {int(time.time()) * 1000}")
        self.assertIsNotNone(self.call(f"SESSION.GET {token}"))

    def test_advancing_the_clock_has_a_total_limit_that_a_reset_clears(self):
        for _ in range(2):
            self.call(f"TEST.ADVANCE {15 * YEAR_MS}")
            self.assertIsNotNone(self.call(f"SESSION.GET {self.log_in()}"))
            for span in (15 * YEAR_MS, -1, 2 ** 63 - 1, "soon"):
                self.assertRegex(self.client.raw("TEST.ADVANCE", span), b"^-ERR milliseconds")
            self.call("TEST.RESET")

    def test_persistence_and_replication_cannot_be_enabled_in_test_mode(self):
        for line in ["CONFIG SET appendonly yes", "CONFIG SET test-mode no", "SAVE", "BGSAVE",
                     "BGREWRITEAOF", "BACKUP file", f"REPLICAOF 127.0.0.1 {self.server.port}",
                     "FAILOVER", "PROMOTE ALL"]:
            self.assertRegex(self.client.raw(*line.split()), b"^-ERR", line)
        self.client.send("REPLICATE", 2)
        self.assertTrue(self.client.at_end())
        self.assertEqual(self.server.stop(), 0)
        self.assertEqual(os.listdir(self.server.folder), ["server.out"])

    def test_log_info_and_doctor_warn_of_test_mode(self):
        self.assertIn(b"test_mode:1", self.call("INFO everything"))
        doctor = subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(self.server.port),
                                 "doctor"], capture_output=True, text=True)
        self.assertIn("is in test mode", doctor.stdout)
        self.server.stop()
        self.assertIn("TEST MODE", self.server.log())


class Start(unittest.TestCase):
    def test_existing_data_files_are_neither_loaded_nor_changed_in_test_mode(self):
        with servers.cloakroom() as ordinary:
            client = ordinary.connect()
            self.addCleanup(client.close)
            client.call("SET", "key", "value")
            client.call("SAVE")
            for command in (["TEST.RESET"], ["TEST.ADVANCE", 1]):
                self.assertRegex(client.raw(*command), b"^-ERR .* test-mode yes")
            self.assertEqual(client.call("GET", "key"), b"value")
            ordinary.stop()

            def files():
                return {path: path.is_dir() or path.read_bytes()
                        for path in pathlib.Path(ordinary.folder).rglob("*")}

            before = files()
            with servers.cloakroom(*TEST_MODE, "--dir", ordinary.folder) as server:
                client = server.connect()
                self.addCleanup(client.close)
                self.assertIsNone(client.call("GET", "key"))
                client.call("TEST.RESET")
            self.assertEqual(files(), before)

    def test_startup_error_names_the_option_that_conflicts_with_test_mode(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for options, cause in [("--appendonly yes", "appendonly is set"),
                               ("--save 60 1", "save is set"),
                               ("--cluster-enabled yes", "cluster-enabled is set"),
                               (f"--replicaof 127.0.0.1 {servers.free_port()}", "replicaof is set"),
                               ("--restore backup", "no data files")]:
            for order in ([*options.split(), *TEST_MODE], [*TEST_MODE, *options.split()]):
                ended = subprocess.run([*SERVER, "--port", "0", *order], cwd=folder, timeout=60,
                                       capture_output=True, text=True)
                self.assertIn(cause, ended.stderr)

    def test_parent_pid_option_stops_the_server_when_its_parent_is_killed(self):
        script = "import os, subprocess, sys; subprocess.run([*sys.argv[1:], str(os.getpid())])"
        for wrapper in ([], ["sh", "-c", '"$@"; true', "sh"]):
            with subprocess.Popen([sys.executable, "-c", script, *wrapper, *SERVER, *TEST_MODE,
                                   "--port", "0", "--parent-pid"], text=True,
                                  stdout=subprocess.PIPE) as parent:
                try:
                    port = next(line for line in parent.stdout if "Ready" in line).split()[-1]
                    client = Connection(int(port))
                    self.addCleanup(client.close)
                    self.assertEqual(client.call("CONFIG", "GET", "port")[1].decode(), port)
                finally:
                    parent.kill()
                if wrapper:
                    parent.wait()
                self.assertTrue(client.at_end())


if __name__ == "__main__":
    unittest.main()
