"""A Redis Cluster or Valkey Cluster on this machine, and a client of it."""

import binascii
import contextlib
import pathlib
import subprocess
import tempfile
import typing

import servers
from on_disk import wait_for
from resp import Connection, ReplyError, send_all

SLOTS = 16384
MODEL = pathlib.Path("redis-server")
# No node replaces another one by itself, and the others serve while one is down.
FOR_TESTS = ("--save", "", "--hz", "100", "--cluster-node-timeout", "2000",
             "--cluster-replica-no-failover", "yes", "--cluster-require-full-coverage", "no",
             "--cluster-allow-reads-when-down", "yes")


def slot_of(tag: str) -> int:
    return binascii.crc_hqx(tag.encode(), 0) % SLOTS


def call(server: servers.Server, *words: typing.Any) -> typing.Any:
    with contextlib.closing(server.connect()) as client:
        return client.call(*words)


def id_of(server: servers.Server) -> str:
    return str(call(server, "CLUSTER", "MYID").decode())


def owners(port: int) -> list[int]:
    """For each slot the port of its primary, as the node at `port` knows it."""
    ports = [0] * SLOTS
    with contextlib.closing(Connection(port, timeout=60)) as client:
        for first, last, primary, *_ in client.call("CLUSTER", "SLOTS"):
            ports[first:last + 1] = [primary[1]] * (last + 1 - first)
    return ports


def field(server: servers.Server, name: str) -> str:
    lines = call(server, "INFO").decode().splitlines()
    return str(dict(line.split(":", 1) for line in lines if ":" in line).get(name, ""))


def everything(client: Connection, db: int = 0) -> dict[bytes, typing.Any]:
    """Each key of the server with its type, its deadline and its value."""
    client.call("SELECT", db)
    keys = list(set(client.call("KEYS", "*")))
    kinds = send_all(client, [("TYPE", key) for key in keys])
    reads = {b"string": ("GET",), b"hash": ("HGETALL",), b"set": ("SMEMBERS",),
             b"list": ("LRANGE", 0, -1), b"zset": ("ZRANGE", 0, -1, "WITHSCORES"),
             b"stream": ("XRANGE", "-", "+")}
    known = [(key, kind) for key, kind in zip(keys, kinds) if kind in reads]
    values = send_all(client, [(reads[kind][0], key, *reads[kind][1:]) for key, kind in known])
    ends = send_all(client, [("PEXPIRETIME", key) for key, _ in known])
    found = {}
    for (key, kind), value, end in zip(known, values, ends):
        if kind == b"set":
            value = set(value)
        elif kind == b"hash":
            value = dict(zip(value[::2], value[1::2]))
        elif kind == b"zset":
            value = dict(zip(value[::2], map(float, value[1::2])))
        found[key] = (kind, end, value)
    return found


class RedisCluster(contextlib.ExitStack):
    """Primaries with equal ranges of slots, and so many replicas for each."""

    def __init__(self, program: pathlib.Path | str = MODEL, shards: int = 3, replicas: int = 0,
                 options: tuple[str, ...] = FOR_TESTS) -> None:
        super().__init__()
        self.program = program
        self.replicas = replicas
        self.options = options
        self.nodes: list[servers.Server] = []
        self.link_ports: list[int] = []
        self.clients: dict[int, Connection] = {}
        try:
            for number in range(shards):
                call(self.add(), "CLUSTER", "ADDSLOTSRANGE", SLOTS * number // shards,
                     SLOTS * (number + 1) // shards - 1)
            self.primaries = list(self.nodes)
            self.add_replicas(self.primaries * replicas)
        except BaseException:
            self.close()
            raise

    def add(self) -> servers.Server:
        self.link_ports.append(servers.free_port())
        port = servers.free_port()
        node: servers.Server = self.enter_context(servers.Server(
            [str(self.program), "--port", str(port), "--bind", "127.0.0.1", "--cluster-enabled",
             "yes", "--cluster-port", str(self.link_ports[-1]), "--repl-diskless-sync-delay", "0",
             *self.options], port, tempfile.mkdtemp(prefix="peer-test-"), True))
        call(node, "CLUSTER", "SET-CONFIG-EPOCH", len(self.link_ports))
        for other, link_port in zip(self.nodes, self.link_ports):
            if other.process.poll() is None:
                call(node, "CLUSTER", "MEET", "127.0.0.1", other.port, link_port)
        self.nodes.append(node)
        return node

    def await_all(self) -> None:
        """Waits until the nodes that run know each other, agree on the primaries, and serve."""
        running = [node for node in self.nodes if node.process.poll() is None]
        ids, primaries = list(map(id_of, running)), {node.port for node in self.primaries}

        def is_ready(node: servers.Server) -> bool:
            known, ports = call(node, "CLUSTER", "NODES").decode(), owners(node.port)
            return (all(each in known for each in ids) and "handshake" not in known
                    and set(ports) <= primaries and ports == owners(running[0].port)
                    and b"cluster_state:ok" in call(node, "CLUSTER", "INFO"))
        wait_for(lambda: all(map(is_ready, running)), 120)

    def add_replicas(self, primaries: list[servers.Server]) -> list[servers.Server]:
        replicas = [self.add() for _ in primaries]
        self.await_all()
        for replica, primary in zip(replicas, primaries):
            call(replica, "CLUSTER", "REPLICATE", id_of(primary))
        wait_for(lambda: all(field(each, "master_link_status") == "up" for each in replicas), 60)
        return replicas

    def prepare(self) -> None:
        """Starts the nodes of a further shard, which has no slots yet."""
        self.primaries.append(self.add())
        self.add_replicas(self.primaries[-1:] * self.replicas)

    def level(self) -> None:
        """Gives the newest shard its share: the first slots of each other one."""
        *givers, taker = self.primaries
        count = SLOTS // len(self.primaries) // len(givers)
        pushes, pulls = call(taker, "COMMAND", "INFO", "cluster|migrateslots", "cluster|migration")
        if not pushes and not pulls:
            subprocess.run(
                ["redis-cli", "--cluster", "reshard", f"127.0.0.1:{givers[0].port}",
                 "--cluster-from", ",".join(map(id_of, givers)), "--cluster-to",
                 id_of(taker), "--cluster-slots", str(count * len(givers)), "--cluster-yes",
                 "--cluster-pipeline", "100"], check=True, capture_output=True, timeout=3600)
            return
        for giver in givers:
            first = owners(giver.port).index(giver.port)
            last = first + count - 1
            if pushes:
                call(giver, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE",
                     id_of(taker))
            else:  # a node of Redis runs one import at a time
                call(taker, "CLUSTER", "MIGRATION", "IMPORT", first, last)
                wait_for(lambda: owners(taker.port)[last] == taker.port, 120)
        wait_for(lambda: owners(taker.port).count(taker.port) == count * len(givers), 120)

    def aware_port(self) -> int:
        return int(self.primaries[0].port)

    def stop(self) -> None:
        """Closes without waiting for a graceful shutdown."""
        for node in self.nodes:
            node.process.kill()
        self.close()

    def client(self, port: int) -> Connection:
        if port not in self.clients:
            self.clients[port] = self.enter_context(contextlib.closing(Connection(port)))
        return self.clients[port]

    def send(self, *commands: tuple[typing.Any, ...]) -> typing.Any:
        """Executes commands for one slot where that is. Returns the last reply, or its error."""
        port, asking = self.primaries[-1].port, []
        while True:
            replies = send_all(self.client(port), [*asking, *commands])
            errors = [str(each).split() for each in replies if isinstance(each, ReplyError)]
            if not errors or errors[0][0] not in ("MOVED", "ASK"):
                return replies[-1]
            port = int(errors[0][2].rsplit(":", 1)[1])
            asking = [("ASKING",)] if errors[0][0] == "ASK" else []

    def owner_of(self, tag: str) -> servers.Server:
        port = owners(self.primaries[-1].port)[slot_of(tag)]
        return next(node for node in self.primaries if node.port == port)

    def move(self, tag: str, between: typing.Callable[[], None]) -> None:
        """Moves the slot to another primary, key by key, and calls `between` after each."""
        slot, old = slot_of(tag), self.owner_of(tag)
        new = next(node for node in self.primaries if node is not old)
        call(new, "CLUSTER", "SETSLOT", slot, "IMPORTING", id_of(old))
        call(old, "CLUSTER", "SETSLOT", slot, "MIGRATING", id_of(new))
        while keys := call(old, "CLUSTER", "GETKEYSINSLOT", slot, 1):
            call(old, "MIGRATE", "127.0.0.1", new.port, keys[0], 0, 20_000)
            between()
        for node in [new, *(node for node in self.primaries if node is not new)]:
            call(node, "CLUSTER", "SETSLOT", slot, "NODE", id_of(new))

    def everything(self) -> dict[bytes, typing.Any]:
        return {key: value for node in self.primaries
                for key, value in everything(self.client(node.port)).items()}
