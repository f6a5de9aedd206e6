"""What session_regenerate_id() does to the old id and to the devices, with the drop-in handler."""

import itertools
import time
import typing
import unittest

from drop_in_test import SETUP
from pages import PHP, Browser, Pages, details, named, owners

WAIT = "stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . $_GET['gate']));"
DELETES = ("true", "false")
LOGOUTS = ("session_destroy();", "unset($_SESSION['user']);", "$store->endAllDevices();",
           "$_SESSION = []; session_regenerate_id(true);",
           "$_SESSION = []; session_regenerate_id(false);",
           "session_regenerate_id(true); $_SESSION = [];",
           "session_regenerate_id(false); $_SESSION = [];",
           "session_regenerate_id(false); session_destroy();")
ANA = {"user": "ana", "cart": "tea"}


class RenewalTest(Pages):
    frame = SETUP + PHP

    def run_page(self, code: str, browser: Browser | None = None) -> typing.Any:
        return self.page(f"$store = begin(); {code}", browser)

    def session(self, browser: Browser | None = None) -> typing.Any:
        return self.run_page("return $_SESSION;", browser) or {}

    def slow(self, browser: Browser, code: str) -> typing.ContextManager[list[int]]:
        return browser.slow("/", **self.words(f"$store = begin(); {WAIT} {code}"))

    def log_in(self) -> Browser:
        browser = Browser(self.app)
        self.run_page("$_SESSION = ['user' => 'ana', 'cart' => 'tea'];", browser)
        return browser

    def start(self) -> Browser:
        """Logs Ana in on her only device, and returns a copy of its cookie."""
        self.place.call("FLUSHALL")
        self.browser = self.log_in()
        return self.browser.copy()

    def users(self) -> list[str]:
        return [user for user, _ in owners(self.place) if user]

    def test_login_leaves_the_old_id_anonymous(self) -> None:
        login = "$_SESSION['user'] = 'ana';"
        for code in (f"{login} $_SESSION['admin'] = 1; session_regenerate_id(false);",
                     f"session_regenerate_id(false); {login}",
                     f"{login} session_regenerate_id(false); session_regenerate_id(false);"):
            with self.subTest(code):
                self.setUp()
                self.run_page("$_SESSION['cart'] = 'tea';")
                old = self.browser.copy()
                self.run_page(code)
                self.assertEqual((self.session(old), self.users()), ({"cart": "tea"}, ["ana"]))
                self.assertEqual(self.session()["user"], "ana")

    def test_old_id_ends_with_another_login_or_with_the_other_devices(self) -> None:
        for code, user in (("$_SESSION['user'] = 'bob';", "bob"),
                           ("$_SESSION['user'] = 'bob'; session_commit(); session_start();", "bob"),
                           ("$store->endOtherDevices();", "ana"),
                           ("$store->endAllDevices();", "ana")):
            with self.subTest(code):
                old = self.start()
                self.run_page(code + "session_regenerate_id(false);")
                self.assertEqual((self.session(old), self.session()["user"], self.users()),
                                 ({}, user, [user]))

    def test_ending_the_other_devices_withdraws_the_grace_period(self) -> None:
        renew = "session_regenerate_id(false);"
        for code in ("", renew, renew * 2, renew + "session_commit(); session_start();",
                     renew + "session_regenerate_id(true);"):
            with self.subTest(code):
                older = self.start()
                self.run_page(renew)
                old = self.browser.copy()
                if not code:    # An earlier request has renewed the id.
                    self.run_page(renew)
                with self.slow(old.copy(), "$_SESSION['cart'] = 'stolen';"):
                    self.run_page(code + "$store->endOtherDevices();")
                self.assertEqual([self.session(older), self.session(old), self.session()],
                                 [{}, {}, ANA])

    def test_password_change_keeps_the_login_although_another_tab_has_renewed(self) -> None:
        end, tab = "$store->endAllDevices();", "session_regenerate_id(false);"
        for delete, renews_first, overlaps in itertools.product(DELETES, *[(False, True)] * 2):
            renew = f"session_regenerate_id({delete});"
            code = renew + end if renews_first else end + renew
            with self.subTest(code, overlaps=overlaps):
                caller, phone = self.start(), self.log_in()
                old = caller.copy()
                if overlaps:
                    with self.slow(caller, code):
                        self.run_page(tab)
                else:
                    self.run_page(tab)
                    self.run_page(code, caller)
                self.assertEqual([self.session(each) for each in (caller, old, phone, None)],
                                 [ANA, {}, {}, {}])
                self.assertEqual(self.users(), ["ana"])

    def test_superseded_id_saves_but_sees_nothing_new(self) -> None:
        old = self.start()
        with self.slow(old.copy(), "$_SESSION['upload'] = 1;"):
            for _ in range(2):
                self.run_page("session_regenerate_id(false); $_SESSION['factor'] = 1;")
        self.run_page("$_SESSION['lang'] = 'pt';", old)
        both = ANA | {"upload": 1, "lang": "pt"}
        self.assertEqual((self.session(old), self.session()), (both, both | {"factor": 1}))
        devices = self.run_page("$store->endOtherDevices(); return $store->devices();", old)
        self.assertEqual([each["current"] for each in devices], [True])
        self.assertEqual(details(self.place, "ana"), ["session id replaced"] * 2)

    def test_superseded_id_ends_after_the_grace_period_although_it_is_used(self) -> None:
        old = self.start()
        self.run_page("session_regenerate_id(false);")
        old_id = old.cookie.partition("=")[2]
        ends = [named(self.place.call("SESSION.GET", old_id, "NOTOUCH"))["deadline"]]
        self.run_page("$_SESSION['lang'] = 'pt';", old)
        self.assertEqual(self.session(old)["user"], "ana")
        ends.append(named(self.place.call("SESSION.GET", old_id, "NOTOUCH"))["deadline"])
        self.assertLessEqual(ends[1], ends[0] + 100)
        self.assertAlmostEqual(ends[0] / 1000, time.time() + 30, delta=10)

    def test_superseded_id_sees_an_update_of_all_sessions(self) -> None:
        old = self.start()
        self.run_page("session_regenerate_id(false);")
        with self.slow(old.copy(), "$_SESSION['role'] = 'admin';"):
            self.run_page("$store->updateAllDevices(['role' => 'guest'], ['cart']);")
        for code in ("", "session_regenerate_id(false);"):
            self.run_page(code)
            for browser in (old, self.browser):
                self.assertEqual(self.session(browser), {"user": "ana", "role": "guest"}, code)

    def test_logout_under_either_id_ends_both(self) -> None:
        for logout, is_old in itertools.product(LOGOUTS, (True, False)):
            with self.subTest(logout, is_old=is_old):
                old = self.start()
                self.run_page("session_regenerate_id(false);")
                both = [old.copy(), self.browser.copy()]
                self.run_page(logout, old if is_old else self.browser)
                self.assertEqual([self.session(each).get("user") for each in both], [None] * 2)
                self.assertEqual(self.users(), [])

    def test_slow_logout_ends_the_renewed_session(self) -> None:
        for logout, delete in itertools.product(LOGOUTS, DELETES):
            if "endAll" not in logout:
                with self.subTest(logout, delete=delete):
                    with self.slow(self.start(), logout):
                        for _ in range(2):
                            self.run_page(f"session_regenerate_id({delete});")
                    self.assertEqual((self.session(), self.users()), ({}, []))

    def test_second_renewal_leaves_the_cookie_and_the_other_devices(self) -> None:
        # Without output, PHP sends the headers after it has shut the session down.
        endings = ("", "echo 1; ob_flush(); flush();", "exit;")
        for first, second, ending in itertools.product(DELETES, DELETES, endings):
            with self.subTest(first=first, second=second, ending=ending):
                late, phone = self.start(), self.log_in()
                self.policy("max", 2)
                with self.slow(late, f"session_regenerate_id({second}); {ending}") as status:
                    self.run_page(f"session_regenerate_id({first});")
                self.assertEqual((status, late.got_cookie), ([200], False))
                self.assertEqual((self.session(), self.session(phone)), (ANA, ANA))
                self.run_page("session_destroy();", late)
                self.assertEqual((self.session(), self.users()), ({}, ["ana"]))

    def test_second_renewal_saves_in_the_grace_period(self) -> None:
        old = self.start()
        self.run_page("session_regenerate_id(false);")
        self.run_page("""$_SESSION['a'] = 1; session_regenerate_id(false); $_SESSION['b'] = 2;
            session_commit(); session_start(); $_SESSION['b']++;""", old)
        self.assertEqual((old.got_cookie, self.session()), (False, ANA | {"a": 1, "b": 3}))

    def test_logout_before_the_second_renewal_holds(self) -> None:
        for delete in DELETES:
            late = self.start()
            with self.slow(late, f"session_regenerate_id({delete});"):
                self.run_page(f"session_regenerate_id({delete});")
                self.run_page("session_destroy();")
            self.assertEqual((self.session(late), self.session(), self.users()), ({}, {}, []))

    def test_request_between_any_two_commands_of_a_renewal_takes_effect(self) -> None:
        actions = {"$_SESSION['lang'] = 'pt';": [ANA | {"lang": "pt"}], "session_destroy();": [],
                   "session_regenerate_id(false);": [ANA]}
        for (action, wanted), at in itertools.product(actions.items(), range(1, 10)):
            with self.subTest(action, at=at):
                other, numbers = self.start(), itertools.count()

                def interrupt(_: bytes) -> None:
                    if next(numbers) == at:
                        self.run_page(action, other)

                with self.app.tap.calling(interrupt):
                    self.run_page("session_regenerate_id(false);")
                if next(numbers) > at:
                    last = other if other.got_cookie else self.browser
                    self.assertEqual((self.session(last), len(self.users())),
                                     (wanted[0] if wanted else {}, len(wanted)))


if __name__ == "__main__":
    unittest.main()
