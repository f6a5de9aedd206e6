#!/usr/bin/env python3
"""TLS between servers: replicas, a Sentinel, a Redis that is followed or copied to, a cluster."""

import contextlib
import os
import subprocess
import typing
import unittest
import unittest.mock

import servers
from certificates import TlsCase
from on_disk import wait_for
from replicas import info
from resp import Connection, ReplyError
from slow import slow

CLI = str(servers.BUILD / "cloakroom-cli")


def call(server: servers.Server, *words: object) -> typing.Any:
    with contextlib.closing(server.connect()) as client:
        return info(client) if words == ("INFO",) else client.call(*words)


def wait_follows(replica: servers.Server, primary: servers.Server) -> None:
    wanted = {"master_port": str(primary.port), "master_link_status": "up"}

    def follows() -> bool:
        with contextlib.suppress(EOFError, OSError):  # a Sentinel closes all connections
            return bool(wanted.items() <= call(replica, "INFO").items())
        return False
    wait_for(follows)


class Replicas(TlsCase):
    def test_replication_uses_tls_before_and_after_a_failover(self) -> None:
        """One has no other port, and so needs no tls-replication."""
        primary = self.start()
        value = os.urandom(1 << 20)
        call(primary, "SET", "before", value)
        replica = self.start("--port", servers.free_port(), "--tls-replication", "yes",
                             "--replicaof", "localhost", primary.port)
        wait_follows(replica, primary)
        self.assertIn(f"port={replica.port},", call(primary, "INFO")["slave0"])
        call(primary, "FAILOVER")
        wait_follows(primary, replica)
        call(replica, "SET", "after", "1")
        wait_for(lambda: call(primary, "GET", "after") == b"1")
        self.assertTrue(call(replica, "GET", "before") == value)

    def test_tls_replication_trusts_the_cas_in_ssl_cert_file(self) -> None:
        primary = self.start()
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=self.ca.cert):
            replica = self.start("--tls-ca-cert-file", "", "--tls-auth-clients", "no",
                                 "--replicaof", "localhost", primary.port)
        wait_follows(replica, primary)

    def test_replica_info_explains_a_failed_tls_handshake(self) -> None:
        primary = self.start()
        plain = servers.free_port()
        replica = self.start("--tls-client-cert-file", self.stranger.client.cert,
                             "--tls-client-key-file", self.stranger.client.key, "--port", plain,
                             "--tls-replication", "yes")
        admin = self.enterContext(contextlib.closing(replica.connect()))
        for words, said in ((("timeout", "0"), "does not trust the CA"),
                            (("tls-ca-cert-file", self.stranger.cert), "certificate is refused"),
                            (("tls-ca-cert-file", "", "tls-auth-clients", "no"), "is refused")):
            admin.call("REPLICAOF", "NO", "ONE")
            admin.call("CONFIG", "SET", *words)
            admin.call("REPLICAOF", "127.0.0.1", primary.port)
            wait_for(lambda: said in str(info(admin)))
        self.assertEqual(call(primary, "INFO")["connected_slaves"], "0")

    @slow
    def test_sentinel_promotes_a_replica_over_tls(self) -> None:
        primary = self.start()
        replica = self.start("--replicaof", "127.0.0.1", primary.port)
        wait_follows(replica, primary)
        port, file = servers.free_port(), self.folder / "sentinel.conf"
        file.write_text(f"sentinel monitor s 127.0.0.1 {primary.port} 1\n")
        sentinel = self.enterContext(servers.Server(
            ["redis-server", str(file), "--sentinel", "--bind", "127.0.0.1", "--port", "0",
             "--tls-port", str(port), "--tls-replication", "yes", *self.ca.server_options()],
            port, str(self.folder), False, tls=primary.tls))

        def begins() -> bool:
            with contextlib.suppress(ReplyError):  # it does not know the replica yet
                return bool(call(sentinel, "SENTINEL", "FAILOVER", "s"))
            return False
        # After a pause of two seconds, a Sentinel does nothing for 30 (TILT mode).
        wait_for(begins, 90)
        wait_for(lambda: "+promoted-slave" in sentinel.log(), 90)
        self.assertEqual(call(replica, "INFO")["role"], "master")


class WithRedis(TlsCase):
    def test_replicaof_follows_redis_over_tls(self) -> None:
        redis = self.start("--repl-diskless-sync-delay", 0, program="redis-server")
        value = os.urandom(1 << 20)
        call(redis, "SET", "before", value)
        follower = self.start("--replicaof", "127.0.0.1", redis.port)
        wait_follows(follower, redis)
        self.assertIn("do not check its name", follower.log())
        call(redis, "SET", "after", "1")
        wait_for(lambda: call(follower, "GET", "after") == b"1")
        self.assertTrue(call(follower, "GET", "before") == value)

    def test_copyout_over_tls_requires_a_rediss_url_and_a_trusted_certificate(self) -> None:
        redis = self.start(program="redis-server")
        with self.assertRaisesRegex(ReplyError, "must begin with rediss://"):
            call(self.start(), "COPYOUT", "START", f"redis://127.0.0.1:{redis.port}")
        plain = self.enterContext(servers.cloakroom())
        call(plain, "SET", "k", "v")
        with self.assertRaisesRegex(ReplyError, "certificate is refused"):
            call(plain, "COPYOUT", "START", f"rediss://127.0.0.1:{redis.port}")
        call(plain, "CONFIG", "SET", *(w.removeprefix("--") for w in self.ca.server_options()))
        call(plain, "COPYOUT", "START", f"rediss://127.0.0.1:{redis.port}")
        call(plain, "COPYOUT", "WAIT")
        self.assertEqual(call(redis, "GET", "k"), b"v")


class Cluster(TlsCase):
    @slow
    def test_cluster_announces_tls_ports_to_tls_clients(self) -> None:
        """The second node also has a port in the clear."""
        secret = self.folder / "secret"
        secret.touch(0o600)
        secret.write_text("s" * 32)
        aware = [servers.free_port(), servers.free_port()]
        nodes = [self.start("--cluster-enabled", "yes", "--cluster-secret-file", secret,
                            "--cluster-replicas", 0, "--cluster-port", servers.free_port(),
                            "--cluster-client-port", port, "--port", clear, "--appendonly", "yes")
                 for port, clear in zip(aware, (0, servers.free_port()))]

        def run(program: str, port: int, *words: str) -> str:
            return subprocess.run([program, "-p", str(port), *self.ca.cli_options(), *words],
                                  stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout
        run(CLI, nodes[0].port, "cluster", "create")
        run(CLI, nodes[0].port, "cluster", "add", f"127.0.0.1:{nodes[1].port}")
        self.assertEqual({each[2][1] for each in call(nodes[1], "CLUSTER", "SLOTS")}, set(aware))
        for port in aware:
            for key in "abcdefgh":
                self.assertEqual(run("redis-cli", port, "-c", "SET", key, "v"), "OK\n")
        self.assertTrue(all(b"moved" in call(node, "INFO", "errorstats").lower() for node in nodes))
        run(CLI, nodes[0].port, "cluster", "backup", "all")
        run(CLI, nodes[0].port, "backup", "create", f"{nodes[0].folder}/vault")
        with contextlib.closing(Connection(aware[1])) as client:
            self.assertEqual(client.call("PING"), b"PONG")
        with contextlib.closing(Connection(aware[0])) as client:
            self.assertRaises((EOFError, ConnectionError), client.call, "PING")

        call(nodes[1], "CONFIG", "SET", "cluster-announce-port", 1111,
             "cluster-announce-tls-port", 2222)
        for tls, told in ((nodes[1].tls, 2222), (None, 1111)):
            with contextlib.closing(Connection(aware[1], tls=tls)) as client:
                wait_for(lambda: told in {each[2][1] for each in client.call("CLUSTER", "SLOTS")})
        with contextlib.closing(Connection(aware[0], tls=nodes[0].tls)) as client:
            wait_for(lambda: any(b":2222" in client.raw("GET", key) for key in "abcdefgh"))


if __name__ == "__main__":
    unittest.main()
