"""docker/haproxy.cfg, unchanged, in a network namespace that has its addresses."""

import contextlib
import resource
import secrets
import signal
import ssl
import subprocess
import time
import unittest
from collections.abc import Iterator

import servers
from certificates import TlsCase
from clusters import ClusterCase, Node, are_whole, is_level, primary_of
from isolation import isolate
from on_disk import wait_for
from resp import Connection
from slow import slow

HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
BUSY_S = 3
SLOW_SCRIPT = """
local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
local ends = now() + ARGV[1]
while now() < ends do end
return 1"""
# A library call is a single step for Lua, so this blocks the event loop as a slow command does.
SLOW_COMMAND = "table.insert({}, -ARGV[1], 1)"
HANDSHAKES = 3000


class ProxiedNode(Node):
    def __init__(self, host: str, options: list[str]) -> None:
        super().__init__()
        self.host, self.options = host, options

    def start(self, *arguments: str) -> None:
        super().start("--bind", self.host, "--admin-bind", self.host, "--admin-port", "9121",
                      "--protected-mode", "no", "--tls-port", "6379", "--tls-auth-clients", "no",
                      *self.options, *arguments)


@contextlib.contextmanager
def frozen(node: Node) -> Iterator[None]:
    node.server.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.server.process.send_signal(signal.SIGCONT)


class Proxy(TlsCase, ClusterCase):
    def set_up(self, *arguments: str) -> list[Node]:
        secret = self.folder / "secret"
        secret.touch(0o600)
        secret.write_text(secrets.token_hex(32))
        options = [*self.ca.server_options(), "--cluster-secret-file", str(secret)]
        nodes = [ProxiedNode(host, options) for host in HOSTS]
        for node in nodes:
            self.addCleanup(self.end, node)
        self.join(nodes, *arguments)
        proxy = self.enterContext(
            subprocess.Popen(["/usr/sbin/haproxy", "-f", servers.ROOT / "docker" / "haproxy.cfg"]))
        self.addCleanup(proxy.kill)
        return nodes

    def connect(self) -> Connection:
        return Connection(6379, tls=self.ca.context(None))

    def await_targets(self, *nodes: Node) -> None:
        """Waits until new connections reach exactly these nodes."""
        def targets() -> set[bytes] | None:
            with contextlib.suppress(OSError, EOFError), contextlib.ExitStack() as stack:
                return {stack.enter_context(contextlib.closing(self.connect()))
                        .call("CLUSTER", "MYID") for _ in range(6)}

        wanted = {node.call("CLUSTER", "MYID") for node in nodes}
        wait_for(lambda: targets() == wanted)

    @contextlib.contextmanager
    def keeping_connections(self, *primaries: Node) -> Iterator[None]:
        """Connections to each of these nodes must survive the block, and new ones reach them."""
        self.await_targets(*primaries)
        clients = [self.enterContext(contextlib.closing(self.connect())) for _ in range(6)]
        reached = [client.call("CLUSTER", "MYID") for client in clients]
        self.assertEqual(set(reached), {node.call("CLUSTER", "MYID") for node in primaries})
        yield
        self.await_targets(*primaries)
        self.assertEqual([client.call("CLUSTER", "MYID") for client in clients], reached)

    def test_haproxy_follows_a_planned_failover_and_keeps_open_connections(self) -> None:
        nodes = self.set_up()
        self.await_targets(old := primary_of(nodes))
        subscriber = self.enterContext(contextlib.closing(self.connect()))
        subscriber.call("SUBSCRIBE", "news")
        new = next(node for node in nodes if node is not old)
        old.manage("failover", f"{new.host}:{new.port}")
        self.await_targets(new)
        new.call("PUBLISH", "news", "hello")
        self.assertIn(b"hello", subscriber.read_raw())

    @slow
    def test_haproxy_serves_reads_and_backups_right_after_any_node_dies(self) -> None:
        self.needs_failover = True
        nodes = self.set_up()
        token = nodes[0].insist("SESSION.CREATE", "shop", "ana")[1]
        nodes[0].insist("SESSION.REVOKE", "shop", "bob", "ALL")  # waits for the replicas
        self.await_targets(primary_of(nodes))
        for node in nodes:
            node.kill()
            with contextlib.closing(self.connect()) as client:
                self.assertIn(b"ana", client.call("SESSION.GET", token))
            subprocess.run([servers.BUILD / "cloakroom-cli", *self.ca.cli_options(), "backup",
                            "create", self.folder / node.host], timeout=120, check=True)
            node.start()
            wait_for(lambda: are_whole(nodes))

    @slow
    def test_haproxy_disconnects_the_clients_of_a_frozen_primary(self) -> None:
        nodes = self.set_up()
        self.await_targets(primary := primary_of(nodes))
        client = self.enterContext(contextlib.closing(self.connect()))
        primary.server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(primary.kill)
        self.assertRaises((EOFError, ConnectionError), client.read_raw)

    # Without a successor, as above, that takes at least 5 seconds.
    @slow
    def test_haproxy_moves_the_clients_of_a_frozen_primary_once_it_is_replaced(self) -> None:
        self.needs_failover = True
        nodes = self.set_up()
        for _ in range(2):
            self.await_targets(old := primary_of(nodes))
            client = self.enterContext(contextlib.closing(self.connect()))
            began = time.monotonic()
            with frozen(old):
                self.assertRaises((EOFError, ConnectionError), client.read_raw)
                with contextlib.closing(self.connect()) as again:
                    self.assertEqual(again.call("ROLE")[0], b"master")
                self.assertLess(time.monotonic() - began, 4)
            wait_for(lambda: old.call("ROLE")[0] != b"master" and are_whole(nodes))

    @slow
    def test_haproxy_moves_the_clients_of_a_former_primary_that_freezes(self) -> None:
        nodes = self.set_up()
        self.await_targets(old := primary_of(nodes))
        client = self.enterContext(contextlib.closing(self.connect()))
        client.call("PING")
        new = next(node for node in nodes if node is not old)
        old.manage("failover", f"{new.host}:{new.port}")
        self.await_targets(new)
        self.assertEqual(client.call("CLUSTER", "MYID"), old.call("CLUSTER", "MYID"))
        began = time.monotonic()
        with frozen(old):
            self.assertRaises((EOFError, ConnectionError), client.read_raw)
            self.assertLess(time.monotonic() - began, 4)

    @slow
    def test_haproxy_keeps_the_connections_of_a_primary_that_runs_a_slow_command(self) -> None:
        self.needs_failover = True
        primary = primary_of(self.set_up())
        with self.keeping_connections(primary):
            steps, took_s = 5_000_000, 0.0
            while took_s < BUSY_S - 1:
                began = time.monotonic()
                primary.call("EVAL", SLOW_COMMAND, 0, steps)
                took_s = time.monotonic() - began
                steps = int(steps * min(10, (BUSY_S - 0.5) / took_s))

    @slow
    def test_haproxy_keeps_the_connections_of_a_primary_that_runs_a_slow_script(self) -> None:
        self.needs_failover = True
        primary = primary_of(self.set_up())
        with self.keeping_connections(primary):
            primary.call("EVAL", SLOW_SCRIPT, 0, BUSY_S + 1)

    @slow
    def test_haproxy_keeps_the_connections_of_a_primary_during_many_handshakes(self) -> None:
        primary = primary_of(self.set_up())
        hello = ssl.MemoryBIO()
        with self.assertRaises(ssl.SSLWantReadError):
            self.ca.context(None).wrap_bio(ssl.MemoryBIO(), hello, False, HOSTS[0]).do_handshake()
        with self.keeping_connections(primary), contextlib.ExitStack() as stack:
            crowd = [stack.enter_context(contextlib.closing(Connection(6379))).socket
                     for _ in range(HANDSHAKES)]
            first_bytes = hello.read()
            for each in crowd:
                each.sendall(first_bytes)
            self.assertTrue(all(each.recv(1) for each in crowd))

    # The primaries of other shards are no successors.
    @slow
    def test_haproxy_keeps_the_connections_of_a_silent_primary_among_several(self) -> None:
        nodes = self.set_up("--cluster-replicas", "0")
        wait_for(lambda: is_level(nodes[0], 3))
        with self.keeping_connections(*nodes), frozen(nodes[1]):
            time.sleep(BUSY_S)  # the length of the pause

    @slow
    def test_haproxy_keeps_the_connections_of_a_new_primary_that_only_pauses(self) -> None:
        nodes = self.set_up()
        self.await_targets(old := primary_of(nodes))
        new = next(node for node in nodes if node is not old)
        old.manage("failover", f"{new.host}:{new.port}")
        with self.keeping_connections(new), frozen(new):
            time.sleep(BUSY_S)  # the length of the pause

    @slow
    def test_haproxy_keeps_the_connections_of_a_primary_that_pauses_as_it_returns(self) -> None:
        nodes = self.set_up()
        old = primary_of(nodes)
        new = next(node for node in nodes if node is not old)
        with self.keeping_connections(old):
            old.manage("failover", f"{new.host}:{new.port}")
            self.await_targets(new)
            old.call("CLUSTER", "FAILOVER")
            with frozen(old):
                time.sleep(BUSY_S)  # the length of the pause

    @slow
    def test_haproxy_routes_to_replicas_when_it_finds_no_primary(self) -> None:
        nodes = self.set_up()
        hidden = nodes[2]
        hidden.server.stop()
        hidden.start("--admin-port", "0")
        wait_for(lambda: are_whole(nodes))
        # The topology may list the restarted node as in sync before it has caught up.
        failover = nodes[0].cli("failover", f"{hidden.host}:{hidden.port}")
        wait_for(lambda: subprocess.run(failover, timeout=120).returncode == 0
                 or primary_of(nodes) is hidden)
        self.await_targets(*nodes[:2])

    @slow
    def test_haproxy_connects_to_a_node_only_after_the_client_sends_data(self) -> None:
        primary = primary_of(self.set_up())
        self.await_targets(primary)
        for _ in range(100):
            self.addCleanup(Connection(6379).close)
        self.connect().close()
        self.assertLess(int(primary.info("connected_clients")), 50)

    @slow
    def test_haproxy_spreads_connections_over_all_primaries(self) -> None:
        nodes = self.set_up("--cluster-replicas", "0")
        wait_for(lambda: is_level(nodes[0], 3))
        self.await_targets(*nodes)


if __name__ == "__main__":
    isolate("--net")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for address in HOSTS:
        subprocess.run(["ip", "address", "add", address, "dev", "lo"], check=True)
    unittest.main()
