"""A refused login that the application does not catch gives a status of 4xx."""

import time

from apps import NAMESPACE, Browser
from places import HEAD_STARTS

from .case import StoreCase


class Refusals(StoreCase):
    @property
    def status(self) -> int:
        return 409 if self.folder.name == "rails" else 403

    def check_refused(self, browser: Browser) -> None:
        self.assertEqual(browser.status("/login", user="ana", uncaught=1), self.status,
                         self.app.log()[-3000:])
        self.assertIsNone(browser.user)

    def test_blocked_user_is_refused(self) -> None:
        self.server.call("SESSION.BLOCK", NAMESPACE, "ana")
        for browser in (Browser(self.app), self.visitor(), self.logged_in("bob")):
            with self.subTest(has_cookie=bool(browser.cookie)):
                self.assertEqual(browser.status("/login", user="ana", uncaught=1), self.status,
                                 self.app.log()[-3000:])
                self.assertNotEqual(browser.user, "ana")
        self.assertEqual(self.devices(), [])

    def test_login_over_the_session_limit_is_refused(self) -> None:
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "max", 1, "on-limit", "reject")
        first, second = self.logged_in(), self.visitor()
        self.check_refused(second)
        self.assertEqual(first.user, "ana")
        if self.kind == "managed":
            self.assertEqual(second.sees("cart"), (None, "3"))

    def test_revoked_login_is_refused(self) -> None:
        for head_start in HEAD_STARTS:
            browser = self.visitor()
            with browser.slow("/login", user="ana", uncaught=1) as status:
                time.sleep(head_start)
                self.server.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
            if browser.user is None:
                break
        self.assertIsNone(browser.user)
        self.assertEqual(status[0], self.status)

    def test_application_can_still_catch_the_error(self) -> None:
        self.server.call("SESSION.BLOCK", NAMESPACE, "ana")
        self.assertEqual(self.visitor().status("/login", user="ana"), 409)
