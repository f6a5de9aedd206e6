"""Benchmarks of a large shop: its memory with crawlers and with a history, and its restart."""

import functools
import random

from peers import NOTHING_KEPT, Peer  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from durability_rows import run_recovery
from on_disk import wait_for
from page import row_with_table
from row import Row
from site_rows import ask, fields
from summary_rows import AGENT
from turns import Figures

HOUR_S = 3600
SHOP_SESSIONS = 1_000_000
CRAWLERS_SHARE = 3.3 / 5.6  # One shop reports that crawlers had 3.3 of its 5.6 million sessions.
COOKIE_HOURS = 14 * 24
ENDED_LOGINS = 1_000_000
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
    """Replays the lifetime of a cookie hour by hour, which leads to the steady state. Under
    `anon-unread`, crawlers' sessions thus end between those that stay, and those of the last hour
    are still there."""
    random.seed(1)
    hours: list[list[bool]] = [[] for _ in range(COOKIE_HOURS)]
    count = context.count(SHOP_SESSIONS)
    for number in range(count):
        hours[number * COOKIE_HOURS // count].append(random.random() < CRAWLERS_SHARE)
    needed = count - sum(map(sum, hours[:-1]))

    def replay(peer: Peer, ends_unread: bool) -> float:
        options = ("--test-mode", "yes", "--pack-after", "0") if peer.is_cloakroom else ()
        with peer.start(*options) as server:
            def stored() -> int:
                if not peer.is_cloakroom:
                    return server.call("DBSIZE")
                stats = server.call("SESSION.STATS", "shop")
                return stats[stats.index(b"live") + 1]

            if ends_unread:
                server.call("SESSION.POLICY", "shop", "SET", "anon-unread", HOUR_S)
            for hour in hours:
                if peer.is_cloakroom:
                    server.call("TEST.ADVANCE", HOUR_S * 1000)
                for first in range(0, len(hour), 100):
                    ask(server.control, [command for is_crawler in hour[first:first + 100]
                                         for command in visit(peer, is_crawler)])
            wait_for(lambda: stored() == (needed if ends_unread else count))
            return server.settled_rss() / (1 << 20)

    def measure(peer: Peer) -> Figures:
        default_mib = replay(peer, ends_unread=False)
        if not peer.is_cloakroom:
            return {"default_mib": default_mib, "rss_mib": default_mib, "sessions": count}
        return {"default_mib": default_mib, "rss_mib": replay(peer, ends_unread=True),
                "sessions": needed}

    return context.once(measure), {}


def run_history(context: Context) -> tuple[dict, dict]:
    """Logs users in and out under the default policy, which leaves only their history."""
    count = context.count(ENDED_LOGINS)

    def bytes_per_login(peer: Peer, has_meta: bool) -> float:
        def login(number: int) -> tuple:
            address = f"10.{number >> 16}.{number >> 8 & 255}.{number & 255}"
            meta = ("META", 2, "ip", address, "agent", AGENT.format(number % 500))
            return ("SESSION.CREATE", "shop", number // 2, *(meta if has_meta else ()))

        with peer.start(*NOTHING_KEPT, "--test-mode", "yes") as server:
            empty = server.rss()
            for first in range(0, count, 1000):
                made = ask(server.control, [*map(login, range(first, min(first + 1000, count)))])
                server.call("SESSION.DESTROY", *(reply[1] for reply in made))
                server.call("TEST.ADVANCE", 60_000)  # Their tombstones expire.
            return (server.settled_rss() - empty) / count

    return context.only(context.builds).once(lambda peer: {
        "bare": bytes_per_login(peer, False), "with_meta": bytes_per_login(peer, True)}), {}


ROWS = [
    Row("rss-history", f"the history of {ENDED_LOGINS:,} ended logins, two per user", run_history,
        {"bare": "without meta: RSS, B per login",
         "with_meta": "with an address and a browser's agent: RSS, B per login"}),
    row_with_table("rss-crawlers", f"{SHOP_SESSIONS:,} anonymous sessions of 1 kB in 14 days, of "
                   f"which crawlers create {CRAWLERS_SHARE:.0%}", run_crawlers,
                   {"default_mib": "RSS with the default policy, MiB",
                    "rss_mib": "RSS with `anon-unread`, MiB",
                    "sessions": "Stored sessions with `anon-unread`"}),
    row_with_table("restart", f"{RESTART_SESSIONS:,} sessions in a snapshot and "
                   f"{RESTART_RECORDS:,} records in the log",
                   functools.partial(run_recovery, sessions=RESTART_SESSIONS, tail=RESTART_RECORDS),
                   {"load_s": "Time to load, s", "rss_mib": "RSS afterwards, MiB"}),
]
