"""At `port`, PUBSUB and PUBLISH count the subscribers of all nodes."""

import signal
import unittest

from clusters import Node, ShardsCase, nodes_of
from on_disk import wait_for
from resp import Connection, send_all
from slow import slow

CALL = ("EVAL", "return redis.call(unpack(ARGV))", 1, "orders")


class SubscriberCountsTest(ShardsCase):
    """Two shards with a replica each, and a witness with little memory."""

    @classmethod
    def setUpClass(cls):
        owner = ShardsCase()
        cls.addClassCleanup(owner.doCleanups)
        cls.witness = Node()
        owner.addCleanup(owner.end, cls.witness)
        cls.nodes = [*owner.grow(4, 1), cls.witness]
        first = cls.nodes[0]
        first.keep_primaries()
        cls.add(first, [cls.witness], "--cluster-witness", "yes", "--maxmemory", "64mb")
        wait_for(lambda: all(len(node.status()["nodes"]) == 5 for node in cls.nodes))
        cls.shards = [nodes_of(cls.nodes, each["id"]) for each in first.status()["shards"]]

    def subscribe(self, node, command, *names):
        client = self.connect(node)
        client.send(command, *names)
        for _ in names:
            client.read_raw()
        return client

    def await_reply(self, expected, *command):
        """Waits until every node gives the reply: alone, in a transaction and in a script."""
        for client in map(self.connect, self.nodes):
            wait_for(lambda: client.call(*command) == expected)
            wait_for(lambda: send_all(client, [("MULTI",), command, ("EXEC",)])[2] == [expected])
            wait_for(lambda: client.call(*CALL, *command) == expected)

    def test_pubsub_and_publish_count_the_subscribers_of_all_nodes(self):
        listeners = [self.subscribe(node, "SUBSCRIBE", "news") for node in self.nodes]
        listeners += [self.subscribe(node, "PSUBSCRIBE", "n*", "x*") for node in self.nodes[3:]]
        listeners += [self.subscribe(node, "SSUBSCRIBE", "orders") for node in self.nodes[2:]]
        self.await_reply(7, "PUBLISH", "news", "hello")
        self.await_reply(3, "SPUBLISH", "orders", "hello")
        self.await_reply([b"news", 5, b"orders", 0], "PUBSUB", "NUMSUB", "news", "orders")
        self.await_reply([b"orders", 3], "PUBSUB", "SHARDNUMSUB", "orders")
        self.await_reply([b"news"], "PUBSUB", "CHANNELS")
        self.await_reply([], "PUBSUB", "CHANNELS", "x*")
        self.await_reply([b"orders"], "PUBSUB", "SHARDCHANNELS")
        self.await_reply(2, "PUBSUB", "NUMPAT")
        for listener in listeners:
            listener.close()
        self.await_reply(0, "PUBLISH", "news", "hello")
        self.await_reply([], "PUBSUB", "CHANNELS")

    def test_cluster_client_port_does_not_add_the_counts_of_other_nodes(self):
        for node in self.nodes:
            self.subscribe(node, "SUBSCRIBE", "local")
        self.await_reply(5, "PUBLISH", "local", "hello")
        for node in self.nodes:
            client = Connection(node.client_port)
            self.addCleanup(client.close)
            self.assertEqual(client.call("PUBSUB", "NUMSUB", "local")[1], 1)
            self.assertEqual(client.call(*CALL[:2], 0, "PUBSUB", "NUMSUB", "local")[1], 1)
            self.assertEqual(client.call("PUBLISH", "local", "hello"), len(self.shards))

    def test_pubsub_hides_the_remote_channels_of_other_accounts(self):
        node, other = self.shards[0]
        node.call("ACL", "SETUSER", "blog", "on", ">secret", "+@all", "~blog:*", "&blog:*",
                  "&__redis__:invalidate", "ns:blog")
        hidden = ["shop:news", "__sessions__:shop", "__keyspace@0__:shop:1"]
        self.subscribe(other, "SUBSCRIBE", "blog:news", *hidden)
        self.subscribe(other, "PSUBSCRIBE", "__*")
        self.await_reply(1, "PUBLISH", "__redis__:invalidate", "blog:1")
        blog = self.connect(node)
        blog.call("AUTH", "blog", "secret")
        self.assertEqual(blog.call("PUBSUB", "CHANNELS"), [b"blog:news"])
        self.assertEqual(blog.call("PUBSUB", "NUMSUB", *hidden)[1::2], [0, 0, 0])
        self.assertEqual(blog.call("PUBSUB", "NUMPAT"), 0)
        wait_for(lambda: blog.raw("PUBLISH", "blog:news", "hello") == b":1\r\n")
        self.assertEqual(blog.call("PUBLISH", "__redis__:invalidate", "blog:1"), 0)

    def test_cluster_myshardid_is_shared_only_within_a_shard(self):
        ids = [{node.call("CLUSTER", "MYSHARDID") for node in nodes}
               for nodes in [*self.shards, [self.witness]]]
        self.assertEqual([len(each) for each in ids], [1, 1, 1])
        self.assertEqual([len(each) for each in set.union(*ids)], [40, 40, 40])

    @slow
    def test_pubsub_stops_counting_a_frozen_node_until_it_resumes(self):
        self.subscribe(self.witness, "SUBSCRIBE", "frozen")
        self.await_reply([b"frozen", 1], "PUBSUB", "NUMSUB", "frozen")
        self.witness.server.process.send_signal(signal.SIGSTOP)
        try:
            wait_for(lambda: self.nodes[0].call("PUBSUB", "NUMSUB", "frozen")[1] == 0)
            wait_for(lambda: self.nodes[0].call("PUBLISH", "frozen", "hello") == 0)
        finally:
            self.witness.server.process.send_signal(signal.SIGCONT)
        self.await_reply(1, "PUBLISH", "frozen", "hello")

    @slow
    def test_cluster_status_warns_while_remote_channels_exceed_their_memory(self):
        def warns():
            return "too few subscribers" in str(self.witness.status()["warnings"])

        many = self.subscribe(self.nodes[0], "SUBSCRIBE", *(f"{i:01000}" for i in range(5000)))
        wait_for(warns)
        wait_for(lambda: len(self.nodes[1].call("PUBSUB", "CHANNELS", "0*")) == 5000)
        skipped = b"x" * 2000
        self.subscribe(self.nodes[1], "SUBSCRIBE", skipped)
        many.close()
        self.await_reply([skipped], "PUBSUB", "CHANNELS")
        wait_for(lambda: not warns())


class SingleShardTest(ShardsCase):
    def test_publish_at_the_cluster_client_port_of_a_replica_reaches_all_nodes_once(self):
        nodes = self.form(3)
        listeners = [self.connect(node) for node in nodes]
        for listener in listeners:
            listener.call("SUBSCRIBE", "news")
        for node in nodes:
            client = Connection(node.client_port)
            self.addCleanup(client.close)
            self.assertEqual(client.call("PUBLISH", "news", node.port), 1)
            self.assertEqual([int(each.read()[2]) for each in listeners], [node.port] * 3)


if __name__ == "__main__":
    unittest.main()
