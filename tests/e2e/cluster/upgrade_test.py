"""A cluster whose nodes get another build one by one. CLOAKROOM_OLD_BUILD names the folder with the
last release's cloakroom-server. Without it there is nothing to compare, and the test is skipped."""

import contextlib
import os
import pathlib
import sys
import unittest
import unittest.mock

import servers
from cluster.cluster_shards_test import Site
from clusters import Node, ShardsCase, are_whole, is_level, is_whole, primary_of
from holdings import named
from on_disk import InFolder, wait_for
from resp import ReplyError
from sessions.databases_test import admitted, back_up_and_restore, log_in, warnings

OLD_BUILD = os.environ.get("CLOAKROOM_OLD_BUILD", "")


class UpgradeCase(ShardsCase):
    needs_failover = True

    def form_old(self, count: int) -> list[Node]:
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            return self.form(count)

    def upgrade_all_but_one(self):
        """Returns an old replica, and two upgraded nodes of which one is the primary."""
        nodes = self.form_old(3)
        last, *others = sorted(nodes, key=lambda node: node is primary_of(nodes))
        for node in others:
            node.server.stop()
            node.start()
            wait_for(lambda: is_whole(last, 3))
        wait_for(lambda: self.connect(others[0]).raw("CLUSTER", "FAILOVER")
                 and primary_of(nodes) is not last)
        return last, others

    def promote(self, node: Node, nodes: list[Node]) -> None:
        wait_for(lambda: self.connect(node).raw("CLUSTER", "FAILOVER")
                 and primary_of(nodes) is node)
        wait_for(lambda: are_whole(nodes))

    def join_one(self, member: Node) -> Node:
        node = Node()
        self.addCleanup(self.end, node)
        self.add(member, [node])
        return node


class AnyRelease(UpgradeCase):
    def test_rolling_upgrade_causes_no_client_errors(self) -> None:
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

    def test_mixed_version_cluster_can_add_a_shard(self) -> None:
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


class SeveralShards(UpgradeCase):
    def test_two_shards_are_upgraded_under_load(self) -> None:
        nodes = self.form_old(3)
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            nodes.append(self.join_one(nodes[0]))
        wait_for(lambda: is_level(nodes[0], 2))
        tokens = [nodes[0].call("SESSION.CREATE", "web", number)[1] for number in range(20)]
        for node, other in zip(nodes, nodes[1:] + nodes):
            site = Site(other, f"site {other.port}")
            site.start()
            wait_for(lambda: site.done > 100)
            node.server.stop()
            node.start()
            wait_for(lambda: is_level(other, 2) and is_level(node, 2))
            self.assertEqual(site.end(), {})
        self.assertEqual([int(nodes[0].call("SESSION.GET", each, "BRIEF")[0]) for each in tokens],
                         list(range(20)))


class SessionLimits(UpgradeCase):
    def test_session_limit_holds_across_primaries_of_different_versions(self) -> None:
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            nodes = self.grow(2, 0)
        call = nodes[0].insist
        call("SESSION.POLICY", "web", "SET", "max", 3, "max-sessions", 1000)
        for node in nodes:
            node.server.stop()
            node.start()
            wait_for(lambda: all(is_level(each, 2) for each in nodes))
            for number in range(40):
                old, new = os.urandom(16).hex(), os.urandom(16).hex()
                call("SESSION.PUT", "web", old, "")
                call("SESSION.ROTATE", old, "TO", new, "USER", node.port)
                self.assertEqual(len(call("SESSION.LIST", "web", node.port)[1]), min(number + 1, 3))


class From070(UpgradeCase):
    def test_failovers_between_versions_keep_sessions_and_logouts(self) -> None:
        last, others = self.upgrade_all_but_one()
        nodes = [last, *others]
        kept = last.insist("SESSION.CREATE", "web", "ana")[1]
        for node in last, others[0]:
            ended = node.insist("SESSION.CREATE", "web", "ben")[1]
            self.assertEqual(node.insist("SESSION.DESTROY", ended), 1)
            self.promote(node, nodes)
            self.assertIsNotNone(node.insist("SESSION.GET", kept))
            self.assertIsNone(node.insist("SESSION.GET", ended))

    def test_policy_stays_through_the_upgrade_and_in_a_new_shard(self) -> None:
        def check() -> None:
            for node in nodes:
                policy = named(node.insist("SESSION.POLICY", "default"))
                self.assertEqual([policy[name] for name in (b"idle", b"anon-idle", b"history")],
                                 [1800, 600, 0])

        last, others = self.upgrade_all_but_one()
        nodes = [last, *others]
        check()
        nodes.append(self.join_one(last))
        wait_for(lambda: is_level(last, 2))
        check()
        last.server.stop()
        last.start()
        wait_for(lambda: is_level(last, 2))
        check()

    def test_node_whose_only_data_is_the_old_default_policy_can_join(self) -> None:
        member, = self.form(1)
        node = Node()
        self.addCleanup(self.end, node)
        with servers.cloakroom(folder=node.folder, binary=f"{OLD_BUILD}/cloakroom-server") as old:
            with contextlib.closing(old.connect()) as client:
                client.call("SET", "key", "value")
                client.call("DEL", "key")
        self.add(member, [node])
        wait_for(lambda: are_whole([member, node]))

    def test_old_namespace_stays_unbound_in_shards_that_never_had_it(self) -> None:
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            nodes = self.grow(3, 0)
        for namespace in "old", "restored":
            log_in(self.connect(nodes[0]), 0, namespace)
        target = self.grow(2, 0)
        back_up_and_restore(self, nodes[0].port, target[0].port)
        self.assertEqual(admitted(self.connect(target[0]), "restored"), {0, 1})
        for node in nodes:
            node.server.stop()
            node.start()
            wait_for(lambda: all(is_level(each, 3) for each in nodes))
            if node is nodes[0]:
                self.assertEqual(admitted(self.connect(node), "mixed"), {0, 1})
                node.insist("SESSION.POLICY", "mixed", "SET", "idle", 600)
                with self.assertRaisesRegex(ReplyError, "after 0.7.0 on all nodes|preset must be"):
                    node.insist("SESSION.POLICY", "mixed", "SET", "preset", "enforce")
        client = self.connect(nodes[1])
        self.assertEqual([admitted(client, each) for each in ("old", "mixed", "new")],
                         [{0, 1}, {0, 1}, {1}])


class StandaloneFrom070(InFolder):
    def start_old(self):
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            return self.start()

    def test_old_namespaces_stay_unbound_and_old_timeouts_do_not_warn(self) -> None:
        client = self.start_old()
        client.call("SESSION.POLICY", "shop", "SET", "idle", 600)
        token, _ = log_in(client, 0), log_in(client, 0, "flushed")
        client = self.restart()
        client.call("SESSION.CREATE", "shop", "ana", "IDLE", 6000)
        self.assertNotIn("sessions_", warnings(client))
        client.call("SELECT", 1)
        self.assertIsNotNone(client.call("SESSION.GET", token))
        self.assertIn("'shop' is used from the databases 0 and 1", warnings(client))
        client.call("FLUSHALL")
        client = self.restart()
        self.assertEqual([admitted(client, each) for each in ("shop", "flushed", "new")],
                         [{0, 1}, {0, 1}, {1}])

    def test_state_without_a_new_namespace_stays_readable_for_the_old_primary(self) -> None:
        log_in(self.start_old(), 0)
        client = self.restart()
        client.call("SAVE")
        token = log_in(client, 0)
        self.server.stop()
        self.assertIsNotNone(self.start_old().call("SESSION.GET", token))

    def test_new_tool_restores_into_the_old_server(self) -> None:
        self.start_old().call("SET", "key", "value")
        with servers.cloakroom(binary=f"{OLD_BUILD}/cloakroom-server") as target:
            back_up_and_restore(self, self.server.port, target.port)
            client = target.connect()
            self.assertEqual(client.call("GET", "key"), b"value")
            client.close()


if __name__ == "__main__":
    if not OLD_BUILD:
        print("needs the server of a release in CLOAKROOM_OLD_BUILD")
        sys.exit(77)  # ctest then says that it was skipped
    unittest.main()
