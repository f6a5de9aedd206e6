"""Benchmarks of a whole site: the total cost of a highly available store under ordinary traffic."""

import base64
import collections
import contextlib
import functools
import itertools
import os
import pathlib
import random
import time
import typing

from peers import Peer  # type: ignore[attr-defined]  # see tls_rows.py
import tls_library
from cluster_rows import FAST
from context import Context
from page import row_with_table
from production_sites import ProductionCluster, ProductionSentinelSite
from resp import Connection, ReplyError, send_all
from servers import Server
from sites import Cluster, SentinelSite, cpu_s, process_cpu_s
from turns import Figures, Measured, in_turns

SESSIONS = 300_000
ACTIVE = 20_000
PAGES_A_SECOND = 1000
PAGES_A_WRITE = 20
VISITORS = 32_000  # with two pages each, they return after a little more than the quantum
PAGES_A_LOGIN = 50
IDLE_TIMEOUT_S = 86400  # the idle timeout of the default policy
QUANTUM_S = 60  # by default, reads extend a session only once in this interval
PRODUCTION = ("--maxmemory", "1gb", "--maxmemory-keys", "25%", "--audit-log", "audit.log")
NO_TIMED_SNAPSHOTS = ("--appendonly", "yes", "--save", "")


class Page(typing.NamedTuple):
    user: int
    logs_out: bool = False
    login: int | None = None  # another user, who logs in after this page


def fields() -> list[bytes]:
    """A session of 1 kB, most of which is a token that cannot be compressed."""
    return [b"token", base64.urlsafe_b64encode(random.randbytes(450)),
            b"profile", b'{"currency":"EUR","locale":"pt-PT","plan":"pro"}' * 8, b"cart", b"0"]


def proc_number(pid: int, file: str, name: str) -> int:
    lines = pathlib.Path(f"/proc/{pid}/{file}").read_text("ascii").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(name))


def children_cpu_s(pid: int) -> float:
    """The CPU time of child processes that have ended, such as those that rewrite Redis's log."""
    stat = pathlib.Path(f"/proc/{pid}/stat").read_text("ascii").rpartition(")")[2].split()
    return (int(stat[13]) + int(stat[14])) / os.sysconf("SC_CLK_TCK")


def ask(client: Connection, commands: typing.Sequence[tuple]) -> list[typing.Any]:
    """Sends the commands in one pipeline. Raises an error if one fails or finds nothing."""
    replies = send_all(client, commands)
    for command, reply in zip(commands, replies):
        if reply is None or isinstance(reply, ReplyError):
            raise RuntimeError(f"{command[0]} has returned {reply!r}")
    return replies


class Shop:
    """A web application and its store. Redis keeps each session in one string."""

    def __init__(self, stack: contextlib.ExitStack, peer: Peer, is_production: bool,
                 quantum_ms: int) -> None:
        self.peer = peer
        self.tokens: dict[int, bytes] = {}  # by user
        site: Cluster | SentinelSite
        if peer.is_cloakroom:
            site = cluster = (ProductionCluster if is_production else Cluster)(
                stack, peer, PRODUCTION)
            running = [node.server for node in cluster.nodes if node.server]
            direct = cluster.nodes[cluster.primary()].connect()
            direct.call("SESSION.POLICY", "shop", "SET", "quantum-ms", quantum_ms)
        else:
            kind: type[SentinelSite] = ProductionSentinelSite if is_production else SentinelSite
            site = kind(stack, peer.binary, *FAST, options=NO_TIMED_SNAPSHOTS)
            running, direct = site.running, site.connect()
        self.client = stack.enter_context(contextlib.closing(direct))
        self.pids = [server.process.pid for server in running if server.process]
        self.proxies: list[Server] = []
        if isinstance(site, ProductionCluster | ProductionSentinelSite):
            self.client = stack.enter_context(contextlib.closing(site.proxy.connect()))
            self.proxies = [site.proxy.server]
            for pid in self.pids:
                tls_library.check(peer.name, pid)

    def ask(self, *commands: tuple) -> list[typing.Any]:
        return ask(self.client, commands)

    def log_in(self, users: typing.Sequence[int]) -> None:
        if self.peer.is_cloakroom:
            tokens = [reply[1] for reply in self.ask(
                *(("SESSION.CREATE", "shop", user, "FIELDS", 3, *fields()) for user in users))]
        else:
            tokens = [b"sess:" + random.randbytes(16).hex().encode() for _ in users]
            self.ask(*(("SET", key, b"|".join(fields()), "EX", IDLE_TIMEOUT_S) for key in tokens))
        self.tokens.update(zip(users, tokens))

    def serve_page(self, page: Page, number: int) -> None:
        token = self.tokens[page.user]
        if self.peer.is_cloakroom:
            self.ask(("SESSION.GET", token, "JOINED", "NOREUSE", "NS", "shop"))
            write: tuple = ("SESSION.SET", token, "FIELDS", 1, "cart", number)
        else:
            value, = self.ask(("GETEX", token, "EX", IDLE_TIMEOUT_S))
            write = ("SET", token, value, "EX", IDLE_TIMEOUT_S)
        if number % PAGES_A_WRITE == 0:
            self.ask(write)
        if page.logs_out:
            self.ask(("SESSION.DESTROY" if self.peer.is_cloakroom else "DEL", token))
        if page.login is not None:
            self.log_in([page.login])

    def used(self) -> Figures:
        """Returns the resources that all processes have used since they started."""
        return {"cpu_ms": sum(process_cpu_s(pid) + children_cpu_s(pid) for pid in self.pids) * 1e3,
                "disk_kb": sum(proc_number(pid, "io", "write_bytes") for pid in self.pids) / 1e3,
                **({"proxy_cpu_ms": cpu_s(self.proxies) * 1e3} if self.proxies else {})}

    def rss_mib(self) -> float:
        return sum(proc_number(pid, "status", "VmRSS") for pid in self.pids) / 1024


def random_pages(users: int) -> typing.Iterator[Page]:
    while True:
        yield Page(random.randrange(users))


def short_visits(users: int) -> typing.Iterator[Page]:
    """Users take turns, and each round outlasts the quantum. So every other page extends a session,
    and the rest are second pages of recent visitors. A user who logs out soon logs in again."""
    recent: collections.deque[int] = collections.deque(maxlen=users // 20)
    away = None
    for visit, user in enumerate(itertools.cycle(random.sample(range(users), users))):
        step = visit % (PAGES_A_LOGIN // 2)
        if step == 1:
            away = user
        else:
            recent.append(user)
        yield Page(user, logs_out=step == 1)
        yield Page(random.choice(recent), login=away if step == 3 else None)


def rates(shops: list[Shop], during: typing.Callable[[float], None],
          seconds: float) -> list[Figures]:
    """What each shop uses per second in during(seconds). A client that falls behind still sends
    all pages, so that does not lower the figures."""
    before = [shop.used() for shop in shops]
    during(seconds)
    return [{metric: (total - its[metric]) / seconds for metric, total in shop.used().items()}
            for shop, its in zip(shops, before)]


def serve_pages(context: Context, shops: list[Shop], pages: typing.Iterator[Page],
                seconds: float) -> None:
    """Sends each page to all shops in random order, because the first finds the cores idle."""
    began_s = time.monotonic()
    for number, page in zip(range(int(seconds * PAGES_A_SECOND)), pages):
        time.sleep(max(0, began_s + number / PAGES_A_SECOND - time.monotonic()))
        for shop in random.sample(shops, len(shops)):
            shop.serve_page(page, number)
    if (pace := seconds / (time.monotonic() - began_s)) < 0.95:
        context.say(f"warning: the client reached only {pace * PAGES_A_SECOND:.0f} pages per "
                    "second, so fixed costs weigh too much")


def record(measured: Measured[str], shops: list[Shop], found: list[Figures], prefix: str) -> None:
    for shop, its in zip(shops, found):
        for metric, value in its.items():
            measured.setdefault(shop.peer.name, {}).setdefault(prefix + metric, []).append(value)


def open_shops(context: Context, is_production: bool,
               quantum_ms: int) -> tuple[list[Shop], Measured[str]]:
    """Returns a filled shop for each peer, and what they used while they were empty and idle."""
    random.seed(1)
    shops = [Shop(context.stack, peer, is_production, quantum_ms) for peer in context.peers]
    measured: Measured[str] = {}
    for _ in range(context.runs):
        record(measured, shops, rates(shops, time.sleep, context.seconds(7)), "idle_")
    for first in range(0, context.count(SESSIONS), 100):
        for shop in shops:
            shop.log_in(range(first, first + 100))
    # The pause lets snapshots and log rewrites finish, and makes the next read of each session
    # extend it.
    time.sleep(context.seconds(QUANTUM_S))
    return shops, measured


def run_site(context: Context) -> tuple[dict, dict]:
    shops, measured = open_shops(context, False, QUANTUM_S * 1000)
    serve = functools.partial(serve_pages, context, shops, random_pages(context.count(ACTIVE)))
    for run in range(context.runs):
        record(measured, shops, rates(shops, serve, context.seconds(QUANTUM_S)), "")
        if run == 0:  # later, idle sessions are compressed
            record(measured, shops, [{"rss_mib": shop.rss_mib()} for shop in shops], "")
        context.say(f"run {run + 1} of {context.runs}")
    return measured, {}


def run_production(context: Context) -> tuple[dict, dict]:
    """The shops take turns, because one client cannot keep the pace with all of them at once."""
    def turn(shop: Shop, pages: typing.Iterator[Page]) -> Figures:
        serve = functools.partial(serve_pages, context, [shop], pages)
        return rates([shop], serve, context.seconds(3))[0]

    context.stack.enter_context(tls_library.preloaded())
    visitors = context.count(VISITORS)
    shops, measured = open_shops(context, True, QUANTUM_S * 1000 * visitors // VISITORS)
    record(measured, shops, [{"rss_mib": shop.rss_mib()} for shop in shops], "")
    busy = in_turns(context, 3, {
        shop.peer.name: {"all": functools.partial(turn, shop, short_visits(visitors))}
        for shop in shops})
    return {name: its | measured[name] for name, its in busy.items()}, {}


FIGURES = {"cpu_ms": "CPU, ms per second", "disk_kb": "Disk writes, kB per second",
           "rss_mib": "RSS before compression, MiB",
           "idle_cpu_ms": "CPU while empty and idle, ms per second"}
TRAFFIC = f"{PAGES_A_SECOND:,} pages per second, and one in {PAGES_A_WRITE} writes"
UNPINNED = {"pinning": "none"}

ROWS = [
    row_with_table("site", f"{SESSIONS:,} sessions of 1 kB, of which {ACTIVE:,} are active; "
                   f"{TRAFFIC}", run_site, FIGURES, lambda: UNPINNED),
    row_with_table("site-production", f"{SESSIONS:,} sessions of 1 kB, of which {VISITORS:,} are "
                   f"active; {TRAFFIC}; one in {PAGES_A_LOGIN} logs in, and one logs out",
                   run_production, FIGURES | {"proxy_cpu_ms": "CPU of HAProxy, ms per second"},
                   lambda: tls_library.version() | UNPINNED),
]
