#!/usr/bin/env python3
"""A cluster of real processes: any client may talk to any node, and any node may die."""

import signal
import threading
import time
import unittest

from clusters import (ClusterCase, Node, ShardsCase, are_whole, is_level, is_whole, nodes_of,
                      primary_of)
from holdings import Holdings
from on_disk import wait_for
from resp import Connection, ReplyError
from slow import slow


class Writer(threading.Thread):
    """Counts in a key over one node, and connects again when that is lost. What was answered must
    not be smaller than what is found later, unless nobody was promised another copy."""

    def __init__(self, node: Node, key: str) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.key = key
        self.goes_on = True
        self.answered = 0
        self.errors: list[str] = []
        self.lost = 0  # connections
        self.longest_s = 0.0

    def run(self) -> None:
        client: Connection | None = None
        last = time.monotonic()
        while self.goes_on:
            try:
                client = client or self.node.connect()
                client.call("SET", self.key, self.answered + 1)
                self.answered += 1
                now = time.monotonic()
                self.longest_s = max(self.longest_s, now - last)
                last = now
            except ReplyError as error:
                self.errors.append(str(error))
            except (OSError, EOFError):
                self.lost += 1
                if client is not None:
                    client.close()
                client = None
                time.sleep(0.01)  # the node is down
        if client is not None:
            client.close()


class ClusterTest(ClusterCase):
    def test_cluster_serves_keys_transactions_and_sessions_through_any_node(self) -> None:
        nodes = self.form()
        for number, node in enumerate(nodes):
            self.assertEqual(node.call("SET", f"k{number}", number), b"OK")
        for node in nodes:
            client = node.connect()
            self.assertEqual(client.call("MGET", "k0", "k1", "k2"), [b"0", b"1", b"2"])
            client.call("MULTI")
            client.call("INCR", "n")
            client.call("GET", "k1")
            self.assertEqual(client.call("EXEC")[1], b"1")
            client.call("SELECT", 1)
            self.assertIsNone(client.call("GET", "k0"))
            client.close()
        self.assertEqual(nodes[1].call("GET", "n"), b"3")
        token = nodes[0].call("SESSION.CREATE", "web", "42")[1]
        self.assertTrue(nodes[1].call("SESSION.GET", token))
        self.assertEqual(nodes[2].call("SESSION.DESTROY", token), 1)
        self.assertFalse(nodes[0].call("SESSION.GET", token))

    def test_cluster_aware_clients_are_redirected_to_the_primary(self) -> None:
        nodes = self.form()
        primary = primary_of(nodes)
        other = next(node for node in nodes if node is not primary)
        client = Connection(other.client_port)
        with self.assertRaisesRegex(ReplyError, f"^MOVED 12182 127.0.0.1:{primary.client_port}$"):
            client.call("SET", "foo", "1")
        self.assertEqual(Connection(primary.client_port).call("SET", "foo", "1"), b"OK")
        client.call("READONLY")
        wait_for(lambda: client.call("GET", "foo") == b"1")
        client.close()

    @slow
    def test_writes_continue_after_any_node_is_killed(self) -> None:
        self.needs_failover = True
        nodes = self.form()
        writers = [Writer(node, f"w{number}") for number, node in enumerate(nodes)]
        for writer in writers:
            writer.start()
        for _ in range(3):
            for victim in (primary_of(nodes), nodes[0]):
                before = [writer.answered for writer in writers]
                others = [number for number, node in enumerate(nodes) if node is not victim]
                victim.kill()
                wait_for(lambda: all(writers[at].answered > before[at] + 10 for at in others))
                victim.start()
                wait_for(lambda: are_whole(nodes))
        for writer in writers:
            writer.goes_on = False
        for writer in writers:
            writer.join(60)
            print(f"{writer.key}: {writer.answered} answers, longest wait "
                  f"{writer.longest_s * 1000:.0f} ms, {len(writer.errors)} errors")
            for error in writer.errors:
                self.assertTrue(error.startswith("CLUSTERDOWN"), error)

    @slow
    def test_failover_never_brings_back_a_destroyed_session(self) -> None:
        self.needs_failover = True
        nodes = self.form()
        ended = []
        for _ in range(4):
            primary = primary_of(nodes)
            client = primary.connect()
            tokens = []
            for number in range(50):
                tokens.append(client.call("SESSION.CREATE", "web", number)[1])
            for token in tokens:
                client.call("SESSION.DESTROY", token)
                ended.append(token)
            client.close()
            primary.kill()
            other = next(node for node in nodes if node is not primary)
            for token in ended:
                self.assertFalse(other.call("SESSION.GET", token))
            primary.start()
            wait_for(lambda: is_whole(other, 3))

    def test_planned_failover_causes_no_client_errors(self) -> None:
        nodes = self.form()
        writers = [Writer(node, f"w{number}") for number, node in enumerate(nodes)]
        for writer in writers:
            writer.start()
        for _ in range(5):
            primary = primary_of(nodes)
            successor = next(node for node in nodes if node is not primary)
            self.assertEqual(successor.call("CLUSTER", "FAILOVER"), b"OK")
            wait_for(lambda: primary_of(nodes) is successor)
            wait_for(lambda: are_whole(nodes))
        for writer in writers:
            writer.goes_on = False
        for writer in writers:
            writer.join(60)
            print(f"{writer.key}: longest wait {writer.longest_s * 1000:.0f} ms")
            self.assertEqual((writer.errors, writer.lost), ([], 0))

    def test_paused_primary_returns_no_stale_data_when_it_resumes(self) -> None:
        self.needs_failover = True
        nodes = self.form()
        primary = primary_of(nodes)
        other = next(node for node in nodes if node is not primary)
        client = primary.connect()
        self.assertEqual(client.call("SET", "k", "old"), b"OK")
        primary.server.process.send_signal(signal.SIGSTOP)
        client.send("GET", "k")
        self.assertEqual(other.insist("SET", "k", "new"), b"OK")
        primary.server.process.send_signal(signal.SIGCONT)
        self.assertEqual(client.read(), b"new")
        client.close()

    @slow
    def test_long_script_does_not_trigger_a_failover(self) -> None:
        self.needs_failover = True
        nodes = self.form()
        primary = primary_of(nodes)
        other = next(node for node in nodes if node is not primary)
        epoch = other.status()["shards"][0]["epoch"]
        script = """
            local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
            redis.call('INCR', KEYS[1])
            local ends = now() + 3
            repeat for i = 1, 1e7 do end until now() > ends
            return redis.call('INCR', KEYS[1])"""
        primary.call("CONFIG", "SET", "busy-reply-threshold", 60_000)  # GET waits for the script
        runs, waits = other.connect(), primary.connect()
        runs.send("EVAL", script, 1, "k")
        wait_for(lambda: waits.call("GET", "k") == b"2")  # the script has begun and ended
        self.assertEqual(runs.read(), 2)
        self.assertEqual(other.status()["shards"][0]["epoch"], epoch)
        runs.close()
        waits.close()

    @slow
    def test_keys_command_succeeds_on_a_primary_with_many_keys(self) -> None:
        self.needs_failover = True
        client = primary_of(self.form()).connect()
        self.addCleanup(client.close)
        for batch in range(200):
            client.call("MSET", *(word for i in range(1000) for word in (f"{batch}:{i}", "v")))
        for _ in range(3):
            self.assertEqual(client.call("KEYS", "7:999*"), [b"7:999"])

    @slow
    def test_delayed_replica_is_never_promoted(self) -> None:
        self.needs_failover = True
        nodes = self.form(2)
        delayed = Node()
        self.addCleanup(self.end, delayed)
        delayed.start("--cluster-join", f"127.0.0.1:{nodes[0].link_port}", "--replica-apply-delay",
                      "3600")
        wait_for(lambda: sum(1 for each in nodes[0].status()["nodes"] if each["voter"]) == 3)
        wait_for(lambda: b"state=online" in delayed.call("INFO", "replication")
                 or b"master_link_status:up" in delayed.call("INFO", "replication"))
        for number in range(3):
            self.assertEqual(nodes[0].call("SET", "k", number), b"OK")
            primary = primary_of(nodes)
            wait_for(lambda: sum(1 for each in nodes[0].status()["nodes"] if each["in_step"]) == 2)
            primary.kill()
            other = next(node for node in nodes if node is not primary)
            wait_for(lambda: self.is_primary(other))
            self.assertEqual(delayed.call("GET", "k"), str(number).encode())
            primary.start()
            wait_for(lambda: primary.info("loading") == "0")

    @staticmethod
    def is_primary(node: Node) -> bool:
        status = node.status()
        return status["shards"][0]["primary"] == status["self"]

    def test_failover_works_with_two_data_nodes_and_a_witness(self) -> None:
        self.needs_failover = True
        nodes = self.form(2)
        witness = Node()
        self.addCleanup(self.end, witness)
        witness.start("--cluster-join", f"127.0.0.1:{nodes[0].link_port}", "--cluster-witness",
                      "yes")
        wait_for(lambda: sum(1 for each in nodes[0].status()["nodes"] if each["voter"]) == 3)
        self.assertEqual(nodes[0].call("SET", "k", "v"), b"OK")
        wait_for(lambda: len({each["newest"] for each in nodes[0].status()["nodes"]
                              if each["role"] != "witness"}) == 1)
        primary = primary_of(nodes)
        primary.kill()
        other = next(node for node in nodes if node is not primary)
        self.assertEqual(witness.call("GET", "k"), b"v")
        self.assertEqual(other.call("DBSIZE"), 1)

    def test_cluster_recover_rebuilds_a_cluster_from_one_surviving_node(self) -> None:
        self.needs_failover = True
        nodes = self.form()
        self.assertEqual(nodes[0].call("SET", "k", "v"), b"OK")
        wait_for(lambda: len({each["newest"] for each in nodes[0].status()["nodes"]}) == 1)
        with self.assertRaisesRegex(ReplyError, "just started|not lost"):
            nodes[2].call("CLUSTER", "RECOVER")
        for node in nodes[:2]:
            node.kill()
        survivor = nodes[2]
        wait_for(lambda: self.recovers(survivor))
        self.assertEqual(survivor.call("GET", "k"), b"v")
        # A node of the lost cluster cannot interfere, nor join with its old data.
        nodes[0].start()
        self.assertEqual(survivor.call("SET", "k", "w"), b"OK")
        nodes[0].kill()
        fresh = Node()
        self.addCleanup(self.end, fresh)
        fresh.start("--cluster-join", f"127.0.0.1:{survivor.link_port}")
        wait_for(lambda: is_whole(survivor, 2))
        self.assertEqual(fresh.call("GET", "k"), b"w")

    @slow
    def test_joining_node_replaces_a_node_that_just_died(self) -> None:
        """The two must not both count, as if there were nodes for a second shard."""
        self.needs_failover = True
        stays, _, dead = self.form()
        fresh = Node()
        self.addCleanup(self.end, fresh)
        dead.kill()
        fresh.start("--cluster-join", f"127.0.0.1:{stays.link_port}")

        def tasks_of(node: Node) -> list[tuple[bool, bool]]:
            return [(each["in_step"], each["voter"]) for each in stays.status()["nodes"]
                    if each["port"] == node.port]
        wait_for(lambda: (tasks_of(fresh), tasks_of(dead)) == ([(True, True)], [(False, False)]))
        self.assertEqual(len(stays.status()["shards"]), 1)

    @slow
    def test_cluster_forget_works_while_another_node_is_down(self) -> None:
        self.needs_failover = True
        nodes = self.form()
        leaves, dead, stays = nodes
        self.assertEqual(leaves.call("SET", "k", "v"), b"OK")
        dead.kill()
        name = next(each["id"] for each in stays.status()["nodes"] if each["port"] == leaves.port)
        wait_for(lambda: not self.is_alive(stays, dead))
        self.assertEqual(stays.call("CLUSTER", "FORGET", name), b"OK")
        leaves.kill()
        self.assertEqual(stays.call("GET", "k"), b"v")

    @staticmethod
    def is_alive(node: Node, other: Node) -> bool:
        found = next(each for each in node.status()["nodes"] if each["port"] == other.port)
        return found["silent_ms"] is not None and found["silent_ms"] < 3000

    @staticmethod
    def recovers(node: Node) -> bool:
        try:
            return node.call("CLUSTER", "RECOVER") == b"OK"
        except ReplyError as error:
            if "not lost" not in str(error) and "just started" not in str(error):
                raise
            return False

    @slow
    def test_cluster_keeps_its_data_when_all_nodes_restart_at_once(self) -> None:
        self.needs_failover = True
        nodes = self.form()
        self.assertEqual(nodes[0].call("SET", "k", "v"), b"OK")
        wait_for(lambda: len({each["newest"] for each in nodes[0].status()["nodes"]}) == 1)
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start()
        wait_for(lambda: all(node.info("loading") == "0" for node in nodes))
        self.assertEqual(nodes[1].call("GET", "k"), b"v")


class JoinTest(ShardsCase):
    @slow
    def test_new_shard_gets_slots_only_once_it_has_a_replica(self) -> None:
        """No shard has both its nodes on one host, although they join host by host."""
        nodes = [Node() for _ in range(4)]
        for node, host in zip(nodes, ("127.0.0.1", "127.0.0.1", "127.0.0.2", "127.0.0.2")):
            self.addCleanup(self.end, node)
            node.host = host
            node.start("--bind", host, "--cluster-announce-ip", host)
        first = nodes[0]
        first.manage("create")
        holdings = Holdings(self.connect(first), "shop", 5)
        for node in nodes[1:]:
            self.assertEqual(len(first.status()["shards"]), 1)
            first.manage("add", f"{node.host}:{node.port}")
        self.assertTrue(is_level(first, 2))
        for shard in first.status()["shards"]:
            self.assertEqual(len({node.host for node in nodes_of(nodes, shard["id"])}), 2)
        holdings.check(self.connect(nodes[3]))


if __name__ == "__main__":
    unittest.main()
