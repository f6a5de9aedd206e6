"""Plays a walk: it keeps the browsers' cookies, and moves each request from phase to phase."""

import contextlib
import http.client
import io
import itertools
import json
import math
import select
import socket
import time
import urllib.parse

from apps import NAMESPACE, PATIENCE, App, Unexpected, parse_cookie
from clocks import SharedClock
from resp import Connection

from .history import NEVER, Cookie, Event, History, Request, find_duplicates, find_replaced_ids
from .steps import BROWSERS, KEYS, READS, REMEMBERS, WAITS, Step, Walk

COMMANDS = {
    "revoke": "SESSION.REVOKE {namespace} {user} ALL",
    "revokeall": "SESSION.REVOKEALL {namespace}",
    "block": "SESSION.BLOCK {namespace} {user}",
    "limit": "SESSION.POLICY {namespace} SET max 1 on-limit evict",
    "reject": "SESSION.POLICY {namespace} SET max 1 on-limit reject",
}
PATHS = {"remember": "login", "older": "login", "poll": "save"}
# What a browser adds to a request that a script makes for data.
BACKGROUND_HEADERS = {"Accept": "application/json", "Sec-Fetch-Dest": "empty",
                      "Sec-Fetch-Mode": "cors"}


def with_probes(walk: Walk) -> Walk:
    """Each browser finally shows its cookies, and again when only remembered logins are left."""
    words = {word for step in walk for word in step}
    probes = [(browser, "view") for browser in BROWSERS
              if browser in words or (browser == "thief" and "steal" in words)]
    later = [("wait", str(WAITS[-1])), *probes] if words & set(REMEMBERS) else []
    return [*walk, ("settle",), *probes, *later]


class Exchange(contextlib.ExitStack):
    """A request at a worker. When it has been made, the request waits at its gate, or is over."""

    def __init__(self, worker: App, request: Request, username: str) -> None:
        super().__init__()
        self.worker = worker
        listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.link = self.enter_context(
            socket.create_connection(("127.0.0.1", worker.port), PATIENCE))
        path = PATHS.get(request.page, request.page)
        is_read = request.page in READS
        form = "" if is_read else urllib.parse.urlencode(
            {"username": username, "password": "secret"}
            | ({"remember": "on"} if request.page in REMEMBERS else {})
            | ({"csrf": request.token} if request.token else {}))
        headers = {
            "Host": f"127.0.0.1:{worker.port}", "User-Agent": request.browser,
            "X-Gate": listener.getsockname()[1], "X-Time": request.started,
            "Cookie": "; ".join(f"{name}={each.value}" for name, each in request.cookies.items()),
            "Content-Type": form and "application/x-www-form-urlencoded",
            "Content-Length": form and len(form)}
        if request.page == "poll":
            headers |= BACKGROUND_HEADERS
        # With HTTP/1.0, the worker closes the connection when it has finished the request.
        lines = [f"{'GET' if is_read else 'POST'} /{path} HTTP/1.0",
                 *(f"{name}: {value}" for name, value in headers.items() if value != ""), "", form]
        self.link.sendall("\r\n".join(lines).encode())
        ready = select.select([listener, self.link], [], [], PATIENCE)[0]
        self.gate = self.enter_context(listener.accept()[0]) if listener in ready else None

    def finish(self) -> tuple[int, list[str], bytes]:
        """Opens the gate. Returns the reply's status, Set-Cookie headers and body."""
        with self, self.link.makefile("rb") as stream:
            if self.gate:
                self.gate.close()
            reply = io.BytesIO(stream.read())
        if not (status := reply.readline().split()[1:2]):
            raise Unexpected(f"no reply:\n{self.worker.log()[-3000:]}")
        cookies = http.client.parse_headers(reply).get_all("Set-Cookie", [])
        return int(status[0]), cookies, reply.read()


class Player:
    """One run of a walk, with a new user. The workers take turns. With the usual store, nobody can
    end or update sessions from outside, so those steps do nothing. `stages` has a worker for each
    stage of a key rotation. If it is empty, the step `keys` does nothing. `usual` is the
    worker that serves logins from before the switch."""
    numbers = itertools.count()

    def __init__(self, workers: list[App], stages: dict[str, App], usual: App,
                 server: Connection, clock: SharedClock, head_start: float) -> None:
        self.workers, self.server, self.clock = itertools.cycle(workers), server, clock
        self.stages, self.usual = stages, usual
        self.keys_of = {worker: KEYS[stage] for stage, worker in stages.items()}
        self.head_start = head_start
        self.is_usual = workers[0].mode == "usual"
        self.session_cookie = workers[0].about["cookie"]
        self.jars: dict[str, dict[str, Cookie]] = {browser: {} for browser in BROWSERS}
        self.tokens: dict[str, str] = {}  # the CSRF token of each browser that shows a form
        self.tabs: dict[str, Request] = {}  # the requests and replies that are under way
        self.held: dict[Request, Exchange] = {}
        self.history: History = []
        self.username = f"user{next(self.numbers)}"
        self.user = self.administer("signup")["user"]

    def play(self, walk: Walk) -> History:
        try:
            for position, step in enumerate(with_probes(walk)):
                self.take(position, step)
        finally:
            for exchange in self.held.values():
                exchange.close()
        find_duplicates(self.history)
        find_replaced_ids(self.history)
        return self.history

    def take(self, position: int, step: Step) -> None:
        match step:
            case browser, page if browser in BROWSERS:
                self.send(position, "", browser, page)
                self.close("", "deliver")
            case "send", tab, browser, page:
                self.send(position, tab, browser, page)
            case "hold" | "run" as phase, tab:
                if request := self.tabs.get(tab):
                    self.start(request) if phase == "hold" else self.finish(request)
            case "deliver" | "discard" as fate, tab:
                self.close(tab, fate)
            case ["settle"]:
                self.settle()
            case "restart", browser:
                self.settle()
                self.jars[browser] = {name: each for name, each in self.jars[browser].items()
                                      if each.end < math.inf}
                self.history.append(Event("restart", step=step))
            case "wait", seconds:
                self.settle()
                self.clock.advance(int(seconds))
                self.server.call("TEST.ADVANCE", int(seconds) * 1000)
                self.history.append(Event("wait", step=step))
            case "steal", kind:
                self.jars["thief"] = {name: each for name, each in self.cookies("laptop").items()
                                      if kind in ("all", each.kind)}
                self.history.append(Event("steal", None, step, tuple(self.jars["thief"].values())))
            case "keys", *stages:
                if self.stages:
                    self.workers = itertools.cycle([self.stages[each] for each in stages])
                    self.history.append(Event("keys", step=step))
            case ["rehash"]:
                self.administer("rehash")
                self.history.append(Event("rehash", step=step))
            case [name] if name == "update" or name in COMMANDS:
                self.operate(name)
                self.history.append(Event(name, step=step))
            case _:
                raise ValueError(f"unknown step: {' '.join(step)}")

    def now(self) -> float:
        return time.time() + self.clock.ahead

    def cookies(self, browser: str) -> dict[str, Cookie]:
        """The thief also sends cookies that have expired."""
        return {name: each for name, each in self.jars[browser].items()
                if each.value and (each.end > self.now() or browser == "thief")}

    def send(self, position: int, tab: str, browser: str, page: str) -> None:
        self.close(tab, "deliver")
        request = Request(position, browser, page, self.cookies(browser), len(self.history))
        if page not in (*READS, "poll"):
            request.token = self.tokens.get(browser, "")
        request.is_alone = not tab and not self.tabs
        self.tabs[tab] = request
        self.history.append(Event("send", request))

    def start(self, request: Request) -> None:
        if request.started == NEVER:
            request.started = len(self.history)
            self.history.append(Event("start", request))
            worker = self.usual if request.page == "older" else next(self.workers)
            request.keys = self.keys_of.get(worker, KEYS["old"])
            if worker.about.get("renews_for_key") and request.session:
                request.renews_for_key = request.session.origin.keys[0] != request.keys[0]
            self.held[request] = Exchange(worker, request, self.username)
            request.reached_gate = self.held[request].gate is not None
            if not request.reached_gate:
                self.finish(request)

    def finish(self, request: Request) -> None:
        self.start(request)
        if not (exchange := self.held.pop(request, None)):
            return
        if request.page == "reset":
            self.operate("revoke", is_during_request=True)
        elif request.page in ("password", "end-others", "end-all") and self.held:
            time.sleep(self.head_start)
        request.status, lines, body = exchange.finish()
        request.shown = json.loads(body) if request.status == 200 else {}
        now = self.now()
        for name, value, end in (parse_cookie(line, now) for line in lines):
            kind = ("session" if name == self.session_cookie
                    else "remember" if name.lower().startswith("remember") else "other")
            if request.page != "older" or kind == "remember":  # Its session is long gone.
                request.sets[name] = Cookie(value if end > now else "", end, kind, request)
        request.finished = len(self.history)
        self.history.append(Event("finish", request))

    def close(self, tab: str, fate: str) -> None:
        if not (request := self.tabs.pop(tab, None)):
            return
        self.finish(request)
        if fate == "deliver":
            self.jars[request.browser] |= request.sets
        self.history.append(Event(fate, request))
        if not self.tabs:
            self.tokens = {request.browser: request.shown.pop("csrf", "")}
            listed = self.server.call("SESSION.LIST", NAMESPACE, self.user)[1]
            self.history.append(Event("quiet", devices=len(listed)))

    def settle(self) -> None:
        for tab in list(self.tabs):
            self.close(tab, "deliver")

    def operate(self, name: str, is_during_request: bool = False) -> None:
        if self.is_usual:
            if name == "update":
                next(self.workers)  # so both stores serve each request with the same keys
            return
        if name == "update":
            self.administer("update")
            return
        if self.held or is_during_request:
            time.sleep(self.head_start)
        self.server.call(*COMMANDS[name].format(namespace=NAMESPACE, user=self.user).split())

    def administer(self, page: str) -> dict[str, str]:
        now = len(self.history)
        exchange = Exchange(next(self.workers), Request(0, "operator", page, {}, now, now),
                            self.username)
        status, _, body = exchange.finish()
        if status != 200:
            raise Unexpected(f"/{page}: {status} {body[:300]!r}\n{exchange.worker.log()[-3000:]}")
        return json.loads(body)
