"""What released packages have stored is valid with this checkout's: see README.md."""

import typing
import unittest
from collections.abc import Callable

from apps import NAMESPACE, App, Browser
from cases import DAY, HOUR, named
from walks.steps import WAITS

from .recording import CART, Recording, Site, restart_browser

Facts = dict[str, typing.Any]


class RecordedCase(unittest.TestCase):
    """The tests share a server. Each story has its own user, and only one test uses it."""
    site: Site
    recording: Recording
    app: App

    @classmethod
    def setUpClass(cls) -> None:
        cls.recording = cls.enterClassContext(Recording(cls.site))
        cls.app = cls.recording.start()

    def check_each(self, story: str, check: Callable[[Facts], None]) -> None:
        found = {writer: stories[story] for writer, stories in self.recording.browsers.items()
                 if story in stories}
        self.assertTrue(found)
        for writer, facts in found.items():
            with self.subTest(writer, story=story):
                check(facts)

    def devices(self, user: object) -> list[Facts]:
        listed = self.recording.server.call("SESSION.LIST", NAMESPACE, user)[1]
        return [named(each) for each in listed]


class Sessions(RecordedCase):
    def browser(self, facts: Facts) -> Browser:
        """The recorded browser, after it has read its session and written to it."""
        browser = self.recording.browser(self.app)
        browser.cookie, browser.other_cookies = facts["cookie"], dict(facts["other_cookies"])
        self.assertEqual(browser.sees("cart"), (facts["user"], CART))
        browser.get("/set", key="lang", value="pt")
        self.assertEqual(browser.sees("cart", "lang"), (facts["user"], CART, "pt"))
        return browser

    def test_visitor_keeps_the_cart_and_logs_in(self) -> None:
        def check(facts: Facts) -> None:
            browser = self.browser(facts)
            browser.get("/login", user="ana")
            self.assertEqual(browser.sees("cart"), ("ana", CART))

        self.check_each("visitor", check)

    def test_login_stays_one_device_until_its_logout(self) -> None:
        def check(facts: Facts) -> None:
            browser = self.browser(facts)
            browser.get("/renew")
            self.assertEqual(browser.sees("cart"), (facts["user"], CART))
            self.assertEqual([each["current"] for each in browser.get("/devices")], [True])
            stolen = browser.copy()
            browser.get("/logout")
            self.assertEqual((stolen.user, self.devices(facts["user"])), (None, []))

        self.check_each("login", check)
        self.check_each("renewed", check)

    def test_remembered_login_keeps_its_lifetime(self) -> None:
        def check(facts: Facts) -> None:
            # A drop-in store may have shortened it. Whole bags get their user at the first read.
            stored = [each["deadline"] / 1000 - HOUR for each in self.devices(facts["user"])]
            self.browser(facts)
            device, = self.devices(facts["user"])
            self.assertGreater(device["deadline"] / 1000,
                               min([self.recording.now() + 59 * DAY, *stored]))

        self.check_each("remembered", check)

    def test_impersonation_goes_on_and_returns_to_the_employee(self) -> None:
        def check(facts: Facts) -> None:
            browser = self.browser(facts)
            browser.get("/unimpersonate")
            self.assertEqual(browser.user, facts["employee"])
            self.assertEqual([len(self.devices(facts[role])) for role in ("employee", "user")],
                             [1, 0])

        self.check_each("impersonation", check)


class RememberCookies(RecordedCase):
    def test_remember_cookie_logs_in_with_its_session_and_after_that_has_expired(self) -> None:
        def with_session(facts: Facts) -> None:
            shown = self.recording.visit(self.app, "private", facts["name"], {**facts["cookies"]})
            self.assertEqual(shown.get("user"), facts["user"])
            self.assertIsNotNone(shown["profile"])

        def after_a_restart(facts: Facts) -> None:
            restart_browser(self.app, facts["cookies"])
            for page in ("private", "save", "private"):
                shown = self.recording.visit(self.app, page, facts["name"], facts["cookies"])
                self.assertEqual(shown.get("user"), facts["user"], page)

        self.check_each("present", with_session)
        self.check_each("resumed", with_session)
        self.recording.load(after=WAITS[-1])
        self.app.tap.store_port = self.recording.port
        for story in ("present", "resumed", "returning"):
            self.check_each(story, after_a_restart)
