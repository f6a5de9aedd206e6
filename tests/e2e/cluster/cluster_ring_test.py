"""The placement of slots, `cluster locate` and `cluster plan`."""

import json
import subprocess
import unittest

from clusters import Node, ShardsCase, is_level, nodes_of
from on_disk import wait_for
from resp import ReplyError
from slow import slow


def owners(node: Node) -> list[int]:
    ranges = sorted(node.call("CLUSTER", "SLOTS"))  # first, because a node may join meanwhile
    shards = {each["id"].encode(): each["shard"] for each in node.status()["nodes"]}
    return [shards[primary[2]] for first, last, primary, *_ in ranges
            for _ in range(first, last + 1)]


class ClusterRingTest(ShardsCase):
    def new_node(self) -> Node:
        node = Node()
        self.addCleanup(self.end, node)
        return node

    def test_cluster_plan_predicts_which_slots_move_to_a_new_shard(self) -> None:
        first = self.grow(2, 0)[0]
        self.assertEqual(first.status()["placement"], "ring")
        self.assertEqual(len(first.status()["virtual_nodes"]), 16)
        first.manage("reweigh", 1, 1.5)
        for shards, placement in ((3, "ring"), (4, "ranges")):
            expected = owners(first)
            first.manage("set", "--placement", placement)
            plan = json.loads(first.manage("plan", "--add", 1, "--json"))
            self.assertIn(f"move {plan['slots_to_move']} slots", first.manage("plan", "--add", 1))
            status = first.status()
            self.assertEqual((status["placement"], status["slots_to_move"]), (placement, 0))
            self.assertTrue(owners(first) == expected)
            for move in plan["moves"]:
                for low, high in move["ranges"]:
                    expected[low:high + 1] = [move["to"]] * (high - low + 1)
            self.add(first, [self.new_node()])
            wait_for(lambda: sorted(owners(first)) == sorted(expected))
            self.assertTrue(placement == "ranges" or owners(first) == expected)
            self.assertEqual(len(set(expected)), shards)
        first.call("CLUSTER", "SET", "SHARDS", 4)
        self.assertIn("limited to 4", first.manage("plan", "--add", 1))
        for words in (("PLAN", "-1"), ("PLAN", "1001"), ("SET", "PLACEMENT", "ring-256")):
            with self.assertRaisesRegex(ReplyError, "Invalid"):
                first.call("CLUSTER", *words)

    def test_cluster_locate_finds_keys_tokens_users_and_friendships(self) -> None:
        nodes = self.grow(3, 0)
        first = nodes[0]
        first.manage("dedicate", 2, "friends")
        token = first.call("SESSION.CREATE", "web", "ana")[1].decode()
        for name in ("ana", token, "cart:{ana}", "-dash", "--dashes", "status", "", "é {}"):
            found = json.loads(first.manage("locate", name, "--json"))
            slot = first.call("CLUSTER", "KEYSLOT", name)
            self.assertEqual((found["slot"], int(found["point"], 16)), (slot, slot << 50))
            self.assertEqual(found["shard"], owners(first)[slot])
            self.assertEqual(found["nodes"][0]["port"], nodes_of(nodes, found["shard"])[0].port)
            self.assertEqual(found["friends"]["shard"], 2)
        first.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        self.assertRegex(first.manage("locate", token), "(?s)slot +14585.*friendships: shard +2")
        self.assertNotIn(token, str(first.call("SLOWLOG", "GET", 100)))
        for words in (["locate"], ["locate", "a", "b"], ["plan"], ["plan", "--add", "-1"]):
            self.assertEqual(subprocess.run(first.cli(*words), capture_output=True).returncode, 2)

    def test_cluster_plan_and_locate_fail_before_a_cluster_is_created(self) -> None:
        node = self.new_node()
        node.start()
        wait_for(lambda: node.info("loading") == "0")
        self.assertIsNone(node.status()["placement"])
        for word in ("PLAN", "LOCATE"):
            with self.assertRaisesRegex(ReplyError, "no cluster"):
                node.call("CLUSTER", word, 1)

    @slow
    def test_cluster_recovery_keeps_the_slot_placement_mode(self) -> None:
        self.needs_failover = True
        for shards, placement in ((2, "ring"), (1, "ring"), (1, "ranges")):
            nodes = self.grow(shards, 0)
            nodes[0].manage("set", "--placement", placement)
            nodes[0].call("SET", "key", "value")
            for node in nodes:
                node.server.stop()
            recovered = self.new_node()
            recovered.start("--cluster-replicas", "0", "--recover-from",
                            *(node.folder for node in nodes))
            wait_for(lambda: is_level(recovered, 1))
            self.assertEqual(recovered.status()["placement"], placement)


if __name__ == "__main__":
    unittest.main()
