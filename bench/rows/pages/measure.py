"""Measures the CPU time that each kind of page costs a web process. README.md has the routes that a
site must answer."""

import contextlib
import dataclasses
import functools
import http.client
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import typing

import figures
import peers
import results
from context import Context
from page import ratio_cell
from peers import Running, servers  # type: ignore[attr-defined]  # see tls_rows.py
from row import Row
from sites import process_cpu_s
from turns import Figures, in_turns

sys.path.insert(0, str(peers.ROOT / "tests" / "stores"))

import platforms  # noqa: E402

SITES = pathlib.Path(__file__).with_name("sites")
TURNS = 7
SHAPES = {"short": "Ten keys", "cart": "Cart", "keys": "300 keys"}
COLUMNS = {**{f"{shape} {page}": f"{label}: {page}" for shape, label in SHAPES.items()
              for page in ("read", "write")},
           "anonymous": "Anonymous", "form": "First write", "login": "Login", "logout": "Logout",
           "start": "Start, ms"}


@dataclasses.dataclass(frozen=True)
class Program:
    """How to run a site. `command` may contain "{port}". `versions` is a command that prints
    "TOOL VERSION" for each tool, and fails if one is missing."""
    command: list[str]
    versions: list[str]
    platform: str = ""  # of tests/stores/platforms.py, which has the current framework
    pages: int = 200  # in each round
    warming_rounds: int = 1  # a JIT compiler needs more
    connections: int = 1  # that are used at once
    starts: int = 3

    def on_platform(self, command: list[str]) -> list[str]:
        return [*platforms.enter(self.platform), *command] if self.platform else command

    def tools(self) -> dict[str, str]:
        words = subprocess.check_output(self.on_platform(self.versions), text=True).split()
        # The clients for Node and Python are called like the server, whose version is listed too.
        return {"redis client" if name == "redis" else name: version
                for name, version in zip(words[::2], words[1::2])}


@dataclasses.dataclass
class Browser:
    user: str = "nobody"  # whom the site must show
    cookies: dict[str, str] = dataclasses.field(default_factory=dict)


def family(pid: int) -> list[int]:
    """The process and its descendants."""
    children = [int(child) for file in pathlib.Path(f"/proc/{pid}/task").glob("*/children")
                for child in file.read_text("ascii").split()]
    return [pid, *(each for child in children for each in family(child))]


class Site(contextlib.AbstractContextManager["Site"]):
    """A web process on the load generator's core, and the browsers that visit it."""

    def __init__(self, program: Program, store: Running) -> None:
        port, client = servers.free_port(), store.peer.checkout() / "client"
        pin = [] if peers.LOAD_CORE is None else ["taskset", "-c", str(peers.LOAD_CORE)]
        mode = "cloakroom" if store.peer.is_cloakroom else "usual"
        command = [*pin, "env", f"PORT={port}", f"STORE_PORT={store.port}", f"STORE_MODE={mode}",
                   "STORE_NAMESPACE=shop", f"CLIENT={client}",
                   *program.on_platform([word.replace("{port}", str(port))
                                         for word in program.command])]
        self.store = store
        self.server = servers.Server(command, port, tempfile.mkdtemp(prefix="cloakroom-bench-"),
                                     True)
        self.connections = [http.client.HTTPConnection("127.0.0.1", port, timeout=120)
                            for _ in range(program.connections)]

    def __exit__(self, *_: object) -> None:
        self.disconnect()
        for pid in family(self.server.process.pid)[1:]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.server.__exit__(None, None, None)

    def disconnect(self) -> None:
        for connection in self.connections:
            connection.close()

    def cpu_us(self) -> float:
        return sum(map(process_cpu_s, family(self.server.process.pid))) * 1e6

    def visit(self, path: str, browsers: list[Browser]) -> None:
        for first in range(0, len(browsers), len(self.connections)):
            together = list(zip(self.connections, browsers[first:first + len(self.connections)]))
            for connection, browser in together:
                cookies = "; ".join(map("=".join, browser.cookies.items()))
                connection.request("GET", path.format(user=browser.user),
                                   headers={"Cookie": cookies} if cookies else {})
            for connection, browser in together:
                response = connection.getresponse()
                if (body := response.read().decode()) != browser.user:
                    raise RuntimeError(f"{path} shows {body[:2000]!r} to {browser.user}:\n"
                                       f"{self.server.log()[-2000:]}")
                for cookie in response.headers.get_all("Set-Cookie", []):
                    name, _, value = cookie.partition(";")[0].strip().partition("=")
                    browser.cookies[name] = value

    def timed(self, metric: str, path: str, browsers: list[Browser]) -> Figures:
        """The cost of one page, in the web process and in the server."""
        self.disconnect()  # the site may have closed an idle connection
        web_us, server_s = self.cpu_us(), process_cpu_s(self.store.process.pid)
        self.visit(path, browsers)
        server_us = (process_cpu_s(self.store.process.pid) - server_s) * 1e6
        return {metric: (self.cpu_us() - web_us) / len(browsers),
                f"{metric} server": server_us / len(browsers)}

    def users_with(self, shape: str, count: int) -> list[Browser]:
        """One user for each connection, repeated for `count` pages."""
        users = [Browser(f"{shape}{number}") for number in range(len(self.connections))]
        self.visit("/login?user={user}", users)
        self.visit(f"/fill?shape={shape}", users)
        return (users * count)[:count]

    def log_in_and_out(self, count: int) -> Figures:
        browsers = [Browser() for _ in range(count)]
        found = self.timed("form", "/form", browsers)
        for number, browser in enumerate(browsers):
            browser.user = f"user{number}"
        found |= self.timed("login", "/login?user={user}", browsers)
        for browser in browsers:
            browser.user = "nobody"
        return found | self.timed("logout", "/logout", browsers)

    def probes(self, count: int) -> dict[str, typing.Callable[[], Figures]]:
        probes: dict[str, typing.Callable[[], Figures]] = {
            "anonymous": lambda: self.timed("anonymous", "/read",
                                            [Browser() for _ in range(count)]),
            "login": functools.partial(self.log_in_and_out, count // 2)}
        for shape in SHAPES:
            users = self.users_with(shape, count)
            for page in ("read", "write"):
                metric = f"{shape} {page}"
                probes[metric] = functools.partial(self.timed, metric, f"/{page}", users)
        return probes


def start_ms(program: Program, store: Running) -> float:
    """The CPU time from the start of the process to the end of its first login."""
    with Site(program, store) as site:
        site.visit("/login?user={user}", [Browser("first")])
        return site.cpu_us() / 1000


def run(program: Program, context: Context) -> tuple[dict, dict]:
    program.tools()  # builds a site in Go or Java, which may take longer than a server may start
    stores = context.filled()
    starts = in_turns(context, program.starts, {
        name: {"start": functools.partial(start_ms, program, store)}
        for name, store in stores.items()})
    sides = {}
    for name, store in stores.items():
        site = context.stack.enter_context(Site(program, store))
        sides[name] = site.probes(context.count(program.pages, 4))
        for warm_up in [*sides[name].values()] * context.count(program.warming_rounds, 1):
            warm_up()
    return {name: its | starts[name] for name, its in in_turns(context, TURNS, sides).items()}, {}


def table(measured: dict) -> str:
    """Compares each page with the other server that does best on it."""
    def sides(metric: str) -> tuple[list[float], list[float]]:
        return measured[peers.OURS][metric], results.best_peer(measured, metric)[1]

    def ratio(metric: str) -> str:
        if metric not in measured[peers.OURS]:
            return ""
        return ratio_cell(*([statistics.median(each)] for each in sides(metric)))

    lines = [["CPU, us", *COLUMNS.values()], ["---"] * (1 + len(COLUMNS))]
    for side, label in enumerate(("Cloakroom", "Usual store")):
        lines.append([label, *(figures.number(statistics.median(sides(metric)[side]))
                               for metric in COLUMNS)])
    lines.append(["Ratio", *map(ratio, COLUMNS)])
    lines.append(["Ratio in the server", *(ratio(f"{metric} server") for metric in COLUMNS)])
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def page_row(name: str, title: str, program: Program) -> Row:
    return Row(name, title, functools.partial(run, program), COLUMNS, table, program.tools)
