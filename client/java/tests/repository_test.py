"""Tests lifetimes, renewals, listed sessions and late requests."""

import json
import time

from apps import NAMESPACE, Browser
from cases import named
from on_disk import wait_for
from shop import CONTEXT, PRINCIPAL, ShopCase, calls, id_of, sign_in, with_id

YEAR_MS = 365 * 86400 * 1000


class Repository(ShopCase):
    def test_save_sends_only_the_changed_attribute(self) -> None:
        browser = self.login()
        self.assertEqual(named(self.stored(browser)["fields"]).keys(),
                         {"cart", "SPRING_SECURITY_CONTEXT", ".created", ".interval"})
        self.assertEqual(self.sent_by(browser, "/set", key="lang", value="pt"),
                         [b"SESSION.GET", b"SESSION.SAVE"])
        self.assertEqual(self.app.tap.last[b"SESSION.SAVE"][3:6], [b"FIELDS", b"1", b"lang"])

    def test_idle_timeout_is_extended_by_a_request_but_not_by_a_lookup(self) -> None:
        self.policy("quantum-ms", 0)
        browser = self.login()

        def extends(action) -> bool:
            before = self.stored(browser)
            wait_for(lambda: time.time() * 1000 > before["seen"] + 5)
            action()
            return self.stored(browser)["deadline"] > before["deadline"]

        self.assertTrue(extends(lambda: self.assertEqual(len(self.sent_by(browser, "/me")), 2)))
        self.assertFalse(extends(lambda: calls(Browser(self.app), ["Find", id_of(browser)])))
        self.assertTrue(extends(lambda: calls(Browser(self.app), ["Touch", id_of(browser)])))

    def test_max_inactive_interval_never_expires_if_negative_and_expires_if_zero(self) -> None:
        browser = self.anonymous()
        calls(browser, ["setInterval", -1])
        sign_in(browser, self.name)
        with browser.slow("/set", key="cart", value="4"):
            calls(browser, ["setInterval", 60], ["setInterval", -5])
        self.assertEqual(calls(browser, ["interval"]), [-5])
        self.assertGreater(self.stored(browser)["deadline"], time.time() * 1000 + 9 * YEAR_MS)
        calls(browser, ["setInterval", 0])
        other = self.login()
        calls(Browser(self.app), ["Backdate", id_of(other)])
        self.assertEqual((browser.user, other.user), (None, None))

    def test_renewal_keeps_the_device_and_concurrent_changes(self) -> None:
        browser = self.login()
        old, created = browser.copy(), calls(browser, ["created"])
        device, = browser.get("/devices")
        with browser.slow("/renew"):
            old.get("/set", key="lang", value="pt")
        self.assertEqual((browser.sees("cart", "lang"), old.user), ((self.name, "3", "pt"), None))
        self.assertEqual([each["handle"] for each in browser.get("/devices")], [device["handle"]])
        self.assertEqual(calls(browser, ["created"]), created)

    def test_renewal_does_not_trigger_token_reuse_detection(self) -> None:
        self.policy("on-reuse", "revoke")
        browser = self.login()
        old = id_of(browser)
        calls(browser, ["renew"], ["flush"], ["requested"], ["Find", old], ["Delete", old])
        self.assertEqual(browser.user, self.name)

    def test_logout_ends_a_session_whose_new_id_is_unsaved(self) -> None:
        browser = self.login()
        calls(browser.copy(), ["renew"], ["invalidate"])
        self.assertIsNone(browser.user)

    def test_logout_that_ends_nothing_leaves_the_cookie_of_a_later_login(self) -> None:
        for then in ([], [["set", "flash", "bye"]]):
            browser = self.anonymous()
            tab = browser.copy()
            with tab.slow("/calls", calls=json.dumps([["wait"], ["invalidate"], *then])):
                browser.get("/login", user=self.name)
            self.assertEqual((tab.got_cookie, browser.user), (False, self.name))

    def test_late_request_cannot_change_a_newer_login_with_the_same_id(self) -> None:
        for late in ([["renew"]], [["set", "cart", "4"]], [["invalidate"], ["login", self.name]]):
            browser = self.login()
            slow = browser.copy()
            with slow.slow("/calls", calls=json.dumps([["wait"], *late])):
                browser.get("/leave")
                calls(browser, ["set", PRINCIPAL, "other"])
            self.assertEqual(calls(Browser(self.app), ["Count", self.name]), [0], late)
            if late[0] != ["invalidate"]:
                self.assertEqual((browser.sees("cart"), slow.cookie), ((None, "3"), browser.cookie))

    def test_end_all_devices_can_keep_the_calling_browser_logged_in(self) -> None:
        for then, user in (([["renew"]], self.name), ([["set", "lang", "pt"]], None),
                           ([["invalidate"], ["login", self.name]], self.name)):
            browser, other = self.login(), self.login()
            calls(browser, ["exists"], ["EndAll", self.name], *then)
            self.assertEqual((browser.user, other.user), (user, None), then)

    def test_find_by_id_sees_a_concurrent_logout(self) -> None:
        browser = self.login()
        with browser.slow("/calls", calls=json.dumps(
                [["wait"], ["SetCart", id_of(browser), "4"]])) as status:
            browser.copy().get("/logout")
        self.assertEqual(status, [500], "findById has returned the ended session")

    def test_listed_session_id_cannot_be_used_as_a_cookie(self) -> None:
        self.name += " é/🧀"
        browser, other = self.login(), self.login()
        listed, = calls(browser, ["exists"], ["List", self.name])[1].keys() - {id_of(browser)}
        self.assertEqual(calls(browser, ["Find", listed]), [[CONTEXT, "cart"]])
        self.assertIn("cannot get a new id", calls(browser, ["Renew", listed])[0])
        self.assertIn("another principal name",
                      calls(browser, ["SetOthers", self.name, {PRINCIPAL: "eve"}])[0])
        for app in (self.app, self.other_app("lettuce+own-filter")):
            self.assertEqual(calls(with_id(app, listed), ["exists"], ["names"], ["invalidate"]),
                             [False, [], None])
        self.assertEqual(other.sees("cart"), (self.name, "3"))

    def test_listed_session_accepts_a_new_max_inactive_interval(self) -> None:
        browser, admin = self.login(), Browser(self.app)
        # Wait until the last access time is in the past.
        self.place.call("BLPOP", "nothing", "0.01")
        before = time.time_ns() // 1_000_000
        calls(admin, ["IntervalOfOthers", self.name, 900])
        deadline = int(named(self.stored(browser)["fields"])[".pending"])
        self.assertGreaterEqual(deadline, before + 900_000)
        with browser.slow("/me"):
            stored = self.stored(browser)
        self.assertNotIn(".pending", named(stored["fields"]))
        self.assertEqual(stored["deadline"] - stored["seen"], 900_000)
        calls(admin, ["IntervalOfOthers", self.name, 1])
        wait_for(lambda: calls(admin, ["Count", self.name]) == [0])
        self.assertIsNone(browser.user)

    def test_update_all_devices_is_not_undone_by_concurrent_requests(self) -> None:
        """The contract covers plain saves, renewals and logins."""
        change = ["setMap", "cart", 5]
        for late in ([["migrate"]], [change, ["migrate"]], [["remove", CONTEXT]],
                     [change, ["EndAll", self.name], ["renew"]],
                     [["UpdateAll", self.name, {"role": "guest"}], change]):
            browser = self.login()
            calls(browser, ["setMap", "cart", 3], ["set", "lang", "pt"])
            with browser.slow("/calls", calls=json.dumps([["wait"], *late])) as status:
                calls(Browser(self.app),
                      ["UpdateAll", self.name, {"cart": [4], "lang": None, "flash": "hi"}])
            user, flash = (None, None) if late[0][0] == "remove" else (self.name, "hi")
            self.assertEqual((status, browser.sees("cart", "lang", "flash")),
                             ([200], (user, [4], None, flash)), late)

    def test_update_all_devices_is_visible_to_the_calling_request(self) -> None:
        browser, other = self.login(), self.login()
        self.assertEqual(calls(browser, ["set", "cart", "5"],
                               ["UpdateAll", self.name, {"cart": "4"}], ["get", "cart"]),
                         [None, 2, "4"])
        calls(other, ["exists"], ["UpdateAll", self.name, {"lang": "en"}], ["set", "lang", "pt"])
        self.assertEqual([each.sees("lang")[1] for each in (browser, other)], ["en", "pt"])
        for key in (CONTEXT, PRINCIPAL, ".interval"):
            for value in ("x", None):
                self.assertIn(f"cannot change {key}", calls(
                    browser, ["UpdateAll", self.name, {"cart": "6", key: value}])[0])
        self.assertEqual([each.sees("cart") for each in (browser, other)], [(self.name, "4")] * 2)

    def test_login_saves_attributes_changed_while_the_view_renders(self) -> None:
        for browser in (Browser(self.app), self.anonymous()):
            self.assertEqual(browser.status("/login-with-view", user=self.name), 200)
            self.assertEqual(browser.sees("cart"), (self.name, ["gift"]))

    def test_unchanged_attributes_are_not_sent(self) -> None:
        browser = self.login()
        calls(browser, ["setMap", "cart", 3])
        again = [["assignAgain", "cart"], ["assignAgain", CONTEXT], ["remove", "lang"]]
        self.assertEqual(self.sent_by(browser, "/calls", calls=json.dumps(again)), [b"SESSION.GET"])

    def test_listed_session_can_be_expired_and_deleted(self) -> None:
        admin = Browser(self.app)
        for call in ("Expire", "Delete", "Backdate"):
            browser = self.login()
            stub, = calls(admin, ["List", self.name])[0]
            self.assertEqual(calls(admin, [call, stub], ["Find", stub]), [None, None])
            self.assertIsNone(browser.user, call)

    def test_session_listing_returns_all_pages(self) -> None:
        for _ in range(120):
            self.place.call("SESSION.CREATE", NAMESPACE, self.name)
        self.assertEqual(calls(Browser(self.app), ["Count", self.name], ["Count", ""]), [120, 0])

    def test_lookup_of_malformed_ids_and_handles_finds_nothing(self) -> None:
        browser = self.login()
        for odd in ("", "x", "listed-", "listed-" + "a" * 17, "listed-" + "a" * 19, "{é}" * 100):
            self.assertEqual(calls(browser, ["Find", odd], ["Delete", odd]), [None, None])
            self.assertIsNone(with_id(self.app, odd).user)
            self.assertEqual(browser.get("/end", handle=odd), {"ended": False})

    def test_session_history_records_the_device(self) -> None:
        self.policy("history", 60)
        browser = Browser(self.app, "A" * 300)
        browser.get("/login", user=self.name)
        browser.get("/logout")
        ended, = browser.get("/ended-of", user=self.name)
        self.assertEqual([ended[key] for key in ("user", "agent", "ip", "reason")],
                         [self.name, "A" * 256, "127.0.0.1", "logout"])

    def test_save_above_max_bytes_fails_and_leaves_the_session_unchanged(self) -> None:
        browser = self.login()
        self.policy("max-bytes", 3000)
        self.addCleanup(self.policy, "max-bytes", "1mb")
        self.assertEqual(browser.status("/set", key="cart", value="x" * 3000), 500)
        self.assertEqual(browser.sees("cart"), (self.name, "3"))
