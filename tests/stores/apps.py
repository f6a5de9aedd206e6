"""An application under test and what surrounds it: browsers before it, a tap on its connections to
the store behind it."""

import contextlib
import copy
import email.utils
import http.client
import json
import os
import pathlib
import signal
import socket
import socketserver
import subprocess
import tempfile
import threading
import time
import typing
import urllib.parse
from collections.abc import Callable, Iterator

import servers
from on_disk import wait_for
from resp import Connection, encode

HERE = pathlib.Path(__file__).resolve().parent
NAMESPACE = "shop"
PATIENCE = 30  # seconds
# What clients send by themselves when they connect.
GREETINGS = (b"HELLO", b"CLIENT", b"SELECT", b"INFO", b"PING", b"ECHO", b"QUIT")


class Unexpected(Exception):
    """An application has broken its contract, which says nothing about its store."""


class NotOffered(Exception):
    """The session library has no call for this."""


def description(folder: pathlib.Path) -> dict[str, typing.Any]:
    return json.loads((folder / "app.json").read_text("utf-8"))


class Accepted(Connection):
    def __init__(self, accepted: socket.socket) -> None:
        accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket, self.buffer, self.at = accepted, b"", 0


class Tap(socketserver.ThreadingTCPServer):
    """Passes commands on to the store. When that is away, it closes the client's connection."""
    daemon_threads = True
    request_queue_size = 64

    def __init__(self, store_port: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.store_port = store_port
        self.hook: Callable[[bytes], bytes | None] | None = None
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, request: typing.Any, client_address: typing.Any) -> None:
        client = Accepted(request)
        with (contextlib.suppress(OSError, EOFError),
              contextlib.closing(Connection(self.store_port)) as store):
            while True:
                words = client.read()
                name, hook = words[0].upper(), self.hook
                reply = hook(name) if hook and name not in GREETINGS else None
                if reply is None:
                    store.send_bytes(encode(words))
                    reply = store.read_raw()
                client.send_bytes(reply)

    @contextlib.contextmanager
    def calling(self, hook: Callable[[bytes], bytes | None]) -> Iterator[None]:
        """Meanwhile `hook` gets the name of each command first, and may answer for the store."""
        self.hook = hook
        try:
            yield
        finally:
            self.hook = None

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class App(contextlib.ExitStack):
    """The process of an application. It starts when made, and serves when entered, so that several
    can start at once. With `installed`, these variables replace those that lead to the checkout."""

    def __init__(self, folder: pathlib.Path, store_port: int, mode: str, client: str = "",
                 installed: dict[str, str] | None = None) -> None:
        super().__init__()
        self.about = description(folder)
        self.mode = mode
        self.tap = self.enter_context(Tap(store_port))
        self.port = servers.free_port()
        scratch = self.enter_context(tempfile.TemporaryDirectory(prefix="cloakroom-stores-"))
        self.log_path = pathlib.Path(scratch, "app.out")

        def filled(word: str) -> str:
            for name, value in (("app", folder), ("root", servers.ROOT), ("port", self.port)):
                word = word.replace(f"{{{name}}}", str(value))
            return word

        own = self.about.get("env", {}) | (
            self.about.get("checkout", {}) if installed is None else installed)
        environment = os.environ | {name: filled(value) for name, value in own.items()} | {
            "PORT": str(self.port), "STORE_PORT": str(self.tap.server_address[1]),
            "STORE_NAMESPACE": NAMESPACE, "STORE_MODE": mode,
            "STORE_CLIENT": client or self.about["clients"][0],
            "SWITCHED_AT": str(time.time_ns() // 10**6)}
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen(
                list(map(filled, self.about["command"])), cwd=scratch, env=environment, stdout=log,
                stderr=log, stdin=subprocess.DEVNULL, start_new_session=True)
        self.callback(self._kill)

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
            wait_for(self._listens, 120)
        except BaseException:
            self.close()
            raise
        return self

    def log(self) -> str:
        return self.log_path.read_text("utf-8", "replace")


class Browser:
    """One device with its cookie. It sends the cookie even when that has expired."""

    def __init__(self, app: App, agent: str = "Phone") -> None:
        self.app = app
        self.agent = agent
        self.cookie = ""
        self.cookie_end = 0.0

    def copy(self, app: App | None = None) -> "Browser":
        """Somebody who has the present cookie, and shows it to this or to another application."""
        other = copy.copy(self)
        other.app = app or self.app
        return other

    def send(self, path: str, **query: object) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("127.0.0.1", self.app.port, timeout=PATIENCE)
        headers = {"User-Agent": self.agent, "Connection": "close"}
        connection.request("GET", f"{path}?{urllib.parse.urlencode(query)}",
                           headers=headers | ({"Cookie": self.cookie} if self.cookie else {}))
        return connection

    def receive(self, connection: http.client.HTTPConnection) -> tuple[int, bytes]:
        with contextlib.closing(connection), connection.getresponse() as response:
            for line in response.headers.get_all("Set-Cookie", []):
                self._keep(line)
            return response.status, response.read()

    def _keep(self, line: str) -> None:
        cookie, *rest = (part.strip() for part in line.split(";"))
        attributes = {name.lower(): value for name, _, value in (a.partition("=") for a in rest)}
        if "max-age" in attributes:
            self.cookie_end = time.time() + int(attributes["max-age"])
        elif "expires" in attributes:
            self.cookie_end = email.utils.parsedate_to_datetime(attributes["expires"]).timestamp()
        else:
            self.cookie_end = float("inf")
        self.cookie = cookie if self.cookie_end > time.time() and not cookie.endswith("=") else ""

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
    def slow(self, path: str, **query: object) -> Iterator[list[int]]:
        """A request that loads its session before the block, and goes on after it. Then the list
        has its status."""
        status: list[int] = []
        with socket.create_server(("127.0.0.1", 0)) as gate:
            gate.settimeout(PATIENCE)
            with contextlib.closing(self.send(path, gate=gate.getsockname()[1], **query)) as sent:
                with gate.accept()[0]:
                    yield status
                status.append(self.receive(sent)[0])
