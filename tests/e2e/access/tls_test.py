#!/usr/bin/env python3
"""Clients with TLS: who gets in, what the options do, and how certificates are replaced."""

import contextlib
import os
import pathlib
import shutil
import socket
import ssl
import subprocess
import typing
import unittest
import unittest.mock

import servers
from certificates import THIS_MACHINE, Identity, TlsCase, openssl
from on_disk import wait_for
from replicas import info
from resp import Connection, ReplyError, encode
from slow import slow

VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
CLI = servers.BUILD / "cloakroom-cli"


def run(*command: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, text=True,
                          stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, timeout=60)


def gets_in(port: int, context: ssl.SSLContext | None) -> bool:
    try:
        with contextlib.closing(Connection(port, tls=context)) as client:
            return bool(client.call("PING") == b"PONG")
    except (OSError, EOFError, ReplyError):
        return False


class ClientsCase(TlsCase):
    def connect(self, server: servers.Server, **options: typing.Any) -> Connection:
        client: Connection = server.connect(**options)
        self.addCleanup(client.close)
        return client


class Clients(ClientsCase):
    @slow
    def test_tls_auth_clients_controls_which_certificates_are_accepted(self) -> None:
        server = self.start()
        admin = self.connect(server)
        shown = (self.ca.client, None, self.stranger.client, self.ca.sign("late", days=0))
        for choice, expected in (("yes", [True, False, False, False]), ("no", [True] * 4),
                                 ("optional", [True, True, False, False])):
            admin.call("CONFIG", "SET", "tls-auth-clients", choice)
            for version in VERSIONS:
                self.assertEqual([gets_in(server.port, self.ca.context(each, version))
                                  for each in shown], expected, (choice, version))
        self.assertFalse(gets_in(server.port, None))
        self.assertRegex(server.log(),
                         r"TLS failed with 127.0.0.1:\d+: the peer presented no certif")
        self.assertEqual(server.log().count("TLS failed with"), 1, "anybody could fill the log")

    def test_client_certificate_authenticates_the_account_that_it_names(self) -> None:
        server = self.start("--requirepass", "secret")
        admin = self.connect(server)
        admin.call("AUTH", "secret")
        for user in ("shop", "spiffe://a/blog"):
            admin.call("ACL", "SETUSER", user, "on", "+acl|whoami")
        context = self.ca.context(self.ca.sign("shop", "URI:spiffe://a/gone,URI:spiffe://a/blog"))

        def user_of(client: Connection) -> str:
            return str(client.raw("ACL", "WHOAMI").decode().split()[1])
        for field, user in (("off", "Authentication"), ("URI", "spiffe://a/blog"), ("CN", "shop")):
            admin.call("CONFIG", "SET", "tls-auth-clients-user", field)
            first = self.connect(server, tls=context)
            self.assertEqual(user_of(first), user)
            resumed = self.connect(server, tls=context, session=first.socket.session)
            self.assertEqual((user_of(resumed), resumed.socket.session_reused), (user, True))
        self.assertRaisesRegex(ReplyError, "NOPERM", resumed.call, "GET", "k")
        admin.call("ACL", "SETUSER", "shop", "off")
        again = self.connect(server, tls=context, session=resumed.socket.session)
        self.assertRaisesRegex(ReplyError, "NOAUTH", again.call, "PING")
        self.assertLessEqual({b"tls-cert", b"shop"}, set(admin.call("ACL", "LOG", 1)[0]))
        admin.call("CONFIG", "SET", "tls-auth-clients", "no")
        unchecked = self.connect(server, tls=self.ca.context(self.stranger.sign("default")))
        self.assertRaisesRegex(ReplyError, "NOAUTH", unchecked.call, "PING")

    @slow
    def test_tls_delivers_large_requests_and_replies_intact(self) -> None:
        server = self.start()
        value = os.urandom(3 << 20)
        for version in VERSIONS:
            client = self.connect(server, tls=self.ca.context(self.ca.client, version))
            client.call("SET", "long", value)
            client.send_bytes(encode(["GET", "long"]) * 3 + encode(["INCR", version.name]) * 5000)
            self.assertTrue(all(client.read() == value for _ in range(3)))
            self.assertEqual([client.read() for _ in range(5000)], list(range(1, 5001)))

    def test_tls_client_gets_its_replies_after_a_half_close(self) -> None:
        server = self.start()
        for version in VERSIONS:
            client = self.connect(server, tls=self.ca.context(self.ca.client, version))
            client.send_bytes(encode(["SETRANGE", "k", 2 << 20, "x"]) + encode(["GET", "k"]))
            socket.socket.shutdown(client.socket, socket.SHUT_WR)
            self.assertEqual([client.read(), len(client.read())], [(2 << 20) + 1] * 2)
            self.assertTrue(client.at_end())

    def test_unfinished_tls_handshakes_count_toward_maxclients(self) -> None:
        server = self.start("--maxclients", 2)
        first = self.connect(server)
        wait_for(lambda: info(first, "clients")["connected_clients"] == "1")
        with socket.create_connection(("127.0.0.1", server.port)):
            wait_for(lambda: info(first, "clients")["connected_clients"] == "2")
            with self.assertRaisesRegex(ReplyError, "max number of clients"):
                self.connect(server).call("PING")
        wait_for(lambda: gets_in(server.port, server.tls))

    def test_tls_sessions_can_be_resumed_until_the_configuration_changes(self) -> None:
        server = self.start()
        admin = self.connect(server)

        def resumes(context: ssl.SSLContext, *between: str) -> bool:
            first = self.connect(server, tls=context)
            first.call("PING")
            session = first.socket.session
            first.close()
            if between:
                admin.call("CONFIG", "SET", *between)
            second = self.connect(server, tls=context, session=session)
            second.call("PING")
            third = self.connect(server, tls=context, session=second.socket.session)
            third.call("PING")
            return bool(second.socket.session_reused and third.socket.session_reused)

        contexts = [self.ca.context(self.ca.client, each) for each in (*VERSIONS, VERSIONS[0])]
        contexts[-1].options |= ssl.OP_NO_TICKET
        for context in contexts:
            self.assertTrue(resumes(context, "maxmemory", "1gb"))
            self.assertFalse(resumes(context, "tls-ca-cert-file", self.ca.cert), "trust may change")
        admin.call("CONFIG", "SET", "tls-session-cache-size", "2")
        older, _, newer = (self.connect(server, tls=contexts[-1]) for _ in range(3))
        for each, kept in ((newer, True), (older, False)):
            each.call("PING")
            again = self.connect(server, tls=contexts[-1], session=each.socket.session)
            self.assertEqual(again.socket.session_reused, kept)
        admin.call("CONFIG", "SET", "tls-session-caching", "no")
        self.assertEqual([resumes(context) for context in contexts], [False] * 3)

    @slow
    def test_tls_session_can_be_resumed_after_hundreds_of_newer_ones(self) -> None:
        server = self.start()
        context = self.ca.context(self.ca.client)
        context.set_ecdh_curve("prime256v1")  # the fastest of the groups that every system allows
        sessions = [None]
        for number in range(300):
            with contextlib.closing(server.connect(tls=context, session=sessions[-1])) as client:
                client.call("PING")
                self.assertEqual(client.socket.session_reused, number > 0)
                sessions.append(client.socket.session)
        late = self.connect(server, tls=context, session=sessions[2])
        self.assertTrue(late.socket.session_reused)

    def test_tls_uses_the_configured_protocols_and_ciphers(self) -> None:
        server = self.start("--tls-ciphersuites", "TLS_CHACHA20_POLY1305_SHA256", "--tls-ciphers",
                            "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384")
        admin = self.connect(server)
        old, new = (self.ca.context(self.ca.client, version) for version in VERSIONS)
        self.assertEqual(admin.socket.cipher()[0], "TLS_CHACHA20_POLY1305_SHA256")
        self.assertIn("AES256", self.connect(server, tls=old).socket.cipher()[0])
        admin.call("CONFIG", "SET", "tls-prefer-server-ciphers", "yes")
        self.assertIn("AES128", self.connect(server, tls=old).socket.cipher()[0])
        admin.call("CONFIG", "SET", "tls-protocols", "TLSv1.1 tlsv1.2")
        self.assertEqual(self.connect(server, tls=new).socket.version(), "TLSv1.2")
        admin.call("CONFIG", "SET", "tls-protocols", "TLSv1.3")
        self.assertEqual([gets_in(server.port, each) for each in (old, new)], [False, True])

    def test_tls_respects_the_minimum_version_in_the_openssl_configuration(self) -> None:
        file = self.folder / "openssl.cnf"
        file.write_text("openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n"
                        "[c]\nMinProtocol=TLSv1.3\n")
        old = self.start("--tls-protocols", "TLSv1.2")
        contexts = [self.ca.context(self.ca.client, each) for each in VERSIONS]
        with unittest.mock.patch.dict(os.environ, OPENSSL_CONF=str(file)):
            server = self.start()
            self.assertEqual(run(CLI, "-p", old.port, *self.ca.cli_options(), "PING").returncode, 1)
        self.assertEqual([gets_in(server.port, each) for each in contexts], [False, True])
        self.assertRaisesRegex(ReplyError, "MinProtocol", self.connect(server).call,
                               "CONFIG", "SET", "tls-protocols", "TLSv1.2")

    def test_admin_socket_needs_no_tls_and_reports_certificate_expiry(self) -> None:
        path = self.folder / "admin.sock"
        server = self.start("--admin-unixsocket", path)
        wait_for(lambda: run(CLI, "-s", path, "ready").returncode == 0)
        ends = ssl.cert_time_to_seconds(self.connect(server).socket.getpeercert()["notAfter"])
        self.assertIn(f'_expiry_timestamp_seconds{{certificate="server"}} {ends}\n',
                      run("curl", "-s", "--unix-socket", path, "http://localhost/metrics").stdout)

    def test_redis_cli_and_cloakroom_cli_connect_over_tls(self) -> None:
        admin_port = servers.free_port()
        server = self.start("--admin-port", admin_port, "--requirepass", "secret")
        login = ("-p", server.port, *self.ca.cli_options(), "--user", "default", "--pass", "secret")
        self.assertIn("OK", run("redis-cli", *login, "SET", "k", "v").stdout)
        self.assertEqual(run(CLI, *login, "--sni", "localhost", "GET", "k").stdout, "v\n")
        dump = self.folder / "dump.rdb"
        self.assertEqual(run("redis-cli", *login, "--rdb", dump).returncode, 0)
        self.assertIn(b"\x01k\x01v", dump.read_bytes())
        self.assertEqual(run(CLI, "-p", admin_port, *self.ca.cli_options(), "ready").returncode, 0)
        self.assertIn("needs --tls", run(CLI, "-p", admin_port, "ready").stdout)
        for words, said in (
                (("--tls", "--cacert", self.ca.cert), "certificate required"),
                (self.stranger.cli_options(self.ca.client), "server's certificate is refused"),
                (("--tls",), "server's certificate is refused"),
                ((*self.ca.cli_options(), "--sni", "other"), "hostname mismatch"),
                (("--tls", "--cacert", "/missing"), "'/missing' cannot be used: No such file"),
                (self.ca.cli_options(Identity(self.ca.client.cert, self.ca.key)), "ca.key' cannot"),
                (("--cacert", self.ca.cert), "--cacert requires --tls")):
            self.assertIn(said, run(CLI, "-p", server.port, *words, "PING").stdout)

    @slow
    def test_cli_with_tls_gives_up_at_a_port_that_ignores_the_handshake(self) -> None:
        port = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        self.assertIn("Is this its TLS port?", run(CLI, "-p", port, "--tls", "PING").stdout)


class Certificates(ClientsCase):
    def serial_at(self, server: servers.Server) -> str:
        return str(self.connect(server).socket.getpeercert()["serialNumber"])

    def test_config_set_rejects_invalid_tls_options_and_changes_nothing(self) -> None:
        server = self.start()
        admin = self.connect(server)
        serial, before = self.serial_at(server), admin.call("CONFIG", "GET", "*")
        late = self.ca.sign("late", THIS_MACHINE, days=0)
        locked, cut, pipe = (self.folder / name for name in ("locked.key", "cut.crt", "pipe"))
        openssl("pkey", "-in", self.ca.server.key, "-aes128", "-passout", "pass:pw", "-out", locked)
        cut.write_text(pathlib.Path(self.ca.cert).read_text()[:300])
        os.mkfifo(pipe)
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        for words, said in (
                (("tls-cert-file", "/missing"), "tls-cert-file '/missing' cannot be read: No such"),
                (("tls-cert-file", pipe), "pipe' cannot be read: it is not a regular file"),
                (("tls-cert-file", self.ca.key), "ca.key' has no certificate in PEM"),
                (("tls-cert-file", ""), "tls-cert-file is missing"),
                (("tls-cert-file", late.cert, "tls-key-file", late.key), "own.crt' has expired at"),
                (("tls-key-file", self.ca.key), "ca.key' is not the key of tls-cert-file"),
                (("tls-key-file", self.ca.cert), "ca.crt' has no private key"),
                (("tls-key-file", locked), "locked.key' is encrypted"),
                (("tls-key-file", locked, "tls-key-file-pass", "wrong"), "cannot be decrypted"),
                (("tls-client-cert-file", self.ca.cert), "tls-client-key-file is missing"),
                (("tls-ca-cert-file", cut), "cut.crt' has a damaged certificate"),
                (("tls-ca-cert-file", ""), "tls-ca-cert-file or tls-ca-cert-dir is missing"),
                (("tls-ca-cert-file", "", "tls-ca-cert-dir", self.ca.folder), "openssl rehash"),
                (("tls-dh-params-file", self.ca.cert), "ca.crt' has no DH parameters"),
                (("tls-protocols", "SSLv3"), "'SSLv3' names an unknown version"),
                (("tls-protocols", "TLSv1"), "must name TLSv1.2 or TLSv1.3"),
                (("tls-ciphers", "none"), "'none' names no cipher"),
                (("tls-ciphersuites", "none"), "'none' names no cipher suite"),
                (("tls-port", taken), "already in use"),
                (("tls-port", 0), "Only a restart")):
            with self.assertRaisesRegex(ReplyError, said):
                admin.call("CONFIG", "SET", "timeout", "77", *map(str, words))
        self.assertEqual((self.serial_at(server), admin.call("CONFIG", "GET", "*")),
                         (serial, before))
        admin.call("CONFIG", "SET", "tls-key-file", str(locked), "tls-key-file-pass", "pw")
        self.assertTrue(gets_in(server.port, server.tls))

    def test_invalid_tls_configuration_prevents_startup(self) -> None:
        port = servers.free_port()
        whole = self.ca.server_options()
        for words, said in (((), "tls-cert-file and tls-key-file are missing"),
                            ((*whole, "--tls-key-file", "/missing"), "'/missing' cannot be read"),
                            ((*whole, "--port", port), "port and tls-port are both"),
                            ((*whole, "--copy-out", "redis://127.0.0.1:1"), "rediss://"),
                            ((*whole, "--cluster-enabled", "yes", "--cluster-port", 1,
                              "--cluster-client-port", 2), "cluster-secret-file is missing")):
            done = run(servers.BUILD / "cloakroom-server", "--port", 0, "--tls-port", port, "--dir",
                       self.folder, *words)
            self.assertEqual(done.returncode, 1)
            self.assertIn(said, done.stdout)

    def test_certificate_reload_keeps_existing_connections(self) -> None:
        own = self.ca.sign("server", THIS_MACHINE)
        server = self.start("--tls-cert-file", own.cert, "--tls-key-file", own.key)
        admin = self.connect(server)
        serials = [self.serial_at(server)]
        for words in (("tls-cert-file", own.cert), ("tls-auto-reload-interval", "1")):
            new = self.ca.sign("server", THIS_MACHINE)
            if words[1] == "1":
                admin.call("CONFIG", "SET", *words)
                shutil.copy(new.cert, own.cert)
                wait_for(lambda: "Keeping the current certificates" in server.log())
                self.assertEqual(self.serial_at(server), serials[-1])
                shutil.copy(new.key, own.key)
                wait_for(lambda: "The TLS files have changed" in server.log())
            else:
                shutil.copy(new.cert, own.cert)
                shutil.copy(new.key, own.key)
                admin.call("CONFIG", "SET", *words)
            serials.append(self.serial_at(server))
            self.assertEqual(info(admin, "server")["tls_server_cert_serial"], serials[-1])
        self.assertEqual(len(set(serials)), 3)

    def test_tls_supports_certificate_chains_and_ca_directories(self) -> None:
        middle = self.stranger.sign("middle", more=("basicConstraints=CA:TRUE",
                                                    "keyUsage=keyCertSign"))
        signer = self.stranger.below(middle)
        own = signer.sign("server", THIS_MACHINE)
        trusted = self.folder / "trusted"
        trusted.mkdir()
        shutil.copy(self.ca.cert, trusted)
        openssl("rehash", trusted)
        server = self.start()
        admin = self.connect(server)
        context = self.stranger.context(self.ca.client)
        admin.call("CONFIG", "SET", "tls-cert-file", own.cert, "tls-key-file", own.key,
                   "tls-ca-cert-file", "", "tls-ca-cert-dir", str(trusted))
        self.assertFalse(gets_in(server.port, context))
        admin.call("CONFIG", "SET", "tls-ca-cert-file", middle.cert)
        self.assertTrue(gets_in(server.port, context), "the chain is found among the authorities")
        with open(own.cert, "a") as chain:
            chain.write(pathlib.Path(middle.cert).read_text())
        admin.call("CONFIG", "SET", "tls-ca-cert-file", "")
        self.assertTrue(gets_in(server.port, context))

    def test_tls_port_can_be_opened_and_closed_at_runtime(self) -> None:
        admin_port, port = servers.free_port(), servers.free_port()
        server = self.enterContext(servers.cloakroom("--admin-port", admin_port))
        admin = self.connect(server)
        context = self.ca.context(self.ca.client)
        admin.call("CONFIG", "SET", "tls-port", port,
                   *(word.removeprefix("--") for word in self.ca.server_options()))
        secured = Connection(port, tls=context)
        self.addCleanup(secured.close)
        for words in ((), self.ca.cli_options()):
            self.assertEqual(run(CLI, "-p", admin_port, *words, "ready").returncode, 0)
        admin.call("CONFIG", "SET", "tls-port", 0)
        self.assertFalse(gets_in(port, context))
        self.assertEqual(secured.call("PING"), b"PONG")


if __name__ == "__main__":
    unittest.main()
