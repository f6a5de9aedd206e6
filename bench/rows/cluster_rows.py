"""Rows of clusters: how long writes stand still when a server dies or hands its role over, and what
forwarding costs."""

import contextlib
import functools
import itertools
import threading
import time
import typing

import peers
from peers import load
from resp import Connection, ReplyError
from row import Goal, Row
from sites import Cluster, SentinelSite, Site
from turns import Stopwatch, in_turns, median_of

KILLS = 50
HAND_OVERS = 20
WRITERS = 4
DEFAULT_KILLS = 3  # a Sentinel waits for 30 s by default
# The fastest settings that do not take a busy machine for a dead one.
FAST = (f"down-after-milliseconds {SentinelSite.NAME} 500",
        f"failover-timeout {SentinelSite.NAME} 3000")
WORDS = {"p50_ms": "longest wait for a write, median, ms",
         "p95_ms": "longest wait for a write, p95, ms",
         "most_ms": "longest wait for a write, most, ms",
         "lost": "writes lost that WAIT 1 had confirmed", "errors": "errors"}


class Client(threading.Thread):
    """Repeats step(), and connects again whenever it fails."""

    def __init__(self, site: Site) -> None:
        super().__init__(daemon=True)
        self.site = site
        self.goes_on = True
        self.errors = 0

    def step(self, client: Connection) -> None:
        raise NotImplementedError

    def run(self) -> None:
        client = None
        while self.goes_on:
            try:
                client = client or self.site.connect()
                self.step(client)
            except (ReplyError, OSError, EOFError):
                self.errors += 1
                if client is not None:
                    client.close()
                client = None
                time.sleep(0.001)
        if client is not None:
            client.close()


class Writer(Client):
    """Writes a number after the other. One is promised if another copy has it, too."""

    def __init__(self, site: Site, key: str) -> None:
        super().__init__(site)
        self.key = key
        self.numbers = itertools.count(1)
        self.promised = 0
        self.longest_s = 0.0  # between two writes that have succeeded
        self.succeeded_s = time.monotonic()

    def step(self, client: Connection) -> None:
        number = next(self.numbers)
        client.call("SET", self.key, number)
        now = time.monotonic()
        self.longest_s = max(self.longest_s, now - self.succeeded_s)
        self.succeeded_s = now
        if client.call("WAIT", 1, 1000) > 0:
            self.promised = number

    def has_gone_on(self, since_s: float) -> bool:
        return self.succeeded_s > since_s


def share(values: list[float], percent: float) -> float:
    """The value below which `percent` of them lie."""
    return sorted(values)[min(len(values) - 1, int(len(values) * percent / 100))]


class Waits:
    """What several writers have met with."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.writers = [Writer(site, f"w{number}") for number in range(WRITERS)]
        self.longest_ms: list[float] = []
        for writer in self.writers:
            writer.start()

    def during(self, event: typing.Callable[[], None]) -> None:
        """Notes the longest wait until all writers have gone on after `event`."""
        for writer in self.writers:
            writer.longest_s = 0.0
        event()
        over_s = time.monotonic()
        while not all(writer.has_gone_on(over_s) for writer in self.writers):
            time.sleep(0.005)
        self.longest_ms.append(max(writer.longest_s for writer in self.writers) * 1e3)

    def end(self) -> dict[str, float]:
        for writer in self.writers:
            writer.goes_on = False
        for writer in self.writers:
            writer.join()
        client = self.site.connect()
        lost = sum(max(0, writer.promised - int(client.call("GET", writer.key) or 0))
                   for writer in self.writers)
        client.close()
        return {"p50_ms": share(self.longest_ms, 50), "p95_ms": share(self.longest_ms, 95),
                "most_ms": max(self.longest_ms), "lost": lost,
                "errors": sum(writer.errors for writer in self.writers)}


def site_of(peer: peers.Peer, settings: tuple[str, ...]) -> Site:
    if peer.name == peers.OURS:
        return Cluster()
    return SentinelSite(peer.binary, *settings)


def kill_row(name: str, words: str, settings: tuple[str, ...], kills: int) -> Row:
    def run(context):
        def measure(peer):
            site = site_of(peer, settings)
            waits = Waits(site)
            for number in range(context.count(kills, 3)):
                victim = number % 3
                waits.during(lambda: site.kill(victim))
                site.revive(victim)
            found = waits.end()
            site.stop()
            return found

        return context.each(measure), {}

    title = (f"three servers under {WRITERS} writers, {kills} times kill -9 of the next one, "
             f"whatever its role; {words}")
    return Row(name, title, run, WORDS,
               [Goal("p95_ms", "own", 1000), Goal("lost", "own", 0)])


class Visitor(Client):
    """Logs in and out, again and again. What SESSION.DESTROY has confirmed must never come back."""

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        self.ended: list[bytes] = []

    def step(self, client: Connection) -> None:
        token = client.call("SESSION.CREATE", "web", "ana", "MAX", 1000, "EVICT")[1]
        if client.call("SESSION.DESTROY", token) == 1:
            self.ended.append(token)


def run_promises(context):
    def measure(peer):
        if peer.name != peers.OURS:
            return {}
        site = Cluster()
        waits = Waits(site)
        visitors = [Visitor(site) for _ in range(WRITERS)]
        for visitor in visitors:
            visitor.start()
        for number in range(context.count(2 * KILLS, 3)):
            waits.during(lambda: site.kill(number % 3))
            site.revive(number % 3)
        for visitor in visitors:
            visitor.goes_on = False
        for visitor in visitors:
            visitor.join()
        found = waits.end()
        client = site.connect()
        ended = [token for visitor in visitors for token in visitor.ended]
        back = sum(client.call("SESSION.GET", token) is not None for token in ended)
        client.close()
        site.stop()
        return {"lost": found["lost"], "ended": len(ended), "back": back}

    return context.each(measure), {}


def run_hand_over(context):
    def measure(peer):
        site = site_of(peer, FAST)
        waits = Waits(site)
        time.sleep(1)  # the site has just formed
        for _ in range(context.count(HAND_OVERS, 3)):
            waits.during(site.hand_over)
        found = waits.end()
        site.stop()
        return found

    return context.each(measure), {}


def run_forwarded(context):
    """Only ours forwards. The primary has the core of the servers, the other node that of the load.
    """
    requests = context.count(1_000_000)

    def measure(peer):
        if peer.name != peers.OURS:
            return {}
        site = Cluster()
        primary = site.primary()
        keys = ("--workload", "get", "--keys", context.count(100_000), "--value-size", 150)
        load(site.nodes[primary].server, *keys, "--preload-only")
        found = {}
        for depth in (1, 16):
            cpu_us = {}
            for way, number in (("direct", primary), ("forwarded", (primary + 1) % 3)):
                before = site.cpu_s()
                load(site.nodes[number].server, *keys, "--clients", 50, "--pipeline", depth,
                     "--requests", requests, "--warmup", 1)
                cpu_us[way] = (site.cpu_s() - before) / requests * 1e6
            found[f"p{depth}_times"] = cpu_us["forwarded"] / cpu_us["direct"]
            found[f"p{depth}_us"] = cpu_us["forwarded"]
        site.stop()
        return found

    return context.each(measure), {}


def run_logout(context):
    """The reply to ours waits for the copies by itself. A client of Redis has to ask for that."""
    numbers = itertools.count()

    def logout_us(peer, client):
        user, watch = f"u{next(numbers)}", Stopwatch()
        if peer.has_sessions:
            token = client.call("SESSION.CREATE", "web", user, "FIELDS", 1, "cart", "x" * 100)[1]
            client.call("SESSION.SET", token, "FIELDS", 1, "cart", "y")
            logout = [("SESSION.DESTROY", token)]
        else:
            client.call("HSET", f"session:{user}", "user", user, "cart", "x" * 100)
            client.call("HSET", f"session:{user}", "cart", "y")
            logout = [("DEL", f"session:{user}"), ("WAIT", 1, 0)]
        if 0 in watch.ask({client: logout}):
            raise RuntimeError(f"{peer.name}: {logout} has ended no session")
        return watch.us

    sides = {}
    with contextlib.ExitStack() as stack:
        for peer in context.peers:
            site = site_of(peer, ())
            stack.callback(site.stop)
            client = stack.enter_context(contextlib.closing(site.connect()))
            sides[peer.name] = {"ends_us": median_of(context.count(300),
                                                     functools.partial(logout_us, peer, client))}
        return in_turns(context, 9, sides), {}


def run_idle(context):
    def measure(peer):
        site = site_of(peer, FAST)
        seconds = context.seconds(10)
        time.sleep(2)
        before = site.cpu_s()
        time.sleep(seconds)
        used = site.cpu_s() - before
        site.stop()
        return {"percent": used / seconds / 3 * 100}

    return context.each(measure), {}


ROWS = [
    kill_row("cluster-kill", "Sentinels with down-after-milliseconds 500", FAST, KILLS),
    kill_row("cluster-kill-default", "Sentinels as they are by default", (), DEFAULT_KILLS),
    Row("cluster-promises", f"{2 * KILLS} times kill -9 of the next node, whatever its role, under "
        f"{WRITERS} writers and {WRITERS} clients that log in and out", run_promises,
        {"lost": "writes lost that WAIT 1 had confirmed", "ended": "sessions ended",
         "back": "ended sessions that came back"},
        [Goal("lost", "own", 0), Goal("back", "own", 0)]),
    Row("cluster-hand-over", f"a planned failover, {HAND_OVERS} times, under {WRITERS} writers",
        run_hand_over, WORDS, [Goal("most_ms", "own", 50),
                               Goal("errors", "own", 0)]),
    Row("cluster-forward", "GET of 150 B, 50 clients, through a node that is not the primary: CPU "
        "of all nodes, times that of a GET sent to the primary", run_forwarded,
        {"p1_times": "one at a time, times", "p16_times": "pipeline 16, times",
         "p1_us": "one at a time, us", "p16_us": "pipeline 16, us"},
        [Goal("p1_times", "own", 2.5),
         Goal("p16_times", "own", 2.5)]),
    Row("cluster-logout", "one client's SESSION.DESTROY, which waits for the replicas in step, "
        "against DEL and WAIT 1 in one write", run_logout, {"ends_us": "median latency, us"},
        [Goal("ends_us", "ratio", 1.0)]),
    Row("cluster-idle", "three servers without clients: CPU of each (Redis: with its Sentinel)",
        run_idle, {"percent": "% of a core"}, [Goal("percent", "own", 0.5)]),
]
