"""A cluster whose nodes get another build one by one. CLOAKROOM_OLD_BUILD names the folder with the
last release's cloakroom-server. Without it there is nothing to compare, and the test is skipped."""

import os
import pathlib
import sys
import unittest
import unittest.mock

import servers
from cluster.cluster_shards_test import Site
from clusters import Node, ShardsCase, is_level, is_whole, primary_of
from on_disk import wait_for

OLD_BUILD = os.environ.get("CLOAKROOM_OLD_BUILD", "")


@unittest.skipUnless(OLD_BUILD, "CLOAKROOM_OLD_BUILD is not set")
class UpgradeTest(ShardsCase):
    def form_old(self, count: int) -> list[Node]:
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            return self.form(count)

    def join_one(self, member: Node) -> Node:
        node = Node()
        self.addCleanup(self.end, node)
        self.add(member, [node])
        return node

    def test_nodes_are_replaced_one_by_one(self) -> None:
        nodes = self.form_old(3)
        first = nodes[0]
        site = Site(first, "site")
        site.start()
        first.call("SET", "old", "value")
        for node in nodes[1:]:
            if node is primary_of(nodes):
                first.call("CLUSTER", "FAILOVER")
            node.server.stop()
            node.start()
            wait_for(lambda: is_whole(first, 3))
        self.assertEqual(site.end(), {})
        first.server.stop()
        first.start()
        wait_for(lambda: is_whole(nodes[1], 3))
        self.assertEqual(len(first.status()["shards"]), 1)

        nodes.append(self.join_one(first))
        site = Site(nodes[2], "later site")
        site.start()
        first.call("CLUSTER", "SET", "SHARDS", 0)
        wait_for(lambda: is_level(first, 2))
        self.assertEqual(site.end(), {})
        self.assertEqual(nodes[3].call("GET", "old"), b"value")

    def test_a_cluster_with_an_old_node_grows(self) -> None:
        nodes = self.form_old(3)
        for node in nodes[:2]:
            node.server.stop()
            node.start()
            wait_for(lambda: is_whole(nodes[2], 3))
        nodes.append(self.join_one(nodes[0]))
        wait_for(lambda: len(nodes[2].status()["nodes"]) == 4)
        nodes[0].call("CLUSTER", "SET", "SHARDS", 0)
        for i in range(50):
            nodes[i % 4].call("SET", f"key:{i}", i)
        wait_for(lambda: is_level(nodes[0], 2))
        self.assertEqual(nodes[2].call("DBSIZE"), 50)


if __name__ == "__main__":
    if not OLD_BUILD:
        sys.exit(77)  # ctest then says that it was skipped
    unittest.main()
