"""Tests Symfony's `remember_me` with both of its handlers, beyond the walks in tests/stores."""

import itertools
import json
import tempfile
import time

from pages import DAY, NAMESPACE, Browser, named, refusing, restarted, without_secrets
from symfony_test import SymfonyCase


class Signature(SymfonyCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.usual = cls.enterClassContext(cls.start("usual"))

    def remembered(self, app: object = None) -> Browser:
        """Returns a browser that has logged in with "remember me" at that application."""
        browser = Browser(app or self.app)
        browser.get("/login", user="ana", _remember_me=1)
        return browser.copy(self.app)

    def remembered_without_secret(self) -> Browser:
        with without_secrets(self.app):
            return self.remembered()

    def listed(self) -> dict[str, int]:
        device, = self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]
        return named(device)

    def test_automatic_login_keeps_the_device_and_is_no_password_check(self) -> None:
        self.policy("max", 1)
        old = self.remembered()
        old.get("/set", key="factor", value="1")
        self.assertLess(old.cookie_end, time.time() + 15 * DAY)
        before, browser = self.listed(), old
        for cookie in ("", "sid=" + "x" * 32):
            browser = restarted(browser)
            browser.cookie = cookie
            self.assertEqual([browser.sees("factor") for _ in range(2)], [("ana", None)] * 2)
        after = self.listed()
        self.assertEqual([after["handle"], after["auth_at"]], [before["handle"], before["auth_at"]])
        self.assertGreater(after["remembered"] / 1000, time.time() + 364 * DAY)
        session = named(self.place.call("SESSION.GET", browser.cookie[4:]))
        self.assertLess(session["deadline"] / 1000, time.time() + 15 * DAY)
        old.other_cookies.clear()
        self.assertIsNone(old.user)

    def test_json_of_a_device_has_no_digest_of_its_cookie(self) -> None:
        device, = self.remembered().get("/listed")
        self.assertIn(b"remember:", b" ".join(self.listed()["meta"]))
        self.assertEqual(device["meta"].keys(), {"agent", "ip"})

    def test_cookie_cannot_log_an_ended_device_in_again(self) -> None:
        other = self.remembered()
        for way, log_in in itertools.product(("/end", "/logout", "/leave", "/sign-out", "/login"),
                                             (self.remembered, self.remembered_without_secret)):
            browser = log_in()
            stolen = restarted(browser)
            handle, = (each["handle"] for each in browser.get("/devices") if each["current"])
            (other if way == "/end" else browser).status(way, handle=handle, user="ana")
            self.assertIsNone(stolen.user, way)
        other = restarted(other)
        other.get("/end-all")
        self.assertEqual((other.user, self.handles()), (None, []))

    def test_logout_or_login_right_after_a_restart_ends_the_old_cookie(self) -> None:
        for (path, count), log_in in itertools.product(
                (("/sign-out", 0), ("/leave", 0), ("/login", 1)),
                (self.remembered, self.remembered_without_secret)):
            self.setUp()
            stolen, before = restarted(log_in()), self.handles()
            stolen.copy().status(path, user="ana")
            self.assertEqual((stolen.user, len(self.handles())), (None, count), path)
            if count and log_in == self.remembered:
                self.assertEqual(self.handles(), before)

    def test_untied_cookie_is_tied_at_its_next_login(self) -> None:
        browser = Browser(self.app)
        browser.get("/set", key="cart", value="3")
        browser.other_cookies = self.remembered(self.usual).other_cookies
        issued_ms = time.time() * 1000
        self.assertEqual([browser.sees("cart") for _ in range(2)], [("ana", "3")] * 2)
        self.assertLessEqual(self.listed()["auth_at"], issued_ms)
        browser = restarted(browser)
        self.assertEqual((browser.user, len(self.handles())), ("ana", 1))
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, *self.handles())
        self.assertIsNone(browser.user)

    def test_tabs_with_an_untied_cookie_share_a_device_after_another_tab_has_left(self) -> None:
        if self.variables:
            self.skipTest("a token provider accepts each cookie only once")
        for ways in (["/sign-out"], ["/leave"], ["/renew"], ["/sign-out", "/sign-out"]):
            self.setUp()
            browser = restarted(self.remembered(self.usual))
            for way in ways:
                browser.copy().status(way)
            before, tabs = len(self.handles()), [browser.copy(), browser.copy()]
            self.assertEqual([tab.user for tab in tabs], ["ana", "ana"], ways)
            self.assertEqual((tabs[0].cookie, len(self.handles())),
                             (tabs[1].cookie, before + 1), ways)

    def test_revocation_ends_an_untied_cookie(self) -> None:
        browser = restarted(self.remembered(self.usual))
        self.place.call("SESSION.REVOKEALL", NAMESPACE)
        self.assertIsNone(browser.user)

    def test_cookie_without_a_secret_gets_one_and_one_device_for_all_tabs(self) -> None:
        browser = self.remembered_without_secret()
        browser.get("/end-others")
        tabs = [restarted(browser), restarted(browser)]
        self.assertEqual(tabs[0].user, "ana")
        if not self.variables:  # a token provider accepts each cookie only once
            self.assertEqual((tabs[1].user, tabs[1].cookie), ("ana", tabs[0].cookie))
        handle = self.listed()["handle"]
        self.assertEqual((restarted(tabs[0]).user, self.handles()), ("ana", [handle]))

    def test_session_lasts_as_long_as_the_cookie_where_the_account_gets_no_secret(self) -> None:
        with without_secrets(self.app):
            self.setUp()
            self.policy("max", 1)
            browser = restarted(self.remembered())
            self.assertEqual(browser.user, "ana")
            self.assertGreater(self.listed()["deadline"] / 1000, time.time() + 364 * DAY)
            self.set_last_use(browser, 15 * DAY)
            old = browser.copy()
            old.other_cookies.clear()
            self.assertEqual((old.user, browser.user, len(self.handles())), (None, "ana", 1))

    def test_store_error_neither_ends_nor_unties_the_cookie(self) -> None:
        browser = self.remembered()
        for command in ("LIST", "RESUME", "SET", "REMEMBER"):
            browser = restarted(browser)
            with refusing(self.app, "ERR failed", command):
                self.assertEqual(browser.status("/me"), 500)
            self.assertRegex(browser.other_cookies["REMEMBERME"], "=cloakroom")
            self.assertEqual((browser.user, len(self.handles())), ("ana", 1), command)
        browser = Browser(self.app)
        with refusing(self.app, "QUOTA no room", "REMEMBER"):
            self.assertEqual(browser.status("/login", user="ana", _remember_me=1), 500)
        self.assertFalse(any(browser.other_cookies.values()))

    def test_replaced_id_neither_uses_nor_deletes_the_cookie(self) -> None:
        browser = self.remembered()
        tab = browser.copy()
        browser.get("/reauth", key="factor", value="1")
        self.assertEqual((tab.user, dict(tab.headers).get("Set-Cookie")), (None, None))
        self.assertEqual((browser.sees("factor"), restarted(browser).user), (("ana", "1"), "ana"))

    def test_automatic_login_that_a_password_login_overtakes_sets_no_cookie(self) -> None:
        browser = restarted(self.remembered())
        tab = browser.copy(self.enterContext(self.start()))
        with tab.slow("/me"):
            browser.get("/login", user="ana", _remember_me=1)
        self.assertNotIn("Set-Cookie", dict(tab.headers))
        self.assertEqual((browser.user, len(self.handles())), ("ana", 1))

    def test_cookies_of_two_firewalls_share_one_device(self) -> None:
        browser = self.remembered()
        browser.get("/staff/login", user="root", _remember_me=1)
        for paths in (("/me", "/staff/me"), ("/staff/me", "/me")) * 2:
            browser = restarted(browser)
            self.assertCountEqual([browser.get(path)["user"] for path in paths], ["ana", "root"])
            self.assertEqual((len(self.handles()), self.handles("root")), (1, []))
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, self.listed()["handle"])
        self.assertEqual((browser.get("/staff/me")["user"], browser.user), (None, None))

    def test_login_that_takes_over_the_session_keeps_the_other_firewalls_cookie(self) -> None:
        for box, user in (({"_remember_me": 1}, "ana"), ({}, None)):
            self.setUp()
            (browser := Browser(self.app)).get("/staff/login", user="root", _remember_me=1)
            stolen = restarted(browser)
            browser.get("/login", user="ana", **box)
            browser = restarted(browser)
            self.assertEqual((browser.user, browser.get("/staff/me")["user"]), (user, "root"))
            self.assertIsNone(stolen.get("/staff/me")["user"])

    def test_refused_copy_deletes_nothing_of_its_owner(self) -> None:
        for app, has_session in ((self.app, True), (self.app, False), (self.usual, False)):
            self.setUp()
            browser = self.remembered(app)
            browser = browser if has_session else restarted(browser)
            stolen = restarted(browser)
            browser.get("/end-others")
            self.assertEqual((stolen.user, dict(stolen.headers).get("Set-Cookie")), (None, None))
            self.assertEqual(restarted(browser).user, "ana")

    def test_cookie_works_if_the_sessions_user_is_not_symfonys(self) -> None:
        with self.start("move", {"USER_ID": "7"}) as app:
            browser = Browser(app)
            browser.get("/login", user="ana")
            browser.get("/end-all")
            browser.get("/login", user="ana", _remember_me=1)
            self.assertEqual((restarted(browser).user, len(self.handles("7"))), ("ana", 1))

    def test_cookie_cannot_bypass_a_block(self) -> None:
        browsers = [(self.remembered(app), cart)
                    for app in (self.app, self.usual) for cart in (None, "3")]
        self.place.call("SESSION.BLOCK", NAMESPACE, "ana")
        self.addCleanup(self.place.call, "SESSION.UNBLOCK", NAMESPACE, "ana")
        for remembered, cart in browsers:
            browser = Browser(self.app)
            if cart:
                browser.get("/set", key="cart", value=cart)
            browser.other_cookies = remembered.other_cookies
            self.assertEqual([browser.sees("cart") for _ in range(2)], [(None, cart)] * 2)
            self.assertFalse(any(browser.other_cookies.values()))

    def test_password_login_replaces_the_id_of_a_remembered_login(self) -> None:
        browser = restarted(self.remembered())
        browser.get("/me")
        old = browser.copy()
        browser.get("/login", user="ana")
        self.assertEqual((old.user, browser.user), (None, "ana"))

    def test_cookie_outlasts_a_new_kernel_secret_if_the_listener_has_the_previous(self) -> None:
        """As with the usual handler, because `remember_me` does not use that secret here."""
        both = self.enterContext(
            self.start(more={"KERNEL_SECRET": "new", "PREVIOUS_SECRET": "only for tests"}))
        new = self.enterContext(self.start(more={"KERNEL_SECRET": "new"}))
        browser, handles = self.remembered(), self.handles()
        self.assertEqual(browser.copy(new).user, "ana", "a session needs no secret")
        self.assertIsNone(restarted(browser, new).user)
        for app in (both, new):
            browser = restarted(browser, app)
            self.assertEqual((browser.user, self.handles()), ("ana", handles))

    def test_form_that_is_sent_twice_joins_a_worker_with_the_previous_secret(self) -> None:
        both = self.enterContext(
            self.start(more={"KERNEL_SECRET": "new", "PREVIOUS_SECRET": "only for tests"}))
        first = self.remembered()
        second = first.copy(both)
        with second.slow("/reauth", key="factor", value="1"):
            first.get("/reauth", key="factor", value="1")
        self.assertEqual((second.cookie, second.sees("factor")), (first.cookie, ("ana", "1")))

    def test_cookie_logs_a_warning_without_the_listener(self) -> None:
        with self.start(more={"NO_LISTENER": "1"}) as app:
            self.assertEqual(restarted(self.remembered(self.usual), app).user, "ana")
            self.assertIn("not tied", app.log())


class FrameworkDecides(SymfonyCase):
    variables = {"PASSWORD": "pw"}

    def remembered(self, app: object = None, **query: object) -> Browser:
        browser = Browser(app or self.app)
        browser.get("/login", user="ana", password="pw", _remember_me=1, **query)
        return browser

    def until(self) -> list[int]:
        return [named(each).get("remembered", 0)
                for each in self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]]

    def test_new_secret_keeps_the_cookies_end_and_locks_out_its_copies(self) -> None:
        for (path, query), has_session in itertools.product(
                (("/end-others", {}), ("/calls", {"calls": json.dumps([["password", "new"]])}),
                 ("/login", {"user": "ana", "password": "pw", "no_badge": 1})), (True, False)):
            self.setUp()
            browser = self.remembered()
            stolen, (until,) = restarted(browser), self.until()
            browser = browser if has_session else restarted(browser)
            browser.get(path, **query)
            self.assertAlmostEqual(*self.until(), until, delta=3000)
            self.assertEqual((stolen.user, browser.user, restarted(browser).user),
                             (None, "ana", "ana"), (path, has_session))

    def test_late_tab_with_the_replaced_secret_sets_no_cookie(self) -> None:
        for path in ("/end-others", "/login"):
            tab = restarted(self.remembered())
            tab.copy().get(path, user="ana", password="pw", _remember_me=1)
            tab.get("/set", key="cart", value="3")
            self.assertNotIn("Set-Cookie", dict(tab.headers), path)

    def test_running_session_gets_the_secret_of_a_dropped_reply(self) -> None:
        browser = self.remembered()
        stolen = restarted(browser)
        self.calls(first := browser.copy(), ["password", "new"])
        browser.get("/me")
        self.assertEqual([restarted(each).user for each in (stolen, first, browser)],
                         [None, "ana", "ana"])

    def test_ending_other_devices_replaces_the_cookies_of_all_firewalls(self) -> None:
        browser = self.remembered()
        browser.get("/staff/login", user="root", _remember_me=1)
        stolen = browser.copy()
        browser.get("/end-others")
        self.assertEqual([restarted(each).get(path)["user"] for each in (stolen, browser)
                          for path in ("/me", "/staff/me")], [None, None, "ana", "root"])

    def test_copy_that_repeats_the_end_of_other_devices_stays_out(self) -> None:
        first = self.remembered()
        browsers = [first, first.copy()]
        for browser in browsers:
            browser.get("/end-others")
        self.assertEqual([restarted(each).user for each in browsers], ["ana", None])

    def test_ending_other_devices_ends_a_cookie_that_the_browser_has_lost(self) -> None:
        browser = self.remembered()
        stolen = restarted(browser)
        browser.other_cookies.clear()
        browser.get("/end-others")
        self.assertEqual((stolen.user, browser.user), (None, "ana"))

    def test_ending_other_devices_links_an_untied_cookie_only_of_the_own_user(self) -> None:
        usual = self.enterContext(self.start("usual"))
        for name, user in (("ana", "ana"), ("bob", None)):
            self.setUp()
            (old := Browser(usual)).get("/login", user=name, _remember_me=1)
            self.place.call("SESSION.REVOKEALL", NAMESPACE)
            browser = self.login()
            browser.other_cookies = dict(old.other_cookies)
            browser.get("/end-others")
            self.assertEqual((restarted(old, self.app).user, restarted(browser).user), (None, user))

    def test_login_right_after_an_automatic_one_keeps_the_browser_remembered(self) -> None:
        browser = restarted(self.remembered())
        self.calls(browser, ["login", "ana"])
        self.assertEqual((restarted(browser).user, len(self.handles())), ("ana", 1))

    def test_login_that_leaves_the_cookie_ends_another_users_device(self) -> None:
        browser = restarted(self.remembered())
        browser.get("/login", user="bob", no_badge=1)
        self.assertEqual((self.handles(), restarted(browser).user), ([], None))

    def test_mistyped_password_ends_a_device_only_if_it_has_timed_out(self) -> None:
        for seconds, until in ((600, [0]), (1, [])):
            self.setUp()
            browser = restarted(self.remembered(remember=seconds))
            time.sleep(0 if until else 1.1)
            self.assertEqual(browser.status("/login", user="ana", password="wrong"), 401)
            self.assertEqual(self.until(), until)

    def test_rejected_cookie_ends_its_timed_out_device(self) -> None:
        changed = self.enterContext(self.start(more={"PASSWORD": "new"}))
        browser = self.remembered(remember=1)
        time.sleep(1.1)
        with refusing(changed, "NOPERM no access", "FORGET"):
            self.assertEqual((restarted(browser, changed).user, len(self.handles())), (None, 1))
        self.assertEqual((restarted(browser, changed).user, self.handles()), (None, []))

    def test_automatic_login_over_a_limit_leaves_a_visitor_and_the_cookie(self) -> None:
        untied = restarted(self.remembered(self.enterContext(self.start("usual"))), self.app)
        for error, browser in (("OOM", restarted(self.remembered())), ("QUOTA", untied.copy()),
                               ("SESSLIMIT", untied.copy())):
            browser.agent = error
            with refusing(self.app, f"{error} no room", "RESUME", "PUT"):
                self.assertIsNone(browser.user, error)
            self.assertEqual(browser.user, "ana")

    def test_logout_by_the_cookie_alone_works_when_memory_is_full(self) -> None:
        self.addCleanup(self.place.call, "CONFIG", "SET", "maxmemory", 0)
        for path, status in (("/sign-out", 302), ("/logout", 200), ("/leave", 200)):
            browser = restarted(self.remembered())
            self.place.call("CONFIG", "SET", "maxmemory", 1)
            self.assertEqual((browser.user, browser.cookie), ("ana", ""))
            self.assertEqual((browser.status(path), self.handles()), (status, []), path)
            self.place.call("CONFIG", "SET", "maxmemory", 0)

    def test_ending_other_devices_locks_out_copies_when_memory_is_full(self) -> None:
        self.addCleanup(self.place.call, "CONFIG", "SET", "maxmemory", 0)
        for has_session, has_two_cookies in itertools.product((True, False), repeat=2):
            browser = self.remembered()
            if has_two_cookies:
                browser.get("/staff/login", user="root", _remember_me=1)
            stolen, browser = restarted(browser), browser if has_session else restarted(browser)
            self.place.call("CONFIG", "SET", "maxmemory", 1)
            browser.get("/end-others")
            self.place.call("CONFIG", "SET", "maxmemory", 0)
            self.assertEqual((stolen.user, restarted(browser).user),
                             (None, None if has_two_cookies else "ana"))
            if has_session and has_two_cookies:
                self.assertEqual(browser.user, "ana", "her running session stays")

    def test_ending_other_devices_locks_out_copies_above_a_quota(self) -> None:
        self.addCleanup(self.policy, "max-memory", 0)
        browser = self.remembered()
        stolen = restarted(browser)
        self.policy("max-memory", 100)
        browser.get("/end-others")
        self.policy("max-memory", 0)
        self.assertEqual((stolen.user, browser.user), (None, "ana"))

    def test_computers_with_the_same_untied_cookie_get_their_own_sessions(self) -> None:
        laptop = restarted(self.remembered(self.enterContext(self.start("usual"))), self.app)
        phone = laptop.copy()
        laptop.agent = "Laptop"
        laptop.get("/set", key="cart", value="3")
        self.assertEqual(phone.sees("cart"), ("ana", None))

    def test_cookie_with_a_wider_domain_ends_no_session_of_another_host(self) -> None:
        wider = self.enterContext(self.start(more={"REMEMBER_DOMAIN": "shop.test"}))
        for app in (wider, self.app):  # the second links it without an issuer
            self.setUp()
            known = len(wider.log())
            www = self.remembered(app).copy(wider)
            www.get("/set", key="cart", value="3")
            self.assertEqual(restarted(www).user, "ana")
            for path in ("/login", "/sign-out"):
                restarted(www).status(path, user="ana", password="pw")
                self.assertEqual(www.sees("cart"), ("ana", "3"), path)
            self.assertEqual(wider.log()[known:].count("hosts share it"), 1)

    def test_hosts_with_other_names_keep_their_sessions_until_the_device_ends(self) -> None:
        domains = {"REMEMBER_DOMAIN": "shop.test", "SESSION_DOMAIN": "shop.test"}
        www = self.enterContext(self.start(more=domains))
        same, other = (self.enterContext(self.start(more=domains | {"SESSION_NAME": "help"} | more))
                       for more in ({}, {"OTHER_NAMESPACE": "help"}))
        for first, second in ((www, same), (self.app, same), (www, other)):
            self.setUp()
            browser = self.remembered(first)
            browser.get("/set", key="cart", value="3")
            handles, browser.app = self.handles(), second
            self.assertEqual(browser.sees("cart"), ("ana", None))
            del browser.other_cookies["help"]
            self.assertEqual(browser.copy(www).sees("cart"), ("ana", "3"))
            self.assertEqual((restarted(browser, www).user, self.handles().count(*handles)),
                             ("ana", 1))
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "HANDLE", 1, *handles)
            self.assertEqual([restarted(browser, app).user for app in (www, second)], [None] * 2)


class PersistentToken(Signature):
    """The worker keeps its kernel between requests, and each login replaces the token."""
    worker = True

    @classmethod
    def setUpClass(cls) -> None:
        cls.variables = {"TOKENS": cls.enterClassContext(tempfile.TemporaryDirectory()),
                         "TOKENS_AGE": "120"}
        super().setUpClass()

    def test_ending_other_devices_locks_out_a_copy_of_the_own_cookie(self) -> None:
        browser = self.remembered()
        stolen = restarted(browser)
        browser.get("/end-others")
        self.assertEqual(restarted(browser).user, "ana")
        self.assertIsNone(stolen.user)

    def test_cookie_that_is_not_renewed_keeps_its_device(self) -> None:
        with self.start(more={"TOKENS_AGE": "0"}) as app:
            browser, before = self.remembered(app), self.handles()
            for _ in range(2):
                self.assertEqual((restarted(browser, app).user, self.handles()), ("ana", before))
