"""The files of a recording, and a server and an application that continue where it has ended."""

import contextlib
import dataclasses
import json
import pathlib
import tarfile
import tempfile
import time
import typing

import servers
from apps import App, Browser, Unexpected, parse_cookie
from clocks import SharedClock
from on_disk import info, wait_for
from walks.history import Cookie, Request
from walks.player import Exchange
from walks.steps import OLD_KEY

DATA = pathlib.Path(__file__).resolve().parent / "data"
VARIANTS = ("managed", "drop-in", "bearer", "accounts")
FIRST_TIME = 1_577_836_800  # 2020, so a test that depends on today's date fails at once
CART = "3 × Żółć"
Jar = dict[str, str]  # a browser's cookies by their names


@dataclasses.dataclass(frozen=True)
class Site:
    """An application with one kind of store, or its site of the walks."""
    folder: pathlib.Path
    variant: str

    def file(self, suffix: str) -> pathlib.Path:
        return DATA / self.folder.name / (self.variant + suffix)


def recorded_sites(folder: pathlib.Path) -> list[Site]:
    sites = [Site(folder, variant) for variant in VARIANTS]
    return [site for site in sites if site.file(".json").exists()]


def restart_browser(app: App, jar: Jar) -> None:
    """Drops the session's cookie. Flask has no other: it remembers a login with a long session."""
    if app.about.get("remembers"):
        jar.pop(app.about["cookie"], None)


class Recording(contextlib.ExitStack):
    """A server with the recorded sessions of a site, and clocks that show the time of the snapshot.
    `browsers` has the users and cookies by the package that wrote them, and by their story."""

    def __init__(self, site: Site) -> None:
        super().__init__()
        self.site = site
        self.scratch = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        for name in ("server", "users"):
            (self.scratch / name).mkdir()
        stored: dict[str, typing.Any] = {"time": FIRST_TIME, "browsers": {}}
        if site.file(".json").exists():
            stored = json.loads(site.file(".json").read_text("utf-8"))
            with tarfile.open(site.file(".tgz")) as archive:
                archive.extractall(self.scratch)
        self.browsers: dict[str, dict[str, dict[str, typing.Any]]] = stored["browsers"]
        self.clock = SharedClock(self.scratch)
        self.load(after=stored["time"] - int(time.time()))

    def load(self, after: int) -> None:
        """Moves the clocks by that many seconds, and starts another server from the snapshot."""
        self.clock.advance(after)
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        snapshots = (self.scratch / "server").iterdir()
        options = [word for each in snapshots
                   for word in ("--restore", each, "--restore-revoked", "no")]
        server = self.enter_context(
            servers.cloakroom(*options, folder=str(self.folder), under=self.clock.server_under))
        self.port = server.port
        self.server = self.enter_context(contextlib.closing(server.connect()))
        wait_for(lambda: info(self.server, "loading") == "0")

    def now(self) -> float:
        return time.time() + self.clock.ahead

    def start(self, root: pathlib.Path = servers.ROOT, **variables: str) -> App:
        """Runs the site of the checkout `root`."""
        variant = self.site.variant
        if variant == "accounts":
            variables |= {"USERS": str(self.scratch / "users"), "SECRET_KEYS": OLD_KEY}
        return self.enter_context(App(
            root / self.site.folder.relative_to(servers.ROOT), self.port, "cloakroom", root=root,
            kind="drop-in" if variant == "drop-in" else "managed", bearer=variant == "bearer",
            walks=variant == "accounts", more=variables | {"OLD_COOKIES": "1"},
            under=self.clock.applications.under))

    def browser(self, app: App) -> Browser:
        browser = Browser(app)
        browser.ahead = self.clock.ahead
        return browser

    def visit(self, app: App, page: str, user: str, jar: Jar) -> dict[str, typing.Any]:
        """Asks a site of the walks for a page, and keeps the reply's cookies in `jar`."""
        request = Request(0, "laptop", page, {}, 0, 0)
        request.cookies = {name: Cookie(value, 0, "other", request) for name, value in jar.items()}
        status, lines, body = Exchange(app, request, user).finish()
        now = self.now()
        for name, value, end in (parse_cookie(line, now) for line in lines):
            jar.pop(name, None)
            if value and end > now:
                jar[name] = value
        if status >= 400:
            raise Unexpected(f"/{page}: status {status}: {body[:300]!r}\n{app.log()[-3000:]}")
        return json.loads(body) if status == 200 else {}

    def save(self) -> None:
        """Leaves out the server's file `clock`, so that it measures the time since the snapshot
        with the false clock, and not by the machine's uptime."""
        self.server.call("SAVE")
        snapshot = max(self.folder.rglob("*.img"))
        self.site.file(".tgz").parent.mkdir(exist_ok=True)
        with tarfile.open(self.site.file(".tgz"), "w:gz") as archive:
            archive.add(snapshot, f"server/{snapshot.relative_to(self.folder)}")
            archive.add(self.scratch / "users", "users")
        stored = {"time": int(self.now()) + 1, "browsers": self.browsers}
        self.site.file(".json").write_text(json.dumps(stored, indent=1) + "\n")
