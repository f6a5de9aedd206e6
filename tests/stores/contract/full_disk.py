"""While the server's disk is full, pages can read their sessions, and users can log out."""

import contextlib
import itertools
import pathlib
import tempfile
from collections.abc import Callable

from apps import NAMESPACE, App, Browser, description
from clocks import SharedClock
from places import Place
from walks import steps
from walks.history import Request
from walks.player import Player

from .case import StoreCase, not_for

WAYS_OUT = ("/logout", "/leave", "/end", "/end-others", "/end-all",
            "/logout as ana", "/leave as ana")
Fullness = Callable[[], contextlib.AbstractContextManager[None]]
# The status of each page, and the pages that have not had their effect.
Outcome = tuple[dict[str, int], list[str]]


class FillableCase(StoreCase):
    """Its server has a log, and so no test mode. Only the application's clock advances."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.clock = SharedClock(pathlib.Path(cls.scratch))
        # A hosted application is slow to start under another clock, and times no cookies.
        cls.under = () if description(cls.folder).get("hosted") else cls.clock.applications.under
        cls.port = cls.enterClassContext(Place()).port  # some applications connect at their start
        cls.app = cls.enterClassContext(cls.start())

    def setUp(self) -> None:
        """Starts a new server, whose disk has not been full yet."""
        self.place = self.enterContext(Place())
        self.server = self.enterContext(contextlib.closing(self.place.server.connect()))
        self.app.tap.store_port = self.place.port
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "quantum-ms", 0)

    def assert_works_as_at_full_memory(self, log_out: Callable[[Fullness], Outcome]) -> None:
        """A page may fail only if it does at full memory too, as when it starts a new session."""
        by_memory, _ = log_out(self.place.with_full_memory)
        by_disk, ineffective = log_out(self.place.with_full_disk)
        self.assertEqual(ineffective, [], by_disk)
        self.assertEqual({way: status for way, status in by_disk.items()
                          if status not in (200, by_memory[way])}, {}, self.app.log()[-3000:])


class FullDisk(FillableCase):
    @classmethod
    def start(cls, mode: str = "cloakroom", **more: str) -> App:
        return App(cls.folder, cls.port, mode, cls.client, kind=cls.kind,
                   more={"STORE_ROLLING": "1"} | more, under=cls.under)

    def make_cookies_due(self) -> None:
        self.clock.advance(86400)

    def test_page_that_only_reads_works_but_a_change_fails(self) -> None:
        user, visitor = self.logged_in(), self.visitor()
        self.make_cookies_due()
        start = len(self.app.log())
        with self.place.with_full_disk():
            self.assertEqual((user.sees("cart"), visitor.sees("cart")), (("ana", "3"), (None, "3")))
            self.assertIsNone(Browser(self.app).user)
            self.assertNotIn("MISCONF", self.app.log()[start:])
            status = user.status("/set", key="cart", value="4")
            if self.store == "express drop-in":  # express-session saves after the headers
                self.app.wait_for_log("MISCONF", start)
            else:
                self.assertGreaterEqual(status, 500)

    def test_logouts_work_as_at_full_memory(self) -> None:
        self.assert_works_as_at_full_memory(self.log_out_in_each_way)

    def log_out_in_each_way(self, full: Fullness) -> Outcome:
        ways = {}
        for way in WAYS_OUT:
            user = self.place.new_user()
            phone = self.logged_in(user)
            handle = self.devices(user)[0]["handle"].decode()
            caller = self.logged_in(user) if way.startswith("/end") else phone
            if way.endswith("as ana"):
                caller.get("/impersonate", user="ana")
            ways[way] = caller, phone.copy(), handle
        self.make_cookies_due()
        with full():
            statuses = {way: caller.status(way.split()[0], handle=handle)
                        for way, (caller, _, handle) in ways.items()}
        return statuses, [way for way, (_, copy, _) in ways.items() if copy.user]

    def assert_logs_out(self, app: App, path: str) -> None:
        app.tap.store_port = self.place.port
        browser = Browser(self.enterContext(app))
        browser.get("/login", user="ana")
        with self.place.with_full_disk():
            browser.copy().status(path)
        self.assertIsNone(browser.user)

    @not_for("fastify", "hono", "next", "fastapi", "recipe")
    def test_logout_works_while_old_sessions_migrate_from_the_same_server(self) -> None:
        self.assert_logs_out(self.start("move"), "/logout")

    @not_for("managed", "php", "spring", "scs", "gorilla", "gin", "echo")
    def test_passports_logout_works_without_the_option_user(self) -> None:
        self.assert_logs_out(self.start(STORE_NO_USER="1"), "/leave")

    def test_only_the_end_of_a_login_waits_for_fsync(self) -> None:
        """A drop-in store may see a renewal only as a logout and a login."""
        browser = self.logged_in()
        with self.app.tap.recording() as exchanges:
            for path in ("/me", "/set", "/unset", *["/renew"] * (self.kind == "managed")):
                browser.get(path, key="cart", value="4")
        words = {word for each in exchanges for word in each.words}
        self.assertFalse(words & {b"SESSION.DESTROY", b"SESSION.REVOKE", b"LOGOUT"})


class FullDiskSite(FillableCase):
    """The site of the walks, which has the framework's own logout and its remember cookie."""

    @classmethod
    def start(cls) -> App:
        return App(cls.folder, cls.port, "cloakroom", walks=True,
                   more={"USERS": cls.scratch, "SECRET_KEYS": steps.OLD_KEY},
                   under=cls.under)

    @staticmethod
    def take(player: Player, walk: str) -> Request:
        for step in steps.parse(walk):
            player.take(0, step)
        return next(each.request for each in reversed(player.history) if each.request)

    def test_logouts_of_a_remembered_browser_work_as_at_full_memory(self) -> None:
        self.assert_works_as_at_full_memory(self.log_out_in_each_way)

    def log_out_in_each_way(self, full: Fullness) -> Outcome:
        """The thief has a copy of the laptop's remember cookie, or of all its cookies."""
        remembers = self.app.about["walks"].get("remembers")
        pages = {"view": [], "logout": ["thief"], "end-all": ["thief", "phone"],
                 "end-others": ["thief", "phone"] if remembers else ["phone"]}
        players = {}
        for page, has_session in itertools.product(pages, (True, False)[:1 + bool(remembers)]):
            player = Player([self.app], {}, self.app, self.server, self.clock, 0)
            loot = "remember" if page == "end-others" else "all"
            self.take(player, f"phone remember; laptop remember; laptop view; steal {loot}")
            if not has_session:
                del player.jars["laptop"][player.session_cookie]
            players[page, has_session] = player
        self.clock.advance(steps.WAITS[1])
        with full():
            requests = {way: self.take(player, f"laptop {way[0]}")
                        for way, player in players.items()}
        wrong = [f"{way}: {each} is logged in" for way, player in players.items()
                 for each in pages[way[0]] if self.take(player, f"{each} view").is_logged_in]
        wrong += [f"{way}: no user" for way, request in requests.items()
                  if way[0] == "view" and not request.is_logged_in]
        return {str(way): request.status for way, request in requests.items()}, wrong
