"""What `cloakroom-cli doctor` finds, and what it admits that it could not check."""

import json
import os
import shlex
import subprocess
import unittest

import servers
from certificates import TlsCase
from clusters import ClusterCase, Node
from holdings import call_all
from on_disk import wait_for
from replicas import info
from slow import slow
from storage.clock_test import HOUR, Clock


class Doctor(TlsCase, ClusterCase):
    def diagnose(self, port: int, *options: str) -> dict:
        done = subprocess.run([str(servers.BUILD / "cloakroom-cli"), "-p", str(port), *options,
                               "doctor", "--json"], capture_output=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        return json.loads(done.stdout)

    def notes(self, port: int, *options: str) -> str:
        return "\n".join(each["text"] for each in self.diagnose(port, *options)["notes"])

    def findings(self, port: int, *options: str) -> str:
        found = self.diagnose(port, *options)["findings"]
        self.assertTrue(all(each["remedy"] for each in found))
        return "".join("{check}: {problem} {nodes}\n".format(**each) for each in found)

    def test_doctor_reports_every_missing_production_step_on_a_new_server(self) -> None:
        found = self.findings(self.enterContext(servers.cloakroom()).port)
        self.assertCountEqual(
            [line.split(":")[0] for line in found.splitlines()],
            ["password", "tls", "monitoring", "cluster", "accounts", "backups", "audit"])

    def test_doctor_reports_each_unsafe_setting(self) -> None:
        server = self.enterContext(servers.cloakroom())
        client = server.connect()
        self.addCleanup(client.close)
        for command, problem in (
                ("ACL SETUSER shop on >pw +@session ns:shop", "shop may run SESSION.REVOKEALL"),
                ("ACL SETUSER blog on >pw (+@session ns:blog)", "blog may run SESSION.REVOKEALL"),
                ("ACL SETUSER cart on >pw +@write ~cart:*", "FLUSHALL"),
                ("USER.CREATE shop 1 FIELDS 1 email a@example.org", "may run USER.FIND"),
                ("ACL SETUSER wiki on >pw +@all ns:wiki", "wiki may run SESSION.REVOKEALL"),
                ("ACL SETUSER guest on nopass", "guest needs no password"),
                ("CONFIG SET save '3600 1 60 10000'", "as often as every 60 s"),
                ("CONFIG SET appendfsync no", "not synced"),
                ("CONFIG SET appendonly no", "log is off"),
                ("CONFIG SET maxmemory-policy allkeys-lru", "evicts"),
                ("CONFIG SET maxmemory 100000gb", "headroom"),
                ("CONFIG SET maxmemory 1mb", "Over 90 %"),
                (f"REPLICAOF 127.0.0.1 {servers.free_port()}", "lost its primary")):
            self.assertNotIn(problem, self.findings(server.port))
            client.call(*shlex.split(command))
            self.assertIn(problem, self.findings(server.port))

    def test_doctor_reports_a_flood_of_anonymous_sessions_only_if_it_can_block_logins(self) -> None:
        server = self.enterContext(servers.cloakroom("--maxmemory", "32mb"))
        client = server.connect()
        self.addCleanup(client.close)
        self.assertNotIn("memory:", self.findings(server.port))
        for _ in range(2000):
            client.call("SESSION.ANON", "shop", "FIELDS", 1, "cart", os.urandom(20_000))
        client.call("SESSION.CREATE", "shop", "ana")
        self.assertNotIn("memory:", self.findings(server.port))
        self.assertRegex(self.notes(server.port), "^Anonymous sessions fill.*$")
        client.call("CONFIG", "SET", "maxmemory-evict-anonymous", "no")
        self.assertIn("Over 90 %", self.findings(server.port))

    def test_doctor_names_the_largest_keys_but_no_session_id(self) -> None:
        server = self.enterContext(servers.cloakroom("--maxmemory", "32mb"))
        client = server.connect()
        self.addCleanup(client.close)
        call_all(client, [("SET", f"sess:secret{i}", os.urandom(2000)) for i in range(1500)])
        client.call("SELECT", 3)
        client.call("RPUSH", "queue:mail\x1b", *[os.urandom(60_000)] * 100)
        largest = r"The largest keys: queue:mail\\x1b \(\d.*\), sess:\* \(\d.*\)$"
        self.assertRegex(self.diagnose(server.port)["notes"][-1]["advice"],
                         "^Set maxmemory-keys.*" + largest)
        client.call("CONFIG", "SET", "maxmemory-keys", "10mb")
        found = self.diagnose(server.port)
        self.assertNotIn("secret", json.dumps(found))
        self.assertRegex(next(each["remedy"] for each in found["findings"]
                              if "maxmemory-keys" in each["problem"]), largest)

    def test_doctor_adds_notes_on_history_size_and_a_slow_openssl_version(self) -> None:
        server = self.start()
        client = server.connect()
        self.addCleanup(client.close)
        client.call("SESSION.POLICY", "shop", "SET", "history", "1d")
        client.call("SESSION.DESTROY", client.call("SESSION.CREATE", "shop", "ana")[1])
        notes = self.notes(server.port, *self.ca.cli_options())
        self.assertIn("The history of ended sessions takes", notes)
        version = info(client, "server")["tls_openssl_version"]
        self.assertEqual("OpenSSL" in notes, version.startswith("3.0."))

    def test_doctor_reports_a_backup_older_than_26_hours(self) -> None:
        clock = Clock()
        self.addCleanup(os.remove, clock.path)
        with clock:
            server = self.enterContext(servers.cloakroom())
        client = server.connect()
        self.addCleanup(client.close)
        client.call("BACKUP", "first.img")
        clock.step(25 * HOUR)
        self.assertNotIn("backups:", self.findings(server.port))
        clock.step(27 * HOUR)
        wait_for(lambda: "over 26 hours old" in self.findings(server.port))

    def test_doctor_reports_a_certificate_that_expires_within_a_week(self) -> None:
        self.assertIn("within a week", self.findings(self.start().port, *self.ca.cli_options()))

    def test_doctor_reports_a_node_that_belongs_to_no_cluster(self) -> None:
        node = Node()
        self.addCleanup(self.end, node)
        node.start()
        self.assertIn("cluster: This node belongs to no cluster", self.findings(node.port))

    @slow
    def test_doctor_checks_all_nodes_and_lists_those_it_could_not_check(self) -> None:
        first, _, last = self.form(3)
        last.call("CONFIG", "SET", "appendfsync", "no")
        self.assertIn(f"to disk ['127.0.0.1:{last.port}']", self.findings(first.port))
        rights = "+info +dbsize +config|get +acl|list +acl|dryrun +cluster|status"
        first.call("ACL", "SETUSER", "doctor", "on", ">pw", *rights.split())
        wait_for(lambda: "unchecked" not in self.findings(first.port, "--user=doctor", "-a", "pw"))
        for command in ("info", "config", "acl|list", "acl|dryrun", "cluster"):
            first.call("ACL", "SETUSER", "limited", "on", ">pw", "+@all", f"-{command}")
            self.assertRegex(self.findings(first.port, "--user", "limited", "-a", "pw"),
                             f"unchecked: .*NOPERM.*:{first.port}")
        last.kill()
        self.assertRegex(self.findings(first.port), f"unchecked: .*:{last.port}")

    def test_doctor_recognizes_a_standalone_server_when_config_is_disabled(self) -> None:
        server = self.enterContext(servers.cloakroom("--rename-command", "CONFIG", ""))
        self.assertIn("has no replica", self.findings(server.port))

    def test_doctor_refuses_to_check_a_redis_server(self) -> None:
        self.assertIn("not a Cloakroom", self.findings(self.enterContext(servers.redis()).port))


if __name__ == "__main__":
    unittest.main()
