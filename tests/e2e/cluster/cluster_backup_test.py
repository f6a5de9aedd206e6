"""The backup of a cluster, restored into one server and into another number of shards."""

import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import servers
from clusters import Node, ShardsCase, is_level, nodes_of
from holdings import Holdings, call_all
from on_disk import info, tool, wait_for
from resp import ReplyError
from slow import slow

KEEP_SESSIONS = ("--restore-revoked", "no")


class ClusterBackupTest(ShardsCase):
    def back_up(self, nodes: list[Node]) -> str:
        """Returns the path of one backup of all shards."""
        printed = nodes[0].manage("backup", "nightly-%F.img")
        name = re.search(r"nightly-20\d\d-\d\d-\d\d.img", printed)[0]
        ports = re.findall(rf"^shard \d+: {name} in the backup-dir of .*:(\d+)$", printed, re.M)
        self.assertEqual(len(ports), len(nodes[0].status()["shards"]), printed)
        parts = [os.path.join(node.folder, "backups", name)
                 for node in nodes if str(node.port) in ports]
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-backup-"))
        code, printed = tool(folder, *(word for part in parts for word in ("--merge-backup", part)),
                             "--into", "all.img")
        self.assertEqual(code, 0, printed)
        return os.path.join(folder, "all.img")

    def test_concurrent_backups_through_replicas_include_all_shards(self) -> None:
        nodes = self.grow(4, 1)
        client = self.connect(nodes[0])
        holdings = Holdings(client, "shop")
        client.call("CLUSTER", "SET", "MULTI", "SPLIT")
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        runs = [self.enterContext(subprocess.Popen(
            [*nodes_of(nodes, shard)[1].cli()[:-1], "backup", "create", folder],
            stdout=subprocess.DEVNULL)) for shard in (0, 1)]
        self.assertEqual([run.wait(120) for run in runs], [0, 0])
        wait_for(lambda: nodes[0].info("last_backup_time") != "0")
        _, backup = sorted(folder.iterdir())
        manifest = json.loads((backup / "manifest.json").read_text())
        self.assertEqual(manifest["settings"]["cluster-multi"], "split")
        with servers.cloakroom(*KEEP_SESSIONS, "--recover-from", *backup.glob("*.img")) as server:
            client = server.connect()
            self.addCleanup(client.close)
            wait_for(lambda: info(client, "loading") == "0")
            holdings.check(client)

    def test_cluster_backup_writes_no_file_if_one_primary_refuses(self) -> None:
        nodes = self.grow(2, 0)
        nodes[1].call("BACKUP", "taken.img")
        with self.assertRaisesRegex(ReplyError, f":{nodes[1].port}: .* already exists"):
            nodes[0].call("BACKUP", "taken.img", "CLUSTER")
        self.assertEqual(list(pathlib.Path(nodes[0].folder).glob("backups/*")), [])

    @slow
    def test_cluster_backup_saves_the_remaining_shards_if_one_is_down(self) -> None:
        self.needs_failover = True
        nodes = self.grow(2, 0)
        wait_for(lambda: is_level(nodes[1], 2))
        nodes.pop(0).kill()  # the only voter, so moves cannot be stopped
        done = subprocess.run(nodes[0].cli("backup", "rest.img"), capture_output=True, text=True,
                              timeout=120, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("not a complete backup", done.stderr)
        self.assertTrue(pathlib.Path(nodes[0].folder, "backups", "rest.img").exists())
        self.assertFalse(nodes[0].status()["moves_stopped"])

    @slow
    def test_backup_during_slot_migration_contains_each_key_exactly_once(self) -> None:
        nodes = self.grow(3, 0)
        client = self.connect(nodes[0])
        holdings = Holdings(client, "shop")
        call_all(client, [("SET", f"ballast:{i}", "x" * 10_000) for i in range(600)])
        for node in nodes:
            node.call("CONFIG", "SET", "migration-bandwidth", "200kb")
        client.call("CLUSTER", "REWEIGH", 0, 0)
        wait_for(lambda: any(shard["moves"] or shard["slots"] == 0
                             for shard in nodes[0].status()["shards"]))
        # No copy of a key that is on its way may bring it back.
        client.call("DEL", *(f"ballast:{i}" for i in range(0, 600, 2)))
        size = client.call("DBSIZE")
        backup = self.back_up(nodes)
        self.assertFalse(nodes[0].status()["moves_stopped"])
        for node in nodes:
            node.kill()

        restore = ("--restore", backup, *KEEP_SESSIONS)
        with self.subTest("one server"), servers.cloakroom(*restore) as server:
            client = server.connect()
            self.addCleanup(client.close)
            wait_for(lambda: info(client, "loading") == "0")
            self.assertEqual(client.call("DBSIZE"), size)
            holdings.check(client)

        with self.subTest("two shards"):
            nodes = [Node() for _ in range(4)]
            for node in nodes:
                self.addCleanup(self.end, node)
            nodes[0].start(*restore)
            wait_for(lambda: nodes[0].info("loading") == "0")
            nodes[0].manage("create")
            self.add(nodes[0], nodes[1:])
            wait_for(lambda: all(is_level(node, 2) for node in nodes))
            client = self.connect(nodes[3])
            self.assertEqual(client.call("DBSIZE"), size)
            holdings.check(client)


if __name__ == "__main__":
    unittest.main()
