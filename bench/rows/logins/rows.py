"""What does a real login take in memory, and how many commands does a page send?"""

import functools
import random
import statistics
import typing

import figures
import peers
from context import Context
from pack_rows import await_packing
from page import ratio_cell
from peers import Peer, Running  # type: ignore[attr-defined]  # see tls_rows.py
from row import Row

from . import recording
from .template import Batch, Template

LOGINS = 1_000_000
REMEMBERED = 200_000
BATCH = 2000
SPREAD_MS = 1_000_000  # The logins take this long, which is less than their idle timeout.
# Each site's folder, and the mode in which it runs with its usual Redis store.
SITES = {"Express": ("express", "usual"), "Django": ("django", "plain"),
         "Flask": ("flask", "usual"), "Laravel": ("laravel", "usual"),
         "Symfony": ("symfony", "usual"), "Devise": ("rails", "plain"),
         "Spring": ("spring", "usual"), "Go": ("go", "usual")}
REMEMBERING = ("Laravel", "Symfony", "Devise", "Spring")
PAGES = {"login": "Login", "read": "Page that reads", "write": "Page that writes",
         "logout": "Logout"}


def start(peer: Peer) -> Running:
    """Cloakroom has the default policy, and compresses nothing yet."""
    if not peer.is_cloakroom:
        return peer.start()
    return peer.start(*peers.NOTHING_KEPT, "--test-mode", "yes", "--pack-after", "0")


def fill(server: Running, visits: list[recording.Visit], count: int) -> None:
    """Two thirds as many users as logins are drawn from, so many have several devices."""
    template, draw = Template(visits), random.Random(1)
    for at in range(0, count, BATCH):
        users = [1_000_000 + draw.randrange(count * 2 // 3) for _ in range(min(BATCH, count - at))]
        Batch(template, users, draw).play(server.control)
        if server.peer.is_cloakroom:
            server.call("TEST.ADVANCE", SPREAD_MS * len(users) // count)


def check_count(server: Running, count: int) -> None:
    if not server.peer.is_cloakroom:
        found = server.call("DBSIZE")
    else:
        server.call("TEST.ADVANCE", 120_000)  # The tombstones of the last logins expire.
        _, live, _, anonymous, *_ = server.call("SESSION.STATS")
        found = live - anonymous
    if found < count:
        raise RuntimeError(f"{server.peer.name} has {found} of {count} logins")


def bytes_per_login(peer: Peer, visits: list[recording.Visit], count: int,
                    times_out: bool = False) -> dict[str, float]:
    with start(peer) as server:
        empty = server.rss()
        fill(server, visits, count)
        if times_out:
            server.call("TEST.ADVANCE", 3_600_000)
        check_count(server, count)
        found = {}
        for state in ("active", "idle"):
            if state == "idle" and peer.is_cloakroom:
                await_packing(server)
            found[state] = (server.settled_rss() - empty) / count
        return found


def measure(context: Context, peer: Peer) -> dict[str, float]:
    found: dict[str, float] = {}
    for name, (folder, usual) in SITES.items():
        mode = "cloakroom" if peer.is_cloakroom else usual
        remembers = peer.is_cloakroom and name in REMEMBERING
        with start(peer) as server:
            visits = recording.record(folder, mode, server.port)
            remembered = recording.record(folder, mode, server.port, True) if remembers else []
        for page in PAGES:
            sent = visits[-1].pages[page]
            found[f"{name} {page} commands"] = len(sent)
            found[f"{name} {page} trips"] = sum(not each.is_pipelined for each in sent)
        for state, size in bytes_per_login(peer, visits, context.count(LOGINS)).items():
            found[f"{name} {state}"] = size
            context.say(f"{name} on {peer.name}, {state}: {size:.0f} B")
        if remembers:
            found[f"{name} timed out"] = bytes_per_login(
                peer, remembered, context.count(REMEMBERED), True)["idle"]
    return found


def markdown(head: list[str], lines: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(cells)} |\n" for cells in (head, ["---"] * len(head), *lines))


def table(measured: dict) -> str:
    ours = measured[peers.OURS]
    others = [each for name, each in measured.items() if name not in peers.BUILDS]
    memory, commands = [], []
    for name in SITES:
        usual = min(each[f"{name} active"] for each in others)
        sizes = [usual, *(ours.get(f"{name} {state}") for state in ("active", "idle", "timed out"))]
        memory.append([name, *(figures.number(statistics.median(it)) if it else "" for it in sizes),
                       *(ratio_cell(ours[f"{name} {it}"], usual) for it in ("active", "idle"))])
        commands.append([name, *(" / ".join(
            f"{side[f'{name} {page} commands'][0]} in {side[f'{name} {page} trips'][0]}"
            for side in (ours, others[0])) for page in PAGES)])
    return (markdown(["Bytes per login", "Usual store", "Active", "Idle", "Timed out",
                      "Ratio, active", "Ratio, idle"], memory)
            + "\n" + markdown(["Commands in round trips: ours / usual", *PAGES.values()], commands))


def run(context: Context) -> typing.Any:
    return context.once(functools.partial(measure, context)), {}


ROWS = [Row("logins", "RSS of 1,000,000 logins as each store sends them, and of 200,000 remembered "
            "devices whose sessions have timed out", run, {}, table)]
