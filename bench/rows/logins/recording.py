"""Visits a site with a real session store, and records what the store sends."""

import contextlib
import http.client
import json
import socketserver
import statistics
import sys
import tempfile
import threading
import time
import typing
import urllib.parse
from collections.abc import Iterator

import peers

sys.path.insert(0, str(peers.ROOT / "tests" / "stores"))

from apps import HERE, App, Unexpected, parse_cookie  # noqa: E402
from tap import Exchange  # noqa: E402
from walks.steps import KEYS  # noqa: E402

AGENT = "Mozilla/5.0 (the agent of {})"  # Each user has her own, because Flask-Login hashes it.
ADDRESS = "127.0.0.1"
VISITS = 8  # With one more to warm up, all user ids have one digit.


class Visit(typing.NamedTuple):
    user: str  # as the store knows her
    pages: dict[str, list[Exchange]]

    def until_logged_in(self) -> list[Exchange]:
        """The login form, the login, and two pages that only read. Leaves out Redis's reads."""
        return [each for page in ("form", "login", "first", "read") for each in self.pages[page]
                if each.words[0].upper() not in (b"GET", b"HGETALL", b"EXISTS", b"PUBLISH")]

    def outline(self) -> tuple[tuple[bytes, int], ...]:
        """Each command's name and length. A timestamp that changes can add a field."""
        return tuple((each.words[0], len(each.words)) for each in self.until_logged_in())


class Browser:
    def __init__(self, app: App, gate: int, name: str) -> None:
        self.app, self.gate, self.name = app, gate, name
        self.cookies: dict[str, str] = {}

    def open(self, path: str, **form: str) -> typing.Any:
        headers = {"User-Agent": AGENT.format(self.name), "X-Gate": str(self.gate), "X-Time": "1",
                   "Cookie": "; ".join(map("=".join, self.cookies.items())), "Connection": "close",
                   "Content-Type": "application/x-www-form-urlencoded"}
        body = urllib.parse.urlencode({"username": self.name, "password": "secret"} | form)
        is_read = path in ("/form", "/view")
        with contextlib.closing(http.client.HTTPConnection(ADDRESS, self.app.port, 60)) as link:
            link.request("GET" if is_read else "POST", path, None if is_read else body, headers)
            response = link.getresponse()
            answer = response.read()
        for line in response.headers.get_all("Set-Cookie", []):
            name, value, _ = parse_cookie(line, 0)
            self.cookies[name] = value
        if response.status >= 400:
            raise Unexpected(f"{path} has the status {response.status}\n{self.app.log()[-3000:]}")
        return json.loads(answer) if response.status == 200 and answer else {}

    def visit(self, remember: bool) -> Visit:
        visit = Visit(str(self.open("/signup")["user"]), {})
        self.cookies.clear()

        def record(page: str, path: str, **form: str) -> typing.Any:
            with self.app.tap.recording() as visit.pages[page]:
                answer = self.open(path, **form)
                time.sleep(0.1)  # Spring's listeners send commands after the response.
                return answer

        has_form = self.app.about.get("remembers")
        shown = record("form", "/form" if has_form else "/view")
        record("login", "/login", **({"csrf": shown["csrf"]} if has_form else {}),
               **({"remember": "on"} if remember else {}))
        record("first", "/view")
        if record("read", "/view")["user"] is None:
            raise Unexpected("the user is not logged in")
        record("write", "/save")
        record("logout", "/logout")
        return visit


@contextlib.contextmanager
def open_gate() -> Iterator[int]:
    """A site's pages wait until their gate closes the connection. This one does so at once."""
    with socketserver.TCPServer((ADDRESS, 0), socketserver.BaseRequestHandler) as gate:
        threading.Thread(target=gate.serve_forever, args=(0.02,), daemon=True).start()
        yield gate.server_address[1]
        gate.shutdown()


def record(site: str, mode: str, store_port: int, remember: bool = False) -> list[Visit]:
    """Returns visits of several users that are alike, each from the login form to the logout."""
    with tempfile.TemporaryDirectory() as users, open_gate() as gate:
        variables = {"USERS": users, "SECRET_KEYS": KEYS["old"][0], "UNENCRYPTED": "1"}
        with App(HERE / site, store_port, mode, walks=True, more=variables) as app:
            visits = [Browser(app, gate, f"user{number}").visit(remember)
                      for number in range(1, VISITS + 2)][1:]
    usual = statistics.mode(visit.outline() for visit in visits)
    return [visit for visit in visits if visit.outline() == usual]
