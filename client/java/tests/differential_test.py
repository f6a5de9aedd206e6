"""Differential tests for cases that random calls do not reach. Each must give the same result with
this store and with RedisIndexedSessionRepository."""

import json

import servers
from apps import Browser
from shop import CONTEXT, ShopCase, calls, ends_of, id_of, sign_in, start


class WithCloakroom(ShopCase):
    client = "lettuce+limit+events+customized"

    def as_admin(self, *call: object):
        return calls(Browser(self.app), list(call))[0]

    def test_repository_customizers_are_applied(self) -> None:
        browser = self.anonymous()
        calls(browser, ["set", "cart", [1, 2]])
        calls(browser, ["shrink", "cart"])
        self.assertEqual(calls(browser, ["interval"], ["get", "cart"]), [3000, "[2]"])
        self.assertRegex(id_of(browser), "^custom-")

    def test_interval_of_zero_ends_the_session_and_leaves_its_cookie(self) -> None:
        for browser in (Browser(self.app), self.anonymous(), self.login()):
            calls(browser, ["set", "cart", "4"], ["setInterval", 0])
            self.assertEqual(calls(browser, ["requested"], ["exists"]),
                             [[f"<id>{browser.cookie.partition('=')[2]}</id>", False], False])

    def test_listed_sessions_can_have_their_role_and_login_removed(self) -> None:
        browser = self.login()
        self.as_admin("RoleOfOthers", self.name, "GUEST")
        self.assertEqual(calls(browser, ["hasRole", "USER"], ["hasRole", "GUEST"]), [False, True])
        self.as_admin("SetOthers", self.name, {CONTEXT: None})
        for _ in range(2):
            self.assertEqual(self.as_admin("Count", self.name), 0)
            self.assertEqual(browser.sees("cart"), (None, "3"))

    def test_listed_session_ids_differ_after_the_first_30_characters(self) -> None:
        """Spring Session's findbyusername sample displays only the suffix of an id."""
        for _ in range(2):
            sign_in(Browser(self.app), "a")
        self.assertEqual(len({each[30:] for each in self.as_admin("List", "a")}), 2)

    def test_expire_now_runs_the_logout_handlers_at_the_next_request(self) -> None:
        browsers = [Browser(self.app), Browser(self.app)]
        for each in browsers:
            sign_in(each, self.name, "&remember-me=on")
        calls(browsers[0], ["ExpireAll", self.name])
        for each in browsers:
            session_id = id_of(each)
            self.assertIn(b"has been expired", each.receive(each.send("/me"))[1])
            self.assertEqual((each.cookie, each.other_cookies["remember-me"], each.user),
                             ("", "", None))
            self.assertEqual(ends_of(self.app, session_id), [["SessionDeletedEvent", "null"]])
        self.assertEqual(ends_of(self.app, self.name), [["LogoutSuccessEvent", ""]] * 2)

    def test_listeners_get_the_id_and_the_attributes_of_an_ended_session(self) -> None:
        deleted = self.login()
        self.as_admin("Delete", *self.as_admin("List", self.name))
        expiring = [self.anonymous(), self.login(), self.login()]
        expiring[-1].get("/leave")
        for each in expiring:
            calls(each, ["setInterval", 1])
        for each in expiring:
            self.assertEqual(ends_of(self.app, id_of(each)), [["SessionExpiredEvent", "3"]])
        self.assertEqual(ends_of(self.app, id_of(deleted)), [["SessionDeletedEvent", "3"]])

    def test_principal_name_may_be_long(self) -> None:
        self.name += "x" * 1500
        browser = self.login()
        self.as_admin("SetOthers", self.name, {"cart": "4"})
        self.assertEqual(browser.sees("cart"), (self.name, "4"))

    def test_principal_name_may_differ_in_each_request(self) -> None:
        browser = self.anonymous()
        calls(browser, ["loginCustomer"])
        with browser.slow("/calls", calls=json.dumps([["wait"], ["set", "cart", "4"]])):
            calls(browser, ["assignAgain", CONTEXT])
            calls(browser, ["role", "GUEST"])
        self.assertEqual(calls(browser, ["get", "cart"]), ["4"])


class WithSpringsRepository(WithCloakroom):
    @classmethod
    def setUpClass(cls) -> None:
        redis = cls.enterClassContext(servers.redis())
        cls.app = cls.enterClassContext(start(redis.port, cls.client, "usual"))

    def setUp(self) -> None:
        self.name = self.id()
