"""Tests Laravel's "remember me" cookies, beyond the walks in tests/stores."""

import json

from laravel_test import WAIT, LaravelCase
from pages import NAMESPACE, Browser, named, refusing, restarted, without_secrets

WHO = "return Auth::id();"
ADMIN = "auth('admin')->loginUsingId('chief', true);"
BOTH = "return [auth('admin')->id(), Auth::id()];"


class RememberMe(LaravelCase):
    def remembered(self, browser: Browser) -> str | None:
        """Returns the user who is logged in after the browser loses its session cookie."""
        return self.page(WHO, restarted(browser))

    def handles(self) -> list[bytes]:
        return [named(each)["handle"]
                for each in self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]]

    def untied(self) -> Browser:
        """Returns a browser whose cookie has no secret, like those of version 0.5.0."""
        browser = Browser(self.app)
        self.page(self.REMEMBER, browser, config=json.dumps({"session.driver": "redis"}))
        return restarted(browser)

    def test_automatic_login_keeps_the_device_and_is_no_password_check(self) -> None:
        self.page(self.REMEMBER + "session(['factor' => true]);")
        before, old = self.listed(), self.browser.copy()
        self.page("session(['cart' => 3]);", browser := restarted(self.browser))
        self.assertEqual(self.page("return [Auth::id(), session('factor'), session('cart')];",
                                   browser), ["ana", None, 3])
        self.assertEqual([self.listed()[name] for name in ("handle", "auth_at")],
                         [before["handle"], before["auth_at"]])
        old.other_cookies.clear()
        self.assertEqual((self.page(WHO, old), self.stats()["live"]), (None, 1))

    def test_cookie_cannot_log_an_ended_device_in_again(self) -> None:
        for cap, code in ((0, "session()->endOtherDevices();"), (1, ""),
                          (0, "session()->endAllDevices(); Auth::login(Auth::user(), true);"),
                          (0, "foreach (session()->devices() as $d) "
                              "$d->current || session()->endDevice($d->handle);")):
            self.setUp()
            self.policy("max", cap, "history", 0)
            self.page(self.REMEMBER)
            untied = self.untied()
            self.page(self.REMEMBER + code, other := Browser(self.app))
            self.assertEqual([self.page(WHO), self.page(WHO, untied), self.remembered(other)],
                             [None, None, "ana"], code)

    def test_ending_one_device_keeps_the_others_remembered(self) -> None:
        self.page(self.REMEMBER, ended := Browser(self.app))
        handle, = self.handles()
        self.page(self.REMEMBER, third := Browser(self.app))
        self.page(f"{self.REMEMBER} session()->endDevice('{handle.decode()}');")
        self.assertEqual([self.remembered(each) for each in (ended, third, self.browser)],
                         [None, "ana", "ana"])
        self.page("Auth::logout();")
        self.assertIsNone(self.remembered(third), "Laravel's logout replaces the whole token")

    def test_ending_other_devices_locks_out_a_copy_of_the_own_cookie(self) -> None:
        self.page(self.REMEMBER)
        stolen = self.browser.copy()
        self.page("session()->endOtherDevices();")
        self.assertEqual([self.remembered(stolen), self.remembered(self.browser)], [None, "ana"])

    def test_password_login_continues_the_device_and_ends_its_old_cookie(self) -> None:
        self.policy("max", 1, "on-limit", "reject")
        for code, user in ((self.REMEMBER, "ana"), (self.LOGIN, None)):
            for before in ("", "session(['cart' => 3]);", WHO):
                self.place.call("FLUSHALL")
                self.page(self.REMEMBER, stolen := Browser(self.app))
                handles, browser = self.handles(), restarted(stolen)
                self.page(before, browser)
                self.page(code, browser)
                self.assertEqual(self.handles() == handles, "cart" not in before)
                self.assertEqual([self.remembered(stolen), self.remembered(browser)], [None, user])

    def test_login_as_another_user_ends_the_remembered_device(self) -> None:
        self.page(self.REMEMBER)
        self.page("Auth::loginUsingId('bob');", restarted(self.browser))
        self.assertEqual((self.handles(), self.remembered(self.browser)), ([], None))

    def test_replaced_id_neither_uses_nor_deletes_the_cookie_but_can_log_out(self) -> None:
        self.page(self.REMEMBER)
        tab = self.browser.copy()
        self.page("session()->reauth();")
        self.assertEqual((self.page(WHO, tab), dict(tab.headers).get("Set-Cookie")), (None, None))
        self.page("Auth::logoutCurrentDevice();", tab)
        self.assertEqual(self.handles(), [])

    def test_store_error_neither_ends_nor_unties_the_cookie(self) -> None:
        self.page(self.REMEMBER)
        for command in ("RESUME", "SET"):
            self.browser = restarted(self.browser)
            with refusing(self.app, "OOM no memory", command):
                self.assertEqual(self.status(WHO), 500)
            self.assertEqual(self.page(WHO), "ana")
        self.browser = Browser(self.app)
        with refusing(self.app, "QUOTA no room", "REMEMBER"):
            self.assertEqual(self.status(self.REMEMBER), 500)
        self.assertEqual(self.browser.other_cookies, {})

    def test_untied_cookie_is_tied_to_one_device_by_several_tabs(self) -> None:
        first = self.untied()
        second = first.copy()
        with first.slow("/", **self.words(f"Auth::id(); {WAIT}")):
            self.assertEqual(self.page(WHO, second), "ana")
        self.assertLess(self.listed()["auth_at"], self.listed()["created"] - 10**9)
        self.assertEqual([self.remembered(first), self.remembered(second)], ["ana"] * 2)
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, self.listed()["handle"])
        self.assertEqual([self.remembered(first), self.remembered(second)], [None] * 2)

    def test_revocation_from_outside_ends_tied_and_untied_cookies(self) -> None:
        for words in (("SESSION.REVOKEALL", NAMESPACE),
                      ("SESSION.REVOKE", NAMESPACE, "ana", "ALL")):
            self.setUp()
            self.page(self.REMEMBER + ADMIN)
            untied = self.untied()
            self.place.call(*words)
            for browser in (restarted(self.browser), untied):
                self.assertEqual(self.page(BOTH, browser), [None, None])
                self.assertFalse(any(browser.other_cookies.values()))

    def test_cookie_works_as_before_where_the_server_issues_no_secret(self) -> None:
        for _ in without_secrets(self.app):
            self.setUp()
            known = len(self.app.log())
            self.page(self.REMEMBER, other := Browser(self.app))
            self.assertEqual(self.app.log()[known:].count("not tied"), 1)
            self.page(self.REMEMBER + "session()->endOtherDevices();")
            self.assertEqual([self.remembered(other), self.remembered(self.browser)], [None, "ana"])
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
            self.assertIsNone(self.page(WHO), "the history names the revocation")

    def test_cookies_of_two_guards_share_one_device(self) -> None:
        for first, second in ((self.REMEMBER, ADMIN), (ADMIN, self.REMEMBER)):
            self.setUp()
            self.page(first)
            self.page(second)
            before = self.listed()
            for _ in range(2):
                self.browser = restarted(self.browser)
                self.assertEqual([self.page(BOTH), self.page(BOTH)], [["chief", "ana"]] * 2)
            self.assertEqual([self.listed()[name] for name in ("handle", "auth_at")],
                             [before["handle"], before["auth_at"]])
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, before["handle"])
            self.assertEqual(self.page(BOTH), [None, None])

    def test_cookie_of_another_guard_outlasts_the_owners_login_and_logout(self) -> None:
        for code in (self.LOGIN, "Auth::logout();"):
            self.setUp()
            self.page(self.LOGIN + ADMIN)
            self.browser = restarted(self.browser) if code == self.LOGIN else self.browser
            self.page(code)
            self.assertEqual(self.page(BOTH, restarted(self.browser)), ["chief", None], code)

    def test_cookie_of_another_guard_cannot_log_an_ended_device_in_again(self) -> None:
        for name in ("chief", "ana"):
            both = f"auth('admin')->loginUsingId('{name}', true); {self.LOGIN}"
            for cap, code, kept in ((0, "session()->endOtherDevices();", name), (1, "", name),
                                    (0, "session()->endAllDevices();", None)):
                self.setUp()
                self.policy("max", cap, "history", 0)
                self.page(both)
                self.page(both + code, other := Browser(self.app))
                self.assertEqual([self.page("return auth('admin')->id();", each)
                                  for each in (self.browser, restarted(other))], [None, kept], code)

    def test_cookie_cannot_bypass_a_block(self) -> None:
        show = """app('events')->listen('Illuminate\\Auth\\Events\\Login', fn () => abort(500));
            return [Auth::id(), Auth::viaRemember(), auth('admin')->id(), session('cart')];"""
        self.page("session(['cart' => 3]);", visitor := Browser(self.app))
        for is_tied in (True, False):
            for cookie, cart in (("", None), (visitor.cookie, 3)):
                self.page(self.REMEMBER + ADMIN, browser := Browser(self.app))
                browser = browser if is_tied else self.untied()
                stolen, browser.cookie = browser.copy(), cookie
                self.place.call("SESSION.BLOCK", NAMESPACE, "ana")
                self.assertEqual([self.page(show, browser) for _ in range(2)],
                                 [[None, False, None, cart]] * 2)
                self.assertFalse(any(browser.other_cookies.values()))
                self.place.call("SESSION.UNBLOCK", NAMESPACE, "ana")
                self.assertIsNone(self.remembered(stolen))

    def test_remembered_user_cannot_switch_to_a_blocked_user(self) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, "bob")
        self.addCleanup(self.place.call, "SESSION.UNBLOCK", NAMESPACE, "bob")
        self.page(self.REMEMBER)
        self.browser.cookie = ""
        self.assertEqual(self.page("""Auth::id(); try { Auth::loginUsingId('bob'); }
            catch (Cloakroom\\StoreException $e) { return [$e->reason, Auth::id()]; }"""),
                         ["BLOCKED", "ana"])

    def test_cookie_that_cannot_be_tied_logs_a_warning(self) -> None:
        own_format = """Auth::extend('own', fn () => tap(
            new class ('own', Auth::createUserProvider('users'), session()->driver())
                extends Illuminate\\Auth\\SessionGuard {
                    function getRecallerName() { return 'x'; } },
            fn ($guard) => [$guard->setCookieJar(cookie()), $guard->setDispatcher(app('events'))]));
            config(['auth.guards.own.driver' => 'own']); auth('own')->loginUsingId('bob', true);"""
        for code, own, count in ((self.REMEMBER, "", 0), (self.REMEMBER, "unencrypted", 1),
                                 (ADMIN, "", 1), (own_format, "", 1)):
            known = len(self.app.log())
            self.page(code, Browser(self.app), own=own)
            self.assertEqual(self.app.log()[known:].count("not tied"), count, code)
