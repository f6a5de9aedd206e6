#!/usr/bin/env python3
"""A cluster on several networks, with a secret: its cables are cut, one way and both ways."""

import os
import tempfile
import unittest

import cables
from cables import CabledNode
from clusters import ClusterCase, is_whole, primary_of
from isolation import isolate
from on_disk import wait_for
from resp import Connection, ReplyError


class CablesTest(ClusterCase):
    needs_failover = True

    @classmethod
    def setUpClass(cls) -> None:
        cables.lay_cables()

    def setUp(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-secret-"))
        secret = os.path.join(folder, "secret")
        with open(os.open(secret, os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as file:
            file.write("what-the-nodes-of-these-tests-share\n")
        self.nodes = [CabledNode(number) for number in (1, 2, 3)]
        for node in self.nodes:
            self.addCleanup(node.end)
            self.addCleanup(self.end, node)
        self.join(self.nodes, "--protected-mode", "no", "--cluster-secret-file", secret)
        self.first = primary_of(self.nodes)
        self.first.call("CLUSTER", "SET", "UNCERTAIN", "ERROR")  # the tests read the errors
        self.others = [node for node in self.nodes if node is not self.first]

    def assert_nobody_answers(self, client: Connection, *words: str) -> None:
        with self.assertRaisesRegex(ReplyError, "^(CLUSTERDOWN|UNCERTAIN)"):
            client.call(*words)

    def assert_heals(self) -> None:
        wait_for(lambda: all(is_whole(node, 3) for node in self.nodes))
        self.assertEqual(len({node.call("GET", "k") for node in self.nodes}), 1)

    def test_partitioned_primary_serves_no_reads_or_writes(self) -> None:
        stays = self.first.connect_within()
        self.assertEqual(stays.call("SET", "k", "old"), b"OK")
        self.first.unplug()
        self.assertEqual(self.others[0].insist("SET", "k", "new"), b"OK")
        self.assert_nobody_answers(stays, "SET", "k", "lost")
        self.assert_nobody_answers(stays, "GET", "k")
        self.first.plug_in()
        self.assert_heals()
        self.assertEqual(stays.call("GET", "k"), b"new")
        stays.close()

    def test_partitioned_replica_does_not_block_logins_or_logouts(self) -> None:
        client = self.first.connect()
        self.others[0].unplug()
        for number in range(100):
            token = client.call("SESSION.CREATE", "web", number)[1]
            self.assertEqual(client.call("SESSION.DESTROY", token), 1)
        self.others[0].plug_in()
        self.assert_heals()
        client.close()

    def test_partitioned_replica_does_not_return_a_destroyed_session(self) -> None:
        stays = self.others[0].connect_within()
        self.addCleanup(stays.close)
        stays.call("CONFIG", "SET", "replica-reads", "yes")
        stays.call("READONLY")
        token = self.first.call("SESSION.CREATE", "web", "ana")[1]
        self.others[0].await_local_read(token)
        self.others[0].unplug()
        self.assertEqual(self.first.call("SESSION.DESTROY", token), 1)
        self.assert_nobody_answers(stays, "SESSION.GET", token)
        for node in self.nodes:
            node.kill()  # a graceful stop would wait for the other side

    def test_primary_that_can_receive_but_not_send_is_replaced(self) -> None:
        for other in self.others:
            self.first.lose(other)
        self.assertEqual(self.others[0].insist("SET", "k", "new"), b"OK")
        self.assertEqual(primary_of(self.others).call("GET", "k"), b"new")
        for other in self.others:
            self.first.find(other)
        self.assert_heals()

    def test_partial_partition_is_bypassed_through_a_third_node(self) -> None:
        """The third one sees both. So the primary stays, and clients reach it on that way."""
        around = self.others[0].connect()
        self.assertEqual(around.call("SET", "k", "v"), b"OK")
        self.first.lose(self.others[0])
        self.others[0].lose(self.first)
        client = self.first.connect()
        for number in range(100):
            token = client.call("SESSION.CREATE", "web", number)[1]
            self.assertEqual(client.call("SESSION.DESTROY", token), 1)
        for number in range(100):
            self.assertEqual(around.call("GET", "k"), b"v")
        self.assertEqual(around.call("SET", "k", "w"), b"OK")
        self.assertEqual(self.others[1].call("GET", "k"), b"w")
        self.assertIs(primary_of(self.nodes), self.first)
        self.first.find(self.others[0])
        self.others[0].find(self.first)
        self.assert_heals()
        client.close()
        around.close()


if __name__ == "__main__":
    isolate("--net")
    unittest.main()
