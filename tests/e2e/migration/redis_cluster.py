"""A Redis Cluster or Valkey Cluster on this machine, and a client of it."""

import binascii
import contextlib
import pathlib
import typing

import peers
import servers
from on_disk import wait_for
from resp import Connection, ReplyError

SLOTS = 16384
MODEL = pathlib.Path("redis-server")


def slot_of(tag: str) -> int:
    return binascii.crc_hqx(tag.encode(), 0) % SLOTS


def call(server: servers.Server, *words: typing.Any) -> typing.Any:
    with contextlib.closing(server.connect()) as client:
        return client.call(*words)


def field(server: servers.Server, name: str) -> str:
    lines = call(server, "INFO").decode().splitlines()
    return str(dict(line.split(":", 1) for line in lines if ":" in line).get(name, ""))


def everything(client: Connection, db: int = 0) -> dict[bytes, typing.Any]:
    """Each key of the server with its type, its deadline and its value."""
    client.call("SELECT", db)
    keys = list(set(client.call("KEYS", "*")))
    kinds = peers.send_all(client, [("TYPE", key) for key in keys])
    reads = {b"string": ("GET",), b"hash": ("HGETALL",), b"set": ("SMEMBERS",),
             b"list": ("LRANGE", 0, -1), b"zset": ("ZRANGE", 0, -1, "WITHSCORES")}
    known = [(key, kind) for key, kind in zip(keys, kinds) if kind in reads]
    values = peers.send_all(client, [(reads[kind][0], key, *reads[kind][1:])
                                     for key, kind in known])
    ends = peers.send_all(client, [("PEXPIRETIME", key) for key, _ in known])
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
    """Primaries with equal ranges of slots. No node replaces another one by itself."""

    def __init__(self, program: pathlib.Path = MODEL, shards: int = 3) -> None:
        super().__init__()
        self.program = program
        self.nodes: list[servers.Server] = []
        self.link_ports: list[int] = []
        self.clients: dict[int, Connection] = {}
        try:
            for number in range(shards):
                call(self.add(), "CLUSTER", "ADDSLOTSRANGE", SLOTS * number // shards,
                     SLOTS * (number + 1) // shards - 1)
            self.primaries = list(self.nodes)
            self.await_all()
        except BaseException:
            self.close()
            raise

    def add(self) -> servers.Server:
        self.link_ports.append(servers.free_port())
        node = self.enter_context(peers.start(
            self.program, "--cluster-enabled", "yes", "--cluster-port", str(self.link_ports[-1]),
            "--cluster-node-timeout", "2000", "--cluster-replica-no-failover", "yes",
            "--cluster-require-full-coverage", "no", "--cluster-allow-reads-when-down", "yes"))
        call(node, "CLUSTER", "SET-CONFIG-EPOCH", len(self.link_ports))
        for other, link_port in zip(self.nodes, self.link_ports):
            if other.process.poll() is None:
                call(node, "CLUSTER", "MEET", "127.0.0.1", other.port, link_port)
        self.nodes.append(node)
        return node

    def await_all(self) -> None:
        """Waits until each node that runs knows the primaries and serves."""
        def is_ready(node: servers.Server) -> bool:
            owners = {each[2][1] for each in call(node, "CLUSTER", "SLOTS")}
            return (owners == {each.port for each in self.primaries}
                    and b"cluster_state:ok" in call(node, "CLUSTER", "INFO"))
        wait_for(lambda: all(is_ready(node) for node in self.nodes if node.process.poll() is None))

    def add_replica(self, primary: servers.Server) -> servers.Server:
        replica = self.add()
        self.await_all()
        call(replica, "CLUSTER", "REPLICATE", call(primary, "CLUSTER", "MYID"))
        wait_for(lambda: field(replica, "master_link_status") == "up")
        return replica

    def client(self, port: int) -> Connection:
        if port not in self.clients:
            self.clients[port] = self.enter_context(contextlib.closing(Connection(port)))
        return self.clients[port]

    def send(self, *commands: tuple[typing.Any, ...]) -> typing.Any:
        """Executes commands for one slot where that is. Returns the last reply, or its error."""
        port, asking = self.primaries[-1].port, []
        while True:
            replies = peers.send_all(self.client(port), [*asking, *commands])
            errors = [str(each).split() for each in replies if isinstance(each, ReplyError)]
            if not errors or errors[0][0] not in ("MOVED", "ASK"):
                return replies[-1]
            port = int(errors[0][2].rsplit(":", 1)[1])
            asking = [("ASKING",)] if errors[0][0] == "ASK" else []

    def owner_of(self, tag: str) -> servers.Server:
        port = next(each[2][1] for each in call(self.primaries[-1], "CLUSTER", "SLOTS")
                    if each[0] <= slot_of(tag) <= each[1])
        return next(node for node in self.primaries if node.port == port)

    def move(self, tag: str, between: typing.Callable[[], None]) -> None:
        """Moves the slot to another primary, key by key, and calls `between` after each."""
        slot, old = slot_of(tag), self.owner_of(tag)
        new = next(node for node in self.primaries if node is not old)
        call(new, "CLUSTER", "SETSLOT", slot, "IMPORTING", call(old, "CLUSTER", "MYID"))
        call(old, "CLUSTER", "SETSLOT", slot, "MIGRATING", call(new, "CLUSTER", "MYID"))
        while keys := call(old, "CLUSTER", "GETKEYSINSLOT", slot, 1):
            call(old, "MIGRATE", "127.0.0.1", new.port, keys[0], 0, 20_000)
            between()
        for node in [new, *(node for node in self.primaries if node is not new)]:
            call(node, "CLUSTER", "SETSLOT", slot, "NODE", call(new, "CLUSTER", "MYID"))

    def everything(self) -> dict[bytes, typing.Any]:
        return {key: value for node in self.primaries
                for key, value in everything(self.client(node.port)).items()}
