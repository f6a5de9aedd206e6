"""Where the sessions are: on one server, or in three shards behind a replica."""

import contextlib
import itertools
import os
import resource
import signal
import time
import typing
from collections.abc import Iterator

import servers
from clusters import ClusterCase, Node, ShardsCase, is_level
from on_disk import kill, wait_for
from resp import ReplyError

# The server takes a request to be younger by the time that its command was under way. So a login
# is refused if it began that many seconds before a revocation. A busy machine needs the later ones.
HEAD_STARTS = (0.01, 0.2, 3)
FILE_BYTES_MAX = 12_000_000  # more than a new log reserves


class Place(contextlib.ExitStack):
    """One server."""
    numbers = itertools.count()
    clock_shift_ms = 0  # by how much `trouble` may shift the timestamps in replies

    def __init__(self) -> None:
        super().__init__()
        self.server = self.enter_context(servers.cloakroom())
        self.port = self.server.port

    def call(self, *words: typing.Any) -> typing.Any:
        with contextlib.closing(self.server.connect()) as client:
            return client.call(*words)

    def configure(self, option: str, value: object) -> None:
        self.call("CONFIG", "SET", option, value)

    @contextlib.contextmanager
    def with_full_keys(self) -> Iterator[None]:
        """Meanwhile keys are at their limit, and the server refuses an application's own keys."""
        self.call("SET", "backlog", "job")
        self.configure("maxmemory-keys", 1)
        try:
            yield
        finally:
            self.configure("maxmemory-keys", 0)
            self.call("DEL", "backlog")

    @contextlib.contextmanager
    def with_full_memory(self) -> Iterator[None]:
        self.configure("maxmemory", 1)
        try:
            yield
        finally:
            self.configure("maxmemory", 0)

    @contextlib.contextmanager
    def with_full_disk(self) -> Iterator[None]:
        """Meanwhile the log has reached a limit on the size of files. This works once a server."""
        pid = self.server.process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_FSIZE)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (FILE_BYTES_MAX, limits[1]))
        try:
            for size in (200_000, 5000, 200, 1):
                assert not all(self._takes_write(size) for _ in range(1000)), "the disk has room"
            yield
        finally:
            resource.prlimit(pid, resource.RLIMIT_FSIZE, limits)
        wait_for(lambda: self._takes_write(1))

    def _takes_write(self, size: int) -> bool:
        try:
            return bool(self.call("SET", "filler", os.urandom(size)))
        except ReplyError as error:
            if not str(error).startswith("MISCONF"):
                raise
            return False

    def new_user(self, near: bool = False) -> str:
        """A name that was not used yet. `near`: in the shard of the application's node."""
        return f"user{next(self.numbers)}"

    def mend(self) -> None:
        """Waits until the last fault is over."""

    def pass_clock_shift(self) -> None:
        """After a failover, the store can tell the order of a login and a revocation only if this
        comes between them."""
        until = time.time() + self.clock_shift_ms / 1000
        wait_for(lambda: time.time() >= until)

    def trouble(self, user: str) -> None:
        """A fault in the middle of a case, of which the application must notice nothing."""

    @contextlib.contextmanager
    def crashed(self, user: str) -> Iterator[None]:
        """Meanwhile the server that had the sessions of the user is dead."""
        kill(self.server)
        try:
            yield
        finally:
            self.server = self.enter_context(
                servers.cloakroom(folder=self.server.folder, port=self.port))
            wait_for(self.answers)

    def answers(self, user: str = "anybody") -> bool:
        try:
            return bool(self.call("SESSION.LIST", "any", user))
        except ReplyError:
            return False

    @contextlib.contextmanager
    def without_another_shard(self) -> Iterator[str]:
        """Gives a new user. Meanwhile a shard, if there are several, stands still."""
        yield self.new_user()


@contextlib.contextmanager
def one_shard() -> Iterator[list[Node]]:
    """A primary, and after it two replicas that can replace it."""
    nodes = [Node() for _ in range(3)]
    with contextlib.ExitStack() as cleanup:
        for node in nodes:
            cleanup.callback(ClusterCase.end, node)
        nodes[0].start("--cluster-replicas", "2")
        nodes[0].call("CLUSTER", "CREATE")
        ShardsCase.add(nodes[0], nodes[1:])
        for node in nodes:
            cleanup.callback(node.kill)  # a stop would hand its roles over first
        wait_for(lambda: is_level(nodes[0], 1) and [
            each["voter"] for each in nodes[0].status()["nodes"]] == [True] * 3, 60)
        yield nodes


class Shards(Place):
    """Three shards with a replica each. The application's node stays a replica."""
    options: tuple[str, ...] = ()
    clock_shift_ms = 200

    def __init__(self) -> None:
        contextlib.ExitStack.__init__(self)
        self.nodes = [Node() for _ in range(6)]
        with contextlib.ExitStack() as cleanup:
            for node in self.nodes:
                cleanup.callback(ClusterCase.end, node)
            self.node = self.nodes[0]
            self.node.start("--cluster-replicas", "1", *self.options)
            self.node.call("CLUSTER", "CREATE")
            ShardsCase.add(self.node, self.nodes[1:], *self.options)
            Shards.mend(self)
            for node in self.nodes:
                cleanup.callback(node.kill)  # a stop would hand its roles over first
            self.push(cleanup.pop_all())
        self.node = self.members(role="replica")[0]
        self.port = self.node.port
        self.home = self.shard_at(self.port)

    def call(self, *words: typing.Any) -> typing.Any:
        return self.node.insist(*words)

    def configure(self, option: str, value: object) -> None:
        for node in self.nodes:
            node.call("CONFIG", "SET", option, value)

    def members(self, **wanted: object) -> list[Node]:
        ports = [each["port"] for each in self.node.status()["nodes"]
                 if wanted.items() <= each.items()]
        return [node for node in self.nodes if node.port in ports]

    def shard_at(self, port: int) -> int:
        return next(each["shard"] for each in self.node.status()["nodes"] if each["port"] == port)

    def shard_of(self, user: str) -> int:
        slot = self.call("CLUSTER", "KEYSLOT", user)
        port = next(owner[1] for first, last, owner, *_ in self.call("CLUSTER", "SLOTS")
                    if first <= slot <= last)
        return self.shard_at(next(node.port for node in self.nodes
                                  if port in (node.port, node.client_port)))

    def new_user(self, near: bool = False) -> str:
        while True:
            name = super().new_user()
            if (self.shard_of(name) == self.home) == near:
                return name

    def mend(self) -> None:
        try:
            wait_for(lambda: is_level(self.node, 3) and len(self.members(role="replica")) == 3, 60)
        except AssertionError as error:
            error.add_note(str(self.node.status()))
            for node in self.nodes:
                error.add_note(node.server.log()[-3000:])
            raise

    def trouble(self, user: str) -> None:
        with self.crashed(user):
            pass

    @contextlib.contextmanager
    def crashed(self, user: str) -> Iterator[None]:
        shard = self.shard_of(user)
        primary, = self.members(shard=shard, role="primary")
        with contextlib.closing(primary.connect()) as client:  # not every write waits for its copy
            client.call("SET", user, "", "PX", 1)
            client.call("WAIT", 1, 0)
        primary.kill()
        try:
            yield
            wait_for(lambda: self.members(shard=shard, role="primary") not in ([], [primary])
                     and self.answers(user))
        finally:
            primary.start(*self.options)

    @contextlib.contextmanager
    def without_another_shard(self) -> Iterator[str]:
        others = {self.shard_at(node.port) for node in self.nodes} - {self.home}
        away = min(others, key=lambda shard: len(self.members(shard=shard, voter=True)))
        name = next(name for name in iter(self.new_user, "") if self.shard_of(name) != away)
        processes = [node.server.process for node in self.members(shard=away)]
        for process in processes:
            process.send_signal(signal.SIGSTOP)
        try:
            yield name
        finally:
            for process in processes:
                process.send_signal(signal.SIGCONT)


class ReadingShards(Shards):
    """The application's node answers session reads itself, and all users are in its shard."""
    options = ("--replica-reads", "yes")

    def new_user(self, near: bool = False) -> str:
        return super().new_user(near=True)

    def mend(self) -> None:
        super().mend()
        replica, = self.members(shard=self.home, role="replica")
        if replica is not self.node:
            replica.call("CLUSTER", "FAILOVER")
        self.node.await_local_read(self.call("SESSION.CREATE", "probe", self.new_user())[1])

    def trouble(self, user: str) -> None:
        self.node.call("CLUSTER", "FAILOVER")
        wait_for(lambda: self.node in self.members(role="primary"))
        self.mend()
