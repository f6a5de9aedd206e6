"""A cluster of several shards."""

import contextlib
import time

from peers import Peer  # type: ignore[attr-defined]  # see tls_rows.py
import servers
from clusters import Node, is_level
from on_disk import wait_for
from sites import start_node

BALANCE_TIMEOUT_S = 60


class Shards:
    """Shards of a Cloakroom build. Their nodes are killed when `stack` closes."""

    def __init__(self, stack: contextlib.ExitStack, peer: Peer, count: int,
                 replicas: int = 0) -> None:
        self.stack = stack
        self.peer = peer
        self.replicas = replicas
        self.nodes: list[Node] = []
        self.grow(count)

    def grow(self, count: int) -> None:
        """Adds nodes until there are `count` shards, and waits until each has its share."""
        self.start_nodes(count)
        end_s = time.monotonic() + BALANCE_TIMEOUT_S
        while not is_level(self.nodes[0], count):
            if time.monotonic() > end_s:
                raise RuntimeError(f"{self.peer.name}: {count} shards are not balanced after "
                                   f"{BALANCE_TIMEOUT_S} s")
            time.sleep(0.05)  # frequent polling would load the node being measured

    def prepare(self) -> None:
        """Starts the nodes of a further shard, which gets no slots yet."""
        count = len(self.nodes[0].status()["shards"]) + 1
        self.nodes[0].call("CLUSTER", "SET", "MOVES", "NO")
        self.start_nodes(count)
        wait_for(lambda: self.nodes[0].status()["slots_to_move"] > 0)

    def level(self) -> None:
        self.nodes[0].call("CLUSTER", "SET", "MOVES", "YES")
        self.grow(len(self.nodes) // (1 + self.replicas))

    def start_nodes(self, count: int) -> None:
        while len(self.nodes) < count * (1 + self.replicas):
            joins = (["--cluster-join", f"127.0.0.1:{self.nodes[0].link_port}"] if self.nodes
                     else ["--cluster-replicas", str(self.replicas)])
            node = start_node(self.stack, self.peer, *joins)
            if not self.nodes:
                node.call("CLUSTER", "CREATE")
            self.nodes.append(node)

    def server(self, number: int) -> servers.Server:
        server = self.nodes[number].server
        assert server is not None
        return server

    def aware_port(self) -> int:
        return int(self.nodes[0].client_port)
