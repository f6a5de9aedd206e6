"""What libraries and tools that were made for Redis find at the ports of a cluster: the role of a
node, a short list of slots, and the backup of `redis-cli --cluster`."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
import urllib.request

import servers
from clusters import Node, ShardsCase, is_level
from holdings import call_all
from on_disk import wait_for
from resp import Connection, ReplyError
from slow import slow

# The redis-cli of other versions, or valkey-cli, may follow in this variable.
TOOLS = ["redis-cli", *os.environ.get("CLOAKROOM_OTHER_CLIS", "").split()]


def told_roles(client):
    """The role by INFO, HELLO and ROLE."""
    lines = client.call("INFO", "replication").decode().splitlines()
    hello = client.call("HELLO", 2)
    return (next(line for line in lines if line.startswith("role:")).removeprefix("role:"),
            hello[hello.index(b"role") + 1].decode(), client.call("ROLE")[0].decode())


class ClusterClientsTest(ShardsCase):
    def aware(self, node):
        client = Connection(node.client_port, node.host, timeout=20)
        self.addCleanup(client.close)
        return client

    def test_subscriber_on_a_witness_gets_each_message_once(self):
        primary, witness = self.form(1)[0], Node()
        self.addCleanup(self.end, witness)
        witness.start("--cluster-join", f"{primary.host}:{primary.link_port}",
                      "--cluster-witness", "yes")
        wait_for(lambda: len(witness.status()["nodes"]) == 2)
        listener = self.connect(witness)
        listener.call("SUBSCRIBE", "news")

        def is_heard():
            primary.call("PUBLISH", "news", "probe")
            return listener.call("PING")[0] == b"message"
        wait_for(is_heard)
        while listener.read()[0] != b"pong":
            pass
        primary.call("PUBLISH", "news", "first")
        primary.call("EVAL", "return redis.call('PUBLISH', 'news', 'second')", 0)
        witness.call("PUBLISH", "news", "third")
        while listener.read()[-1] != b"first":
            pass
        self.assertEqual([listener.read()[-1] for _ in range(2)], [b"second", b"third"])

    def test_cluster_set_role_makes_every_node_report_itself_as_master(self):
        primary, replica, witness = self.form(1)[0], Node(), Node()
        admin_port = servers.free_port()
        for node, options in ((replica, ("--admin-port", admin_port)),
                              (witness, ("--cluster-witness", "yes"))):
            self.addCleanup(self.end, node)
            node.start("--cluster-join", f"{primary.host}:{primary.link_port}", *options)
        wait_for(lambda: len(witness.status()["nodes"]) == 3
                 and replica.info("master_link_status") == "up")
        true_roles = ("slave", "replica", "slave")
        self.assertEqual(told_roles(self.connect(replica)), true_roles)
        primary.call("CLUSTER", "SET", "ROLE", "MASTER")
        for node in (witness, replica):
            client = self.connect(node)
            wait_for(lambda: told_roles(client) == ("master", "master", "slave"))
            self.assertEqual(node.info("master_host"), "")
            self.assertEqual(node.insist("SET", "ana", "cart"), b"OK")
            self.assertEqual(told_roles(self.aware(node)), true_roles)
        self.assertIn(b"myself,slave", client.call("CLUSTER", "NODES"))
        client.call("CLIENT", "SETINFO", "LIB-NAME", "SE.Redis-aspnet")
        with self.assertRaisesRegex(ReplyError, "one server to StackExchange.Redis"):
            client.call("CLUSTER", "NODES")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{replica.host}:{admin_port}/metrics", timeout=20) as page:
            self.assertIn(b"_is_replica 1\n", page.read())
        primary.call("CLUSTER", "SET", "ROLE", "TRUE")
        wait_for(lambda: told_roles(client) == true_roles)

    def run_tool(self, tool, node, command, *words):
        done = subprocess.run(
            [tool, "--no-auth-warning", "-a", "secret", "--cluster", command,
             f"{node.host}:{node.client_port}", *words],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def backed_up_keys(self, tool, node):
        """The keys of all files of a backup, as a redis-server reads them."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.assertNotIn("failed", self.run_tool(tool, node, "backup", folder))
        self.assertEqual(len(json.loads((folder / "nodes.json").read_text())), 4)
        keys = []
        for file in folder.glob("*.rdb"):
            with servers.redis("--dir", folder, "--dbfilename", file.name) as redis:
                client = redis.connect()
                self.addCleanup(client.close)
                wait_for(lambda: b"\nloading:0" in client.call("INFO", "persistence"))
                keys += client.call("KEYS", "*")
        return sorted(keys)

    @slow
    @unittest.skipUnless(shutil.which("redis-cli"), "needs redis-cli")
    def test_redis_cli_backup_contains_each_key_once_during_slot_migration(self):
        servers.need_model()
        nodes = self.grow(4, 0)
        self.assertLessEqual(len(self.aware(nodes[0]).call("CLUSTER", "SLOTS")), 10 * len(nodes))
        client = self.connect(nodes[0])
        keys = sorted(b"key:%d" % number for number in range(3000))
        call_all(client, [("SET", key, os.urandom(1000)) for key in keys])
        # A node whose shard has ended becomes a replica, and answers LOADING until it is in sync.
        client.call("CLUSTER", "SET", "SHARDS", 3)
        wait_for(lambda: all(is_level(node, 3) for node in nodes))
        clients = [client, *map(self.connect, nodes[1:])]
        for each in clients:
            each.call("CONFIG", "SET", "migration-bandwidth", "100kb", "requirepass", "secret")

        def status():
            return json.loads(client.call("CLUSTER", "STATUS"))

        for tool in TOOLS:
            self.assertIn("All 16384 slots covered", self.run_tool(tool, nodes[0], "check"))
            self.assertIn("[OK] 3000 keys in", self.run_tool(tool, nodes[3], "info"))
        client.call("CLUSTER", "REWEIGH", 0, 0)
        wait_for(lambda: 0 < status()["move_bytes_left"] < 800_000)
        for tool, node in zip(TOOLS, reversed(nodes)):
            self.assertEqual(self.backed_up_keys(tool, node), keys)
        self.assertFalse(any(shard["moves"] for shard in status()["shards"]), "slots rest")
        for each in clients:
            each.call("CONFIG", "SET", "migration-bandwidth", "0", "requirepass", "")
        wait_for(lambda: status()["slots_to_move"] == 0)
        self.assertEqual(sorted(client.call("KEYS", "*")), keys)


if __name__ == "__main__":
    unittest.main()
