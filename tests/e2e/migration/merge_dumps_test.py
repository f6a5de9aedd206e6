"""Tests `--merge-backup` with a Redis Cluster's RDB files, alone and with Cloakroom backups."""

import contextlib
import os
import shutil
import tempfile
import unittest

import dumps
import peers
import servers
from redis_cluster import MODEL, RedisCluster, call, everything
from on_disk import info, tool, wait_for


class MergeDumpsTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def save(self, server, name):
        call(server, "SAVE")
        return shutil.copy(f"{server.folder}/dump.rdb", f"{self.folder}/{name}")

    def merge(self, *arguments, code=0):
        with contextlib.suppress(FileNotFoundError):
            os.remove(f"{self.folder}/all.img")
        ended, printed = tool(self.folder, "--merge-backup", *arguments, "--into", "all.img")
        self.assertEqual(ended, code, printed)
        self.assertEqual([name for name in os.listdir(self.folder) if name.endswith(".tmp")], [])
        return printed

    def restored(self):
        server = self.enterContext(servers.cloakroom("--restore", f"{self.folder}/all.img",
                                                     "--restore-revoked", "no"))
        client = self.enterContext(contextlib.closing(server.connect()))
        wait_for(lambda: info(client, "loading") == "0")
        return client

    def assert_has(self, client, wanted):
        found = everything(client)
        self.assertEqual(found.keys(), wanted.keys())
        for key, value in wanted.items():
            self.assertTrue(peers.near(list(value), list(found[key]), 50), (value, found[key]))

    def test_merge_backup_combines_the_rdb_files_of_a_cluster(self):
        for program in [MODEL, *peers.programs()]:
            with self.subTest(program=program), RedisCluster(program) as source:
                self.merge_cluster(source)

    def merge_cluster(self, source):
        replica, = source.add_replicas(source.primaries[:1])
        for i in range(60):
            for command in [("SET", f"s{i}", i, "EX", 3600), ("HSET", f"h{i}", "a", i),
                            ("SADD", f"t{i}", i), ("RPUSH", f"l{i}", i), ("ZADD", f"z{i}", i, "a")]:
                source.send(command)
        first = source.client(source.primaries[0].port)
        wait_for(lambda: call(replica, "DBSIZE") == first.call("DBSIZE"))
        behind = self.save(replica, "replica.rdb")
        first.call("DEL", first.call("RANDOMKEY"))
        dumps = [self.save(node, f"{i}.rdb") for i, node in enumerate(source.primaries)]

        printed = self.merge(*dumps, behind)
        self.assertRegex(printed, "nothing from .*replica.rdb: it and .*0.rdb are of one shard")
        self.assertNotIn("missing", printed)
        client = self.restored()
        self.assert_has(client, source.everything())
        self.assertRegex(self.merge(*dumps[:2]), r"-16383\): that of a shard may be missing")

        with servers.cloakroom() as own:
            policy = call(own, "SESSION.POLICY", "default")
            self.assertEqual(client.call("SESSION.POLICY", "default"), policy)
            policy = call(own, "SESSION.POLICY", "default", "SET", "idle", 7777)
            token = call(own, "SESSION.CREATE", "web", "ana")[1]
            call(own, "SET", "s1", "of the backup")
            call(own, "BACKUP", "own.img")
            for backup in f"{own.folder}/backups/own.img", self.save(own, "own.rdb"):
                self.merge(backup, *dumps)
                client = self.restored()
                self.assert_has(client,
                                source.everything() | {b"s1": (b"string", -1, b"of the backup")})
                self.assertIsNotNone(client.call("SESSION.GET", token))
                self.assertEqual(client.call("SESSION.POLICY", "default"), policy)
            self.assertNotIn("may be missing", self.merge(f"{self.folder}/own.rdb", *dumps[:2]))

    def test_merge_backup_names_files_that_it_cannot_merge(self):
        redis = self.enterContext(servers.redis())
        empty = self.save(redis, "empty.rdb")
        call(redis, "MSET", "a", 1, "b", 2, "c", 3)
        old = self.save(redis, "old.rdb")
        new = os.path.join(self.folder, "new.rdb")
        with open(new, "wb") as file:
            file.write(dumps.file_with_array(b"jobs:0123456789", b"a", b"b", b"c"))
        self.assertRegex(self.merge(old, new, code=1), "rdb and .*rdb have mostly the same keys")
        self.assertRegex(self.merge(new, empty, code=1), r"new.rdb: .*array: jobs:\.\.\.")
        self.merge(new, empty, "--import-other-types", "skip")
        self.assertEqual(self.restored().call("DBSIZE"), 3)
        os.truncate(old, os.path.getsize(old) - 12)
        self.assertRegex(self.merge(old, code=1), "old.rdb: offset")


if __name__ == "__main__":
    unittest.main()
