"""The row of the session store for Express: what a page costs that only reads its session."""

import contextlib
import http.client
import json
import pathlib
import statistics
import subprocess
import tempfile

import peers
from context import Context
from peers import Running, servers  # type: ignore[attr-defined]  # see tls_rows.py
from row import Goal, Row
from sites import cpu_s
from turns import Measured

MODULES = peers.ROOT / "client" / "node" / "node_modules"
USERS = 1000
PAGES = 1000  # of a turn
TURNS = 9
WARMING_TURNS = 8  # until V8 has compiled the path of a page


class Site:
    """An Express application on the core of the load, and the browsers of its users."""

    def __init__(self, stack: contextlib.ExitStack, store: Running, users: int) -> None:
        self.store = store
        port = servers.free_port()
        pin = [] if peers.LOAD_CORE is None else ["taskset", "-c", str(peers.LOAD_CORE)]
        command = [*pin, "env", f"NODE_PATH={MODULES}", "node",
                   str(pathlib.Path(__file__).with_name("express_site.js")), str(port),
                   str(store.port), "cloakroom" if store.peer.has_sessions else "connect-redis"]
        folder = tempfile.mkdtemp(prefix="cloakroom-bench-")
        stack.enter_context(servers.Server(command, port, folder, True))
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        stack.callback(self.connection.close)
        self.cookies = [self.get(f"/login?user={user}")[1] for user in range(users)]

    def get(self, path: str, cookie: str = "") -> tuple[str, str]:
        """The body, and the cookie that was set."""
        self.connection.request("GET", path, headers={"Cookie": cookie})
        response = self.connection.getresponse()
        return response.read().decode(), response.getheader("Set-Cookie", "").partition(";")[0]

    def totals_us(self) -> dict[str, float]:
        return {"cpu_us": cpu_s([self.store]) * 1e6, "middleware_us": float(self.get("/spent")[0])}

    def turn(self, pages: int) -> dict[str, float]:
        self.connection.close()  # Node has closed it if the other turns were long
        before = self.totals_us()
        for page in range(pages):
            user = page % len(self.cookies)
            if (body := self.get("/page", self.cookies[user])[0]) != str(user):
                raise RuntimeError(f"the page of user {user} is {body!r}")
        return {metric: (us - before[metric]) / pages for metric, us in self.totals_us().items()}


def run_pages(context: Context) -> tuple[dict, dict]:
    if not MODULES.is_dir():
        raise RuntimeError("Express is not installed: run `npm ci` in client/node")
    pages = context.count(PAGES, 20)
    with contextlib.ExitStack() as stack:
        sites = {name: Site(stack, store, context.count(USERS, 10))
                 for name, store in context.filled("express", lambda _: None).items()}
        for site in sites.values():
            site.turn(pages * context.count(WARMING_TURNS, 1))
        measured: Measured = {name: {} for name in sites}
        for run in range(context.runs):
            turns: dict[str, list[dict[str, float]]] = {name: [] for name in sites}
            for turn in range(context.count(TURNS, 1)):
                for peer in context.turns(run + turn):
                    turns[peer.name].append(sites[peer.name].turn(pages))
            for name, its in turns.items():
                for metric in its[0]:
                    measured[name].setdefault(metric, []).append(
                        statistics.median(each[metric] for each in its))
            context.say(f"run {run + 1} of {context.runs}")
    return measured, {}


def versions() -> dict[str, str]:
    def version(folder: str) -> str:
        return str(json.loads((MODULES / folder / "package.json").read_text("utf-8"))["version"])

    return {"node": subprocess.check_output(["node", "--version"], text=True).strip(),
            "node-redis": version("redis-5"),
            **{name: version(name) for name in ("express-session", "connect-redis")}}


ROWS = [
    Row("express-page", f"an Express page reads a session of five keys; {USERS:,} users, one "
        "request at a time. cloakroom-session on Cloakroom, connect-redis on the others", run_pages,
        {"cpu_us": "CPU of the store's server, us a page",
         "middleware_us": "time in the session middleware, us a page"},
        [Goal("cpu_us", "ratio", 0.6, "CPU of the server, to Valkey", "valkey"),
         Goal("middleware_us", "ratio", 0.8, "time in the middleware, to Valkey", "valkey")],
        note="No server keeps a log. The time includes the waits for the server, and writing "
        "the response.", tools=versions),
]
