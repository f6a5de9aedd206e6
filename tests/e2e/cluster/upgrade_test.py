"""A cluster whose nodes get another build one by one. CLOAKROOM_OLD_BUILD names the folder with a
release's cloakroom-server. Without it there is nothing to compare, and the test is skipped."""

import itertools
import os
import pathlib
import re
import subprocess
import sys
import unittest
import unittest.mock

import dumps
import servers
from cluster.cluster_ring_test import owners
from cluster.cluster_shards_test import Site
from clusters import Node, ShardsCase, are_whole, is_level, is_whole, primary_of
from on_disk import wait_for
from resp import ReplyError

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
        doctor = subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(nodes[0].port),
                                 "doctor"], capture_output=True, text=True, check=False).stdout
        if not nodes[2].info("last_backup_time"):
            self.assertRegex(doctor, f"unchecked: Cannot check backups.*\n.*:{nodes[2].port}\n")
        nodes.append(self.join_one(nodes[0]))
        wait_for(lambda: len(nodes[2].status()["nodes"]) == 4)
        nodes[0].call("CLUSTER", "SET", "SHARDS", 0)
        for i in range(50):
            nodes[i % 4].call("SET", f"key:{i}", i)
        wait_for(lambda: is_level(nodes[0], 2))
        self.assertEqual(nodes[2].call("DBSIZE"), 50)


class SeveralShards(UpgradeCase):
    """A node of 0.1.0 hands its role over without waiting for logins between shards."""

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


class SessionLimits(SeveralShards):
    def test_session_limit_holds_across_primaries_of_different_versions(self) -> None:
        """A primary of 0.4.0 could not read a login that names the sessions to evict."""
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


class From070(SessionLimits):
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


class From060(SessionLimits):
    def upgrade_first_of_two_shards(self) -> list[Node]:
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            nodes = self.grow(2, 0)
        nodes[0].server.stop()
        nodes[0].start()
        wait_for(lambda: all(is_level(each, 2) for each in nodes))
        return nodes

    def test_revocations_with_a_reason_reach_an_old_primary(self) -> None:
        nodes = self.upgrade_first_of_two_shards()
        call, users = self.connect(nodes[0]).call, ["REASON", *range(19)]

        def in_transaction(user):
            call("MULTI")
            call("SESSION.REVOKE", "web", user, "ALL", "REASON", "")
            return call("EXEC")[0]

        def by_address():
            cursor, total = 0, 0
            while cursor != b"0":
                cursor, ended = call("SESSION.REVOKEMATCH", "web", "REASON", "attack",
                                     "CURSOR", cursor, "IP", "10.0.0.1")
                total += ended
            return total

        for revoke in (lambda: sum(call("SESSION.REVOKE", "web", user, "REASON", user, "ALL")
                                   for user in users),
                       lambda: sum(map(in_transaction, users)), by_address,
                       lambda: call("SESSION.REVOKEALL", "web", "REASON", "leak")):
            for user in users:
                nodes[0].insist("SESSION.CREATE", "web", user, "META", 1, "ip", "10.0.0.1")
            self.assertEqual(revoke(), len(users))

    def test_old_node_rejects_a_reason_before_any_shard_has_revoked(self) -> None:
        nodes = self.upgrade_first_of_two_shards()
        old = nodes[1]
        for revoke in (("SESSION.REVOKE", "web", "ana", "ALL"), ("SESSION.REVOKEALL", "web")):
            for _ in range(20):
                old.insist("SESSION.PUT", "web", os.urandom(16).hex(), "ana")
            with self.assertRaisesRegex(ReplyError, "^ERR (unknown option 'REASON'|wrong number)"):
                old.call(*revoke, "REASON", "leak")
            self.assertEqual(old.call(*revoke), 20)

    def test_workers_rule_waits_until_the_last_old_node_is_upgraded(self) -> None:
        last, others = self.upgrade_all_but_one()
        rules = ("on", "nopass", "~*", "+@all")
        last.insist("ACL", "SETUSER", "jobs", *rules)
        wait_for(lambda: others[0].call("ACL", "GETUSER", "jobs"))
        with self.assertRaisesRegex(ReplyError, f"queue-worker needs .* upgrade .*:{last.port}"):
            others[0].call("ACL", "SETUSER", "jobs", "queue-worker")
        others[1].server.stop()
        others[1].start("--user", "local", *rules, "queue-worker")
        wait_for(lambda: "account local in this node's files is not" in others[1].server.log())
        self.assertEqual(last.call("ACL", "USERS"), [b"default", b"jobs"])
        last.server.stop()
        last.start()
        wait_for(lambda: b"queue-worker" in self.connect(last).raw("ACL", "GETUSER", "local"))
        last.insist("ACL", "SETUSER", "jobs", "queue-worker")


class From050(SessionLimits):
    def test_consumer_groups_are_refused_until_the_last_old_node_is_upgraded(self) -> None:
        last, others = self.upgrade_all_but_one()
        others[0].insist("XADD", "queue", "1-0", "f", "v")
        with_group = dumps.payload(15, bytes([0, 0, 5, 0, 1]) + dumps.string(b"g") + bytes(4))
        writes = [("XGROUP", "CREATE", "queue", "g", 0), ("RESTORE", "restored", 0, with_group),
                  ("EVAL", "return redis.call('XGROUP', 'CREATE', KEYS[1], 'h', 0)", 1, "queue")]
        for node, words in itertools.product(others, writes):
            with self.assertRaisesRegex(ReplyError, f"groups need .* upgrade .*:{last.port}"):
                node.call(*words)
        self.assertEqual(last.call("DBSIZE"), 1)
        last.server.stop()
        last.start()
        wait_for(lambda: self.connect(last).raw(*writes[0]) == b"+OK\r\n")
        self.assertEqual(last.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "queue", ">"),
                         [[b"queue", [[b"1-0", [b"f", b"v"]]]]])

    def test_streams_work_across_failovers_between_versions(self) -> None:
        last, others = self.upgrade_all_but_one()
        nodes = [last, *others]
        others[0].insist("XADD", "queue", "1-0", "by", "new")
        last.insist("XADD", "queue", "2-0", "by", "new")
        last.insist("XDEL", "queue", "2-0")
        self.promote(last, nodes)
        with self.assertRaisesRegex(ReplyError, "equal or smaller"):
            others[0].call("XADD", "queue", "2-0", "by", "old")
        others[0].insist("XADD", "queue", "3-0", "by", "old")
        self.promote(others[0], nodes)
        for node in nodes:
            self.assertEqual(node.insist("XRANGE", "queue", "-", "+"),
                             [[b"1-0", [b"by", b"new"]], [b"3-0", [b"by", b"old"]]])

    def test_sessions_are_remembered_only_after_the_last_old_node_is_upgraded(self) -> None:
        last, others = self.upgrade_all_but_one()
        token = others[0].insist("SESSION.CREATE", "web", "ana")[1]
        others[0].insist("SESSION.UPDATE", "web", "ana", "ALL", "FIELDS", 1, "role", "guest")
        for node in others:
            with self.assertRaisesRegex(ReplyError, f"0.6.0 on all nodes: upgrade .*:{last.port}"):
                node.call("SESSION.REMEMBER", token, 600)
            with self.assertRaisesRegex(ReplyError, "anon-unread needs .*0.6.0 on all nodes"):
                node.call("SESSION.POLICY", "web", "SET", "anon-unread", 3600)
            with self.assertRaisesRegex(ReplyError, "repeat-rotation needs .*0.6.0 on all nodes"):
                node.call("SESSION.POLICY", "web", "SET", "repeat-rotation", "yes")
        wait_for(lambda: len({node.call("DEBUG", "DIGEST") for node in (last, *others)}) == 1)
        last.server.stop()
        last.start()
        wait_for(lambda: self.connect(last).raw("SESSION.REMEMBER", token, 600).startswith(b"*"))


class From040(SessionLimits):
    def test_streams_are_refused_until_the_last_old_node_is_upgraded(self) -> None:
        last, others = self.upgrade_all_but_one()
        empty_stream = dumps.payload(15, bytes([0, 0, 5, 0, 0]))
        writes = [("XADD", "added", "*", "f", "v"), ("RESTORE", "restored", 0, empty_stream),
                  ("EVAL", "return redis.call('XADD', KEYS[1], '*', 'f', 'v')", 1, "scripted")]
        for node, words in itertools.product(others, writes):
            with self.assertRaisesRegex(ReplyError, f"upgrade .*:{last.port}", msg=words):
                node.call(*words)
        self.assertEqual(last.call("DBSIZE"), 0)
        last.server.stop()
        last.start()
        wait_for(lambda: self.connect(last).raw(*writes[0]).startswith(b"$"))
        for words in writes:
            last.call(*words)
        self.assertEqual(last.call("DBSIZE"), len(writes))

    def test_streams_stay_writable_when_an_old_node_joins_later(self) -> None:
        first = self.form(3)[0]
        first.insist("XADD", "queue", "1-0", "f", "v")
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            self.join_one(first)
        wait_for(lambda: len(first.status()["nodes"]) == 4)
        self.assertEqual(first.insist("XADD", "queue", "2-0", "f", "v"), b"2-0")


class From030(SeveralShards):
    def test_session_save_and_load_are_rejected_until_all_nodes_are_upgraded(self) -> None:
        """As a primary, it would not find the session of a short id to destroy it."""
        last, *others = self.form_old(3)
        for node in others:
            node.server.stop()
            node.start()
            wait_for(lambda: is_whole(last, 3))
        for node, name in itertools.product(others, ("SESSION.SAVE", "SESSION.LOAD")):
            with self.assertRaisesRegex(ReplyError, f"upgrade .*:{last.port}|unknown command"):
                node.call(name, "shop", "7")
        last.server.stop()
        last.start()
        wait_for(lambda: all(self.connect(node).raw("SESSION.SAVE", "shop", "7").startswith(b"*")
                             for node in (last, *others)))
        self.assertEqual(last.call("SESSION.DESTROY", "7", "NS", "shop"), 1)


class From020(SeveralShards):
    def test_upgraded_cluster_keeps_its_slot_ranges(self) -> None:
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            nodes = self.grow(3, 0)
        before = owners(nodes[0])
        for node in nodes:
            node.server.stop()
            node.start()
            wait_for(lambda: is_level(node, 3))
            self.assertEqual(node.status()["placement"], "ranges")
        wait_for(lambda: subprocess.call(nodes[0].cli("set", "--placement", "ring")) == 0)
        self.assertEqual(nodes[0].status()["slots_to_move"], 0)
        wait_for(lambda: owners(nodes[0]) == before)

    def test_ring_placement_is_suspended_while_a_node_runs_an_old_version(self) -> None:
        first = self.grow(2, 0)[0]
        with unittest.mock.patch.object(servers, "BUILD", pathlib.Path(OLD_BUILD)):
            old = self.join_one(first)
        wait_for(lambda: is_level(first, 3))
        self.assertEqual(first.status()["placement"], "ranges")
        with self.assertRaisesRegex(ReplyError, f"upgrade .*:{old.port}"):
            first.call("CLUSTER", "SET", "PLACEMENT", "RING")
        old.server.stop()
        old.start()
        wait_for(lambda: first.status()["placement"] == "ring")
        self.assertEqual(first.status()["slots_to_move"], 0)

    def test_backup_of_a_mixed_version_cluster_warns_that_it_is_not_consistent(self) -> None:
        nodes = self.form_old(3)
        nodes.append(self.join_one(nodes[0]))
        wait_for(lambda: is_level(nodes[0], 2) and is_level(nodes[3], 2))
        for node in (nodes[0], nodes[3]):
            done = subprocess.run(node.cli("backup", node.port), capture_output=True, text=True,
                                  check=True)
            self.assertEqual(done.stdout.count("in the backup-dir"), 2)
            self.assertIn("not one consistent cut", done.stderr)


class From010(UpgradeCase):
    """The features of 0.2.0 in a cluster that still has a node of 0.1.0."""

    def test_lists_and_sorted_sets_are_rejected_until_all_nodes_are_upgraded(self) -> None:
        """It could not read them in the log."""
        last, others = self.upgrade_all_but_one()
        last.insist("SADD", "set", 1)
        writes = [("RPUSH", "list", 1), ("ZADD", "zset", 1, 1), ("SORT", "set", "STORE", "sorted"),
                  ("ZUNIONSTORE", "union", 1, "set"), ("RESTORE", "restored", 0, dumps.WHOLE[-1]),
                  ("EVAL", "return redis.call('LPUSH', KEYS[1], 1)", 1, "scripted")]
        for is_stopped in (False, True):  # it could come back as it is
            if is_stopped:
                last.server.stop()
            for node, words in itertools.product(others, writes):
                with self.assertRaisesRegex(ReplyError, "(?i)upgrade", msg=words):
                    node.call(*words)
        self.assertEqual(others[0].call("KEYS", "*"), [b"set"])
        last.start()
        wait_for(lambda: self.connect(last).raw("LPUSH", "first", 1) == b":1\r\n")
        for words in writes:
            last.call(*words)
        self.assertEqual(last.call("DBSIZE"), 2 + len(writes))

    def test_table_commands_are_rejected_until_all_nodes_are_upgraded(self) -> None:
        """It could read neither their rows, nor friend slots, nor rules that name them."""
        last, others = self.upgrade_all_but_one()
        nodes = [last, *others]
        last.insist("SET", "key", 1)
        commands = [("ID.NEXT", "web"), ("USER.CREATE", "web", 1, "FIELDS", 1, "email", "a@b"),
                    ("USER.FIND", "web", "email", "a@b"), ("FRIEND.ADD", "web", 1, 2),
                    ("FRIEND.LIST", "web", 1), ("ACL", "SETUSER", "ana", "+@friend"),
                    ("ACL", "SETUSER", "ben", "+@all", "-user.scan")]
        token, chosen = "a-token-of-a-framework-1", "a-token-of-a-framework-2"
        last.insist("SESSION.PUT", "shop", token, "ana")
        commands += [("SESSION.POLICY", "shop", "SET", "history", 60),
                     ("SESSION.ROTATE", token, "TO", chosen), ("SESSION.SET", chosen, "LOGOUT")]
        for is_stopped in (False, True):  # it could come back as it is
            if is_stopped:
                last.server.stop()
            for node, words in itertools.product(
                    others, [*commands, ("CLUSTER", "DEDICATE", 0, "FRIENDS")]):
                with self.assertRaisesRegex(ReplyError, f"upgrade .*:{last.port}", msg=words):
                    node.call(*words)
        last.start()
        wait_for(lambda: all(self.connect(node).raw("ID.NEXT", "first").startswith(b":")
                             for node in nodes))
        for words in commands:
            last.call(*words)

        nodes.append(self.join_one(last))
        last.call("CLUSTER", "SET", "SHARDS", 0)
        wait_for(lambda: is_level(last, 2))
        self.assertIn("0 slots and 16384 friend slots", last.manage("dedicate", 0, "friends"))
        self.assertEqual(nodes[3].call("FRIEND.CHECK", "web", 2, 1), [b"friends"])
        self.assertEqual(nodes[3].call("USER.FIND", "web", "email", "a@b")[1], b"1")

    def test_scripts_and_notification_settings_propagate_once_all_nodes_are_upgraded(self) -> None:
        last, others = self.upgrade_all_but_one()
        nodes, option = [last, *others], "notify-keyspace-events"
        sha = last.insist("SCRIPT", "LOAD", "return 7")
        others[0].call("CONFIG", "SET", option, "Ex")
        self.assertEqual([node.call("CONFIG", "GET", option)[1] for node in nodes],
                         [b"", b"xE", b""])
        last.server.stop()
        last.start()
        wait_for(lambda: all(node.call("CONFIG", "GET", option)[1] == b"xE" for node in nodes))
        wait_for(lambda: is_whole(last, 3))
        primary_of(nodes).kill()
        self.assertEqual(last.insist("EVALSHA", sha, 0), 7)


if __name__ == "__main__":
    if not OLD_BUILD:
        print("needs the server of a release in CLOAKROOM_OLD_BUILD")
        sys.exit(77)  # ctest then says that it was skipped
    version = subprocess.check_output([f"{OLD_BUILD}/cloakroom-server", "--version"], text=True)
    minor = re.findall(r"[ =]0\.(\d+)\.", version)[0]
    unittest.main(defaultTest=["AnyRelease", f"From0{minor}0"])
