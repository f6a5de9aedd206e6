"""Transactions with keys of several slots, and what a single shard says about them beforehand."""

import contextlib
import random
import threading
import unittest

import servers
from clusters import Node, ShardsCase, is_level, nodes_of
from on_disk import wait_for
from resp import Connection, encode
from slow import slow
from three_shards import ThreeShardsCase

KEYS = [f"key:{i}" for i in range(16)]
COUNT_ALL = [("INCR", key) for key in KEYS]


def transact(client, commands):
    """The reply of EXEC, as it came. All commands leave at once, as those of a pipeline do."""
    client.send_bytes(b"".join(map(encode, [("MULTI",), *commands, ("EXEC",)])))
    for _ in range(len(commands) + 1):
        client.read_raw()
    return client.read_raw()


def counted(count):
    return b"*%d\r\n" % len(KEYS) + b":%d\r\n" % count * len(KEYS)


def draw_command(draw):
    key, several = draw.choice(KEYS), draw.sample(KEYS, draw.randint(1, 5))
    return draw.choice([
        ("SET", key, draw.randrange(99)), ("INCR", key), ("GET", key), ("RPUSH", key, "x"),
        ("EXPIRE", key, 1000), ("MGET", *several), ("DEL", *several), ("UNLINK", *several),
        ("EXISTS", *several, key), ("MSET", *(word for each in several for word in (each, 1))),
        ("MSET", key, 1, "odd"), ("SELECT", draw.choice([0, 1, 2, 99])), ("ECHO", key),
        ("PUBLISH", "nobody", key), ("BLPOP", key, 0), ("UNWATCH",),
        ("EVAL", "return {redis.call('EXISTS', KEYS[1]), ARGV[1]}", 1, key, "x")])


def enable_split(nodes):
    nodes[0].manage("set", "--multi", "split")
    for node in nodes:
        with contextlib.closing(node.connect()) as client:
            wait_for(lambda: transact(client, [("EXISTS", *KEYS)]).startswith(b"*"))


class TransactionsTest(ThreeShardsCase):
    def prepare_cluster(self):
        self.assertRegex(transact(self.connect(self.nodes[0]), COUNT_ALL),
                         b"CROSSSLOT .* CLUSTER SET MULTI SPLIT")
        enable_split(self.nodes)

    def setUp(self):
        super().setUp()
        self.client.call("FLUSHALL")

    def test_exec_rejects_unsplittable_transactions(self):
        for node in self.nodes:
            client = self.connect(node)
            client.call("WATCH", KEYS[0])
            self.assertRegex(transact(client, COUNT_ALL), b"CROSSSLOT .* WATCH")
            for misfit in (("RENAME", "a", "b"), ("SUNION", "a", "b"), ("DBSIZE",)):
                self.assertRegex(transact(client, [*COUNT_ALL, misfit]), b"CROSSSLOT (?!.*SPLIT)")
            self.assertRegex(transact(client, [*COUNT_ALL, ("GET",)]), b"^-EXECABORT")
        client.call("ACL", "SETUSER", "some", "on", "nopass", "+@all", "~key:?")
        client.call("AUTH", "some", "")
        self.assertRegex(transact(client, COUNT_ALL), b"^-EXECABORT")
        aware = Connection(self.nodes[0].client_port, self.nodes[0].host)
        self.addCleanup(aware.close)
        own = [key for key in KEYS if not aware.raw("GET", key).startswith(b"-MOVED")]
        self.assertRegex(transact(aware, [("INCR", key) for key in own]), b"CROSSSLOT (?!.*SPLIT)")
        self.assertEqual(self.nodes[0].call("DBSIZE"), 0)

    def test_split_transaction_honors_reply_off_and_publishes_once(self):
        client = self.client
        client.send("CLIENT", "REPLY", "OFF")
        client.send_bytes(b"".join(map(encode, [("MULTI",), *COUNT_ALL, ("EXEC",)])))
        self.assertEqual(client.call("CLIENT", "REPLY", "ON"), b"OK")
        self.assertEqual(transact(client, COUNT_ALL), counted(2))
        for node in self.nodes:
            node.call("CONFIG", "RESETSTAT")
        transact(client, [("PUBLISH", "news", "x"), *COUNT_ALL])
        self.assertEqual(sorted(node.info("cmdstat_publish")[:8] for node in self.nodes),
                         ["", "", "calls=1,"])
        self.assertEqual([node.info("cmdstat_exec")[:8] for node in self.nodes], ["calls=1,"] * 3)

    def test_select_in_a_transaction_applies_to_all_shards(self):
        """A transaction of one slot goes to one shard, and the next commands to all."""
        client = self.client
        for db, key in enumerate(KEYS):
            commands = [("MULTI",), ("GET", key), ("SELECT", db), ("EXEC",), *COUNT_ALL]
            client.send_bytes(b"".join(map(encode, commands)))
            self.assertEqual([client.read() for _ in commands][4:], [1] * len(KEYS))

    def test_large_split_transaction_succeeds(self):
        reply = transact(self.client, [("SET", i, i) for i in range(20000)])
        self.assertEqual(reply, b"*20000\r\n" + b"+OK\r\n" * 20000)

    def test_split_transaction_replies_match_redis(self):
        servers.need_model()
        draw = random.Random(1)
        with servers.redis() as redis:
            for node, protocol in zip(self.nodes, (2, 3, 2)):
                pair = self.connect(node), redis.connect()
                self.addCleanup(pair[1].close)
                for each in pair:
                    each.call("HELLO", protocol)
                for _ in range(150):
                    commands = [draw_command(draw) for _ in range(draw.randint(1, 12))]
                    ours, theirs = ((transact(each, commands), each.raw("MGET", *KEYS))
                                    for each in pair)
                    self.assertEqual(ours, theirs, commands)

    def test_split_transaction_reports_a_full_or_dead_shard(self):
        client = self.client
        self.nodes[1].call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1)
        self.assertRegex(transact(client, COUNT_ALL), b"^-PARTIAL .* OOM")
        self.nodes[1].call("CONFIG", "SET", "maxmemory", 0)
        before = self.nodes[0].info("cmdstat_incr")
        self.nodes[2].kill()
        wait_for(lambda: any(each["silent_ms"] > 1000 for each in self.nodes[0].status()["nodes"]))
        self.assertRegex(transact(client, COUNT_ALL), b"^-CLUSTERDOWN")
        self.assertEqual(self.nodes[0].info("cmdstat_incr"), before)


class GrowingClusterTest(ShardsCase):
    @slow
    def test_split_transactions_keep_working_while_a_shard_is_added(self):
        nodes = self.form(3)
        primary, replica, _ = nodes_of(nodes, 0)
        client = self.connect(replica)
        self.assertEqual(transact(client, COUNT_ALL), counted(1))
        for node in nodes:
            wait_for(lambda: node.info("second_shard_refuses_exec_multi").startswith("calls=1,"))
            self.assertRegex(node.manage("status"), "exec +1 +Use CLUSTER SET MULTI SPLIT")
        replica.call("CONFIG", "RESETSTAT")
        wait_for(lambda: not primary.status()["second_shard_refuses"])
        enable_split(nodes)
        replies, ends = [], threading.Event()

        def count():
            while not ends.is_set():
                replies.append(transact(client, COUNT_ALL))
        counter = threading.Thread(target=count, daemon=True)
        counter.start()
        fourth = Node()
        self.addCleanup(self.end, fourth)
        self.add(primary, [fourth])
        wait_for(lambda: is_level(primary, 2))
        ends.set()
        counter.join()
        replies.append(transact(client, COUNT_ALL))
        for number, reply in enumerate(replies, 2):
            self.assertEqual(reply, counted(number))
        self.assertEqual(client.call("WAIT", 1, 0), 1)


if __name__ == "__main__":
    unittest.main()
