"""Benchmarks of a large shop: its memory when crawlers visit, and the restart of its server."""

import functools
import random

from peers import Peer  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from durability_rows import run_recovery
from on_disk import wait_for
from page import row_with_table
from site_rows import HOUR_S, ask, fields
from turns import Figures

SHOP_SESSIONS = 1_000_000
CRAWLERS_SHARE = 3.3 / 5.6  # One shop reports that crawlers had 3.3 of its 5.6 million sessions.
COOKIE_HOURS = 14 * 24
RESTART_SESSIONS = 10_000_000
RESTART_RECORDS = 1_000_000


def visit(peer: Peer, is_crawler: bool) -> list[tuple]:
    """The commands of a first page, which creates a session, and of a person's second page."""
    token, seconds = random.randbytes(16).hex(), COOKIE_HOURS * HOUR_S
    pages: list[tuple]
    if peer.is_cloakroom:
        pages = [("SESSION.PUT", "shop", token, "", "IDLE", seconds, "ABS", seconds,
                  "FIELDS", 3, *fields()), ("SESSION.GET", token, "BRIEF")]
    else:
        pages = [("SET", f"sess:{token}", b"|".join(fields()), "EX", seconds),
                 ("GET", f"sess:{token}")]
    return pages[:1] if is_crawler else pages


def run_crawlers(context: Context) -> tuple[dict, dict]:
    """Replays the lifetime of a cookie hour by hour, which leads to the steady state. Crawlers'
    sessions thus end between those that stay, and those of the last hour are still there."""
    random.seed(1)
    hours: list[list[bool]] = [[] for _ in range(COOKIE_HOURS)]
    count = context.count(SHOP_SESSIONS)
    for number in range(count):
        hours[number * COOKIE_HOURS // count].append(random.random() < CRAWLERS_SHARE)
    needed = count - sum(map(sum, hours[:-1]))

    def measure(peer: Peer) -> Figures:
        options = ("--test-mode", "yes", "--pack-after", "0") if peer.is_cloakroom else ()
        with peer.start(*options) as server:
            def stored() -> int:
                if not peer.is_cloakroom:
                    return server.call("DBSIZE")
                stats = server.call("SESSION.STATS", "shop")
                return stats[stats.index(b"live") + 1]

            if peer.is_cloakroom:
                server.call("SESSION.POLICY", "shop", "SET", "anon-unread", HOUR_S)
            for hour in hours:
                if peer.is_cloakroom:
                    server.call("TEST.ADVANCE", HOUR_S * 1000)
                for first in range(0, len(hour), 100):
                    ask(server.control, [command for is_crawler in hour[first:first + 100]
                                         for command in visit(peer, is_crawler)])
            wait_for(lambda: stored() == (needed if peer.is_cloakroom else count))
            return {"rss_mib": server.settled_rss() / (1 << 20), "sessions": stored()}

    return context.once(measure), {}


ROWS = [
    row_with_table("rss-crawlers", f"{SHOP_SESSIONS:,} anonymous sessions of 1 kB in 14 days, of "
                   f"which crawlers create {CRAWLERS_SHARE:.0%}", run_crawlers,
                   {"sessions": "Stored sessions", "rss_mib": "RSS without compression, MiB"}),
    row_with_table("restart", f"{RESTART_SESSIONS:,} sessions in a snapshot and "
                   f"{RESTART_RECORDS:,} records in the log",
                   functools.partial(run_recovery, sessions=RESTART_SESSIONS, tail=RESTART_RECORDS),
                   {"load_s": "Time to load, s", "rss_mib": "RSS afterwards, MiB"}),
]
