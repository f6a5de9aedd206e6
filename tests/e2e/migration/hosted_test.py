"""Migration from a hosted Redis, which forbids the commands of replication."""

import os
import pathlib
import subprocess
import typing
import unittest

import servers
from certificates import TlsCase
from clusters import ShardsCase
from migration.altered_source import AlteredSource, without_lines
from migration.copy_in_test import Copy
from on_disk import wait_for
from redis_cluster import FOR_TESTS, RedisCluster, call, everything
from replicas import ReplicaCase, info
from resp import ReplyError
from slow import slow

HOSTED = [word for name in ("PSYNC", "SYNC", "REPLCONF", "CONFIG", "MIGRATE")
          for word in ("--rename-command", name, "")]
ADVICE = "refuses PSYNC.*copy-in --scan.*--import-rdb"


def copy_in(port: int, source: servers.Server | AlteredSource,
            *options: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(port), "copy-in",
                           f"redis://127.0.0.1:{source.port}", *options],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)


class HostedServerTest(ReplicaCase):
    def test_refused_psync_names_two_ways_that_copy_all_keys(self) -> None:
        source = self.enterContext(servers.redis(*HOSTED))
        old = source.connect()
        self.addCleanup(old.close)
        for db in (0, 3):
            old.call("SELECT", db)
            self.write(old, db, 200)
        target, scanned = self.start()
        refused = copy_in(target.port, source, "--finish")
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, ADVICE)
        done = copy_in(target.port, source, "--scan")
        self.assertEqual(done.returncode, 0, done.stderr)
        repeated = copy_in(target.port, source, "--scan", "--replace")
        self.assertIn("empty the target first", repeated.stderr)
        old.call("SAVE")
        _, imported = self.start("--import-rdb", pathlib.Path(source.folder, "dump.rdb"))
        for db in (0, 3, 15):
            self.assertEqual(everything(scanned, db), everything(old, db))
            self.assertEqual(everything(imported, db), everything(old, db))

    @slow
    def test_scan_needs_nothing_that_a_provider_omits(self) -> None:
        def refusing(*names: bytes) -> typing.Callable[[list[bytes], typing.Any], typing.Any]:
            return lambda words, reply: (ReplyError("ERR command is not available")
                                         if words[0] in names else reply)
        source = self.enterContext(servers.redis(*HOSTED))
        old = source.connect()
        self.addCleanup(old.close)
        for db in (0, 3):
            old.call("SELECT", db)
            self.write(old, db, 50)
        for alter in (without_lines(b"db", b"maxmemory", b"evicted", b"rdb", b"cluster", b"redis"),
                      refusing(b"INFO", b"MEMORY", b"CLIENT", b"DBSIZE", b"PEXPIRETIME"),
                      refusing(b"TIME", b"PFCOUNT")):
            target, new = self.start()
            done = copy_in(target.port, self.enterContext(AlteredSource(source.port, alter)),
                           "--scan")
            self.assertRegex(done.stdout, "Verified.*\nFinished", done.stderr)
            for db in (0, 3):
                self.assertEqual(everything(new, db).keys(), everything(old, db).keys())

    def test_replicaof_names_the_alternatives_if_an_acl_forbids_psync(self) -> None:
        source = self.enterContext(servers.redis())
        call(source, "ACL", "SETUSER", "default", "-@admin")
        _, client = self.start()
        self.follow(client, source.port)
        wait_for(lambda: "PSYNC" in info(client).get("master_link_error", ""))
        self.assertRegex(info(client)["master_link_error"], ADVICE)


class HostedClusterTest(ShardsCase):
    @slow
    def test_copy_in_scan_copies_all_shards_of_a_redis_cluster(self) -> None:
        source = self.enterContext(RedisCluster(shards=2, options=(*FOR_TESTS, *HOSTED)))
        for number in range(100):
            source.send(("SET", f"{{{number}}}", number, "EX", 5000))
        node = self.grow(2, 0)[0]
        done = copy_in(node.port, source.nodes[0], "--scan")
        self.assertIn("all 100 keys have arrived", done.stdout, done.stderr)
        self.assertEqual(everything(self.connect(node)), source.everything())


class HostedCertificateTest(TlsCase):
    def test_nodes_with_addresses_may_have_the_certificate_of_the_given_name(self) -> None:
        target = self.enterContext(servers.cloakroom())
        source = self.start("--tls-cluster", "yes", "--cluster-enabled", "yes", "--cluster-port",
                            servers.free_port(), "--cluster-announce-ip", "127.0.0.1",
                            "--tls-auth-clients", "no", "--repl-diskless-sync-delay", 0,
                            program="redis-server")
        client = source.connect()
        self.addCleanup(client.close)
        client.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_for(lambda: b"cluster_state:ok" in client.call("CLUSTER", "INFO"))
        client.call("SET", "sess:1", "ana")

        def copy(names: str, *options: str) -> Copy:
            identity = self.ca.sign("source", names)
            client.call("CONFIG", "SET", "tls-cert-file", identity.cert, "tls-key-file",
                        identity.key)
            return Copy(self, target.port, f"rediss://localhost:{source.port}", "--finish",
                        "--replace", *options, env={**os.environ, "SSL_CERT_FILE": self.ca.cert})
        copy("DNS:localhost").ends(0, "Finished: all 1 key ")
        copy("DNS:other.test").ends(1, "(?s)mismatch.*--source-sni")
        own_ca = ("--source-cacert", self.ca.cert)
        copy("DNS:localhost", *own_ca, "--source-sni", "other.test").ends(1, "mismatch")
        copy("DNS:other.test", *own_ca, "--source-sni", "other.test").ends(0, "^(?!.*not checked)")
        copy("DNS:localhost", *own_ca).ends(0, "^(?!.*not checked)")
        copy("DNS:other.test,IP:127.0.0.1", *own_ca).ends(1, "mismatch.*--source-any-name")
        copy("DNS:other.test", *own_ca, "--source-any-name").ends(
            0, "name in the source's certificate is not checked")


if __name__ == "__main__":
    unittest.main()
