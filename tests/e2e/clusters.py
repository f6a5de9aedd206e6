"""Clusters of real processes on this machine."""

import contextlib
import functools
import json
import shutil
import subprocess
import tempfile
import typing
import unittest

import servers
from on_disk import kill, wait_for
from resp import Connection, ReplyError


class Node:
    """One node: its folder and ports outlast its processes."""
    host = "127.0.0.1"
    under: tuple[str, ...] = ()  # the command that runs the server
    binary: str | None = None  # another cloakroom-server than the one under test

    def __init__(self) -> None:
        self.folder = tempfile.mkdtemp(prefix="cloakroom-cluster-")
        self.server: servers.Server | None = None
        self.draw_ports()

    def draw_ports(self) -> None:
        self.port = servers.free_port()
        self.link_port = servers.free_port()
        self.client_port = servers.free_port()

    def start(self, *arguments: str) -> None:
        """Starts a process. A connection of somebody else may have taken one of its ports."""
        for attempt in range(10):
            try:
                self.server = servers.cloakroom(
                    "--cluster-enabled", "yes", "--cluster-port", self.link_port,
                    "--cluster-client-port", self.client_port, *arguments, folder=self.folder,
                    port=self.port, under=self.under, host=self.host, binary=self.binary)
                return
            except RuntimeError as error:
                if "already in use" not in str(error) or attempt == 9:
                    raise
                if self.server is None:
                    self.draw_ports()

    def kill(self) -> None:
        kill(self.server)

    def connect(self) -> Connection:
        return Connection(self.port, self.host, timeout=20)

    def call(self, *words: str | int) -> typing.Any:
        client = self.connect()
        try:
            return client.call(*words)
        finally:
            client.close()

    def insist(self, *words: str | int) -> typing.Any:
        """Repeats a command whose first attempt may have been lost with a primary."""
        while True:
            try:
                return self.call(*words)
            except ReplyError as error:
                if not str(error).startswith("UNCERTAIN"):
                    raise
            except EOFError:  # stands for UNCERTAIN. If the node has died, the next attempt fails
                pass

    def uncertain(self) -> str:
        """The cluster's setting of that name, which only a backup shows."""
        pairs = self.call("SNAPSHOT", "BEGIN")[3]
        return dict(zip(pairs[::2], pairs[1::2])).get(b"cluster-uncertain", b"error").decode()

    def status(self) -> dict:
        return json.loads(self.call("CLUSTER", "STATUS"))

    def await_local_read(self, token: bytes) -> None:
        """Reads a session until this replica has answered without its primary."""
        before = self.info("session_reads_local")
        wait_for(lambda: self.call("SESSION.GET", token)
                 and self.info("session_reads_local") != before)

    def keep_primaries(self) -> None:
        """Raises the failover timeout, so that a briefly paused primary is not replaced."""
        self.call("CLUSTER", "SET", "FAILOVER-TIMEOUT", 60_000)

    def info(self, name: str) -> str:
        lines = self.call("INFO", "everything").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line).get(name, "")

    def cli(self, *words: str | int | float | None) -> list[str]:
        """The command line of `cloakroom-cli cluster` for this node."""
        return [str(servers.BUILD / "cloakroom-cli"), "-h", self.host, "-p", str(self.port),
                "cluster", *map(str, words)]

    def manage(self, *words: str | int | float | None) -> str:
        """Runs `cloakroom-cli cluster`, which must succeed, and returns what it has printed."""
        return subprocess.run(self.cli(*words), stdout=subprocess.PIPE, text=True, timeout=120,
                              check=True).stdout


def is_whole(node: Node, count: int) -> bool:
    try:
        status = node.status()
    except (OSError, EOFError, ReplyError):
        return False
    listed = status.get("nodes") or []
    voters = 1 if count < 3 else 3
    return (len(listed) == count and sum(1 for each in listed if each["in_step"]) == count
            and sum(1 for each in listed if each["voter"]) == voters)


def are_whole(nodes: list[Node]) -> bool:
    """Asks all nodes. One may lag, and after a restart it shows the topology on its disk."""
    return all(is_whole(node, len(nodes)) for node in nodes)


def primary_of(nodes: list[Node]) -> Node:
    """The primary among the nodes. During a failover there is none, and this waits for the next."""
    def find() -> Node | None:
        for node in nodes:
            with contextlib.suppress(OSError, EOFError, ReplyError, StopIteration):
                return next(one for each in node.status()["nodes"] for one in nodes
                            if each["role"] == "primary" and one.port == each["port"])
        return None

    return wait_for(find)


class ClusterCase(unittest.TestCase):
    # By default a cluster keeps its primaries, so that a busy machine causes no failover. Set this
    # before forming the cluster if a primary fails, or if the test shows that none is replaced.
    needs_failover = False

    def create_cluster(self, first: Node) -> None:
        first.call("CLUSTER", "CREATE")
        if not self.needs_failover:
            first.keep_primaries()

    def form(self, count: int = 3, *arguments: str) -> list[Node]:
        """A cluster of that many nodes, whose copies are all in step."""
        nodes = [Node() for _ in range(count)]
        for node in nodes:
            self.addCleanup(self.end, node)
        self.join(nodes, *arguments)
        return nodes

    def join(self, nodes: list[Node], *arguments: str) -> None:
        """Starts the nodes, and makes them a cluster whose copies are all in step."""
        first = nodes[0]
        first.start(*arguments)
        self.create_cluster(first)
        for node in nodes[1:]:
            node.start("--cluster-join", f"{first.host}:{first.link_port}", *arguments)
        wait_for(lambda: are_whole(nodes))

    @staticmethod
    def end(node: Node) -> None:
        if node.server is not None:
            node.server.stop()
        shutil.rmtree(node.folder, ignore_errors=True)


def is_level(node: Node, shards: int) -> bool:
    """Whether there are that many shards, and each has its share of the slots."""
    try:
        status = node.status()
    except (OSError, EOFError, ReplyError):
        return False
    found = [shard["slots"] for shard in status["shards"]]
    return (len(found) == shards and sum(found) == 16384 and status["slots_to_move"] == 0
            and all(abs(slots - 16384 / shards) < 2 for slots in found)
            and all(each["in_step"] for each in status["nodes"]))


def shard_of(node: Node) -> int | None:
    status = node.status()
    return next(each["shard"] for each in status["nodes"] if each["id"] == status["self"])


def nodes_of(nodes: list[Node], shard: int | None) -> list[Node]:
    """The nodes of the shard, with its primary first. The first of `nodes` must be alive."""
    listed = [each for each in nodes[0].status()["nodes"] if each["shard"] == shard]
    listed.sort(key=lambda each: each["role"] != "primary")
    return [node for each in listed for node in nodes if node.port == each["port"]]


class ShardsCase(ClusterCase):
    def grow(self, count: int, replicas: int, *arguments: str) -> list[Node]:
        """A cluster with as many shards as the nodes are enough for."""
        nodes = [Node() for _ in range(count)]
        for node in nodes:
            self.addCleanup(self.end, node)
        nodes[0].start("--cluster-replicas", str(replicas), *arguments)
        self.create_cluster(nodes[0])
        self.add(nodes[0], nodes[1:], *arguments)
        wait_for(lambda: all(is_level(node, count // (replicas + 1)) for node in nodes))
        return nodes

    def connect(self, node: Node) -> Connection:
        client = node.connect()
        self.addCleanup(client.close)
        return client

    @staticmethod
    def add(member: Node, nodes: list[Node], *arguments: str) -> None:
        for node in nodes:
            node.start("--cluster-join", f"{member.host}:{member.link_port}", *arguments)


@functools.cache
def shared_shards(count: int) -> list[Node]:
    """Returns a cluster without replicas that all cases of a script share. Each case must use its
    own namespaces, and leave the nodes running."""
    owner = ShardsCase()
    unittest.addModuleCleanup(owner.doCleanups)
    unittest.addModuleCleanup(shared_shards.cache_clear)
    return owner.grow(count, 0)
