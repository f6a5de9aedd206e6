"""Requests that leave before a new cookie arrives, forms that are sent twice, and second
factors. Unlike the walks, these run with every store."""

import contextlib
import itertools
import time
from collections.abc import Iterator

from apps import NAMESPACE, Browser
from cases import named
from places import HEAD_STARTS

from .case import StoreCase, not_for
from .differences import LATE_COOKIE, NO_GRACE, ONE_ID, TWO_DEVICES
from .driver import PAST_GRACE_MS, Driver
from .rules import Rule
from .table import STATES

FACTOR = {"key": "factor", "value": "1"}
HTML = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"
# The headers of requests whose reply the user may get to see as a page.
PAGES = {
    "navigation": {"Accept": HTML, "Sec-Fetch-Dest": "document", "Sec-Fetch-Mode": "navigate"},
    "frame": {"Accept": HTML, "Sec-Fetch-Dest": "iframe", "Sec-Fetch-Mode": "navigate"},
    "Turbo": {"Accept": "text/vnd.turbo-stream.html, text/html, application/xhtml+xml",
              "Sec-Fetch-Dest": "empty", "Sec-Fetch-Mode": "cors"},
    "Inertia": {"Accept": "text/html, application/xhtml+xml", "X-Requested-With": "XMLHttpRequest"},
    "plain HTTP": {"Accept": HTML},
    "curl": {"Accept": "*/*"},
    "no headers": {},
}
BACKGROUND = {
    "fetch": {"Accept": "*/*", "Sec-Fetch-Dest": "empty", "Sec-Fetch-Mode": "cors"},
    "image": {"Accept": "image/webp,*/*", "Sec-Fetch-Dest": "image", "Sec-Fetch-Mode": "no-cors"},
    "prefetch": PAGES["navigation"] | {"Sec-Purpose": "prefetch"},
    "Turbo's prefetch": PAGES["Turbo"] | {"X-Sec-Purpose": "prefetch"},
    "jQuery over plain HTTP": {"Accept": "*/*", "X-Requested-With": "XMLHttpRequest"},
    "JSON over plain HTTP": {"Accept": "application/json, text/plain, */*"},
}


class Browsers(StoreCase):
    def replaced_ids(self, *paths: str) -> Iterator[tuple[Browser, Browser]]:
        """Yields the owner, and a tab with the id that one of these pages has just replaced. The
        tab sends background requests."""
        for path in paths:
            if path == "/reauth" and self.kind == "drop-in":
                continue
            self.setUp()
            owner = self.visitor() if path == "/login" else self.logged_in()
            tab = owner.copy()
            tab.own_headers = BACKGROUND["fetch"]
            owner.get(path, user="ana", **FACTOR)
            self.replaced_by = path
            yield owner, tab

    def starts_session(self, tab: Browser) -> bool:
        (copy := tab.copy()).status("/set", key="flash", value="Please log in")
        return copy.got_cookie

    @not_for("drop-in", "recipe", "laravel")  # The page of limits has Laravel's case.
    def test_login_with_a_superseded_id_needs_no_room_under_the_session_limit(self) -> None:
        for on_limit, others in itertools.product(("evict", "reject"), (0, 1)):
            with self.subTest(on_limit=on_limit, others=others):
                self.setUp()
                self.server.call("SESSION.POLICY", NAMESPACE, "SET", "max", others + 1,
                                 "on-limit", on_limit)
                *phones, owner = [self.logged_in() for _ in range(others + 1)]
                with (tab := owner.copy()).slow("/login", user="ana"):
                    owner.get("/renew")
                self.assertEqual([each.user for each in (tab, *phones)], ["ana"] * (others + 1))

    def test_bearer_header_needs_the_option(self) -> None:
        client = Browser(self.app)
        client.own_headers["Authorization"] = "Bearer none"
        client.get("/login", user="ana")
        self.assertEqual(bool(client.header("Session-Token")), self.app.is_bearer)

    @not_for(LATE_COOKIE)
    def test_replaced_id_sets_no_cookie_and_counts_as_no_reuse(self) -> None:
        for owner, tab in self.replaced_ids("/login", "/reauth", "/renew"):
            self.server.call("SESSION.POLICY", NAMESPACE, "SET", "on-reuse", "revoke")
            for path in ("/me", "/set", "/renew"):
                tab.status(path, key="flash", value="1")
                self.assertFalse(tab.got_cookie, f"{path} after {self.replaced_by}")
            self.assertEqual(owner.sees("cart"), ("ana", "3"))

    @not_for(LATE_COOKIE)
    def test_only_a_page_with_the_id_from_before_a_visitors_login_starts_a_session(self) -> None:
        """After a double click, the browser may show a new login form, which needs a session."""
        for _, tab in self.replaced_ids("/login", "/reauth", "/renew"):
            for name, headers in (PAGES | BACKGROUND).items():
                tab.own_headers = headers
                starts = self.replaced_by == "/login" and name in PAGES and not tab.is_bearer
                self.assertEqual(self.starts_session(tab), starts,
                                 f"{name} after {self.replaced_by}")

    @not_for(LATE_COOKIE, "rack")  # The login of the Rack application leaves a placeholder.
    def test_login_marker_is_in_no_count_of_sessions(self) -> None:
        self.visitor().get("/login", user="ana")
        self.assertEqual(named(self.server.call("SESSION.STATS", NAMESPACE))["live"], 1)

    @not_for(LATE_COOKIE)
    def test_replaced_id_starts_a_session_after_ten_seconds_however_often_it_is_sent(self) -> None:
        for _, tab in self.replaced_ids("/login", "/reauth"):
            self.advance(5)
            self.starts_session(tab)
            self.advance(5)
            self.assertTrue(self.starts_session(tab), self.replaced_by)

    @not_for(LATE_COOKIE)
    def test_replaced_id_starts_a_session_once_the_login_has_ended(self) -> None:
        """Otherwise a login form could not store its CSRF token."""
        for _, tab in self.replaced_ids("/login", "/reauth", "/renew"):
            self.server.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
            self.assertTrue(self.starts_session(tab), self.replaced_by)

    @not_for(NO_GRACE, LATE_COOKIE)
    def test_replaced_id_counts_as_reuse_later(self) -> None:
        for owner, tab in self.replaced_ids("/renew"):
            self.server.call("SESSION.POLICY", NAMESPACE, "SET", "on-reuse", "revoke")
            self.server.call("TEST.ADVANCE", PAST_GRACE_MS)
            self.assertEqual((tab.user, owner.user), (None, None))

    @not_for(LATE_COOKIE)
    def test_logout_that_ends_nothing_leaves_the_cookie(self) -> None:
        """The browser may have logged in again while the request was under way."""
        browser = self.logged_in()
        tab = browser.copy()
        browser.get("/logout")
        tab.get("/logout")
        self.assertFalse(tab.got_cookie)

    def send_twice(self, browser: Browser, path: str, overlaps: bool) -> list[Browser]:
        first, second = browser.copy(), browser.copy()
        query = {"user": "ana", **FACTOR}
        with second.slow(path, **query) if overlaps else contextlib.nullcontext():
            first.get(path, **query)
        if not overlaps:
            second.get(path, **query)
        return [first, second]

    def test_login_that_is_sent_twice_makes_one_device_with_either_reply(self) -> None:
        for overlaps in (True, False):
            with self.subTest(overlaps=overlaps):
                self.setUp()
                replies = self.send_twice(self.visitor(), "/login", overlaps)
                self.assertEqual([each.user for each in replies], ["ana"] * 2)
                if not self.has(TWO_DEVICES):
                    self.assertEqual([each.sees("cart") for each in replies], [("ana", "3")] * 2)
                    self.assertEqual(len(self.devices()), 1)

    @not_for(TWO_DEVICES, "php", "laravel", "symfony", "go")  # see docs/frameworks/store-rules.md
    def test_requests_that_begin_after_a_login_as_another_user_keep_that_login(self) -> None:
        """Such a login ends the cookie's session, so neither of its ids counts as replaced."""
        for state in ["logged_in"] + ["unknown"] * (not self.has(ONE_ID)):
            with self.subTest(state):
                self.setUp()
                tab, driver = Browser(self.app), Driver(self.app, self.server)
                for event in STATES[state][0]:
                    driver.run("earlier", event, tab)
                tab.copy().get("/login", user="ana")
                self.assertFalse(self.starts_session(tab), Rule.REPLACED_ID)
                tab.get("/login", user="ana")
                self.assertEqual((tab.user, len(self.devices())), ("ana", 1), Rule.SENT_TWICE)

    @not_for("drop-in")
    def test_second_factor_that_is_sent_twice_makes_one_device_with_either_reply(self) -> None:
        replies = self.send_twice(self.logged_in(), "/reauth", overlaps=True)
        self.assertEqual([each.sees("factor") for each in replies], [("ana", "1")] * 2)
        self.assertTrue(self.has(TWO_DEVICES) or len(self.devices()) == 1)

    @not_for(TWO_DEVICES)
    def test_second_login_of_a_form_is_refused_after_a_revocation(self) -> None:
        def gets_in(head_start: float) -> bool:
            self.setUp()
            owner = self.visitor()
            thief = owner.copy()
            with thief.slow("/login", user="ana"):
                time.sleep(head_start)
                self.server.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
                time.sleep(head_start)
                owner.get("/login", user="ana")
            return thief.user is not None

        self.assertFalse(all(map(gets_in, HEAD_STARTS)), Rule.REFUSAL)

    def test_logins_without_a_cookie_are_never_duplicates(self) -> None:
        for overlaps in (True, False):
            self.setUp()
            self.send_twice(Browser(self.app), "/login", overlaps)
            self.assertEqual(len(self.devices()), 2)

    def test_login_is_no_duplicate_after_ten_seconds_or_as_another_user(self) -> None:
        for seconds, user in ((10, "ana"), (0, "bob")):
            with self.subTest(user):
                self.setUp()
                owner = self.visitor()
                late = owner.copy()
                owner.get("/login", user="ana")
                owner.get("/set", **FACTOR)
                self.advance(seconds)
                late.get("/login", user=user)
                self.assertEqual([owner.sees("factor"), late.sees("factor")],
                                 [("ana", "1"), (user, None)])

    def test_old_cookie_and_password_never_gain_the_second_factor(self) -> None:
        paths = ["/renew"] + ["/reauth"] * (self.kind == "managed")
        for path, is_stolen_early in itertools.product(paths, (True, False)):
            with self.subTest(path, is_stolen_early=is_stolen_early):
                self.setUp()
                owner = self.visitor()
                thief = owner.copy()
                owner.get("/login", user="ana")
                thief = thief if is_stolen_early else owner.copy()
                owner.get(path, **FACTOR)
                thief.status("/login", user="ana")
                self.assertEqual(thief.sees("factor")[1], None)

    @not_for("drop-in")
    def test_reauth_keeps_the_device_and_ends_its_old_id_at_once(self) -> None:
        owner = self.logged_in()
        thief, (before,) = owner.copy(), self.devices()
        self.advance(60)
        owner.get("/reauth", **FACTOR)
        self.assertEqual([owner.sees("cart", "factor"), thief.sees("cart", "factor")],
                         [("ana", "3", "1"), (None, None, None)])
        self.assertEqual([each["handle"] for each in self.devices()], [before["handle"]])

    @not_for("drop-in")
    def test_reauth_gives_nothing_to_a_thief_who_renews_first(self) -> None:
        owner = self.logged_in()
        thief = owner.copy()
        with owner.slow("/reauth", **FACTOR):
            thief.get("/renew")
        self.assertEqual([owner.sees("factor"), thief.sees("factor")], [("ana", "1"), (None, None)])

    @not_for("drop-in")
    def test_ending_other_devices_spares_this_one_under_its_new_id(self) -> None:
        for path in ("/renew", "/reauth"):
            with self.subTest(path):
                owner, phone = self.logged_in(), self.logged_in()
                with owner.copy().slow("/end-others"):
                    owner.get(path, **FACTOR)
                self.assertEqual((owner.user, phone.user), ("ana", None))
