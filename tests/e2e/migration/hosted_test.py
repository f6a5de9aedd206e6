"""Migration from a hosted Redis, which forbids the commands of replication."""

import pathlib
import subprocess
import unittest

import servers
from clusters import ShardsCase
from on_disk import wait_for
from redis_cluster import FOR_TESTS, RedisCluster, call, everything
from replicas import ReplicaCase, info
from slow import slow

HOSTED = [word for name in ("PSYNC", "SYNC", "REPLCONF", "CONFIG", "MIGRATE")
          for word in ("--rename-command", name, "")]
ADVICE = "refuses PSYNC.*copy-in --scan.*--import-rdb"


def copy_in(port: int, source: servers.Server, *options: str) -> subprocess.CompletedProcess[str]:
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


if __name__ == "__main__":
    unittest.main()
