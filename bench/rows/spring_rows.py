"""Benchmark of the Spring session store: what a page costs the web process and the server."""

import contextlib
import functools
import http.client
import json
import re
import subprocess

import peers
from context import Context
from peers import Running, servers  # type: ignore[attr-defined]  # see tls_rows.py
from row import Row
from sites import process_cpu_s
from turns import in_turns

APP = "tests/stores/spring/serve.sh"
PATHS = {"read": "/me", "write": "/set?key=cart&value=3"}
PAGES = 200  # pages per round
TURNS = 7
WARMING_PAGES = 6000  # warm-up requests for each kind of page, so that the JIT compiles its path


class Site:
    """The application of tests/stores, in a JVM of its own, and a browser that is logged in."""

    def __init__(self, stack: contextlib.ExitStack, store: Running) -> None:
        self.store, port = store, servers.free_port()
        pin = [] if peers.LOAD_CORE is None else ["taskset", "-c", str(peers.LOAD_CORE)]
        self.process = stack.enter_context(subprocess.Popen(
            [*pin, "env", "CLOAKROOM_BOOT=4", str(store.peer.checkout() / APP)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        assert self.process.stdin and self.process.stdout
        print(json.dumps({"start": {
            "PORT": port, "STORE_PORT": store.port, "STORE_NAMESPACE": "shop",
            "STORE_CLIENT": "lettuce", "STORE_TIMEOUT_MS": 60000, "logging.level.root": "error",
            "STORE_MODE": "cloakroom" if store.peer.is_cloakroom else "usual",
            "server.tomcat.max-keep-alive-requests": -1,
            "server.tomcat.keep-alive-timeout": -1}}), file=self.process.stdin, flush=True)
        if (answer := self.process.stdout.readline()) != "ok\n":
            raise RuntimeError(f"the application has not started: {answer}")
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        stack.callback(self.connection.close)
        self.cookie = ""
        self.get("/login?user=ana")

    def get(self, path: str) -> bytes:
        self.connection.request("GET", path, headers={"Cookie": self.cookie})
        response = self.connection.getresponse()
        self.cookie = response.getheader("Set-Cookie", self.cookie).partition(";")[0]
        if response.status != 200:
            raise RuntimeError(f"{path} has the status {response.status}")
        return response.read()

    def cpu_us(self, page: str, count: int) -> dict[str, float]:
        pids = {f"{page}_web_us": self.process.pid, f"{page}_store_us": self.store.process.pid}
        before = {metric: process_cpu_s(pid) for metric, pid in pids.items()}
        for _ in range(count):
            self.get(PATHS[page])
        spent = {metric: process_cpu_s(pid) - before[metric] for metric, pid in pids.items()}
        if json.loads(self.get("/me"))["user"] != "ana":
            raise RuntimeError("the user is logged out")
        return {metric: seconds * 1e6 / count for metric, seconds in spent.items()}


def run_pages(context: Context) -> tuple[dict, dict]:
    sides = {}
    for name, store in context.filled().items():
        site = Site(context.stack, store)
        for page in PATHS:
            site.cpu_us(page, context.count(WARMING_PAGES, 2))
        sides[name] = {page: functools.partial(site.cpu_us, page, context.count(PAGES, 2))
                       for page in PATHS}
    return in_turns(context, TURNS, sides), {}


def versions() -> dict[str, str]:
    jars = (peers.ROOT / "build" / "java" / "4.classpath").read_text("utf-8")
    return {"Java": subprocess.check_output(["java", "--version"], text=True).split()[1],
            **dict(re.findall(r"/(spring-boot|spring-session-core|lettuce-core)/(\d[^/]*)/", jars))}


ROWS = [
    Row("spring-page", "Spring Boot with Spring Security: cloakroom-spring-session against "
        "`RedisIndexedSessionRepository`", run_pages,
        {f"{page}_{side}_us": f"a page that {page}s: {label} CPU, us" for page in PATHS
         for side, label in (("web", "web process"), ("store", "store"))},
        tools=versions),
]
