"""Clusters of several shards: ours, and those of Redis and Valkey."""

import json
import shutil
import subprocess
import tempfile
import time
import typing

import peers
import servers
from clusters import Node, is_level
from on_disk import wait_for
from resp import Connection

SLOTS = 16384


def ask(port: int, *words: str | int) -> typing.Any:
    client = Connection(port, timeout=60)
    try:
        return client.call(*words)
    finally:
        client.close()


class Shards:
    """Shards of ours."""

    def __init__(self, count: int, replicas: int = 0) -> None:
        self.replicas = replicas
        self.nodes: list[Node] = []
        self.grow(count)

    def grow(self, count: int) -> None:
        """Adds nodes until there are `count` shards, and waits until each has its share."""
        self.start_nodes(count)
        while not is_level(self.nodes[0], count):
            time.sleep(0.05)  # the node that is asked is measured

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
            node = Node()
            joins = (["--cluster-join", f"127.0.0.1:{self.nodes[0].link_port}"] if self.nodes
                     else ["--cluster-replicas", str(self.replicas)])
            node.start(*joins, *peers.LOG)
            if not self.nodes:
                node.call("CLUSTER", "CREATE")
            self.nodes.append(node)

    def server(self, number: int) -> servers.Server:
        server = self.nodes[number].server
        assert server is not None
        return server

    def aware_port(self) -> int:
        return int(self.nodes[0].client_port)

    def stop(self) -> None:
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.folder, ignore_errors=True)


class RedisCluster:
    """A cluster of Redis or Valkey. Slots move in the fastest way that the server has."""

    def __init__(self, binary: str, count: int, replicas: int = 0) -> None:
        self.binary = binary
        self.replicas = replicas
        self.running: list[servers.Server] = []
        self.masters: list[servers.Server] = []
        for number in range(count):
            self.add_shard(range(SLOTS * number // count, SLOTS * (number + 1) // count))
        self.add_replicas(self.masters)

    def start(self) -> servers.Server:
        folder = tempfile.mkdtemp(prefix="cloakroom-bench-")
        port, bus_port = servers.free_port(), servers.free_port()
        server = servers.Server(
            [self.binary, "--port", str(port), "--cluster-port", str(bus_port),
             "--dir", folder, "--cluster-enabled", "yes", "--repl-diskless-sync-delay", "0",
             *peers.LOG], port, folder, True)
        if self.running:
            ask(self.running[0].port, "CLUSTER", "MEET", "127.0.0.1", port, bus_port)
        self.running.append(server)
        return server

    def add_shard(self, slots: range) -> None:
        master = self.start()
        self.masters.append(master)
        if slots:
            ask(master.port, "CLUSTER", "ADDSLOTSRANGE", slots[0], slots[-1])

    def add_replicas(self, masters: list[servers.Server]) -> None:
        follows = {self.start().port: self.id_of(master) for master in masters * self.replicas}
        for port, master in follows.items():
            wait_for(lambda: master.encode() in ask(port, "CLUSTER", "NODES"), 60)
            ask(port, "CLUSTER", "REPLICATE", master)
        for port in follows:
            wait_for(lambda: b"master_link_status:up" in ask(port, "INFO", "replication"), 60)
        self.await_agreement()

    @staticmethod
    def id_of(server: servers.Server) -> str:
        return str(ask(server.port, "CLUSTER", "MYID").decode())

    def await_agreement(self) -> None:
        def agree() -> bool:
            infos = [ask(server.port, "CLUSTER", "INFO") for server in self.running]
            known = b"cluster_known_nodes:%d\r" % len(self.running)
            return (all(b"cluster_state:ok" in info and known in info for info in infos)
                    and all(b"handshake" not in ask(server.port, "CLUSTER", "NODES")
                            for server in self.running)
                    and len({json.dumps(owners(server.port)) for server in self.running}) == 1)
        wait_for(agree, 120)

    def prepare(self) -> None:
        """Starts the nodes of a further shard, which has no slots yet."""
        self.add_shard(range(0))
        self.add_replicas(self.masters[-1:])

    def level(self) -> None:
        """Gives the newest shard its share: the first slots of each other one."""
        *givers, taker = self.masters
        count = SLOTS // len(self.masters) // len(givers)
        pushes, pulls = ask(taker.port, "COMMAND", "INFO", "cluster|migrateslots",
                            "cluster|migration")
        if not pushes and not pulls:
            subprocess.run(
                ["redis-cli", "--cluster", "reshard", f"127.0.0.1:{givers[0].port}",
                 "--cluster-from", ",".join(map(self.id_of, givers)), "--cluster-to",
                 self.id_of(taker), "--cluster-slots", str(count * len(givers)), "--cluster-yes",
                 "--cluster-pipeline", "100"], check=True, capture_output=True, timeout=3600)
            return
        for giver in givers:
            first = owners(giver.port).index(giver.port)
            last = first + count - 1
            if pushes:
                ask(giver.port, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE",
                    self.id_of(taker))
            else:  # a node of Redis runs one import at a time
                ask(taker.port, "CLUSTER", "MIGRATION", "IMPORT", first, last)
                wait_for(lambda: owners(taker.port)[last] == taker.port, 120)
        wait_for(lambda: owners(taker.port).count(taker.port) == count * len(givers), 120)

    def aware_port(self) -> int:
        return int(self.masters[0].port)

    def stop(self) -> None:
        for server in self.running:
            server.process.kill()
            server.stop()
            shutil.rmtree(server.folder, ignore_errors=True)


def owners(port: int) -> list[int]:
    """For each slot the port of its primary, as the node at `port` knows it."""
    ports = [0] * SLOTS
    for first, last, primary, *_ in ask(port, "CLUSTER", "SLOTS"):
        ports[first:last + 1] = [primary[1]] * (last + 1 - first)
    return ports
