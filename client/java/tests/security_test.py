"""Tests Spring Security's form login and session limit."""

import hashlib
import json

from apps import NAMESPACE, Browser
from cases import named
from on_disk import wait_for
from shop import ShopCase, calls, id_of, send_login_form, sign_in, with_id

FAILED = "/sign-in?error"


class Security(ShopCase):
    client = "lettuce+limit"

    def test_session_limit_expires_the_least_recently_used_session(self) -> None:
        self.policy("quantum-ms", 0)
        first, second = self.login(), self.login()
        self.assertEqual(sign_in(first, self.name), "/", "the same browser is no third")
        self.assertEqual(second.user, self.name)
        last_use = self.stored(second)["seen"]
        wait_for(lambda: first.user == self.name and self.stored(first)["seen"] > last_use)
        third = self.login()
        self.assertIn(b"has been expired", second.receive(second.send("/me"))[1])
        self.assertEqual([each.user for each in (first, second, third)],
                         [self.name, None, self.name])

    def test_page_with_the_id_from_before_a_login_starts_a_session(self) -> None:
        for app in self.app, self.other_app("lettuce+immediate"):
            browser = self.anonymous(app)
            page, poll, socket = browser.copy(), browser.copy(), browser.copy()
            poll.own_headers = {"Accept": "application/json"}
            socket.own_headers = {"Upgrade": "websocket"}
            marker = hashlib.sha256(f"{NAMESPACE}\0{id_of(browser)}".encode()).hexdigest()
            marker += "{" + id_of(browser) + "}"
            sign_in(browser, self.name)
            intruder = with_id(app, "~login:" + marker)
            intruder.get("/logout")
            for each in page, poll, socket:
                each.get("/set", key="lang", value="de")
            self.assertEqual([each.got_cookie for each in (page, poll, socket)],
                             [True, False, False])

    def test_session_limit_rejects_a_login_even_with_stable_listed_ids(self) -> None:
        app = self.other_app("jedis+limit+prevent",
                             settings={"cloakroom.session.stable-listed-ids": True})
        first, second, third = self.login(app), self.login(app), self.anonymous(app)
        self.assertEqual([sign_in(each, self.name) for each in (third, first)], [FAILED, "/"])
        self.assertEqual([each.user for each in (first, second, third)], [self.name] * 2 + [None])
        self.assertEqual(calls(first, ["List", self.name]), calls(third, ["List", self.name]))
        second.status("/sign-out")
        self.assertEqual(sign_in(third, self.name), "/")

    def test_expire_now_is_not_undone_by_a_concurrent_request(self) -> None:
        browser = self.login()
        # A stored session may lack the digest.
        self.place.call("SESSION.SET", id_of(browser), "DEL", 1, ".digest")
        with browser.slow("/calls", calls='[["wait"], ["role", "ADMIN"], ["renew"]]'):
            calls(Browser(self.app), ["ExpireAll", self.name])
        self.assertIsNone(self.place.call("SESSION.GET", id_of(browser)))
        self.assertIn(b"has been expired", browser.receive(browser.send("/me"))[1])

    def test_expiry_notice_is_spared_by_the_policy_for_unread_sessions(self) -> None:
        self.place.call("SESSION.REVOKEALL", NAMESPACE)
        self.policy("anon-unread", 60)
        self.login()
        calls(Browser(self.app), ["ExpireAll", self.name])
        notice, = map(named, self.place.call("SESSION.SCAN", NAMESPACE)[1])
        self.assertGreater(notice["deadline"] - notice["created"], 60_000)

    def test_expire_now_lets_the_browser_log_in_again_at_once(self) -> None:
        browser = self.login()
        calls(Browser(self.app), ["ExpireAll", self.name])
        old = browser.copy()
        self.assertEqual(sign_in(browser, self.name), "/")
        self.assertEqual((browser.sees("cart"), old.user), ((self.name, None), None))

    def test_session_limit_adds_no_command_to_a_request(self) -> None:
        self.assertEqual(self.sent_by(self.login(), "/me"), [b"SESSION.GET"])

    def test_rejected_form_login_keeps_the_anonymous_session(self) -> None:
        self.policy("max", 1, "on-limit", "reject", "strict-login", "yes")
        for app in (self.app, self.other_app("lettuce+immediate")):
            self.name, blocked = self.place.new_user(), self.place.new_user()
            self.login(app)
            self.place.call("SESSION.BLOCK", NAMESPACE, blocked)
            for user, error in ((self.name, "SessionLimit"), (blocked, "UserBlocked")):
                for browser, cart in ((self.anonymous(app), "3"), (Browser(app), None)):
                    self.assertEqual(sign_in(browser, user, "&remember-me=on"), FAILED)
                    self.assertEqual(browser.sees("cart"), (None, cart))
                    status, body = browser.receive(browser.send("/login", user=user))
                    self.assertEqual((status, body), (409, b'{"error":"%bException"}'
                                                      % error.encode()))
                    self.assertEqual(browser.sees("cart"), (None, cart))

    def test_password_check_begins_the_login_even_if_the_session_has_ended(self) -> None:
        """Another service resets the password, and the page then logs in with the new one."""
        for browser in (self.anonymous(), self.login()):
            with browser.slow("/calls", calls=json.dumps([["wait"], ["authenticate", self.name]])):
                self.place.call("BLPOP", "nothing", "0.01")
                self.place.call("SESSION.REVOKE", NAMESPACE, self.name, "ALL")
            self.assertEqual(browser.user, self.name)

    def test_form_that_is_sent_twice_logs_in_with_either_reply(self) -> None:
        def send_first(name: bytes) -> None:
            if name == b"SESSION.ROTATE":
                self.app.tap.hook = None
                sign_in(first, self.name)

        second = self.login(self.app)
        first = second.copy(self.other_app("jedis"))
        with self.app.tap.calling(send_first):
            sign_in(second, self.name)
        self.assertEqual((first.user, second.user), (self.name, self.name))

    def test_second_click_that_fails_the_csrf_check_leaves_the_logins_cookie(self) -> None:
        first = self.anonymous(self.other_app("lettuce+csrf"))
        second = first.copy()
        sign_in(first, self.name)
        status, _ = send_login_form(second, self.name, "&_csrf=earlier", "secret")
        self.assertEqual((status, second.got_cookie), (403, False))
        second.get("/set", key="cart", value="4")
        self.assertEqual(second.sees("cart"), (None, "4"), "the next page starts a session")

    def test_login_that_is_dropped_with_its_session_is_logged(self) -> None:
        browser, logged = self.login(), len(self.app.log())
        with browser.slow("/login", user=self.name):
            self.place.call("SESSION.REVOKE", NAMESPACE, self.name, "ALL")
        self.assertEqual((browser.got_cookie, browser.user), (False, None))
        self.assertEqual(self.app.log()[logged:].count("beginLogin"), 1)

    def test_login_supports_the_migrate_session_strategy(self) -> None:
        browser = self.login(self.other_app("lettuce+migrating"))
        old = browser.copy()
        sign_in(browser, self.name)
        self.assertEqual((browser.sees("cart"), old.user), ((self.name, "3"), None))
