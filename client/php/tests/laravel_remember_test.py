"""Tests Laravel's "remember me" cookies, beyond the walks in tests/stores."""

import json
import re
import time

from laravel_test import WAIT, LaravelCase
from pages import DAY, NAMESPACE, Browser, named, refusing, restarted, without_secrets

WHO = "return Auth::id();"
ADMIN = "auth('admin')->loginUsingId('chief', true);"
BOTH = "return [auth('admin')->id(), Auth::id()];"


class RememberCase(LaravelCase):
    def remembered(self, browser: Browser) -> str | None:
        """Returns the user who is logged in after the browser loses its session cookie."""
        return self.page(WHO, restarted(browser))

    def handles(self) -> list[bytes]:
        return [named(each)["handle"]
                for each in self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]]

    def untied(self) -> Browser:
        """Returns a browser whose cookie has no secret."""
        browser = Browser(self.app)
        self.page(self.REMEMBER, browser, config=json.dumps({"session.driver": "redis"}))
        return restarted(browser)


class RememberMe(RememberCase):
    def test_automatic_login_keeps_the_device_and_is_no_password_check(self) -> None:
        self.page(self.REMEMBER + "session(['factor' => true]);")
        before, old = self.listed(), self.browser.copy()
        self.page("session(['cart' => 3]);", browser := restarted(self.browser))
        self.assertEqual(self.page("return [Auth::id(), session('factor'), session('cart')];",
                                   browser), ["ana", None, 3])
        self.assertEqual([self.listed()[name] for name in ("handle", "auth_at")],
                         [before["handle"], before["auth_at"]])
        old.other_cookies.clear()
        config = json.dumps({"session.cloakroom.previous_url": False})
        self.assertEqual((self.page(WHO, old, config=config), self.stats()["live"]), (None, 1))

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
        config = json.dumps({"session.cloakroom.previous_url": False})
        for code in (self.REMEMBER, self.LOGIN):
            for before in ("", "session(['cart' => 3]);", WHO):
                self.place.call("FLUSHALL")
                self.page(self.REMEMBER, stolen := Browser(self.app))
                handles, browser = self.handles(), restarted(stolen)
                self.page(before, browser, config=config)
                self.page(code, browser)
                self.assertEqual(self.handles() == handles, "cart" not in before)
                self.assertEqual([self.remembered(stolen), self.remembered(browser)],
                                 [None, "ana"])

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
            with refusing(self.app, "ERR failed", command):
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
        with without_secrets(self.app):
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


class FrameworkDecides(RememberCase):
    WEEK = "Auth::guard()->setRememberDuration(7 * 1440);"
    CHANGE = "Auth::user()->password = 'new';"

    def days(self, browser: Browser) -> int:
        """Returns the lifetime of the remember cookie that the last response has set."""
        seconds = re.search(r"remember_web\w+=[^;]+;[^;]+; Max-Age=(\d+)",
                            browser.header("Set-Cookie"))[1]
        return round(int(seconds) / DAY)

    def test_new_secret_keeps_the_cookies_end_and_locks_out_its_copies(self) -> None:
        attempt = "Auth::user(); Auth::attempt(['id' => 'ana', 'check' => fn () => true]);"
        for code in (attempt, self.LOGIN, self.CHANGE, self.CHANGE + "Auth::login(Auth::user());",
                     "Auth::user(); session()->endOtherDevices();"):
            for has_session in (True, False):
                self.setUp()
                self.page(self.WEEK + self.REMEMBER)
                stolen, until = self.browser.copy(), self.listed()["remembered"]
                self.page(code, browser := self.browser if has_session else restarted(stolen))
                self.assertEqual(self.days(browser), 7, code)
                self.assertAlmostEqual(self.listed()["remembered"], until, delta=2000)
                self.assertEqual([self.remembered(stolen), self.page(WHO, browser),
                                  self.remembered(browser)], [None, "ana", "ana"], code)

    def test_late_tab_with_the_replaced_secret_sets_no_cookie(self) -> None:
        for code in ("Auth::id(); session()->endOtherDevices();", self.CHANGE, self.LOGIN):
            self.setUp()
            self.page(self.REMEMBER)
            tab = restarted(self.browser)
            self.page(code, tab.copy())
            self.assertIsNone(self.page("csrf_token();" + WHO, tab))
            self.assertNotIn("Set-Cookie", dict(tab.headers), code)

    def test_running_session_gets_the_secret_of_a_dropped_reply(self) -> None:
        self.page(self.WEEK + self.REMEMBER)
        stolen = self.browser.copy()
        self.page(self.CHANGE, first := self.browser.copy())
        self.page(WHO)
        self.assertEqual(self.days(self.browser), 7)
        self.assertEqual([self.remembered(each) for each in (stolen, first, self.browser)],
                         [None, "ana", "ana"])

    def test_ending_other_devices_ends_a_copy_of_both_cookies(self) -> None:
        for is_restarted in (False, True):  # After a restart, the copy looks like a second tab.
            self.setUp()
            self.page(self.REMEMBER)
            owner, thief = (restarted(self.browser) if is_restarted else self.browser.copy()
                            for _ in range(2))
            self.assertEqual(self.page(WHO, thief), "ana")
            self.page("Auth::id(); session()->endOtherDevices();", owner)
            self.assertEqual([self.page(WHO, thief), self.remembered(thief), self.page(WHO, owner),
                              self.remembered(owner)], [None, None, "ana", "ana"])

    def test_late_tab_does_not_restore_a_cookie_with_the_old_password_hash(self) -> None:
        self.page(self.REMEMBER)
        self.page(self.CHANGE + """(fn () => $this->queueRecallerCookie($this->user))
            ->call(Auth::guard());""", self.browser.copy())
        self.page(WHO)
        self.assertNotIn("remember_", str(self.browser.headers))

    def test_logging_the_current_user_in_again_keeps_the_secret(self) -> None:
        self.page(self.REMEMBER)
        self.page("Auth::login(Auth::user());", self.browser.copy())
        self.assertEqual((self.remembered(self.browser), len(self.handles())), ("ana", 1))

    def test_password_change_at_another_guard_locks_out_copies(self) -> None:
        self.page(self.REMEMBER + ADMIN)
        stolen = self.browser.copy()
        self.page("auth('admin')->user()->password = 'new';")
        self.assertEqual([self.page(BOTH, restarted(each)) for each in (stolen, self.browser)],
                         [[None, None], ["chief", "ana"]])

    def test_ending_other_devices_ends_a_cookie_that_the_browser_has_lost(self) -> None:
        self.page(self.REMEMBER)
        stolen = self.browser.copy()
        self.browser.other_cookies.clear()
        self.page("session()->endOtherDevices();")
        self.assertEqual([self.remembered(stolen), self.page(WHO)], [None, "ana"])

    def test_login_without_the_box_does_not_revive_an_ended_cookie(self) -> None:
        self.page(self.REMEMBER)
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, *self.handles())
        self.page(self.LOGIN)
        self.assertIsNone(self.remembered(self.browser))

    def test_login_without_the_box_can_be_sent_twice(self) -> None:
        self.page(self.REMEMBER)
        second = self.browser.copy()
        with second.slow("/", **self.words(WAIT + self.LOGIN)):
            self.page(self.LOGIN)
        self.assertEqual([self.remembered(self.browser), self.remembered(second)], ["ana"] * 2)

    def test_tab_of_an_automatic_login_does_not_restore_the_old_password_hash(self) -> None:
        self.page(self.REMEMBER)
        first, second = restarted(self.browser), restarted(self.browser)
        note = "$user = Auth::user(); %s session(['password_hash_web' => $user->password]);"
        with first.slow("/", **self.words(note % "" + WAIT)):
            self.page(note % "$user->password = 'new';", second)
        self.assertEqual(self.page("return session('password_hash_web');", second), "new")

    def test_untied_cookie_gets_the_guards_duration(self) -> None:
        self.page(self.WEEK + WHO, browser := self.untied())
        self.assertEqual(self.days(browser), 7)

    def test_computers_with_the_same_untied_cookie_content_get_their_own_sessions(self) -> None:
        laptop, phone = self.untied(), self.untied()
        self.page("Auth::id(); session(['cart' => 3]);", laptop)
        self.assertEqual(self.page("return [Auth::id(), session('cart')];", phone), ["ana", None])

    def test_rejected_or_deleted_cookie_ends_a_device_only_if_it_has_timed_out(self) -> None:
        for code in ("file_put_contents('ana.token', Illuminate\\Support\\Str::random(60));" + WHO,
                     "cookie()->queue(cookie()->forget(Auth::getRecallerName()));"):
            for is_running in (True, False):
                self.setUp()
                self.page("session()->rememberFor(%d);" % (600 if is_running else 1)
                          + self.REMEMBER)
                time.sleep(0 if is_running else 1.1)
                self.page(code, restarted(self.browser))
                self.assertEqual(len(self.handles()), int(is_running), code)
                self.assertIsNone(self.remembered(self.browser))

    def test_failure_of_the_database_is_no_rejection(self) -> None:
        self.page(self.REMEMBER)
        self.browser = restarted(self.browser)
        self.assertEqual(self.status("$GLOBALS['outage'] = true;" + WHO), 500)
        self.assertEqual(self.page(WHO), "ana")

    def test_deleting_a_cookie_works_without_the_right_to_forget(self) -> None:
        self.page(self.REMEMBER)
        with refusing(self.app, "NOPERM no access", "FORGET"):
            self.page("cookie()->queue(cookie()->forget(Auth::getRecallerName()));")

    def test_automatic_login_over_a_limit_leaves_a_visitor_and_the_cookie(self) -> None:
        for error, browser in (("OOM", self.untied()), ("QUOTA", self.untied()),
                               ("SESSLIMIT", self.untied())):
            with refusing(self.app, f"{error} no room", "SET", "PUT"):
                self.assertIsNone(self.page("csrf_token();" + WHO, browser), error)
            self.assertEqual(self.page(WHO, browser), "ana")

    def test_logout_by_the_cookie_alone_works_when_memory_is_full(self) -> None:
        self.addCleanup(self.place.call, "CONFIG", "SET", "maxmemory", 0)
        for code in ("session()->invalidate(); csrf_token();", "session(['notice' => 'bye']);"):
            self.page(self.REMEMBER, browser := Browser(self.app))
            self.place.call("CONFIG", "SET", "maxmemory", 1)
            self.assertEqual(self.page("csrf_token();" + WHO, browser := restarted(browser)), "ana")
            self.assertNotIn("Set-Cookie", dict(browser.headers))
            self.page("Auth::authenticate(); Auth::logout();" + code, browser)
            self.assertEqual(self.handles(), [])
            self.place.call("CONFIG", "SET", "maxmemory", 0)

    def test_ending_other_devices_locks_out_copies_when_memory_is_full(self) -> None:
        self.addCleanup(self.place.call, "CONFIG", "SET", "maxmemory", 0)
        for has_session in (True, False):
            self.page(self.REMEMBER, browser := Browser(self.app))
            stolen, browser = browser.copy(), browser if has_session else restarted(browser)
            self.place.call("CONFIG", "SET", "maxmemory", 1)
            self.page("Auth::id(); session()->endOtherDevices(); session(['a' => 1]);", browser)
            self.place.call("CONFIG", "SET", "maxmemory", 0)
            self.assertEqual([self.remembered(stolen), self.remembered(browser)], [None, "ana"])

    def test_ending_other_devices_locks_out_copies_above_a_quota(self) -> None:
        self.addCleanup(self.policy, "max-memory", 0)
        self.page(self.REMEMBER)
        stolen = self.browser.copy()
        self.policy("max-memory", 100)
        self.page("session()->endOtherDevices();")
        self.policy("max-memory", 0)
        self.assertEqual([self.remembered(stolen), self.page(WHO)], [None, "ana"])


class SharedHosts(RememberCase):
    WIDER = "cookie()->setDefaultPathAndDomain('/', 'shop.test');"
    WWW = {"session.domain": "shop.test"}
    CART = "return [Auth::id(), session('cart')];"

    def on(self, host: dict[str, str], code: str, browser: Browser) -> object:
        return self.page(code, browser, config=json.dumps(host))

    def test_cookie_with_the_sessions_domain_is_linked(self) -> None:
        self.on(self.WWW, self.REMEMBER, self.browser)
        handles = self.handles()
        self.assertEqual((self.on(self.WWW, WHO, restarted(self.browser)), self.handles()),
                         ("ana", handles))

    def test_cookie_with_a_wider_domain_ends_no_session_of_another_host(self) -> None:
        wider = self.WIDER
        for login in (wider + self.REMEMBER, self.REMEMBER):  # the second names no issuer
            self.setUp()
            known = len(self.app.log())
            self.page(login + "session(['cart' => 3]);")
            for code in (WHO, WHO, self.LOGIN, "Auth::logoutCurrentDevice();"):
                self.page(wider + code, restarted(self.browser))
                self.assertEqual(self.page(wider + self.CART), ["ana", 3], code)
            self.assertEqual(self.app.log()[known:].count("hosts share it"), 1)

    def test_revocation_ends_only_the_earlier_cookies_with_a_wider_domain(self) -> None:
        for words in (("SESSION.REVOKEALL", NAMESPACE),
                      ("SESSION.REVOKE", NAMESPACE, "ana", "ALL")):
            self.setUp()
            self.page(self.WIDER + self.REMEMBER)
            self.place.call(*words)
            self.page(self.WIDER + self.REMEMBER, later := Browser(self.app))
            self.assertEqual([self.page(self.WIDER + WHO, restarted(each))
                              for each in (self.browser, later)], [None, "ana"])
            self.place.call("FLUSHALL")
            self.assertEqual([self.page(self.WIDER + WHO, restarted(each))
                              for each in (self.browser, later)], [None, "ana"])

    def test_block_ends_a_cookie_with_a_wider_domain(self) -> None:
        self.page(self.WIDER + self.REMEMBER)
        self.place.call("SESSION.BLOCK", NAMESPACE, "ana")
        self.place.call("SESSION.UNBLOCK", NAMESPACE, "ana")
        self.assertIsNone(self.page(self.WIDER + WHO, restarted(self.browser)))

    def test_ending_other_devices_keeps_the_own_cookie_with_a_wider_domain(self) -> None:
        self.page(self.WIDER + self.REMEMBER)
        stolen = self.browser.copy()
        self.page(self.WIDER + "session()->endOtherDevices();")
        self.assertEqual([self.page(self.WIDER + WHO, restarted(each))
                          for each in (stolen, self.browser)], [None, "ana"])

    def test_hosts_with_other_names_keep_their_sessions_until_the_device_ends(self) -> None:
        help_host = self.WWW | {"session.cookie": "help_session"}
        for first, second in ((self.WWW, help_host), ({}, help_host),  # without an issuer
                              (self.WWW, help_host | {"session.cloakroom.namespace": "help"})):
            self.setUp()
            self.on(first, self.REMEMBER + "session(['cart' => 3]);", self.browser)
            handles, stolen = self.handles(), restarted(self.browser)
            self.assertEqual(self.on(second, self.CART, self.browser), ["ana", None])
            self.assertEqual(self.on(self.WWW, self.CART, self.browser), ["ana", 3])
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, *handles)
            self.assertEqual([self.on(host, WHO, stolen.copy()) for host in (self.WWW, second)],
                             [None, None])
