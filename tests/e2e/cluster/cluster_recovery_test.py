"""A new cluster from the directories and backups of one that was lost while slots moved."""

import os
import pathlib
import tempfile
import unittest

from clusters import Node, ShardsCase, is_level, nodes_of
from holdings import Holdings, call_all
from on_disk import tool, wait_for

KEYS = [f"key:{number}" for number in range(600)]


def contents(folders: list[str]) -> dict[pathlib.Path, tuple[int, int]]:
    return {path: (path.stat().st_size, path.stat().st_mtime_ns)
            for folder in folders for path in pathlib.Path(folder).rglob("*")}


class ClusterRecoveryTest(ShardsCase):
    def begin(self, *arguments: str) -> Node:
        node = Node()
        self.addCleanup(self.end, node)
        node.start("--cluster-replicas", "0", *arguments)
        wait_for(lambda: node.info("loading") == "0")
        return node

    def add_shard(self, first: Node) -> Node:
        second = Node()
        self.addCleanup(self.end, second)
        self.add(first, [second])
        wait_for(lambda: is_level(first, 2) and is_level(second, 2))
        return second

    def refusal(self, *paths: str) -> str:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-recovery-"))
        code, printed = tool(folder, "--recover-from", *paths)
        self.assertEqual(code, 1, printed)
        self.assertEqual(os.listdir(folder), ["cloakroom.lock"])
        return printed

    def test_a_cluster_is_recovered_from_the_middle_of_a_move(self) -> None:
        nodes = self.grow(2, 0)
        giver, taker = (nodes_of(nodes, shard)[0] for shard in (0, 1))
        client = self.connect(giver)
        holdings = Holdings(client, "shop", 5)
        client.call("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@read")
        quota = client.call("SESSION.POLICY", "web", "SET", "max-sessions", 5000)
        call_all(client, [("SET", key, "old" * 100) for key in KEYS])
        # These stay as they are, so that the move has a minute of work left at the kill.
        call_all(client, [("SET", f"ballast:{number}", "x" * 300) for number in range(500)])
        tokens = [made[1] for made in
                  call_all(client, [("SESSION.CREATE", "web", key) for key in KEYS])]
        giver.call("CONFIG", "SET", "migration-bandwidth", "20kb")
        before = int(taker.info("aof_current_size"))
        client.call("CLUSTER", "REWEIGH", 0, 0)
        wait_for(lambda: int(taker.info("aof_current_size")) > before + 8000)  # keys have come
        giver.call("CONFIG", "SET", "migration-bandwidth", "1kb")  # the move must outlast the kill
        client.call("SESSION.DESTROY", *tokens)
        call_all(client, [("SET", key, "new") for key in KEYS[::2]] + [("DEL", *KEYS[1::2])])
        taker.call("BACKUP", "taker.img")
        backup = os.path.join(taker.folder, "backups", "taker.img")
        self.assertIn("is the dir of a server that runs", self.refusal(giver.folder, backup))
        for node in nodes:
            node.kill()
        folders = [taker.folder, giver.folder]
        files = contents(folders)

        self.assertRegex(self.refusal(giver.folder), r"missing: shard 1, \d+ slots \(\d+")
        for paths in (folders, [giver.folder, backup]):
            with self.subTest(paths):
                first = self.begin("--recover-from", *paths)
                wait_for(lambda: is_level(first, 1))
                client = self.connect(self.add_shard(first))
                self.assertEqual(client.call("MGET", *KEYS), [b"new", None] * (len(KEYS) // 2))
                self.assertFalse(any(call_all(client, [("SESSION.GET", each) for each in tokens])))
                self.assertEqual(client.call("SESSION.POLICY", "web"), quota)
                holdings.check(client)
                self.assertEqual(client.call("AUTH", "shop", "secret"), b"OK")
        self.assertEqual(contents(folders), files)

        with self.subTest("another cluster"):
            first.kill()
            self.assertIn("of different clusters", self.refusal(first.folder, backup))

        with self.subTest("a cluster that is founded with shard 1 grows"):
            first = self.begin("--restore", backup)
            first.call("CLUSTER", "CREATE")
            values = first.call("MGET", *KEYS)
            self.assertEqual(set(values), {b"new", None})
            self.assertEqual(self.add_shard(first).call("MGET", *KEYS), values)


if __name__ == "__main__":
    unittest.main()
