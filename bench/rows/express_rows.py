"""Benchmark of the Express session store: the cost of a page that only reads its session."""

import contextlib
import functools
import http.client
import json
import pathlib
import subprocess
import tempfile

import peers
from context import Context
from peers import Running, servers  # type: ignore[attr-defined]  # see tls_rows.py
from row import Row
from sites import cpu_s
from turns import in_turns

MODULES = peers.ROOT / "client" / "node" / "node_modules"
USERS = 1000
AT_ONCE = 10
PAGES = 250  # pages per round, at each level of concurrency
TURNS = 21
WARMING_TURNS = 12  # enough rounds for V8 to compile the request path


class Site:
    """An Express application on the load generator's core, with its users' browsers."""

    def __init__(self, stack: contextlib.ExitStack, store: Running, users: int) -> None:
        self.store = store
        port = servers.free_port()
        pin = [] if peers.LOAD_CORE is None else ["taskset", "-c", str(peers.LOAD_CORE)]
        command = [*pin, "env", f"NODE_PATH={MODULES}", "node",
                   str(pathlib.Path(__file__).with_name("express_site.js")), str(port),
                   str(store.port), "cloakroom" if store.peer.is_cloakroom else "connect-redis",
                   str(store.peer.checkout() / "client" / "node")]
        folder = tempfile.mkdtemp(prefix="cloakroom-bench-")
        stack.enter_context(servers.Server(command, port, folder, True))
        self.connections = [http.client.HTTPConnection("127.0.0.1", port, timeout=60)
                            for _ in range(AT_ONCE)]
        stack.callback(self.disconnect)
        self.cookies = [self.get(f"/login?user={user}")[1] for user in range(users)]

    def disconnect(self) -> None:
        for connection in self.connections:
            connection.close()

    def get(self, path: str) -> tuple[bytes, str]:
        """Requests a page, and returns its body and the cookie that it set."""
        self.connections[0].request("GET", path)
        response = self.connections[0].getresponse()
        return response.read(), response.getheader("Set-Cookie", "").partition(";")[0]

    def totals_us(self) -> dict[str, float]:
        return {"cpu_us": cpu_s([self.store]) * 1e6, "middleware_us": float(self.get("/spent")[0])}

    def read(self, pages: int, at_once: int) -> dict[str, float]:
        before = self.totals_us()
        for first in range(0, pages, at_once):
            users = [page % len(self.cookies) for page in range(first, pages)[:at_once]]
            for user, connection in zip(users, self.connections):
                connection.request("GET", "/page", headers={"Cookie": self.cookies[user]})
            for user, connection in zip(users, self.connections):
                if (body := connection.getresponse().read()) != b"%d" % user:
                    raise RuntimeError(f"the page of user {user} is {body!r}")
        return {metric: (us - before[metric]) / pages for metric, us in self.totals_us().items()}

    def turn(self, pages: int) -> dict[str, float]:
        self.disconnect()  # Node may have closed the idle connections since the last round
        alone = {f"alone_{metric}": us for metric, us in self.read(pages, 1).items()}
        return self.read(pages, AT_ONCE) | alone


def run_pages(context: Context) -> tuple[dict, dict]:
    if not MODULES.is_dir():
        raise RuntimeError("Express is not installed: run `npm ci` in client/node")
    pages = context.count(PAGES, 20)
    sites = {name: Site(context.stack, store, context.count(USERS, 10))
             for name, store in context.filled().items()}
    for site in sites.values():
        site.turn(pages * context.count(WARMING_TURNS, 1))
    return in_turns(context, TURNS, {name: {"pages": functools.partial(site.turn, pages)}
                                     for name, site in sites.items()}), {}


def versions() -> dict[str, str]:
    def version(folder: str) -> str:
        return str(json.loads((MODULES / folder / "package.json").read_text("utf-8"))["version"])

    return {"node": subprocess.check_output(["node", "--version"], text=True).strip(),
            "node-redis": version("redis-5"),
            **{name: version(name) for name in ("express-session", "connect-redis")}}


ROWS = [
    Row("express-page", "an Express page reads a session of five keys: cloakroom-session against "
        "connect-redis", run_pages,
        {"alone_cpu_us": "one request at a time: store CPU, us",
         "alone_middleware_us": "one request at a time: time in the middleware, us",
         "cpu_us": f"{AT_ONCE} concurrent requests: store CPU, us",
         "middleware_us": f"{AT_ONCE} concurrent requests: time in the middleware, us"},
        tools=versions),
]
