"""Clients that wait for an element in a cluster: through any node, and while its roles change."""

import itertools
import time
import unittest

from clusters import ClusterCase, Node, is_whole, nodes_of
from commands import blocking_test
from commands.blocking_test import send, texts
from moving_slots import MovesCase
from on_disk import wait_for
from replicas import info
from resp import Connection
from slow import slow


def await_waiting(node: Node, count: int) -> None:
    wait_for(lambda: int(node.info("blocked_clients")) == count)


class ForwardedTest(blocking_test.BlockingTest):
    """The cases of a single server, with the clients that wait at a replica."""
    test_replicaof_unblocks_clients_with_an_error = None  # cluster clients keep waiting

    @classmethod
    def setUpClass(cls) -> None:
        owner = ClusterCase()
        cls.addClassCleanup(owner.doCleanups)
        cls.executor, cls.front = (
            node.server for node in owner.form(2, *blocking_test.allow_crowd()))

    def test_info_counts_a_blocked_client_at_the_node_that_forwards_for_it(self) -> None:
        observer, waiter = self.connect(self.front), self.waiter("BLPOP k 0")
        self.assertEqual(info(observer, "clients")["blocked_clients"], "1")
        self.do("RPUSH k a")
        waiter.read()
        self.assertEqual(info(observer, "clients")["blocked_clients"], "0")


class WaitingTest(MovesCase):
    def waiters(self, nodes: list[Node], lines: str) -> list[Connection]:
        """A client of each node that waits at the source."""
        primary = self.primary(self.source)
        clients = [self.connect(node) for node in nodes]
        await_waiting(primary, 0)
        for count, client in enumerate(clients, 1):
            send(client, lines)
            await_waiting(primary, count)
        return clients

    def assert_each_is_served_once(self, waiters: list[Connection], primary: Node) -> None:
        await_waiting(primary, len(waiters))
        primary.call("RPUSH", "k", *range(len(waiters) + 1))
        self.assertCountEqual([texts(waiter.read()) for waiter in waiters],
                              [["k", str(number)] for number in range(len(waiters))])
        self.assertEqual(primary.call("LLEN", "k"), 1)

    def test_blocked_clients_on_all_nodes_are_served_in_order(self) -> None:
        waiters = self.waiters(self.nodes * 2, "BLMOVE k {k}to LEFT RIGHT 0")
        self.client.call("RPUSH", "k", *range(8))
        self.assertEqual([int(waiter.read()) for waiter in waiters], list(range(8)))
        self.give_target_slots()
        self.assertRegex(self.client.raw("BLPOP", "a", "b", 0), b"^-CROSSSLOT")

    def test_blpop_delays_later_pipelined_commands_for_other_shards(self) -> None:
        self.give_target_slots()
        keys = [f"key:{number}" for number in range(20)]
        for node in self.nodes:
            waiter = self.connect(node)
            send(waiter, "|".join(["BLPOP k 0", *(f"INCR {key}" for key in keys)]))
            wait_for(lambda: any(self.primary(shard).info("blocked_clients") != "0"
                                 for shard in (self.source, self.target)))
            self.assertEqual(node.call("EXISTS", *keys), 0)
            self.client.call("RPUSH", "k", "a")
            self.assertEqual([texts(waiter.read()) for _ in range(21)], [["k", "a"], *[1] * 20])
            self.client.call("DEL", *keys)

    @slow
    def test_blocked_clients_keep_waiting_after_a_planned_failover(self) -> None:
        """It comes later than the 5 s for which a request may look for a primary. A timeout does
        not begin anew."""
        waiters = self.waiters(self.nodes, "BLPOP k 0")
        timed = [self.connect(node) for node in self.nodes]
        began = time.monotonic()
        for client in timed:
            client.send("BLPOP", "never", 7)
        self.assertIsNone(self.client.call("BLPOP", "never", "5.5"))
        successor = nodes_of(self.nodes, self.source)[1]
        successor.call("CLUSTER", "FAILOVER")
        for client in timed:
            self.assertIsNone(client.read())
            self.assertTrue(6.9 < time.monotonic() - began < 12)
        self.assert_each_is_served_once(waiters, successor)

    def test_blocked_clients_keep_waiting_after_the_primary_is_killed(self) -> None:
        primary, successor = nodes_of(self.nodes, self.source)
        others = [node for node in self.nodes if node is not primary]
        waiters = self.waiters(others, "BLPOP k 0")
        primary.kill()
        self.addCleanup(wait_for, lambda: is_whole(successor, len(self.nodes)))
        self.addCleanup(primary.start)
        wait_for(lambda: successor.info("role") == "master")
        self.assert_each_is_served_once(waiters, successor)

    def test_blocked_clients_of_a_killed_node_consume_no_elements(self) -> None:
        primary, node = self.primary(self.source), nodes_of(self.nodes, self.target)[1]
        self.waiters([node], "BLPOP k 0")
        node.kill()
        self.addCleanup(wait_for, lambda: is_whole(primary, len(self.nodes)))
        self.addCleanup(node.start)
        await_waiting(primary, 0)
        self.assert_each_is_served_once([], primary)

    def test_blocked_clients_follow_their_key_to_another_shard(self) -> None:
        """A client of `cluster-client-port` is told where it is."""
        source, target = self.primary(self.source), self.primary(self.target)
        waiters = self.waiters(self.nodes, "BLPOP k 0")
        aware = Connection(source.client_port)
        self.addCleanup(aware.close)
        aware.send("BLPOP", "k", 0)
        await_waiting(source, len(waiters) + 1)
        self.weigh(self.target, self.source)
        self.end_move()
        self.assertRegex(aware.read_raw(), rb"^-MOVED \d+ 127.0.0.1:%d" % target.client_port)
        self.assert_each_is_served_once(waiters, target)

    def test_client_unblock_works_during_slot_migration(self) -> None:
        waiters = [(node, self.connect(node)) for node in self.nodes * 4]
        numbers = [waiter.call("CLIENT", "ID") for _, waiter in waiters]

        def unblock_until_moved(shard: int) -> bool:
            for number, (_, waiter) in zip(numbers, waiters):
                waiter.send("BLPOP", number, 0)
            for number, (node, waiter) in zip(numbers, waiters):
                wait_for(lambda: node.call("CLIENT", "UNBLOCK", number, "ERROR"))
                self.assertEqual(texts(waiter.read()), "UNBLOCKED")
            return self.slots()[shard] == 16384
        self.weigh(self.target, self.source)
        wait_for(lambda: unblock_until_moved(self.target))

    def test_blpop_delivers_each_element_once_during_slot_migration(self) -> None:
        workers = self.waiters(self.nodes, "BLPOP k 0")
        jobs = itertools.count()

        def work_until_moved(shard: int) -> bool:
            given = [next(jobs) for _ in workers]
            self.client.call("RPUSH", "k", *given)
            self.assertCountEqual([int(worker.read()[1]) for worker in workers], given)
            for worker in workers:
                worker.send("BLPOP", "k", 0)
            return self.slots()[shard] == 16384
        for full, empty in ((self.target, self.source), (self.source, self.target)):
            self.weigh(full, empty)
            wait_for(lambda: work_until_moved(full))
        self.assert_each_is_served_once(workers, self.primary(self.source))


if __name__ == "__main__":
    unittest.main()
