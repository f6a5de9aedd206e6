"""What breaks later is shown by `doctor`, `cluster status` and the metrics, until it is fixed."""

import contextlib
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request

import servers
from certificates import THIS_MACHINE, Authority, TlsCase, openssl
from clusters import ClusterCase, Node, primary_of
from on_disk import kill, wait_for
from resp import ReplyError
from storage.clock_test import HOUR, Clock

CA = ("basicConstraints=CA:TRUE", "keyUsage=keyCertSign")


def cli(port: int, *words: str) -> str:
    return subprocess.run([str(servers.BUILD / "cloakroom-cli"), "-p", str(port), *words],
                          text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60,
                          check=False).stdout


def kinds(admin_port: int) -> list[str]:
    with urllib.request.urlopen(f"http://127.0.0.1:{admin_port}/metrics", timeout=60) as page:
        return re.findall(r'cloakroom_warning{kind="(\w+)"} 1', page.read().decode())


class Certificates(TlsCase):
    def doctor(self, *options: str) -> str:
        port = self.start(*options).port
        # The client that has waited for the start has a certificate for two days.
        cli(port, *self.ca.cli_options(self.own), "CONFIG", "RESETSTAT")
        return cli(port, *self.ca.cli_options(self.own), "doctor")

    def setUp(self) -> None:
        self.own = self.ca.sign("own", THIS_MACHINE, days=20)
        self.files = ("--tls-cert-file", self.own.cert, "--tls-key-file", self.own.key)

    def joined(self, *paths: str) -> str:
        path = pathlib.Path(tempfile.mkdtemp(dir=self.folder), "all.crt")
        path.write_text("".join(pathlib.Path(each).read_text() for each in paths))
        return str(path)

    def test_doctor_names_each_expiring_certificate(self) -> None:
        self.assertNotIn("tls:", self.doctor(*self.files))
        middle = self.ca.sign("middle", more=CA)
        leaf = self.ca.below(middle).sign("leaf", THIS_MACHINE, days=20)
        chain = self.joined(leaf.cert, middle.cert)
        for options, problem in (
                (("--tls-cert-file", chain, "--tls-key-file", leaf.key),
                 "intermediate certificate CN=middle"),
                (("--tls-client-cert-file", chain, "--tls-client-key-file", leaf.key),
                 "intermediate certificate CN=middle"),
                (("--tls-client-cert-file", self.ca.client.cert,
                  "--tls-client-key-file", self.ca.client.key), "The client certificate"),
                (("--tls-ca-cert-file", self.joined(self.ca.cert, middle.cert)),
                 "CA certificate CN=middle")):
            with self.subTest(options[0]):
                self.assertIn(problem + " has expired, or will", self.doctor(*self.files, *options))

    def test_doctor_reports_an_expiring_root_certificate_unless_it_was_renewed(self) -> None:
        short = Authority(self.folder / "short")
        renewed = self.joined(short.cert)
        openssl("x509", "-in", renewed, "-key", short.key, "-days", 2, "-out", short.cert)
        own = short.sign("own", THIS_MACHINE, days=20)
        folder = tempfile.mkdtemp(dir=self.folder)
        shutil.copy(short.cert, folder)
        openssl("rehash", folder)
        files = ("--tls-port", port := str(servers.free_port()), "--tls-auth-clients", "no",
                 "--tls-cert-file", own.cert, "--tls-key-file", own.key)
        server = self.enterContext(servers.cloakroom(*files, "--tls-ca-cert-dir", folder))
        self.assertIn("CA certificate CN=short", cli(server.port, "doctor"))
        cli(server.port, "CONFIG", "SET", "tls-ca-cert-file", self.joined(short.cert, renewed))
        self.assertNotIn("CN=short", cli(server.port, "doctor"))
        self.assertIn(f"CN=short in {short.cert}",
                      cli(int(port), "--tls", "--cacert", short.cert, "doctor"))

    def test_doctor_reports_an_expiring_client_certificate_until_it_is_renewed(self) -> None:
        port = self.start(*self.files).port
        for days, is_found in ((2, True), (20, False)):
            cli(port, *self.ca.cli_options(self.ca.sign("client", days=days)), "PING")
            printed = cli(port, *self.ca.cli_options(self.own), "doctor")
            self.assertEqual("client's certificate CN=client" in printed, is_found, printed)

    def test_doctor_reports_a_certificate_that_lacks_the_node_address(self) -> None:
        for names, in_status in (("DNS:localhost,IP:127.0.0.9", True),
                                 ("DNS:localhost,DNS:store.example", False)):
            own = self.ca.sign("own", names, days=20)
            node, port = Node(), servers.free_port()
            self.addCleanup(ClusterCase.end, node)
            node.start("--tls-port", str(port), *self.ca.server_options(),
                       "--tls-cert-file", own.cert, "--tls-key-file", own.key)
            node.call("CLUSTER", "CREATE")
            self.assertEqual("node's address 127.0.0.1" in node.manage("status"), in_status)
            options = ["-h", "localhost", *self.ca.cli_options(self.own)]
            self.assertRegex(cli(port, *options, "doctor"), "tls: .*certificate.* 127.0.0.1")
        self.assertNotIn("verify", cli(port, *options, "--sni", "store.example", "doctor"))


class Server(unittest.TestCase):
    def start(self, *options: str, **more: str) -> servers.Server:
        self.admin = servers.free_port()
        server = self.enterContext(servers.cloakroom("--admin-port", self.admin, *options, **more))
        self.client = self.enterContext(contextlib.closing(server.connect()))
        return server

    def test_refused_logins_raise_a_temporary_warning(self) -> None:
        clock = Clock()
        self.addCleanup(os.remove, clock.path)
        with clock:
            port = self.start().port
        self.client.call("SESSION.CREATE", "shop", "ana")
        for hours, (setup, login, error) in enumerate((
                ("SESSION.POLICY shop SET max 1 on-limit reject", "SESSION.CREATE shop ana",
                 "SESSLIMIT"),
                ("SESSION.POLICY shop SET max-sessions 1", "SESSION.CREATE shop ben", "QUOTA"),
                ("PING", "AUTH nobody wrong", "WRONGPASS"),
                ("CONFIG SET maxmemory 1", "SESSION.CREATE blog ben", "OOM"),
                ("ACL SETUSER default -session.anon", "SESSION.ANON blog", "NOPERM")), 1):
            self.client.call(*setup.split())
            for _ in range(5):
                self.assertRaisesRegex(ReplyError, error, self.client.call, *login.split())
            printed = cli(port, "doctor")
            self.assertEqual(re.findall("logins: .*refused in .*: (.*)", printed), [error])
            wait_for(lambda: any(kind.startswith("logins") for kind in kinds(self.admin)))
            clock.step(hours * HOUR)
            wait_for(lambda: not kinds(self.admin))

    def test_doctor_reports_a_full_quota_before_logins_are_refused(self) -> None:
        port = self.start().port
        self.client.call("SESSION.POLICY", "shop", "SET", "max-sessions", 2)
        for command, is_found in (("SESSION.ANON shop", False), ("SESSION.CREATE shop ana", False),
                                  ("SESSION.CREATE shop ben", True)):
            self.client.call(*command.split())
            self.assertEqual("quota of shop" in cli(port, "doctor"), is_found)

    def test_doctor_reports_a_password_with_a_trailing_newline_without_showing_it(self) -> None:
        port = self.start().port
        hashed = "#" + hashlib.sha256(b"hunter2\n").hexdigest()
        self.client.call("ACL", "SETUSER", "blog", "on", hashed)
        self.client.call("ACL", "SETUSER", "shop", "on", ">hunter3\r\n", "+info", "ns:shop")
        self.assertRaises(ReplyError, self.client.call, "AUTH", "blog", "hunter2")
        self.client.call("CONFIG", "SET", "masterauth", "hunter4\n", "requirepass", "hunter5\n")
        printed = cli(port, "-a", "hunter5\n", "doctor")
        self.assertIn("account blog, account default, account shop, masterauth ends with", printed)
        self.assertIn("doctor was given ends with a newline", printed)
        self.assertNotIn("hunter", printed)
        self.assertIn("account default", cli(port, "-a", "hunter5", "doctor"))
        self.assertEqual(kinds(self.admin), ["password"])
        printed = cli(port, "--user", "shop", "-a", "hunter3\r\n", "INFO", "warnings")
        self.assertEqual(printed.strip(), "# Warnings")
        self.client.call("ACL", "DELUSER", "blog", "shop")
        self.client.call("CONFIG", "SET", "masterauth", "", "requirepass", "hunter5")
        wait_for(lambda: not kinds(self.admin))

    def test_doctor_reports_a_copyout_that_was_interrupted_by_a_restart(self) -> None:
        target = self.enterContext(servers.redis())
        folder = self.enterContext(tempfile.TemporaryDirectory())
        server = self.start(folder=folder)
        cli(server.port, "copy-out", f"redis://127.0.0.1:{target.port}", "--wait")
        self.assertEqual(kinds(self.admin), [])
        kill(server)
        port = self.start(folder=folder).port
        self.assertIn(f"copy-out to 127.0.0.1:{target.port}/0 has ended", cli(port, "doctor"))
        self.assertEqual(kinds(self.admin), ["copyout"])
        self.client.call("COPYOUT", "STOP")
        self.assertNotIn("copy-out", cli(port, "doctor"))


class Cluster(ClusterCase):
    def await_warning(self, nodes: list[Node], text: str, is_shown: bool = True) -> None:
        for node in nodes:
            wait_for(lambda: (text in str(node.status()["warnings"])) == is_shown)
        self.assertEqual(text in cli(nodes[0].port, "doctor"), is_shown)

    def test_cluster_secret_and_copyout_warnings_appear_on_all_nodes(self) -> None:
        self.needs_failover = True
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "secret")
        file.touch(0o600)
        file.write_text("old" * 11)
        nodes = self.form(3, "--cluster-secret-file", str(file))
        file.write_text("old" * 11 + "\n" + "new" * 11)
        self.await_warning(nodes, "has changed since it was loaded")
        for node in nodes[:2]:
            node.call("CONFIG", "SET", "cluster-secret-file", str(file))
        self.await_warning(nodes, "cluster secret differs")
        nodes[2].call("CONFIG", "SET", "cluster-secret-file", str(file))
        self.await_warning(nodes, "secret", False)

        target = self.enterContext(servers.redis())
        primary = primary_of(nodes)
        primary.call("COPYOUT", "START", f"redis://127.0.0.1:{target.port}")
        primary.kill()
        nodes.remove(primary)
        self.await_warning(nodes, f"copy-out to 127.0.0.1:{target.port}/0 has ended")
        primary_of(nodes).call("COPYOUT", "STOP")
        self.await_warning(nodes, "copy-out", False)

    def test_warnings_of_cluster_status_are_metrics(self) -> None:
        first, second = Node(), Node()
        admin = servers.free_port()
        for node in (first, second):
            self.addCleanup(self.end, node)
        first.start("--admin-port", admin, "--cluster-zone", "east")
        self.assertEqual(kinds(admin), ["cluster_outside"])
        self.create_cluster(first)
        wait_for(lambda: kinds(admin) == ["cluster_copies", "cluster_votes"])
        second.start("--cluster-join", f"127.0.0.1:{first.link_port}", "--cluster-zone", "west")
        wait_for(lambda: kinds(admin) == ["cluster_votes"])
        self.assertEqual(first.info("warning_kinds"), "cluster_votes")
        self.assertEqual(len(first.status()["warnings"]), 1)
        first.kill()  # a graceful stop would wait for a handover

    def test_cluster_apply_and_shrink_stop_on_a_wrong_password(self) -> None:
        nodes = [Node(), Node()]
        for node in nodes:
            self.addCleanup(self.end, node)
            node.start()
            node.call("CONFIG", "SET", "requirepass", "right")
        addresses = [f"127.0.0.1:{node.port}" for node in nodes]
        for verb in ("apply", "shrink"):
            for options, error in ((["-a", "wrong"], "WRONGPASS"), ([], "NOAUTH")):
                self.assertIn(f"{addresses[0]}: {error}",
                              cli(nodes[0].port, *options, "cluster", verb, *addresses))


if __name__ == "__main__":
    unittest.main()
