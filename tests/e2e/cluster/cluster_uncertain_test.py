"""In a new cluster, Redis's commands never return UNCERTAIN. Older clusters keep their setting."""

import itertools
import pathlib
import signal
import subprocess
import tarfile
import tempfile
import unittest

import servers
from clusters import Node, ShardsCase, is_level
from on_disk import wait_for
from resp import Connection, ReplyError, encode
from slow import slow


def key_at(node):
    client = Connection(node.client_port)
    try:
        return next(key for key in itertools.count() if b"MOVED" not in client.raw("GET", key))
    finally:
        client.close()


class UncertainCloseTest(ShardsCase):
    def setUp(self):
        self.nodes = self.grow(3, 0)
        self.entry, self.other, self.victim = self.nodes
        self.entry.keep_primaries()
        self.entry.manage("set", "--multi", "split")
        self.local, self.lost = key_at(self.entry), key_at(self.victim)

    def lose_primary_during(self, *pipelines):
        """Sends each pipeline on its own connection, and kills the primary that has received it."""
        clients = [self.connect(self.entry) for _ in pipelines]
        for client in clients:
            client.call("GET", self.lost)
        self.victim.server.process.send_signal(signal.SIGSTOP)
        for client, pipeline in zip(clients, pipelines):
            client.send_bytes(b"".join(map(encode, pipeline)))
        wait_for(lambda: b"cmd=get " not in self.entry.call("CLIENT", "LIST"))
        self.entry.call("PING")
        self.victim.kill()
        return clients

    def test_uncertain_close_disconnects_only_for_redis_commands(self):
        write, login = ("INCR", self.lost), ("SESSION.CREATE", "web", self.lost)
        multi, run = ("MULTI",), ("EXEC",)
        cases = [([write], "closed"),
                 ([("EVAL", "return 1", 1, self.lost)], "closed"),
                 ([("PUBLISH", "news", "hello")], "closed"),
                 ([("MSET", self.local, 1, self.lost, 1)], "closed"),
                 ([("SET", self.local, 1), write, ("SET", self.local, 1)], "+OK closed"),
                 ([multi, write, run], "+OK +QUEUED closed"),
                 ([multi, ("INCR", self.local), write, run], "+OK +QUEUED +QUEUED closed"),
                 ([login, ("PING",)], "-UNCERTAIN +PONG"),
                 ([login, write], "-UNCERTAIN closed"),
                 ([multi, login, run], "+OK +QUEUED -UNCERTAIN")]
        clients = self.lose_primary_during(*(pipeline for pipeline, _ in cases))
        for client, (pipeline, expected) in zip(clients, cases):
            replies = []
            try:
                for _ in pipeline:
                    replies.append(client.read_raw().split()[0].decode())
            except EOFError:
                replies.append("closed")
            self.assertEqual(" ".join(replies), expected, pipeline)

    @slow
    def test_uncertain_error_keeps_the_connection_open(self):
        with self.assertRaisesRegex(ReplyError, "must be close or error"):
            self.entry.call("CLUSTER", "SET", "UNCERTAIN", "maybe")
        self.entry.manage("set", "--uncertain", "error")
        client, = self.lose_primary_during([("INCR", self.lost)])
        self.assertRegex(client.read_raw(), b"^-UNCERTAIN")

    @slow
    def test_uncertain_close_covers_a_rename_to_an_unreachable_shard(self):
        clients = [self.connect(node) for node in (self.entry, self.other)]
        self.victim.kill()
        for number, client in enumerate(clients):
            source = f"{{{self.local}}}{number}"
            client.call("SET", source, 1)
            client.send("RENAME", source, f"{{{self.lost}}}{number}")
        for client in clients:
            self.assertRaises(EOFError, client.read_raw)


class KeptSettingTest(ShardsCase):
    def folder(self):
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def tool(self, port, *words):
        subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(port), *words], check=True,
                       capture_output=True, timeout=120)

    def create(self, *arguments, folder=None):
        node = Node()
        self.addCleanup(self.end, node)
        if folder:
            pathlib.Path(node.folder).rmdir()
            node.folder = str(folder)
        node.start(*arguments)
        wait_for(lambda: node.info("loading") == "0")
        if "--recover-from" not in arguments:
            node.call("CLUSTER", "CREATE")
        wait_for(lambda: is_level(node, 1))
        return node

    def restored(self, source):
        node = self.create()
        self.tool(node.port, "backup", "restore", source)
        return node

    def assert_successors_have(self, setting, backups):
        file, = backups.rglob("*.img")
        self.assertEqual([node.uncertain() for node in (
            self.restored(backups), self.restored(file), self.create("--recover-from", file),
            self.create("--restore", file))], [setting] * 4)

    @slow
    def test_each_setting_survives_restores_and_recoveries(self):
        for setting in "close", "error":
            with self.subTest(setting):
                node, backups = self.create(), self.folder()
                if setting == "error":
                    node.manage("set", "--uncertain", setting)
                self.tool(node.port, "backup", "create", backups)
                self.assert_successors_have(setting, backups)
                node.server.stop()
                self.assertEqual(self.create("--recover-from", node.folder).uncertain(), setting)

    @slow
    def test_each_setting_survives_the_loss_of_the_quorum(self):
        self.needs_failover = True
        for setting in "close", "error":
            survivor, *lost = self.form()
            if setting == "error":
                survivor.manage("set", "--uncertain", setting)
            for node in lost:
                node.kill()
            wait_for(lambda: subprocess.run(survivor.cli("recover"), capture_output=True,
                                            timeout=120, check=False).returncode == 0)
            self.assertEqual(survivor.uncertain(), setting)

    def test_cluster_of_an_earlier_release_keeps_error_although_it_never_set_it(self):
        nodes = self.folder()
        with tarfile.open(servers.ROOT / "tests/released/e37c607a/cluster.tgz") as archive:
            archive.extractall(nodes)
        node, backups = self.create("--recover-from", *nodes.iterdir()), self.folder()
        self.assertEqual(node.uncertain(), "error")
        self.tool(node.port, "backup", "create", backups)
        self.assert_successors_have("error", backups)

    def test_backup_of_an_earlier_cluster_keeps_error_although_it_has_no_origin(self):
        backups = self.folder()
        with tarfile.open(servers.ROOT / "tests/released/e37c607a/one_shard.tar") as archive:
            archive.extractall(backups)
        self.assert_successors_have("error", backups)

    @slow
    def test_data_of_a_standalone_server_gets_the_default(self):
        folder, backups = self.folder(), self.folder()
        with servers.cloakroom(folder=str(folder)) as server:
            client = self.connect(server)
            client.call("SET", "k", 1)
            self.tool(server.port, "backup", "create", backups)
            self.assert_successors_have("close", backups)
            client.call("REPLICAOF", "127.0.0.1", servers.free_port())
            client.call("REPLICAOF", "NO", "ONE")  # begins an epoch, as a cluster does
            client.call("SET", "k", 2)
            self.tool(server.port, "backup", "create", backups)
        self.assertEqual(self.restored(backups).uncertain(), "close")
        self.assertEqual(self.create(folder=folder).uncertain(), "close")


if __name__ == "__main__":
    unittest.main()
