"""Tests the requests that extend no session, beyond those of the contract."""

import json
import re
import time

from apps import Browser
from cases import named
from on_disk import wait_for
from remember_test import COOKIE, restarted
from shop import ShopCase, calls, id_of, sign_in

POLLS = ("/poll-by-id", "/poll-without-save")


class Passive(ShopCase):
    client = "lettuce+private"

    def setUp(self) -> None:
        super().setUp()
        self.policy("quantum-ms", 0)

    def deadline(self, browser: Browser) -> int:
        """Also lets a moment pass, so that a later extension shows."""
        self.place.call("BLPOP", "nothing", "0.02")
        return self.stored(browser)["deadline"]

    def assert_same(self, deadline: int, browser: Browser) -> None:
        self.assertAlmostEqual(self.deadline(browser), deadline, delta=2)

    def test_polls_that_extend_nothing_in_springs_repository_extend_nothing(self) -> None:
        def last_access() -> bytes:
            return self.place.call("HGET", f"spring:session:sessions:{id_of(usual)}",
                                   "lastAccessedTime")

        usual, ours = self.login(self.other_app("lettuce", "plain")), self.login()
        before = last_access(), self.deadline(ours)
        for path in POLLS:
            self.assertEqual([each.get(path) for each in (usual, ours)], [{"cart": "3"}] * 2)
            self.assertEqual(last_access(), before[0])
            self.assert_same(before[1], ours)
        for each in usual, ours:
            each.get("/me")
        self.assertNotEqual(last_access(), before[0])
        self.assertGreater(self.deadline(ours), before[1] + 10)

    def test_long_poll_that_drops_its_session_lets_it_end(self) -> None:
        browser = self.login()
        calls(browser, ["setInterval", 2])
        self.place.call("BLPOP", "nothing", "0.02")
        sent: list[bytes] = []
        with browser.app.tap.calling(sent.append), browser.slow("/poll-without-save"):
            wait_for(lambda: self.place.call("SESSION.GET", id_of(browser), "NOTOUCH") is None)
        self.assertEqual(sent, [b"SESSION.GET"])

    def test_mark_works_with_other_set_ups(self) -> None:
        for options in "lettuce+own-filter", "jedis+immediate+limit", "lettuce+always+events":
            with self.subTest(options):
                browser = self.login(self.other_app(options))
                before = self.deadline(browser)
                self.assertEqual(browser.get("/me", passive=1)["user"], self.name)
                self.assert_same(before, browser)
                browser.get("/set", key="cart", value="4", passive=1)
                self.assertGreater(self.deadline(browser), before + 10)

    def test_first_change_is_logged_with_its_name(self) -> None:
        for options in "lettuce+private", "lettuce+private+immediate":
            app, logged = self.other_app(options), len(self.app.log())
            browser = self.anonymous(app)
            browser.status("/private", passive=1)
            sign_in(browser, self.name, "&passive=1")
            for steps in ([["set", "cart", "3"]], [["set", "a.CSRF_TOKEN", "new"]],
                          [["invalidate"], ["set", "note", "Goodbye"]]):
                browser.get("/calls", calls=json.dumps(steps), passive=1)
            self.assertNotIn("passive", app.log()[logged:])
            for key in "seen", "other":
                browser.get("/set", key=key, value="secret", passive=1)
            self.assertEqual(re.findall("passive.*", app.log()[logged:]), [
                "passive request has changed the session, and so counts as activity: seen"])

    def test_redirect_to_the_login_saves_no_request(self) -> None:
        visitor, stranger = self.anonymous(), Browser(self.app)
        before = self.deadline(visitor)
        for each in visitor, stranger:
            self.assertEqual((each.status("/private", passive=1), each.got_cookie), (302, False))
        self.assert_same(before, visitor)
        stranger.status("/private")
        self.assertTrue(stranger.got_cookie)

    def test_flash_message_waits_for_an_ordinary_request(self) -> None:
        browser = self.login()
        browser.status("/flash", passive=1)
        notes = [browser.get("/note", **mark)["note"] for mark in ({"passive": 1}, {}, {})]
        self.assertEqual(notes, ["saved", "saved", ""])

    def test_remember_cookie_is_left_alone(self) -> None:
        for options in "lettuce", "lettuce+persistent", "lettuce+persistent+own-filter":
            with self.subTest(options):
                browser = Browser(self.other_app(options))
                sign_in(browser, self.name, f"&{COOKIE}=on")
                browser = restarted(browser)
                self.assertIsNone(browser.get("/me", passive=1)["user"])
                self.assertIsNone(browser.header("Set-Cookie"))
                self.assertEqual(browser.user, self.name)

    def test_expiry_notice_waits_for_an_ordinary_request(self) -> None:
        browser = self.login(self.other_app("lettuce+limit"))
        calls(Browser(browser.app), ["ExpireAll", self.name])
        self.assertIsNone(browser.get("/me", passive=1)["user"])
        self.assertIn(b"has been expired", browser.receive(browser.send("/me"))[1])

    def test_migration_keeps_the_deadline_until_an_ordinary_request(self) -> None:
        browser = self.login(self.other_app("lettuce", "plain"))
        calls(browser, ["setInterval", 1000])
        key = f"spring:session:sessions:{id_of(browser)}"
        long = self.place.call("HGET", key, "lastAccessedTime")[:-8]
        self.place.call("HSET", key, "lastAccessedTime",
                        long + int(time.time() * 1000 - 600_000).to_bytes(8))
        browser = browser.copy(self.other_app("lettuce", "move"))
        for _ in range(2):
            self.assertAlmostEqual(browser.get("/ends")["seconds"], 400, delta=100)
        self.assertEqual(browser.user, self.name)
        self.assertAlmostEqual(browser.get("/ends")["seconds"], 1000, delta=100)

    def test_end_counts_a_timeout_that_a_listing_has_shortened(self) -> None:
        browser = self.login()
        calls(Browser(self.app), ["IntervalOfOthers", self.name, 500])
        self.assertAlmostEqual(browser.get("/ends")["seconds"], 500, delta=100)


class History(ShopCase):
    def setUp(self) -> None:
        super().setUp()
        self.policy("history", "1d")

    def details(self, user: str) -> list[str | None]:
        return [each["detail"] for each in Browser(self.app).get("/ended-of", user=user)]

    def label(self, browser: Browser) -> str:
        return named(self.stored(browser)["meta"]).get("user_label", b"").decode()

    def test_logouts_that_spring_causes_are_explained(self) -> None:
        sign_in(self.login(), self.place.new_user())
        self.assertEqual(self.details(self.name), ["replaced by a login"])
        self.name = self.place.new_user()
        calls(self.login(), ["migrate"])
        self.assertEqual(self.details(self.name), ["session id replaced"])
        calls(Browser(self.app), ["ExpireAll", self.name])
        self.assertCountEqual(self.details(self.name),
                              ["expired by Spring Security", "session id replaced"])

    def test_expire_now_by_the_real_id_is_explained(self) -> None:
        calls(Browser(self.app), ["Expire", id_of(self.login())])
        self.assertEqual(self.details(self.name), ["expired by Spring Security"])
        self.name = self.place.new_user()
        calls(self.login(), ["ExpireAll", self.name])
        self.assertEqual(self.details(self.name), ["expired by Spring Security"])

    def test_server_that_cannot_explain_is_asked_once(self) -> None:
        def refuse(name: bytes) -> bytes | None:
            sent.append(name)
            return b"-NOPERM no\r\n" if name == b"SESSION.EXPLAIN" else None

        sent: list[bytes] = []
        browser = self.login(self.other_app("jedis"))
        with browser.app.tap.calling(refuse):
            for user in "ana", "bob":
                self.assertEqual((sign_in(browser, user), browser.user), ("/", user))
        self.assertEqual(sent.count(b"SESSION.EXPLAIN"), 1)

    def test_login_by_a_remember_cookie_gets_the_label(self) -> None:
        app = self.other_app("lettuce", settings={"STORE_LABEL": 1})
        for issuer in self.app, self.other_app("lettuce+own-filter"):
            browser = Browser(issuer)
            sign_in(browser, self.name, f"&{COOKIE}=on")
            browser = restarted(browser, app)
            self.assertEqual(browser.user, self.name)
            self.assertEqual(self.label(browser), f"{self.name}@Example.org")

    def test_long_label_is_cut_and_a_failing_one_is_logged(self) -> None:
        app = self.other_app("lettuce", settings={"STORE_LABEL": 1})
        for self.name, label in (("x" + "ä" * 200, "x" + "ä" * 99), ("unlabelled", "")):
            browser = self.login(app)
            self.assertEqual((browser.sees("cart"), self.label(browser)), ((self.name, "3"), label))
        app.wait_for_log("SessionLabel bean has failed", 0)
