"""What do the visitors of a site see when the primary of its session store is killed or freezes?"""

import concurrent.futures
import contextlib
import functools
import http.client
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import typing

import peers
import tls_library
from cluster_rows import FAST
from context import Context
from peers import Peer  # type: ignore[attr-defined]  # see tls_rows.py
from production_sites import ACCOUNT, ProductionCluster, ProductionSentinelSite
from row import Row
from site_rows import NO_TIMED_SNAPSHOTS, PRODUCTION, UNPINNED
from turns import Figures

sys.path.insert(0, str(peers.ROOT / "tests" / "stores"))

from apps import HERE, App, Browser, description  # noqa: E402

WEB = pathlib.Path(__file__).with_name("web")
PAGES_A_SECOND = 10  # at each site
BEFORE_S = 2
AFTER_S = 8
FAULTS = {"Killed": signal.SIGKILL, "Frozen": signal.SIGSTOP}
USUAL_RIGHTS = "+@read +@write +@connection -@dangerous +role ~*"
# HAProxy's checks of the usual store are as frequent as Cloakroom's, and close connections too.
USUAL_TIMING = "inter 250ms fastinter 500ms rise 1 fall 4 on-marked-down shutdown-sessions"
GO_SITE = peers.ROOT / "build" / "go-stores" / "failover"
Store = ProductionCluster | ProductionSentinelSite


class Site(typing.NamedTuple):
    usual: str  # the store to compare with
    folder: str  # the application of tests/stores whose app.json it uses
    command: list[str] | None = None  # replaces that application's
    client: str = ""


SITES = {
    "Express": Site("connect-redis", "express", ["node", f"{WEB}/failover.js"]),
    "Flask": Site("Flask-Session", "flask", ["{python}", "-B", f"{WEB}/failover.py"]),
    "PHP": Site("phpredis, through HAProxy", "php",
                ["php", "-q", "-S", "127.0.0.1:{port}", f"{WEB}/failover.php"]),
    "Rack": Site("redis-rack", "rack", ["ruby", f"{WEB}/failover.rb"]),
    "Go": Site("scs with `goredisstore`", "go", [str(GO_SITE)]),
    "Spring": Site("`RedisSessionRepository`", "spring", client="lettuce+unindexed"),
}


def primary_pid(store: Store) -> int:
    server = (store.nodes[store.primary()].server if isinstance(store, ProductionCluster)
              else store.running[store.primary()])
    assert server and server.process
    return int(server.process.pid)


def start_store(stack: contextlib.ExitStack, peer: Peer) -> Store:
    store: Store
    with tls_library.preloaded():
        if peer.is_cloakroom:
            store = ProductionCluster(stack, peer, PRODUCTION)
        else:
            store = ProductionSentinelSite(stack, peer.binary, *FAST, options=NO_TIMED_SNAPSHOTS,
                                           rights=USUAL_RIGHTS, timing=USUAL_TIMING)
    tls_library.check(peer.name, primary_pid(store))
    store.proxy.connect().close()
    return store


def variables_of(store: Store) -> dict[str, str]:
    """What the sites need to reach the store. Only the usual store has SENTINELS."""
    keys, port = store.proxy.keys, store.proxy.server.port
    password, authority = keys.passwords[ACCOUNT], keys.authority.cert
    sentinels = store.ports[3:] if isinstance(store, ProductionSentinelSite) else []
    spring = {"username": ACCOUNT, "password": password, "ssl.bundle": "store",
              "connect-timeout": "5s"}
    if sentinels:
        spring |= {"sentinel.master": ProductionSentinelSite.NAME,
                   "sentinel.password": keys.passwords["default"],
                   "sentinel.nodes": ",".join(f"127.0.0.1:{each}" for each in sentinels)}
    return {"STORE_PORT": str(port), "STORE_PASSWORD": password,
            "STORE_URL": f"rediss://{ACCOUNT}:{password}@127.0.0.1:{port}",
            "SENTINELS": ",".join(map(str, sentinels)),
            "SENTINEL_PASSWORD": keys.passwords["default"],
            "SSL_CERT_FILE": authority, "NODE_EXTRA_CA_CERTS": authority,
            "OPENSSL_CONF": f"{keys.folder}/openssl.cnf",  # the key exchange of HAProxy's checks
            "spring.ssl.bundle.pem.store.truststore.certificate": f"file:{authority}",
            **{f"spring.data.redis.{name}": value for name, value in spring.items()}}


def start_site(stack: contextlib.ExitStack, site: Site, peer: Peer, store: Store) -> App:
    folder = HERE / site.folder
    if site.command:
        about = description(folder) | {"command": site.command}
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (folder / "app.json").write_text(json.dumps(about), "utf-8")
    # STORE_PORT bypasses the application's tap, which cannot read TLS.
    return stack.push(App(folder, store.proxy.server.port,
                          "cloakroom" if peer.is_cloakroom else "usual", site.client,
                          timeout_ms=5000, root=peer.checkout(), more=variables_of(store)))


def read_page(browser: Browser, due_s: float) -> tuple[bool, float]:
    """Returns whether the page shows its user, and the seconds since it was due."""
    browser = browser.copy()  # a failed page may delete the cookie
    try:
        status, body = browser.receive(browser.send("/me"))
        shows_user = status == 200 and json.loads(body).get("user") == "ana"
    except (OSError, http.client.HTTPException, ValueError):
        shows_user = False
    return shows_user, time.monotonic() - due_s


def read_pages(context: Context, browsers: dict[str, Browser],
               fault: typing.Callable[[], None]) -> dict[str, list[tuple[bool, float]]]:
    """Pages begin at a steady pace, however many are waiting. The first ones precede the fault."""
    before, after = (int(context.seconds(each) * PAGES_A_SECOND) for each in (BEFORE_S, AFTER_S))
    pages: dict[str, list[concurrent.futures.Future]] = {name: [] for name in browsers}
    with concurrent.futures.ThreadPoolExecutor((before + after) * len(browsers)) as pool:
        began_s = time.monotonic()
        for number in range(before + after):
            due_s = began_s + number / PAGES_A_SECOND
            time.sleep(max(0, due_s - time.monotonic()))
            if number == before:
                fault()
            for name, browser in browsers.items():
                pages[name].append(pool.submit(read_page, browser, due_s))
    return {name: [page.result() for page in its] for name, its in pages.items()}


def log_in(app: App) -> Browser:
    """Raises unless pages work. These also load the site's code."""
    browser = Browser(app.__enter__())
    browser.get("/login", user="ana")
    if any(browser.user != "ana" for _ in range(PAGES_A_SECOND)):
        raise RuntimeError(f"the user is logged out before the fault:\n{app.log()}")
    return browser


def measure(context: Context, peer: Peer) -> Figures:
    found = {}
    for fault, number in FAULTS.items():
        with contextlib.ExitStack() as stack:
            store = start_store(stack, peer)
            apps = {name: start_site(stack, site, peer, store) for name, site in SITES.items()}
            browsers = {name: log_in(app) for name, app in apps.items()}
            pid = primary_pid(store)  # the start of the sites may have caused a failover
            stack.callback(os.kill, pid, signal.SIGKILL)  # a frozen process ignores SIGTERM
            pages = read_pages(context, browsers, functools.partial(os.kill, pid, number))
        for name, its in pages.items():
            found[f"{name} {fault} failed"] = float(sum(not passed for passed, _ in its))
            found[f"{name} {fault} slowest_ms"] = max(seconds for _, seconds in its) * 1e3
    return found


def run(context: Context) -> tuple[dict, dict]:
    """Compares with one other server, because the clients cause the differences."""
    if "Go" in SITES:
        subprocess.run(["go", "build", "-C", HERE / "go", "-o", GO_SITE, WEB / "failover.go"],
                       env=os.environ | {"PATH": f"{peers.ROOT}/build/go/bin:{os.environ['PATH']}"},
                       check=True)
    others = [peer for peer in context.peers if not peer.is_cloakroom]
    other = next((peer for peer in others if peer.name == "valkey"), others[0])
    return context.only([*context.builds, other]).each(functools.partial(measure, context)), {}


def table(measured: dict) -> str:
    """Shows the worst run, because a median would hide a rare failure."""
    other = next(name for name in measured if name not in peers.BUILDS)
    columns = {f"{fault} {metric}": f"{fault}: {label}" for fault in FAULTS for metric, label in
               (("failed", "failed pages"), ("slowest_ms", "slowest page, ms"))}
    lines = [[f"Cloakroom / {other.title()}", "Usual store", *columns.values()],
             ["---"] * (2 + len(columns))]
    for name, site in SITES.items():
        lines.append([name, site.usual, *(" / ".join(
            f"{max(measured[peer][f'{name} {column}']):,.0f}" for peer in (peers.OURS, other))
            for column in columns)])
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


ROWS = [Row("site-failover", f"the worst run of {PAGES_A_SECOND} pages per second at each site, "
            f"until {AFTER_S} s after the fault", run, {}, table,
            lambda: tls_library.version() | UNPINNED)]
