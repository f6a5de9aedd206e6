#!/usr/bin/env python3
"""cloakroom-cli checks a server's name before it sends a password."""

import contextlib
import os
import subprocess
import unittest

import servers
from certificates import Identity, TlsCase
from clusters import ClusterCase, Node
from on_disk import wait_for
from resp import Connection

PASSWORD = "secret"


class NamesCase(TlsCase):
    def cli(self, port: int, *words: object, code: int = 0) -> str:
        done = subprocess.run(
            [servers.BUILD / "cloakroom-cli", "-p", str(port), *self.ca.cli_options(),
             *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            stdin=subprocess.DEVNULL, timeout=120, env=os.environ | {"REDISCLI_AUTH": PASSWORD})
        self.assertEqual(done.returncode, code, done)
        return done.stdout

    @staticmethod
    def install(client: Connection, identity: Identity) -> None:
        client.call("CONFIG", "SET", "tls-cert-file", identity.cert, "tls-key-file", identity.key)
        client.call("CONFIG", "RESETSTAT")

    def assert_got_no_password(self, client: Connection) -> None:
        self.assertNotRegex(client.call("INFO", "commandstats"), b"cmdstat_(auth|hello)")


class OneServer(NamesCase):
    def setUp(self) -> None:
        server = self.start("--requirepass", PASSWORD)
        self.port = server.port
        self.client = self.enterContext(contextlib.closing(server.connect()))
        self.client.call("AUTH", PASSWORD)

    def test_certificate_must_have_the_host_or_the_name_of_sni(self) -> None:
        for names, words, code in (
                ("IP:127.0.0.1", "", 0), ("DNS:localhost", "", 1), ("DNS:127.0.0.1", "", 1),
                ("DNS:localhost", "-h LocalHost", 0), ("IP:127.0.0.1", "-h localhost", 1),
                ("", "", 1), ("DNS:a.test", "--insecure", 0), ("DNS:a.test", "--sni a.test.", 0),
                ("IP:127.0.0.1", "--sni a.test", 1), ("IP:::1", "--sni 0::1", 0),
                ("DNS:*.a.test", "--sni b.a.test", 0), ("DNS:*.a.test", "--sni c.b.a.test", 1),
                ("DNS:*.test", "--sni a.test", 1)):
            with self.subTest(names=names, words=words):
                self.install(self.client, self.ca.sign("store", names))
                self.assertIn("mismatch" if code else "PONG",
                              self.cli(self.port, *words.split(), "PING", code=code))

    def test_leading_dot_is_no_wildcard(self) -> None:
        self.install(self.client, self.ca.sign("store", "DNS:a.test"))
        self.assertIn("'.test' is not a valid server name",
                      self.cli(self.port, "--sni", ".test", "PING", code=1))

    def test_no_command_sends_a_password_to_a_server_with_another_name(self) -> None:
        self.install(self.client, self.ca.sign("store", "DNS:a.test,IP:192.0.2.1"))
        source = self.enterContext(servers.cloakroom())
        for line in ("PING", f"-u rediss://default:{PASSWORD}@127.0.0.1 PING", "doctor", "access",
                     "users block web --id 7", "sessions revoke web 7", "cluster status", "ready",
                     f"cluster apply --replicas 0 127.0.0.1:{self.port}",
                     f"backup create {self.folder}/backups",
                     f"table export users web {self.folder}/users.csv", "copy-out --status",
                     f"copy-in redis://127.0.0.1:{source.port} --retry-timeout 0"):
            with self.subTest(line):
                self.assertRegex(
                    " ".join(self.cli(self.port, *line.split(), code=1).split()),
                    "It has DNS:a.test, IP:192.0.2.1, but not 127.0.0.1. .*--sni .*--insecure")
        self.assert_got_no_password(self.client)

    def test_error_shows_a_common_name_without_control_characters(self) -> None:
        self.install(self.client, self.ca.sign("a\x1b[2Jb"))
        self.assertIn("It has CN=a?[2Jb, but", self.cli(self.port, "PING", code=1))


class DiscoveredNodes(NamesCase):
    """The operator connects to `localhost`, and the other node announces 127.0.0.2."""

    def setUp(self) -> None:
        secret = self.folder / "secret"
        secret.touch(0o600)
        secret.write_text("s" * 32)
        self.ports, self.clients = [], []
        for host in ("127.0.0.1", "127.0.0.2"):
            node = Node()
            node.host = host
            self.addCleanup(ClusterCase.end, node)
            self.ports.append(servers.free_port())
            node.start("--tls-port", str(self.ports[-1]), *self.ca.server_options(), "--bind", host,
                       "--cluster-secret-file", str(secret), "--requirepass", PASSWORD)
            self.clients.append(self.enterContext(contextlib.closing(node.connect())))
            self.clients[-1].call("AUTH", PASSWORD)
        self.install(self.clients[0], self.ca.sign("first", "DNS:localhost,DNS:a.test"))
        self.install(self.clients[1], self.ca.sign("second", "DNS:localhost"))
        self.ask("cluster", "create")
        self.ask("cluster", "add", f"127.0.0.2:{self.ports[1]}")
        wait_for(lambda: "127.0.0.2" in self.ask("cluster", "status"))

    def ask(self, *words: object, code: int = 0) -> str:
        return self.cli(self.ports[0], "-h", "localhost", *words, code=code)

    def test_node_passes_with_its_own_name_or_the_given_one(self) -> None:
        for names, words, code in (
                ("IP:127.0.0.2", "", 0), ("DNS:localhost", "", 0), ("DNS:a.test", "", 1),
                ("IP:127.0.0.1", "", 1), ("IP:127.0.0.2", "--sni a.test", 0),
                ("DNS:a.test", "--sni a.test", 0), ("DNS:localhost", "--sni a.test", 1),
                ("DNS:b.test", "--insecure", 0)):
            with self.subTest(names=names, words=words):
                self.install(self.clients[1], self.ca.sign("second", names))
                said = self.ask(*words.split(), "access", code=code)
                if code:
                    self.assertRegex(said, "mismatch. .* but not .*127.0.0.2")
                    self.assertIn("mismatch", self.ask(*words.split(), "doctor", code=1))
                    self.assertIn("may have newer data",
                                  self.ask(*words.split(), "cluster", "recover", code=1))
                    self.assert_got_no_password(self.clients[1])

    # OpenSSL compares the names first, so accepting the second one must not end the verification.
    def test_given_name_does_not_excuse_a_forged_certificate(self) -> None:
        forger = type(self.ca)(self.folder / "stranger" / "ours")
        self.install(self.clients[1], forger.sign("second", "DNS:localhost",
                                                  more=("authorityKeyIdentifier=none",)))
        self.assertIn("certificate signature failure", self.ask("access", code=1))
        self.assert_got_no_password(self.clients[1])


if __name__ == "__main__":
    unittest.main()
