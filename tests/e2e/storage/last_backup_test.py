"""Backups of servers that have lost their data, and the time of the last backup."""

import os
import pathlib
import tempfile
import time
import unittest

import servers
from clusters import Node, ShardsCase, primary_of
from on_disk import InFolder, info, wait_for
from resp import ReplyError
from slow import slow


class OneServer(InFolder):
    def test_last_backup_time_survives_a_crash(self) -> None:
        client = self.start()
        self.assertEqual(info(client, "last_backup_time"), "0")
        before = int(time.time())
        client.call("BACKUP", "first.img")
        self.assertGreaterEqual(int(info(self.restart(), "last_backup_time")), before)

    def test_backup_on_a_replica_updates_last_backup_time_on_all_servers(self) -> None:
        clients = [self.start()]
        assert self.server is not None
        for _ in range(2):
            replica = self.enterContext(
                servers.cloakroom("--replicaof", f"127.0.0.1 {self.server.port}"))
            clients.append(replica.connect())
            self.addCleanup(clients[-1].close)
        wait_for(lambda: b"master_link_status:up" in clients[1].call("INFO", "replication"))
        clients[1].call("BACKUP", "first.img")
        wait_for(lambda: all(info(each, "last_backup_time") != "0" for each in clients))

    def test_backup_and_sync_fail_on_a_replica_that_has_never_synced(self) -> None:
        client = self.start("--replicaof", f"127.0.0.1 {servers.free_port()}")
        client.call("REPLCONF", "capa", "eof")
        for command in (("BACKUP", "first.img"), ("SYNC",)):
            self.assertRaisesRegex(ReplyError, "no data to back up", client.call, *command)

    def test_backup_rotation_keeps_a_backup_with_data_that_the_server_has_lost(self) -> None:
        backups = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        client = self.start("--backup-dir", backups)
        for number in range(50):
            client.call("SET", number, "x")
        client.call("BACKUP", "n-2001")
        client.call("FLUSHALL")
        newcomer = self.enterContext(servers.cloakroom("--backup-dir", backups)).connect()
        self.addCleanup(newcomer.close)
        newcomer.call("SET", "one", "x")
        for each in (client, newcomer):
            each.call("BACKUP", "n-2002")
            each.call("BACKUP", "n-%Y", "KEEP", 1)
            good, newest = sorted(backups.iterdir())
            self.assertEqual(good.name, "n-2001")
            newest.unlink()
        client.call("SET", "one", "x")
        client.call("BACKUP", "n-%Y", "KEEP", 1)
        self.assertNotIn("n-2001", os.listdir(backups))


class Cluster(ShardsCase):
    def test_backup_fails_on_witnesses_and_on_nodes_outside_a_cluster(self) -> None:
        first, = self.form(1)
        for options in ((), ("--cluster-witness", "yes", "--cluster-join",
                             f"{first.host}:{first.link_port}")):
            node = Node()
            self.addCleanup(self.end, node)
            node.start(*options)
            wait_for(lambda: not options or len(node.status()["nodes"]) == 2)
            self.assertRaisesRegex(ReplyError, "no data to back up", node.call, "BACKUP", "a.img")
        first.call("BACKUP", "a.img")
        wait_for(lambda: node.info("last_backup_time") != "0")

    @slow
    def test_last_surviving_node_keeps_last_backup_time_and_can_be_backed_up(self) -> None:
        self.needs_failover = True
        nodes = self.form(3)
        primary = primary_of(nodes)
        primary.call("SET", "key", "value")
        primary.call("BACKUP", "a.img")
        taken = primary.info("last_backup_time")
        self.assertNotEqual(taken, "0")
        primary.kill()
        wait_for(lambda: all(node is primary or node.info("last_backup_time") == taken
                             for node in nodes))
        for node in nodes:
            node.kill()
        primary.start()
        wait_for(lambda: primary.info("loading") == "0")
        primary.call("BACKUP", "b.img")
        self.assertEqual(primary.info("last_backup_time"), taken)

    def test_backup_of_a_single_shard_does_not_update_last_backup_time(self) -> None:
        node = self.grow(2, 0)[0]
        node.call("BACKUP", "a.img")
        self.assertEqual(node.info("last_backup_time"), "0")


if __name__ == "__main__":
    unittest.main()
