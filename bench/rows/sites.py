"""Highly available setups of three servers: a Cloakroom cluster, and Redis with Sentinels."""

import contextlib
import pathlib
import shutil
import tempfile
import typing

import peers
import servers
from peers import Peer  # type: ignore[attr-defined]  # see tls_rows.py
from clusters import Node, is_whole, primary_of
from on_disk import wait_for
from resp import Connection, ReplyError


class Site(typing.Protocol):
    """The interface of a three-server setup. Servers are identified by index."""

    def connect(self) -> Connection:
        """Returns a connection that accepts writes, as a client with several addresses would find
        it. Raises OSError while there is none."""

    def primary(self) -> int: ...

    def kill(self, number: int) -> None: ...

    def hand_over(self) -> None:
        """Performs a planned failover."""


def process_cpu_s(pid: int) -> float:
    """Returns the CPU seconds of the process's current threads."""
    return sum(int((task / "schedstat").read_text(encoding="ascii").split()[0])
               for task in pathlib.Path(f"/proc/{pid}/task").iterdir()) / 1e9


def cpu_s(running: list[servers.Server]) -> float:
    total_s = 0.0
    for server in running:
        assert server.process is not None
        total_s += process_cpu_s(server.process.pid)
    return total_s


def start_node(stack: contextlib.ExitStack, peer: Peer, *arguments: str,
               options: tuple[str, ...] = peers.LOG, node: Node | None = None) -> Node:
    """Starts a cluster node of a Cloakroom build. It is killed when `stack` closes."""
    node = node or Node()
    node.binary = peer.binary
    stack.callback(shutil.rmtree, node.folder, ignore_errors=True)
    node.start(*arguments, *options)
    stack.callback(node.kill)
    return node


class Cluster:
    """A Cloakroom cluster of three nodes, each of which accepts writes."""

    def __init__(self, stack: contextlib.ExitStack, peer: Peer,
                 options: tuple[str, ...] = peers.LOG, nodes: typing.Sequence[Node] = ()) -> None:
        self.nodes = list(nodes) or [Node() for _ in range(3)]
        first = start_node(stack, peer, options=options, node=self.nodes[0])
        first.call("CLUSTER", "CREATE")
        for node in self.nodes[1:]:
            start_node(stack, peer, "--cluster-join", f"127.0.0.1:{first.link_port}",
                       options=options, node=node)
        wait_for(lambda: is_whole(first, 3))

    def connect(self) -> Connection:
        for node in self.nodes:
            try:
                return node.connect()
            except OSError:
                continue
        raise ConnectionRefusedError("no node is there")

    def primary(self) -> int:
        return self.nodes.index(primary_of(self.nodes))

    def kill(self, number: int) -> None:
        self.nodes[number].kill()

    def hand_over(self) -> None:
        self.nodes[(self.primary() + 1) % 3].call("CLUSTER", "FAILOVER")
        wait_for(lambda: is_whole(self.nodes[0], 3))

    def cpu_s(self) -> float:
        return cpu_s([node.server for node in self.nodes if node.server is not None])


class SentinelSite:
    """A redis-server with two replicas and three Sentinels. A client asks a Sentinel where to
    write."""
    NAME = "site"

    def __init__(self, stack: contextlib.ExitStack, binary: str, *settings: str,
                 options: tuple[str, ...] = peers.LOG) -> None:
        self.binary = binary
        self.folders = [tempfile.mkdtemp(prefix="cloakroom-bench-") for _ in range(6)]
        self.ports = [servers.free_port() for _ in range(6)]
        self.running: list[servers.Server] = []
        stack.callback(self.stop)
        for number in range(3):
            follows = ("--replicaof", "127.0.0.1", str(self.ports[0])) if number else ()
            self.running.append(self.start(number, "--dir", self.folders[number], *options,
                                           "--repl-diskless-sync-delay", "0", *follows))
        wait_for(lambda: self.has_replicas(0, 2))
        for number in range(3, 6):
            config = pathlib.Path(self.folders[number], "sentinel.conf")
            config.write_text("\n".join([
                f"dir {self.folders[number]}",
                f"sentinel monitor {self.NAME} 127.0.0.1 {self.ports[0]} 2",
                *(f"sentinel {each}" for each in settings)]), encoding="ascii")
            self.running.append(self.start(number, str(config), "--sentinel"))
        wait_for(lambda: all(self.is_known(number) for number in range(3, 6)))

    def start(self, number: int, *arguments: str) -> servers.Server:
        command = [self.binary, *arguments, *self.listening(self.ports[number])]
        return servers.Server(command, self.ports[number], self.folders[number], True)

    def listening(self, port: int) -> list[str]:
        """The options with which a server or Sentinel accepts what `open` connects."""
        return ["--port", str(port)]

    def open(self, port: int) -> Connection:
        return Connection(port, timeout=5)

    def ask(self, number: int, *words: str) -> typing.Any:
        client = self.open(self.ports[number])
        try:
            return client.call(*words)
        finally:
            client.close()

    def is_known(self, number: int) -> bool:
        """Whether a Sentinel knows all others."""
        found = self.ask(number, "SENTINEL", "MASTER", self.NAME)
        facts = dict(zip(found[::2], found[1::2], strict=True))
        return facts[b"num-slaves"] == b"2" and facts[b"num-other-sentinels"] == b"2"

    def has_replicas(self, number: int, count: int) -> bool:
        try:
            text = self.ask(number, "INFO", "replication").decode()
        except (OSError, EOFError, ReplyError):
            return False
        return text.count("state=online") == count

    def master_port(self) -> int:
        for number in range(3, 6):
            try:
                return int(self.ask(number, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.NAME)[1])
            except (OSError, EOFError):
                continue
        raise ConnectionRefusedError("no Sentinel answers")

    def connect(self) -> Connection:
        client = self.open(self.master_port())
        if client.call("ROLE")[0] == b"master":
            return client
        client.close()
        raise ConnectionRefusedError("the Sentinel named a replica")

    def primary(self) -> int:
        return self.ports.index(self.master_port())

    def kill(self, number: int) -> None:
        process = self.running[number].process
        assert process is not None
        process.kill()
        process.wait()

    def hand_over(self) -> None:
        before = self.master_port()
        # Valkey's Sentinel can pause the primary's writes until the replica has caught up.
        can_pause = any(b"COORDINATED" in line for line in self.ask(3, "SENTINEL", "HELP"))
        self.ask(3, "SENTINEL", "FAILOVER", self.NAME, *["COORDINATED"] * can_pause)
        wait_for(lambda: self.master_port() != before, 120)
        wait_for(lambda: self.has_replicas(self.primary(), 2), 120)

    def stop(self) -> None:
        for server in self.running:
            if server.process is not None and server.process.poll() is None:
                server.process.kill()
            server.stop()
        for folder in self.folders:
            shutil.rmtree(folder, ignore_errors=True)
