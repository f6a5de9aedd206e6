"""Standbys at a round trip of 150 ms, and servers that replicate a cluster from outside."""

import contextlib
import http.client
import os
import subprocess
import tempfile
import unittest

import servers
from clusters import ClusterCase, Node, nodes_of, primary_of
from holdings import call_all
from on_disk import wait_for
from resp import Connection, ReplyError, send_all
from slow import slow
from standbys import STANDBY, StandbyCase, address, listed, promote, refusal, warns


class StandbyTest(StandbyCase):
    def check_hidden(self, primary: Node, standby: Node) -> None:
        """No client is offered the standby as a replica, and it answers no read from its copy."""
        name = standby.call("CLUSTER", "MYID").decode()
        for report in (["NODES"], ["SHARDS"], ["SLOTS"],
                       ["REPLICAS", primary.call("CLUSTER", "MYID")]):
            self.assertNotIn(name, str(primary.call("CLUSTER", *report)))
            if report[0] in ("SLOTS", "REPLICAS"):
                self.assertNotIn(name, str(standby.call("CLUSTER", *report)))
        self.assertRegex(standby.call("CLUSTER", "NODES").decode(),
                         f"(?m)^{name} .* myself,master - .* connected$")
        self.assertEqual([slots for _, slots, _, nodes in standby.call("CLUSTER", "SHARDS")
                          if name in str(nodes)], [[]])
        self.assertEqual((primary.info("connected_slaves"), len(primary.call("ROLE")[2])), ("1", 1))
        reads = [("READONLY",), ("GET", "k")]
        with contextlib.closing(standby.connect()) as client:
            self.assertEqual(call_all(client, reads)[1], b"v")
        with contextlib.closing(Connection(standby.client_port)) as client:
            self.assertRegex(str(send_all(client, reads)[1]), "^MOVED ")
        self.assertEqual((standby.info("keyspace_hits"), standby.info("keyspace_misses")),
                         ("0", "0"))

    def await_superseded(self, node: Node) -> None:
        wait_for(lambda: warns(node, "This cluster is the old one"))
        # That warning may be another node's.
        wait_for(lambda: "This cluster is the old one" in node.server.log())
        self.assertRaisesRegex(ReplyError, "^CLUSTERDOWN .*old one", node.call, "GET", "key")
        self.assertFalse(self.is_ready(node))
        self.assertIn(b"cluster_state:fail", node.call("CLUSTER", "INFO"))

    def is_ready(self, node: Node) -> bool:
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.admin_ports[node])) as admin:
            admin.request("GET", "/readyz")
            return admin.getresponse().status == 200

    def test_standby_follows_but_neither_votes_nor_confirms_writes(self) -> None:
        primary = self.node(None)
        replica = self.node(primary)
        standby = self.node(primary, *STANDBY, far=True)
        self.log_in(primary, 10)
        self.await_copies([primary, replica], [standby])
        self.assertEqual([(each["voter"], each["in_step"]) for each in listed(primary, "standby")],
                         [(False, False)])
        client = primary.connect()
        self.addCleanup(client.close)
        self.assertEqual(call_all(client, [("SET", "k", "v"), ("WAIT", 2, 300)])[1], 1)
        self.check_hidden(primary, standby)
        wait_for(lambda: 0 <= self.lag_s(primary) < 1 and 0 <= self.lag_s(standby) < 1)
        self.assertIn("is running", refusal(standby, "promote", "--old-region-stopped"))
        self.assertIn("not a standby", refusal(primary, "promote", "--old-region-stopped"))
        self.assertIn("cluster promote", refusal(standby, "recover"))
        self.assertIn("cluster promote", refusal(primary, "failover", address(standby)))

    @slow
    def test_promoted_standbys_keep_the_logins_and_lead_the_way_back(self) -> None:
        first = self.node(None)
        nodes = [first, self.node(first), self.node(first)]
        standbys = [self.node(first, *STANDBY, far=True) for _ in range(2)]
        first.call("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all")
        first.call("SESSION.POLICY", "web", "SET", "max", 7)
        tokens = self.log_in(first, 400)
        self.await_copies(nodes, standbys)
        first.manage("failover")
        nodes.append(self.node(first))
        first.manage("apply", *map(address, nodes))
        for token in tokens[:100]:
            first.call("SESSION.DESTROY", token)
        self.await_copies(nodes, standbys)
        self.assertEqual(len(first.status()["shards"]), 2)
        self.assertFalse(any(each["voter"] for each in listed(first, "standby")))

        # The standbys hear nothing, but the operator's machine reaches the primaries.
        self.regions.cut()
        self.assertIn("answers as a primary",
                      promote(standbys[0], "--old-region-stopped", code=1))
        for node in [*nodes, standbys[1]]:
            node.kill()
        self.assertRegex(promote(standbys[0], "--old-region-stopped", code=1),
                         f"complete copy of 8192 slots.*{address(standbys[1])} did not answer")
        standbys[1].start(*self.options[standbys[1]])
        self.assertRegex(promote(standbys[1], code=1),
                         "(?s)shard 0: .*shard 1: .*logouts.*nothing was changed")
        self.assertIn("has all writes up to",
                      promote(standbys[1], "--old-region-stopped"))
        self.assertIn("promoted already", promote(standbys[0], "--old-region-stopped", code=1))
        policy = standbys[0].call("SESSION.POLICY", "web")
        self.assertEqual(int(policy[policy.index(b"max") + 1]), 7)
        self.assertEqual(standbys[0].call("AUTH", "shop", "secret"), b"OK")

        # The old region returns, and learns that it is superseded.
        self.regions.heal()
        for node in nodes:
            node.start(*self.options[node])
        wait_for(lambda: warns(standbys[0], "which is the old one"))
        for node in nodes:
            self.await_superseded(node)
        self.assertEqual(len(standbys[0].status()["nodes"]), 2)
        for node in nodes:
            node.kill()
        self.assertEqual((self.live(standbys[0], tokens[:100]),
                          self.live(standbys[0], tokens[100:])), (0, 300))

        returned = [self.node(standbys[0], *STANDBY) for _ in range(2)]
        tokens += self.log_in(standbys[1], 50)
        self.await_copies(standbys, returned)
        for node in standbys:
            node.kill()
        promote(returned[0], "--old-region-stopped")
        home = returned + [self.node(returned[0]) for _ in range(2)]
        home[0].manage("set", "--replicas", "1")
        home += [self.node(home[0]) for _ in range(2)]
        wait_for(lambda: len(home[0].status()["shards"]) == 3)
        self.assertEqual((self.live(home[3], tokens[:100]), self.live(home[3], tokens[100:])),
                         (0, 350))

    @slow
    def test_superseded_cluster_gives_backups_and_serves_after_a_rejection(self) -> None:
        self.needs_failover = True  # a restarted primary waits for the failover timeout
        old = self.node(None)
        standby = self.node(old, *STANDBY, far=True)
        tokens = self.log_in(old, 10)
        self.await_copies([old], [standby])
        old.kill()
        promote(standby, "--old-region-stopped")
        old.start(*self.options[old])
        self.await_superseded(old)
        standby.kill()
        old.kill()
        old.start(*self.options[old])
        self.await_superseded(old)
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([*old.cli()[:-1], "backup", "create", folder], check=True, timeout=120)
        old.manage("promote", "--reject")
        standby.start(*self.options[standby])
        wait_for(lambda: warns(old, "whose promotion was rejected"))
        self.assertTrue(self.is_ready(old))
        self.assertEqual(self.live(old, tokens), 10)

    @slow
    def test_rehearsal_leaves_the_first_region_serving(self) -> None:
        primary = self.node(None)
        standby = self.node(primary, *STANDBY, far=True)
        primary.manage("set", "--uncertain", "error")
        tokens = self.log_in(primary, 10)
        self.await_copies([primary], [standby])
        promote(standby, "--rehearsal")
        self.assertEqual(standby.uncertain(), "error")
        wait_for(lambda: warns(primary, "After a rehearsal"))
        self.assertTrue(self.is_ready(primary))
        self.assertEqual((self.live(primary, tokens), self.live(standby, tokens)), (10, 10))
        standby.kill()
        self.start_empty(standby, primary)
        self.await_copies([primary], [standby])

    def two_shards(self) -> tuple[list[Node], list[Node], list[bytes]]:
        """Four nodes, two standbys, and the tokens of 100 logins."""
        first = self.node(None)
        nodes = [first, *(self.node(first) for _ in range(3))]
        standbys = [self.node(first, *STANDBY, far=True) for _ in range(2)]
        first.manage("apply", *map(address, nodes))
        tokens = self.log_in(first, 100)
        self.await_copies(nodes, standbys)
        return nodes, standbys, tokens

    @slow
    def test_empty_standby_replaces_its_entry_and_saves_a_lost_shard(self) -> None:
        nodes, standbys, tokens = self.two_shards()
        standbys[0].kill()
        self.start_empty(standbys[0], nodes[0])
        wait_for(lambda: len(listed(nodes[0], "standby")) == 2)
        self.await_copies(nodes, standbys)

        # The shard to lose is one whose nodes hold no majority of the votes.
        voters = [each["port"] for each in nodes[0].status()["nodes"] if each["voter"]]
        shard = min((0, 1), key=lambda each: sum(
            node.port in voters for node in nodes_of(nodes, each)))
        lost, (standby,) = nodes_of(nodes, shard), nodes_of(standbys, shard)
        member = next(node for node in nodes if node not in lost)
        for node in lost:
            node.kill()
        advice = f"the standby {address(standby)} can save the data.*`cluster promote`"
        wait_for(lambda: all(warns(member, f"{address(node)} has been") for node in lost))
        self.assertRegex(refusal(member, "abandon", str(shard)), advice)
        self.assertRegex(refusal(member, "forget", address(lost[0])), advice)
        for node in set(nodes) - set(lost):
            node.kill()
        self.assertNotIn("did not answer", promote(standby, "--old-region-stopped"))
        self.assertEqual(self.live(standby, tokens), 100)

    @slow
    def test_stalled_resync_of_a_standby_holds_up_no_replica_and_is_not_promoted(self) -> None:
        primary = self.node(None)
        for number in range(32):
            primary.call("SET", number, os.urandom(1 << 20))
        self.regions.bytes_before_cut = 1 << 19
        standby = self.node(primary, *STANDBY, far=True)
        wait_for(lambda: not self.regions.joined.is_set())
        wait_for(lambda: standby.info("master_sync_in_progress") == "1")
        replica = self.node(primary)
        wait_for(lambda: any(each["in_step"] for each in listed(primary, "replica")))
        self.assertIn("needs a snapshot first", primary.server.log())
        for node in (primary, replica):
            node.kill()
        self.assertIn("no standby has a complete copy",
                      promote(standby, "--old-region-stopped", code=1))

    @slow
    def test_the_commands_of_the_chart_keep_standbys(self) -> None:
        """An upgrade or a rollback runs `shrink` and then `apply`, with the pods that stay."""
        def roll(pods: list[Node]) -> None:
            words = ["--replicas=1", *map(address, pods)]
            pods[0].manage("shrink", "--if-running", *words)
            pods[0].manage("apply", "--role=master", *words)
            self.assertEqual({each["id"] for each in listed(pods[0], "standby")}, ids)
            self.assertEqual(len(pods[0].status()["shards"]), len(pods) // 2)

        nodes, standbys, tokens = self.two_shards()
        ids = {each["id"] for each in listed(nodes[0], "standby")}
        self.assertIn("is a standby", refusal(nodes[0], "apply", *map(address, nodes + standbys)))
        # A pod of the same name in another region differs only in its domain.
        twin = ("cluster-announce-ip", standbys[0].host, "replica-announce-port", nodes[0].port,
                "cluster-announce-hostname", f"{nodes[0].host}.far")
        standbys[0].call("CONFIG", "SET", *twin)
        wait_for(lambda: any(each["host"] == twin[-1] for each in listed(nodes[0], "standby")))
        roll(nodes)
        standbys[0].kill()
        standbys[0].start(*self.options[standbys[0]])
        self.regions.cut()
        roll(nodes[:2])
        self.regions.heal()
        self.await_copies(nodes[:2], standbys)
        for node in nodes[2:]:
            node.kill()
            self.start_empty(node, nodes[0])
        roll(nodes)
        self.await_copies(nodes, standbys)
        self.assertEqual(self.live(nodes[0], tokens), 100)

    @slow
    def test_cut_off_standby_delays_no_logout_and_raises_a_warning(self) -> None:
        primary = self.node(None)
        standby = self.node(primary, *STANDBY, "--replica-reads", "yes", far=True)
        token, = self.log_in(primary, 1)
        self.await_copies([primary], [standby])
        self.regions.cut()
        primary.call("SESSION.DESTROY", token)
        with self.assertRaisesRegex(ReplyError, "^CLUSTERDOWN"):
            standby.call("SESSION.GET", token)
        wait_for(lambda: warns(primary, "standby of shard 0 is more than 10 s behind"))
        wait_for(lambda: self.lag_s(primary) > 10 and self.lag_s(standby) > 10)
        self.regions.heal()
        wait_for(lambda: not warns(primary, "behind") and self.lag_s(standby) < 1)
        self.assertIsNone(standby.call("SESSION.GET", token))

    def test_contradicting_options_are_refused(self) -> None:
        for option in (("--cluster-witness", "yes"), ("--replica-apply-delay", "1"),
                       ("--cluster-enabled", "no")):
            node = Node()
            self.addCleanup(self.end, node)
            with self.assertRaisesRegex(RuntimeError, "cluster-standby (and|has no effect)"):
                node.start(*STANDBY, *option)


class OutsideReplicaTest(ClusterCase):
    needs_failover = True

    @slow
    def test_cluster_warns_of_a_replica_whose_primary_has_died(self) -> None:
        nodes = self.form(3)
        old = primary_of(nodes)
        version = old.status()["version"]
        with servers.cloakroom("--replicaof", f"{old.host} {old.port}") as replica:
            nodes.remove(old)
            wait_for(lambda: nodes[0].status()["version"] > version)
            old.kill()
            wait_for(lambda: warns(nodes[0], f"{replica.port}, has lost its primary"))
            new = primary_of(nodes)
            client = replica.connect()
            self.addCleanup(client.close)
            client.call("REPLICAOF", new.host, new.port)
            wait_for(lambda: not warns(nodes[0], "outside the cluster"))
        new.manage("failover")
        wait_for(lambda: warns(new, "has lost its primary"))
        new.call("CONFIG", "RESETSTAT")
        new.manage("set", "--role", "master")  # any earlier change of the topology is made by now
        self.assertTrue(warns(new, "has lost its primary"))
        self.assertIn("no node of the cluster", refusal(new, "forget", f"{new.host}:1"))
        new.manage("forget", f"{replica.host}:{replica.port}")
        wait_for(lambda: not any(warns(node, "outside the cluster") for node in nodes))

    def test_node_warns_of_a_replica_that_it_turns_away(self) -> None:
        primary, other = self.form(2)
        with servers.cloakroom("--replicaof", f"{other.host} {other.port}"):
            wait_for(lambda: warns(primary, "follows a node that is no primary"))


if __name__ == "__main__":
    unittest.main()
