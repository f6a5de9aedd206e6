"""An application under test, and the browsers that use it."""

import atexit
import contextlib
import copy
import email.utils
import functools
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import tempfile
import time
import typing
import urllib.parse
from collections.abc import Iterator

import servers
from on_disk import wait_for
from tap import Tap

HERE = pathlib.Path(__file__).resolve().parent
NAMESPACE = "shop"
PATIENCE = 30  # seconds
PYTHON = os.environ.get("CLOAKROOM_PYTHON", "/usr/bin/python3")  # it has Django and Flask
QUICK_JVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"  # for a JVM that runs only briefly


class Unexpected(Exception):
    """An application has broken its contract, which says nothing about its store."""


class NotOffered(Exception):
    """The session library has no call for this."""


def description(folder: pathlib.Path) -> dict[str, typing.Any]:
    return json.loads((folder / "app.json").read_text("utf-8"))


def parse_cookie(line: str, now: float) -> tuple[str, str, float]:
    """The name, value and end of a Set-Cookie header. Without a lifetime, the end is infinite."""
    cookie, *rest = (part.strip() for part in line.split(";"))
    attributes = {name.lower(): value for name, _, value in (a.partition("=") for a in rest)}
    name, _, value = cookie.partition("=")
    if "max-age" in attributes:
        return name, value, now + int(attributes["max-age"])
    if "expires" in attributes:
        return name, value, email.utils.parsedate_to_datetime(attributes["expires"]).timestamp()
    return name, value, float("inf")


@functools.cache
class Host:
    """The one process of a command that serves many applications, because it is slow to start."""

    def __init__(self, *command: str) -> None:
        self.log = tempfile.NamedTemporaryFile(prefix="cloakroom-host-")
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=self.log, text=True)
        atexit.register(self.process.communicate)  # it ends with its input

    def ask(self, **request: object) -> None:
        print(json.dumps(request), file=self.process.stdin, flush=True)
        if (answer := self.process.stdout.readline()) != "ok\n":
            raise Unexpected(answer or pathlib.Path(self.log.name).read_text("utf-8"))


class App(contextlib.ExitStack):
    """The process of an application. It starts when made, and serves when entered, so that several
    can start at once. With `installed`, these variables replace those that lead to the checkout.
    `worker` asks for one long-lived worker, and `sockets` for sockets, with these variables.
    `walks` asks for the site of the walks. `more` has variables that only this application knows.
    With `bearer`, the store has that option, and browsers use it. The command `under` runs it."""

    def __init__(self, folder: pathlib.Path, store_port: int, mode: str, client: str = "",
                 installed: dict[str, str] | None = None, *, worker: bool = False,
                 timeout_ms: int = 4000, root: pathlib.Path = servers.ROOT,
                 sockets: dict[str, str] | None = None, kind: str = "managed",
                 more: dict[str, str] | None = None, under: tuple[str, ...] = (),
                 account: tuple[str, ...] = (), walks: bool = False, bearer: bool = False) -> None:
        super().__init__()
        self.about = description(folder)
        if worker:
            self.about |= self.about.get("worker", {})
        if walks:
            self.about |= self.about["walks"]
        if sockets:
            self.about |= self.about["sockets"]
        self.mode, self.is_bearer = mode, bearer
        self.tap = self.enter_context(Tap(store_port, account))
        self.port = servers.free_port()
        scratch = self.enter_context(tempfile.TemporaryDirectory(prefix="cloakroom-stores-"))
        self.log_path = pathlib.Path(scratch, "app.out")

        def filled(word: str) -> str:
            for name, value in (("app", folder), ("root", root), ("port", self.port),
                                ("python", PYTHON), ("scratch", scratch)):
                word = word.replace(f"{{{name}}}", str(value))
            return word

        own = self.about.get("env", {}) | (sockets or {}) | (
            self.about.get("checkout", {}) if installed is None else installed)
        variables = {name: filled(value) for name, value in own.items()} | {
            "PORT": str(self.port), "STORE_PORT": str(self.tap.port),
            "STORE_NAMESPACE": NAMESPACE, "STORE_MODE": mode, "STORE_TIMEOUT_MS": str(timeout_ms),
            "STORE_CLIENT": client or self.about["clients"][0], "STORE_KIND": kind,
            "STORE_BEARER": "1" * bearer,
            "SWITCHED_AT": str(time.time_ns() // 10**6)} | (more or {})
        command = [*under, *map(filled, self.about["command"])]
        if self.about.get("hosted"):
            self._start_in(Host(*command), variables)
            return
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(
                command, cwd=scratch, env=os.environ | variables, stdout=log, stderr=log,
                stdin=subprocess.DEVNULL, start_new_session=True)
        self.callback(self._kill)

    def _start_in(self, host: Host, variables: dict[str, str]) -> None:
        self.process, self.log_path = host.process, pathlib.Path(host.log.name)
        try:
            host.ask(start=variables)
        except BaseException:
            self.close()
            raise
        self.callback(host.ask, stop=variables["PORT"])

    def _kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def _listens(self) -> bool:
        if self.process.poll() is not None:
            raise Unexpected(f"the application has ended:\n{self.log()}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def __enter__(self) -> typing.Self:
        try:
            wait_for(self._listens, 600)  # The last release's Go program is compiled first.
        except BaseException:
            self.close()
            raise
        return self

    def log(self) -> str:
        return self.log_path.read_text("utf-8", "replace")

    def wait_for_log(self, pattern: str, start: int) -> None:
        """Some servers log an error after they have sent its response."""
        wait_for(lambda: re.search(pattern, self.log()[start:]))


class Browser:
    """One device with its cookies. It sends them even when they have expired."""

    def __init__(self, app: App, agent: str = "Phone") -> None:
        self.app = app
        self.agent = agent
        self.is_bearer = app.is_bearer  # whether it is a phone, which has its id in headers
        self.own_headers: dict[str, str] = {}
        self.cookie = ""  # the session's, as name=value, or a phone's id
        self.cookie_end = 0.0
        self.sent_at = 0.0  # a cookie that ends later was not deleted, however late it arrives
        self.ahead = 0  # the seconds by which its clock is ahead
        self.other_cookies: dict[str, str] = {}
        self.headers: list[tuple[str, str]] = []  # of the last response
        self.got_cookie = False  # whether that has set or deleted the session's cookie

    def copy(self, app: App | None = None) -> "Browser":
        """Somebody who has the present cookie, and shows it to this or to another application."""
        other = copy.copy(self)
        other.app, other.other_cookies = app or self.app, dict(self.other_cookies)
        return other

    def send(self, path: str, **query: object) -> http.client.HTTPConnection:
        self.sent_at = time.time() + self.ahead
        connection = http.client.HTTPConnection("127.0.0.1", self.app.port, timeout=PATIENCE)
        headers = {"User-Agent": self.agent, "Connection": "close"} | self.own_headers
        if self.is_bearer:
            headers["Authorization"] = f"Bearer {self.cookie or 'none'}"
        own = "" if self.is_bearer else self.cookie
        cookies = "; ".join(filter(None, (own, *self.other_cookies.values())))
        connection.request("GET", f"{path}?{urllib.parse.urlencode(query)}",
                           headers=headers | ({"Cookie": cookies} if cookies else {}))
        return connection

    def receive(self, connection: http.client.HTTPConnection) -> tuple[int, bytes]:
        with contextlib.closing(connection), connection.getresponse() as response:
            self.headers, self.got_cookie = response.getheaders(), False
            for line in response.headers.get_all("Set-Cookie", []):
                self._keep(line)
            if self.is_bearer and self.got_cookie:
                raise Unexpected("a bearer request has got the session's cookie")
            if self.is_bearer and (token := self.header("Session-Token")):
                self.cookie, self.got_cookie = "" if token == "none" else token, True
            return response.status, response.read()

    def header(self, name: str) -> str | None:
        values = [value for key, value in self.headers if key.lower() == name.lower()]
        return ", ".join(values) if values else None

    def _keep(self, line: str) -> None:
        now = self.sent_at or time.time()
        name, value, end = parse_cookie(line, now)
        kept = f"{name}={value}" if value and end > now else ""
        if name == self.app.about.get("cookie", name):
            self.cookie, self.cookie_end, self.got_cookie = kept, end, True
        else:
            self.other_cookies[name] = kept

    def answer(self, connection: http.client.HTTPConnection) -> typing.Any:
        status, body = self.receive(connection)
        if status == 501:
            raise NotOffered
        if status != 200:
            raise Unexpected(f"status {status}: {body[:300]!r}\n{self.app.log()[-3000:]}")
        return json.loads(body)

    def get(self, path: str, **query: object) -> typing.Any:
        return self.answer(self.send(path, **query))

    def status(self, path: str, **query: object) -> int:
        return self.receive(self.send(path, **query))[0]

    def sees(self, *keys: str) -> tuple[typing.Any, ...]:
        """The user, and these keys of the session."""
        me = self.get("/me")
        return tuple(me[key] for key in ("user", *keys))

    @property
    def user(self) -> str | None:
        return self.sees()[0]

    @contextlib.contextmanager
    def slow(self, path: str, at: str = "gate", **query: object) -> Iterator[list[int]]:
        """A request that loads its session before the block, and goes on after it. Then the list
        has its status. At the gate `early`, it has only begun."""
        status: list[int] = []
        with socket.create_server(("127.0.0.1", 0)) as gate:
            gate.settimeout(PATIENCE)
            query[at] = gate.getsockname()[1]
            with contextlib.closing(self.send(path, **query)) as sent:
                with gate.accept()[0]:
                    yield status
                status.append(self.receive(sent)[0])
