"""Cluster benchmarks: the write outage during planned and unplanned failovers, and the cost of
forwarding."""

import contextlib
import functools
import itertools
import signal
import threading
import time
import typing

from peers import Peer, load  # type: ignore[attr-defined]  # see tls_rows.py
from clusters import Node
from context import Context
from on_disk import wait_for
from redis_tools import CLIENTS, PIPELINE
from resp import Connection, ReplyError, send_all
from row import Row
from shard_sites import Shards
from sites import Cluster, SentinelSite, Site, cpu_s
from turns import Figures, Probe, Probes, Stopwatch, builds_in_turns, in_turns, median_of

WRITERS = 4
# The shortest timeouts that do not mistake a busy machine for a dead one.
FAST = (f"down-after-milliseconds {SentinelSite.NAME} 500",
        f"failover-timeout {SentinelSite.NAME} 3000")
READS_A_SECOND = 20_000
READS_A_QUANTUM = 20
QUANTUM_MS = 1000  # the default of a minute would make the run too long
SOCKETS = 10_000
CHECK_EVERY_S = 10
PAIRS_A_CHECK = 1000
WAITS = {"wait_ms": "longest write outage, ms", "lost": "lost writes that WAIT 1 had acknowledged"}


class Writer(threading.Thread):
    """Adds consecutive numbers to a set, and reconnects after each failure."""

    def __init__(self, site: Site, key: str) -> None:
        super().__init__(daemon=True)
        self.site = site
        self.key = key
        self.goes_on = True
        self.errors = 0
        self.numbers = itertools.count()
        self.promised: set[bytes] = set()  # the numbers that a replica has acknowledged
        self.longest_s = 0.0  # the longest gap between two successful writes
        self.succeeded_s = time.monotonic()

    def write(self, client: Connection) -> None:
        number = b"%d" % next(self.numbers)
        client.call("SADD", self.key, number)
        now = time.monotonic()
        self.longest_s = max(self.longest_s, now - self.succeeded_s)
        self.succeeded_s = now
        # A long socket timeout would inflate the measured outage.
        if client.call("WAIT", 1, 10) > 0:
            self.promised.add(number)

    def run(self) -> None:
        while self.goes_on:
            try:
                with contextlib.closing(self.site.connect()) as client:
                    while self.goes_on:
                        self.write(client)
            except (ReplyError, OSError, EOFError):
                self.errors += 1
                time.sleep(0.001)

    def stop(self) -> None:
        self.goes_on = False
        self.join()


def site_of(stack: contextlib.ExitStack, peer: Peer, *settings: str) -> Site:
    if peer.is_cloakroom:
        return Cluster(stack, peer)
    return SentinelSite(stack, peer.binary, *settings)


def run_failover(event: typing.Callable[[Site], None], context: Context) -> tuple[dict, dict]:
    def measure(peer: Peer) -> Figures:
        with contextlib.ExitStack() as stack:
            site = site_of(stack, peer, *FAST)
            writers = [Writer(site, f"w{number}") for number in range(WRITERS)]
            for writer in writers:
                writer.start()
                stack.callback(writer.stop)
            time.sleep(1)  # lets the newly started servers settle
            for writer in writers:
                writer.longest_s = 0.0
            event(site)
            over_s = time.monotonic() + 0.1  # replies from before the event may still be unread
            wait_for(lambda: all(writer.succeeded_s > over_s for writer in writers), 60)
            for writer in writers:
                writer.stop()
            client = stack.enter_context(contextlib.closing(site.connect()))
            lost = sum(len(writer.promised - set(client.call("SMEMBERS", writer.key)))
                       for writer in writers)
        return {"wait_ms": max(writer.longest_s for writer in writers) * 1e3, "lost": lost,
                "errors": sum(writer.errors for writer in writers)}

    return context.each(measure), {}


def forwarding(context: Context, peer: Peer) -> Probes:
    site = Cluster(context.stack, peer)
    primary = site.primary()
    keys = ("--keys", context.count(100_000))
    load(site.nodes[primary].server, *keys, "--preload-only")

    def used_us(node: int, pipeline: int, requests: int) -> float:
        before = site.cpu_s()
        load(site.nodes[node].server, *keys, "--pipeline", pipeline, "--requests", requests)
        return (site.cpu_s() - before) / requests * 1e6

    def turn(name: str, *how: int) -> Figures:
        forwarded_us, direct_us = used_us((primary + 1) % 3, *how), used_us(primary, *how)
        return {name: forwarded_us / direct_us, f"{name}_forwarded_us": forwarded_us,
                f"{name}_direct_us": direct_us}

    return {"single": lambda: turn("single", 1, context.count(20_000)),
            "pipelined": lambda: turn("pipelined", PIPELINE, context.count(150_000))}


def run_logout(context: Context) -> tuple[dict, dict]:
    """Measures a replicated logout. Cloakroom waits for replicas by itself, and Redis needs
    WAIT."""
    numbers = itertools.count()

    def logout_us(peer: Peer, client: Connection, replicas: int) -> float:
        user, watch = f"u{next(numbers)}", Stopwatch()
        if peer.is_cloakroom:
            token = client.call("SESSION.CREATE", "web", user, "FIELDS", 1, "cart", "x" * 100)[1]
            client.call("SESSION.SET", token, "FIELDS", 1, "cart", "y")
            logout: list[tuple] = [("SESSION.DESTROY", token)]
        else:
            client.call("HSET", f"session:{user}", "user", user, "cart", "x" * 100)
            client.call("HSET", f"session:{user}", "cart", "y")
            logout = [("DEL", f"session:{user}"), ("WAIT", replicas, 0)]
        if 0 in watch.ask({client: logout}):
            raise RuntimeError(f"{peer.name}: {logout} has ended no session")
        return watch.us

    sides = {}
    for peer in context.peers:
        site = site_of(context.stack, peer)
        client = context.stack.enter_context(contextlib.closing(site.connect()))
        sides[peer.name] = {
            name: median_of(context.count(150), functools.partial(logout_us, peer, client, count))
            for name, count in (("ends_us", 1), ("both_us", 2))}
    return in_turns(context, 19, sides), {}


def replica_reads(context: Context, peer: Peer) -> Probes:
    """Measures reads at a replica. Their fixed rate sets the reads per session and quantum."""
    site = Cluster(context.stack, peer)
    primary, replica = site.nodes[site.primary()], site.nodes[site.primary() - 1]
    assert primary.server is not None and replica.server is not None
    measured, frozen = [primary.server], replica.server.process
    if not replica.info("session_reads_local"):
        raise RuntimeError(f"{peer.name}: INFO has no session_reads_local")
    replica.call("CONFIG", "SET", "replica-reads", "yes")
    client = context.stack.enter_context(contextlib.closing(primary.connect()))
    client.call("SESSION.POLICY", "bench", "SET", "quantum-ms", QUANTUM_MS)
    token = client.call("SESSION.CREATE", "web", "ana")[1]
    rate = context.count(READS_A_SECOND, 1000)
    sessions = ("--workload", "session-get", "--tokens", f"{primary.folder}/tokens",
                "--keys", rate * QUANTUM_MS // 1000 // READS_A_QUANTUM)
    load(primary.server, *sessions, "--preload-only")
    requests = int(rate * context.seconds(4))

    def primary_us(node: Node) -> float:
        before = cpu_s(measured)
        if load(node.server, *sessions, "--rate", rate, "--requests", requests)["misses"]:
            raise RuntimeError("an active session was not found")
        return (cpu_s(measured) - before) / requests * 1e6

    def reads() -> Figures:
        replica.await_local_read(token)
        replica.call("CONFIG", "RESETSTAT")
        direct_us, replica_us = primary_us(primary), primary_us(replica)
        return {"forwarded": 100 - 100 * int(replica.info("session_reads_local")) / requests,
                "cpu": replica_us / direct_us, "direct_us": direct_us, "replica_us": replica_us}

    def frozen_ms() -> float:
        watch = Stopwatch()
        replica.await_local_read(token)
        frozen.send_signal(signal.SIGSTOP)
        try:
            watch.call(client, "SESSION.SET", token, "FIELDS", 1, "cart", "x")
        finally:
            frozen.send_signal(signal.SIGCONT)
        return watch.us / 1e3

    return {"reads": reads, "frozen_ms": lambda: max(frozen_ms() for _ in range(3))}


def socket_checks(context: Context, peer: Peer, shards: int) -> Probe:
    """Each socket has a user of its own, and all checks go through one node."""
    site = Shards(context.stack, peer, shards)
    client = context.stack.enter_context(contextlib.closing(site.nodes[0].connect()))
    count = context.count(SOCKETS, 10)
    checks = []
    for first in range(0, count, PAIRS_A_CHECK):
        users = range(first, min(first + PAIRS_A_CHECK, count))
        made = send_all(client, [("SESSION.CREATE", "web", user) for user in users])
        checks.append(["SESSION.CHECK", "web", "USERS", len(users),
                       *(word for user, each in zip(users, made) for word in (user, each[3]))])

    def percent() -> float:
        running = [site.server(number) for number in range(len(site.nodes))]
        before = cpu_s(running)
        if not all(all(client.call(*words)) for words in checks):
            raise RuntimeError("a live session was not found")
        return (cpu_s(running) - before) / CHECK_EVERY_S * 100

    return percent


def sockets(context: Context, peer: Peer) -> Probes:
    return {"one": socket_checks(context, peer, 1), "three": socket_checks(context, peer, 3)}


ROWS = [
    Row("cluster-logout", "one client's SESSION.DESTROY, which waits for fsync and both replicas, "
        "against "
        "DEL and WAIT in one write", run_logout,
        {"ends_us": "WAIT 1: median latency, us", "both_us": "WAIT 2: median latency, us"}),
    Row("cluster-kill", f"kill -9 of the primary, under {WRITERS} writers",
        functools.partial(run_failover, lambda site: site.kill(site.primary())), WAITS),
    Row("cluster-hand-over", f"a planned failover, under {WRITERS} writers",
        functools.partial(run_failover, lambda site: site.hand_over()),
        {**WAITS, "errors": "errors"}),
    Row("cluster-forward", f"GET that a replica forwards to the primary; {CLIENTS} clients: CPU of "
        "all nodes, relative to a GET at the primary", builds_in_turns(9, forwarding),
        {"single": "no pipelining", "pipelined": f"pipeline {PIPELINE}"}),
    Row("cluster-reads", f"{READS_A_SECOND:,} SESSION.GET per second at a replica with "
        f"`replica-reads yes`; {CLIENTS} clients, {READS_A_QUANTUM} reads per session in a quantum "
        f"of {QUANTUM_MS:,} ms", builds_in_turns(1, replica_reads),
        {"forwarded": "reads that the replica forwards, %",
         "cpu": "CPU of the primary, relative to serving the reads itself",
         "frozen_ms": "SESSION.SET while the replica is frozen, ms"}),
    Row("cluster-sockets", f"SESSION.CHECK of {SOCKETS:,} sockets every {CHECK_EVERY_S} s: CPU of "
        "all nodes, % of a core", builds_in_turns(5, sockets),
        {"one": "one shard", "three": "three shards"}),
]
