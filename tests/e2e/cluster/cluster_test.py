#!/usr/bin/env python3
"""CLUSTER on a node of a cluster has the replies of redis-server in a cluster of two nodes: the
same types, names, order and errors. Of the numbers, those that are the same in both clusters."""

import contextlib
import re
import subprocess
import unittest

import servers
from on_disk import wait_for

# What our node has as the ids 1 and 2.
OUR_IDS = [f"{number:016x}".ljust(40, "0") for number in (1, 2)]
CLIENT_DISTANCE = 1000  # from a node's port to the one for cluster-aware clients

REPORTS = ["CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES", "CLUSTER INFO", "CLUSTER LINKS",
           "CLUSTER MYID", "CLUSTER REPLICAS <1>", "CLUSTER SLAVES <1>", "CLUSTER KEYSLOT foo",
           "CLUSTER COUNTKEYSINSLOT 0", "CLUSTER GETKEYSINSLOT 0 10", "READONLY", "READWRITE"]
REFUSED = ["CLUSTER REPLICAS <2>", "CLUSTER REPLICAS nobody", "CLUSTER FORGET <1>",
           "CLUSTER FORGET nobody", "CLUSTER MEET 127.0.0.1 x", "CLUSTER MEET 127.0.0.1 1 x",
           "CLUSTER MEET 127.0.0.1 0", "CLUSTER MEET 127.0.0.1 1 2 3", "CLUSTER FAILOVER",
           "CLUSTER FAILOVER NOW", "CLUSTER COUNTKEYSINSLOT 16384", "CLUSTER GETKEYSINSLOT 0 -1",
           "CLUSTER KEYSLOT", "CLUSTER SLOTS 1", "CLUSTER NOPE", "READONLY 1"]


def parts_of(raw):
    """A reply as nested lists of [type, value, ...]."""
    def read(at):
        end = raw.index(b"\r\n", at)
        kind, line, at = chr(raw[at]), raw[at + 1:end].decode(), end + 2
        if kind in "$=":
            size = int(line)
            return [kind, raw[at:at + size].decode()], at + size + 2
        if kind not in "*%~":
            return [kind, line], at
        items = [kind]
        for _ in range(int(line) * (2 if kind == "%" else 1)):
            item, at = read(at)
            items.append(item)
        return items, at
    return read(0)[0]


def plain(part, ids):
    """`part` without what differs between any two clusters."""
    if isinstance(part[-1], list):
        parts = [part[0], *(plain(each, ids) for each in part[1:])]
        for at, each in enumerate(parts[:-1]):
            if each[1:] in (["replication-offset"], ["create-time"], ["send-buffer-allocated"]):
                parts[at + 1] = [parts[at + 1][0], "any"]
        return parts
    if len(part) == 1:
        return part
    head = 4 if part[0] == "=" else 0  # "txt:"
    text = part[1][head:]
    for number, name in enumerate(ids, 1):
        text = text.replace(name, f"<{number}>")
    text = re.sub(r"\b\d{13}\b", "0", text)
    text = re.sub(r" \d+ (connected)", r" 0 \1", text)
    # redis-server also has a line for each kind of message.
    text = re.sub(r"cluster_stats_messages_[a-z-]+_(sent|received):\d+\r\n", "", text)
    text = re.sub(r"(epoch|sent|received):\d+", r"\1:0", text)
    if "connected" in text:  # the nodes have no order
        text = "".join(sorted(text.splitlines(True)))
    return [part[0], part[1][:head] + text]


class ClusterTest(unittest.TestCase):
    def setUp(self):
        servers.need_model()
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.link_ports = [servers.free_port() for _ in range(2)]
        self.nodes = [self.stack.enter_context(servers.redis(
            "--cluster-enabled", "yes", "--cluster-port", port, "--cluster-announce-ip",
            "127.0.0.1")) for port in self.link_ports]
        self.clients = [self.stack.enter_context(contextlib.closing(node.connect()))
                        for node in self.nodes]
        self.ids = [client.call("CLUSTER", "MYID").decode() for client in self.clients]
        self.form_cluster()

    def form_cluster(self):
        """Makes the second node a replica of the first, which has all slots."""
        first, second = self.clients
        first.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        second.call("CLUSTER", "MEET", "127.0.0.1", self.nodes[0].port, self.link_ports[0])
        wait_for(lambda: f"{self.ids[0]} 127.0.0.1".encode() in second.call("CLUSTER", "NODES")
                 and b"handshake" not in second.call("CLUSTER", "NODES"), 60)
        second.call("CLUSTER", "REPLICATE", self.ids[0])
        wait_for(lambda: b"cluster_state:ok" in first.call("CLUSTER", "INFO")
                 and len(first.call("CLUSTER", "SLOTS")[0]) == 4
                 and len(first.call("CLUSTER", "LINKS")) == 2
                 and b"loading" not in first.raw("CLUSTER", "SHARDS"), 60)

    def ours(self, lines):
        """The replies of our node, whose ports are those of the first redis-server."""
        ports = [str(port) for node, link_port in zip(self.nodes, self.link_ports)
                 for port in (node.port - CLIENT_DISTANCE, link_port)]
        done = subprocess.run([servers.BUILD / "cluster_tool", *ports], timeout=60, check=True,
                              input="".join(f"{line}\n" for line in lines).encode(),
                              stdout=subprocess.PIPE)
        replies, rest = [], done.stdout
        while rest:
            size, _, rest = rest.partition(b"\n")
            replies.append(rest[:int(size)])
            rest = rest[int(size):]
        return replies

    def test_replies_are_those_of_redis(self):
        lines = [f"{protocol} {command}" for protocol in (2, 3) for command in REPORTS + REFUSED]
        theirs = []
        for line in lines:
            protocol, *words = self.with_ids(line, self.ids).split()
            self.clients[0].call("HELLO", protocol)
            # A link has the events "rw" while a ping waits in its buffer.
            theirs.append(wait_for(
                lambda: b"\nrw\r" not in (reply := self.clients[0].raw(*words)) and reply))
        ours = self.ours([self.with_ids(line, OUR_IDS) for line in lines])
        self.assertEqual(len(ours), len(theirs))
        for line, our, their in zip(lines, ours, theirs):
            with self.subTest(line):
                self.assertEqual(plain(parts_of(our), OUR_IDS), plain(parts_of(their), self.ids))

    @staticmethod
    def with_ids(line, ids):
        return line.replace("<1>", ids[0]).replace("<2>", ids[1])


if __name__ == "__main__":
    unittest.main()
