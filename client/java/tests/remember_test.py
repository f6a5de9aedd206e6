"""Tests Spring Security's "remember me" with both kinds of cookie. The walks cover overlapping
requests with the signed kind."""

import base64
import contextlib
import urllib.parse
from collections.abc import Iterator
from contextlib import AbstractContextManager

from apps import NAMESPACE, App, Browser
from cases import named
from on_disk import wait_for
from shop import CONTEXT, ShopCase, calls, ends_of, id_of, sign_in
from sockets_test import Stomp

COOKIE = "remember-me"
COMMANDS = (b"SESSION.REMEMBER", b"SESSION.RESUME", b"SESSION.FORGET")
DOMAIN = {"shop.domain": "shop.test"}


def restarted(browser: Browser, app: App | None = None) -> Browser:
    """A copy that has only the remember cookie."""
    copy = browser.copy(app)
    copy.cookie = ""
    return copy


def restart(browser: Browser) -> Browser:
    browser.cookie = ""
    return browser


def tokens_of(browser: Browser) -> list[str]:
    value = browser.other_cookies[COOKIE].partition("=")[2]
    return list(map(urllib.parse.unquote, base64.b64decode(value + "==").decode().split(":")))


def with_tokens(app: App, tokens: list[str]) -> Browser:
    browser, text = Browser(app), ":".join(map(urllib.parse.quote, tokens))
    value = base64.b64encode(text.encode()).decode().rstrip("=")
    browser.other_cookies[COOKIE] = f"{COOKIE}={value}"
    return browser


class Cases:
    """The cases for both kinds. `client` names the services."""

    def variant(self, options: str, **settings: str) -> App:
        return self.other_app(f"{self.client}+{options}", settings=settings)

    def remembered(self, app: App | None = None) -> Browser:
        browser = Browser(app or self.app)
        self.assertEqual(sign_in(browser, self.name, f"&{COOKIE}=on"), "/")
        return browser

    def without_commands(self) -> AbstractContextManager[None]:
        return self.app.tap.calling(dict.fromkeys(COMMANDS, b"-NOPERM no\r\n").get)

    def unlinked(self) -> Browser:
        """A browser with the cookie that Spring issues by itself."""
        with self.without_commands():
            browser = self.remembered()
        self.place.call("SESSION.DESTROY", id_of(browser))
        return restarted(browser)

    def time_out(self, browser: Browser) -> None:
        calls(browser, ["setInterval", 1])
        wait_for(lambda: not self.place.call("SESSION.GET", id_of(browser), "NOTOUCH"))

    def handles(self, user: str = "") -> list[bytes]:
        listed = self.place.call("SESSION.LIST", NAMESPACE, user or self.name)[1]
        return [named(each)["handle"] for each in listed]

    def end_of_secret(self) -> int:
        return named(self.place.call("SESSION.LIST", NAMESPACE, self.name)[1][0])["remembered"]

    def secret_of(self, browser: Browser) -> bytes:
        with browser.app.tap.calling({b"SESSION.RESUME": b"-ERR out of order\r\n"}.get):
            restarted(browser).status("/me")
        return browser.app.tap.last[b"SESSION.RESUME"][2]

    def set_password(self, password: str) -> None:
        Browser(self.app).get("/set-password", user=self.name, password=password)

    @contextlib.contextmanager
    def full_memory(self) -> Iterator[None]:
        self.place.call("CONFIG", "SET", "maxmemory", 1)
        try:
            yield
        finally:
            self.place.call("CONFIG", "SET", "maxmemory", 0)

    def test_cookie_resumes_its_device_without_its_data(self) -> None:
        self.name += " é:" + "x" * 300
        browser = self.remembered()
        handles = self.handles()
        for _ in range(2):
            browser.get("/renew", key="factor", value="1")
            old, browser = browser, restarted(browser)
            self.assertEqual((browser.sees("factor"), self.handles()), ((self.name, None), handles))
            self.assertIsNone(self.place.call("SESSION.GET", id_of(old)))
        self.assertEqual(self.sent_by(browser, "/me"), [b"SESSION.GET"])

    def test_cookie_ends_with_its_device(self) -> None:
        admin = Browser(self.app)
        for name, end in {
                "logout": lambda browser: browser.status("/sign-out"),
                "logout without a session": lambda browser: restarted(browser).status("/sign-out"),
                "invalidate": lambda browser: browser.get("/logout"),
                "leave": lambda browser: browser.get("/leave"),
                "login": lambda browser: sign_in(browser, self.name),
                "login without a session": lambda browser: sign_in(restarted(browser), self.name),
                "failed login": lambda browser: sign_in(browser, self.name, password="wrong"),
                "other device": lambda _: self.login().get("/end-others"),
                "expireNow": lambda _: calls(admin, ["ExpireAll", self.name]),
                "listing": lambda _: calls(admin, ["SetOthers", self.name, {CONTEXT: None}]),
                "block": lambda _: self.place.call("SESSION.BLOCK", NAMESPACE, self.name)}.items():
            with self.subTest(name):
                self.name = self.place.new_user()
                browser = self.remembered()
                thief = restarted(browser)
                end(browser)
                self.assertIsNone(thief.user)
                self.assertEqual(thief.other_cookies[COOKIE] != "", name.startswith("login"),
                                 "only a cookie that may have a successor is not deleted")

    def test_logout_ends_a_device_that_was_resumed_meanwhile(self) -> None:
        browser = self.remembered()
        thief = restarted(browser)
        with browser.slow("/logout"):
            self.assertEqual(thief.user, self.name)
        self.assertEqual((thief.user, self.handles()), (None, []))

    def test_cookie_keeps_anonymous_data_with_each_fixation_strategy(self) -> None:
        self.policy("max", 1, "on-limit", "reject", "strict-login", "yes")
        for app in (self.app, self.variant("immediate+migrating+short-ids")):
            self.name, browser = self.place.new_user(), self.anonymous(app)
            anonymous_id = id_of(browser)
            browser.other_cookies = self.remembered(app).other_cookies
            handles = self.handles()
            self.assertEqual([browser.sees("cart") for _ in range(2)], [(self.name, "3")] * 2)
            self.assertEqual(self.handles(), handles)
            self.assertNotEqual(id_of(browser), anonymous_id)
            self.assertEqual(sign_in(restarted(browser), self.name), "/", "one device")

    def test_request_with_a_replaced_id_leaves_the_new_session_alone(self) -> None:
        browser = self.remembered()
        tab = browser.copy()
        browser.get("/renew", key="factor", value="1")
        self.assertEqual((tab.sees("factor"), tab.got_cookie), ((self.name, None), False))
        self.assertEqual(browser.sees("factor"), (self.name, "1"))

    def test_springs_session_limit_counts_only_live_sessions_of_other_browsers(self) -> None:
        app = self.variant("limit+single+prevent")
        laptop = restarted(self.remembered(app))
        self.assertEqual(laptop.user, self.name)
        self.assertEqual(sign_in(Browser(app), self.name), "/sign-in?error")
        self.time_out(laptop)
        self.login(app).get("/logout")
        self.assertEqual(laptop.user, self.name)

    def test_cookie_that_springs_session_limit_deletes_leaves_no_device(self) -> None:
        app = self.variant("limit+single+prevent")
        laptop = self.remembered(app)
        self.time_out(laptop)
        self.login(app)
        self.assertEqual((laptop.user, laptop.other_cookies[COOKIE]), (None, ""))
        self.assertEqual(len(self.handles()), 1)

    def test_unlinked_cookie_is_linked_at_its_next_use(self) -> None:
        browser = self.unlinked()
        self.assertEqual(browser.user, self.name)
        handles, browser = self.handles(), restarted(browser)
        self.assertEqual((browser.user, self.handles()), (self.name, handles))
        browser.copy().get("/logout")
        self.assertIsNone(browser.user)

    def test_unlinked_cookie_ends_with_a_logout_everywhere(self) -> None:
        browser = self.unlinked()
        self.login().get("/end-all")
        self.assertEqual((browser.user, browser.other_cookies[COOKIE]), (None, ""))
        for name, line in browser.headers:
            if name == "Set-Cookie" and line.startswith(COOKIE):
                thief = Browser(self.app)
                thief.other_cookies[COOKIE] = line.partition(";")[0]
                thief.status("/me")
        self.assertEqual(self.handles(), [])

    def test_unlinked_cookie_ends_with_a_block(self) -> None:
        browser = self.unlinked()
        self.place.call("SESSION.BLOCK", NAMESPACE, self.name)
        self.assertEqual((browser.user, browser.other_cookies[COOKIE]), (None, ""))

    def test_unlinked_cookie_survives_when_its_browser_ends_the_other_devices(self) -> None:
        with self.without_commands():
            browser, other = self.remembered(), self.remembered()
        browser.get("/end-others")
        self.assertEqual([restarted(each).user for each in (browser, other)], [self.name, None])

    def test_cookies_work_with_a_restricted_account_and_with_springs_own_classes(self) -> None:
        browser = self.remembered()
        browser = restarted(browser, self.other_app(self.client, "usual"))
        self.assertEqual(browser.user, self.name)
        browser = restarted(browser, self.app)
        with self.without_commands():
            self.assertEqual(browser.user, self.name)
            self.assertEqual(browser.status("/sign-out"), 302)

    def test_failed_login_ends_the_own_secret_without_permission_to_forget(self) -> None:
        browser = self.remembered()
        copy = restarted(browser)
        with self.app.tap.calling({b"SESSION.FORGET": b"-NOPERM no\r\n"}.get):
            sign_in(browser, self.name, password="wrong")
        self.assertEqual((copy.user, browser.user), (None, self.name))

    def test_error_of_the_store_is_no_dead_cookie(self) -> None:
        for error, status in (b"ERR", 500), (b"OOM", 200), (b"QUOTA", 200):
            linked = restarted(self.remembered())
            for browser, command in ((restarted(self.remembered()), b"SESSION.RESUME"),
                                     (linked, b"SESSION.SAVE"),
                                     (self.unlinked(), b"SESSION.SAVE"),
                                     (self.unlinked(), b"SESSION.REMEMBER")):
                with self.app.tap.calling({command: b"-%s no room\r\n" % error}.get):
                    answer = browser.receive(browser.send("/me"))
                self.assertEqual(answer[0], status, (error, command))
                is_resumed = status == 200 and browser is linked
                self.assertEqual(self.name.encode() in answer[1], is_resumed, (error, command))
                self.assertEqual(browser.user, self.name)

    def test_quota_that_refuses_only_the_security_context_leaves_a_visitor(self) -> None:
        browser = restarted(self.remembered())
        replies = iter([None, b"-QUOTA no room\r\n"])
        with self.app.tap.calling(lambda name: next(replies, None) if b"SAVE" in name else None):
            self.assertIsNone(browser.user)
        self.assertEqual((browser.user, len(self.handles())), (self.name, 1))

    def test_unlinked_cookie_waits_at_the_session_limit(self) -> None:
        self.policy("max", 1, "on-limit", "reject")
        for app in self.app, self.variant("immediate+migrating"), self.variant("fixed-id"):
            self.name, visitor = self.place.new_user(), self.anonymous(app)
            laptop = self.unlinked().copy(app)
            visitor.other_cookies = self.unlinked().other_cookies
            phone = self.login()
            for _ in range(2):
                self.assertEqual((laptop.user, visitor.user), (None, None))
            phone.get("/logout")
            self.assertEqual(laptop.user, self.name)

    def test_full_memory_keeps_the_cookie_and_allows_a_logout(self) -> None:
        waiting, leaving = restarted(self.remembered()), restarted(self.remembered())
        running, ending_others = self.remembered(), self.remembered()
        copy = restarted(ending_others)
        with self.full_memory():
            self.assertEqual((waiting.user, waiting.got_cookie), (self.name, False))
            self.assertEqual([each.status("/sign-out") for each in (leaving, running)], [302] * 2)
        self.assertEqual(len(self.handles()), 2)
        with self.full_memory():
            ending_others.get("/end-others")
        self.assertEqual((copy.user, ending_others.user), (None, self.name))

    def test_cookie_alone_ends_its_copies_at_full_memory(self) -> None:
        browser = restarted(self.remembered())
        copy = browser.copy()
        with self.full_memory():
            browser.get("/end-others")
        self.assertIsNone(copy.user)

    def test_page_that_needs_a_user_can_log_out_at_full_memory(self) -> None:
        for app in self.app, self.variant("immediate+migrating"):
            browser, visitor = restarted(self.remembered(app)), self.anonymous()
            visitor.other_cookies = dict(browser.other_cookies)
            with self.full_memory():
                self.assertEqual(visitor.user, self.name)
                browser.other_cookies = dict(visitor.other_cookies)
                browser.get("/guarded-logout")
            self.assertEqual((self.handles(), browser.user), ([], None))
            self.assertEqual(visitor.sees("cart"), (None, "3"))

    def test_late_tab_leaves_the_new_cookie(self) -> None:
        for act in lambda it: it.get("/end-others"), lambda it: sign_in(it, self.name):
            browser = restarted(self.remembered())
            tab = browser.copy()
            act(browser)
            self.assertIsNone(tab.user)
            self.assertNotIn("Set-Cookie", dict(tab.headers))
            self.assertEqual(restarted(browser).user, self.name)

    def test_running_session_gets_the_cookie_of_a_lost_reply(self) -> None:
        browser = self.remembered()
        lost, thief = browser.copy(), restarted(browser)
        lost.get("/end-others")
        self.assertEqual((thief.user, browser.user), (None, self.name))
        self.assertEqual(browser.other_cookies, lost.other_cookies)
        self.assertEqual((thief.user, restarted(browser).user), (None, self.name))

    def test_browser_stays_remembered_until_the_same_date_but_its_copies_end(self) -> None:
        migrating = self.variant("immediate+migrating")
        for name, act in {
                "login": lambda browser: sign_in(browser, self.name),
                "login without a session": lambda browser: sign_in(restart(browser), self.name),
                "new session": lambda browser: calls(browser, ["invalidate"], ["login", self.name]),
                "other devices": lambda browser: browser.get("/end-others"),
                "resumed": lambda browser: restart(browser).get("/end-others"),
                "reset": lambda browser: browser.get("/reset", user=self.name)}.items():
            for app in self.app, migrating:
                with self.subTest(name, migrating=app is migrating):
                    self.name = self.place.new_user()
                    browser = self.remembered(app)
                    self.place.call("SESSION.REMEMBER", id_of(browser), 5000,
                                    "SECRET", self.secret_of(browser))
                    end, thief = self.end_of_secret(), restarted(browser)
                    act(browser)
                    # Each use extends a persistent cookie.
                    if name != "resumed" or "signed" in self.client:
                        self.assertAlmostEqual(self.end_of_secret(), end, delta=3000)
                    self.assertEqual((thief.user, browser.user), (None, self.name))
                    self.assertEqual((restarted(browser).user, len(self.handles())), (self.name, 1))

    def test_login_keeps_no_cookie_of_an_ended_device_or_another_user(self) -> None:
        browser = self.remembered()
        self.place.call("SESSION.DESTROY", id_of(browser))
        sign_in(browser, self.name)
        self.assertIsNone(restarted(browser).user)
        for browser in self.remembered(), restarted(self.remembered()):
            sign_in(browser, self.place.new_user())
            self.assertIsNone(restarted(browser).user)
        self.assertEqual(len(self.handles()), 1)

    def test_other_devices_can_be_ended_with_a_double_click(self) -> None:
        first = self.remembered()
        second = first.copy()
        for each in first, second:
            each.get("/end-others")
        self.assertEqual(first.other_cookies, second.other_cookies)
        self.assertEqual(restarted(second).user, self.name)

    def test_rejected_cookie_ends_only_a_timed_out_device(self) -> None:
        sleeping, running = self.remembered(), self.remembered()
        self.time_out(sleeping)
        self.make_spring_reject_cookies()
        self.assertEqual((sleeping.user, restarted(running).user), (None, None))
        self.assertEqual((running.user, len(self.handles())), (self.name, 1))
        self.time_out(running)
        self.assertEqual(self.handles(), [])

    def test_outage_of_the_users_database_is_no_rejection(self) -> None:
        browser = self.remembered()
        self.time_out(browser)
        self.set_password("")
        self.assertEqual(browser.status("/me"), 500)
        self.set_password("secret")
        self.assertEqual(browser.user, self.name)

    def test_mistyped_password_leaves_a_running_session(self) -> None:
        browser = self.remembered()
        sign_in(restarted(browser), self.name, password="wrong")
        self.assertEqual((browser.user, restarted(browser).user), (self.name, None))

    def test_timed_out_device_is_listed_and_can_be_ended(self) -> None:
        admin = Browser(self.app)
        for end in ["ExpireAll"], ["SetOthers", {CONTEXT: None}]:
            browser = self.remembered()
            self.time_out(browser)
            self.assertEqual(calls(admin, ["ShowTimedOut", self.name]), [[self.name]])
            calls(admin, ["RoleOfOthers", self.name, "GUEST"], [end[0], self.name, *end[1:]])
            self.assertEqual((browser.user, self.handles()), (None, []))

    def test_logout_through_a_listing_outlasts_the_sessions_fields(self) -> None:
        browser = self.remembered()
        calls(Browser(self.app), ["SetOthers", self.name, {CONTEXT: None}])
        self.place.call("SESSION.SAVE", NAMESPACE, id_of(browser), "IDLE", 1)
        wait_for(lambda: not self.place.call("SESSION.GET", id_of(browser), "NOTOUCH"))
        self.assertEqual((browser.user, self.handles()), (None, []))

    def test_hosts_that_share_only_the_remember_cookie_keep_their_sessions(self) -> None:
        app = self.variant("hosts", **DOMAIN)
        logged = len(app.log())
        # The second cookie is linked, like one from before the cookie had a domain.
        for www in self.remembered(app), self.remembered().copy(app):
            www.get("/set", key="cart", value="3")
            other = restarted(www)
            self.assertEqual((other.user, www.sees("cart")), (self.name, (self.name, "3")))
            self.assertEqual(restarted(other).user, self.name)
        self.assertEqual(app.log()[logged:].count("hosts share it"), 1)
        ended = self.remembered()
        ended.copy().get("/logout")
        self.assertIsNone(restarted(ended, app).user)

    def test_hosts_with_different_session_cookies_keep_their_sessions(self) -> None:
        settings = DOMAIN | {"server.servlet.session.cookie.domain": "shop.test"}
        app = self.variant("hosts", **settings)
        settings["server.servlet.session.cookie.name"] = "HELP"
        for namespace in NAMESPACE, "help":
            host = self.variant("hosts", **settings, **{"cloakroom.session.namespace": namespace})
            www = self.remembered(app)
            www.get("/set", key="cart", value="3")
            self.assertEqual((www.copy(host).user, www.sees("cart")), (self.name, (self.name, "3")))
        www = self.remembered(app)
        www.copy().get("/logout")
        self.assertIsNone(www.user, "hosts that share their session still link the cookie")

    def test_cookie_is_linked_if_the_application_calls_the_services(self) -> None:
        browser = Browser(self.variant("own-login"))
        browser.get("/own-login", user=self.name, **{COOKIE: "on"})
        thief = restarted(browser)
        browser.get("/logout")
        self.assertIsNone(thief.user)

    def test_cookie_works_if_the_application_sets_another_principal_name(self) -> None:
        browser = self.remembered(self.variant("renaming"))
        for _ in range(2):
            browser = restarted(browser)
            self.assertEqual(browser.user, self.name)


class Signed(Cases, ShopCase):
    client = "lettuce+signed"

    def make_spring_reject_cookies(self) -> None:
        self.set_password("another")

    def test_computers_with_equal_unlinked_cookies_get_a_session_each(self) -> None:
        laptop = self.unlinked()
        phone, desktop = laptop.copy(), laptop.copy()
        phone.agent, desktop.other_cookies["theme"] = "Another", "theme=dark"
        self.assertEqual([each.user for each in (laptop, phone, desktop)], [self.name] * 3)
        self.assertEqual(len(self.handles()), 3)

    def test_cookie_keeps_the_applications_attributes(self) -> None:
        line, = (line for _, line in self.remembered().headers if line.startswith(COOKIE))
        self.assertRegex(line, "Max-Age=1209600.*HttpOnly.*SameSite=Strict")
        self.assertLess(len(line), 1200)

    def test_secret_can_be_neither_removed_nor_moved(self) -> None:
        user, expiry, *signature = tokens_of(self.remembered())
        self.name = self.place.new_user()
        other = tokens_of(self.remembered())[1]
        for forged in (str(int(expiry)), f"0{int(expiry)}", expiry[2:], f"+{expiry}", "", "x",
                       other[:-13] + expiry[-13:], str(int(expiry) + 1)):
            self.assertIsNone(with_tokens(self.app, [user, forged, *signature]).user)
        self.assertEqual(with_tokens(self.app, [user, expiry, *signature]).user, user)

    def test_tabs_with_an_unlinked_cookie_are_one_device(self) -> None:
        def is_one_device() -> bool:
            """The tabs can be too far apart, or on both sides of a change of their shared id."""
            self.name = self.place.new_user()
            browser = self.unlinked()
            tabs = [browser.copy() for _ in range(3)]
            self.assertEqual([each.user for each in tabs], [self.name] * 3)
            return len(self.handles()) == 1 and all(restarted(each).user for each in tabs)

        wait_for(is_one_device)

    def test_resuming_ends_the_earlier_session_for_sockets_and_listeners(self) -> None:
        socket_app = self.variant("sockets", **{"cloakroom.session.check-every": "50ms"})
        browser = self.remembered(app := self.variant("events"))
        with Stomp(browser.copy(socket_app)) as socket:
            wait_for(lambda: b"SESSION.CHECK" in socket_app.tap.last)
            checked = socket_app.tap.last[b"SESSION.CHECK"]
            wait_for(lambda: socket_app.tap.last[b"SESSION.CHECK"] is not checked)
            later = restarted(browser)
            self.assertEqual(later.user, self.name)
            socket.await_close()
        later.copy().get("/logout")
        for each in (browser, later):
            self.assertEqual(ends_of(app, id_of(each)), [["SessionDeletedEvent", "null"]])

    def test_start_warns_of_cookies_that_cannot_be_linked(self) -> None:
        self.place.call("ACL", "SETUSER", "shop", "on", ">x", "+@all", "allkeys", "allchannels",
                        f"ns:{NAMESPACE}", "-session.resume")
        account = {"spring.data.redis.username": "shop", "spring.data.redis.password": "x"}
        for client, settings, reason in (
                ("custom-cookie", {}, "its own cookie format"), ("stateless", {}, "is stateless"),
                ("own-filter", {}, "its own SessionRepositoryFilter"),
                ("signed", account, "+session.resume")):
            logged = len(self.app.log())
            self.other_app(f"lettuce+{client}", settings=settings)
            self.assertIn(reason, self.app.log()[logged:])


class Persistent(Cases, ShopCase):
    client = "jedis+persistent"

    def make_spring_reject_cookies(self) -> None:
        self.login().status("/sign-out")

    def test_name_and_handle_end_no_device(self) -> None:
        browser = self.remembered()
        self.time_out(browser)
        series, token = tokens_of(browser)
        forged = with_tokens(self.app, ["x" + series, token[:16] + "A" * 16 + token[32:]])
        self.assertIsNone(forged.copy().user)
        forged.status("/sign-out")
        self.assertEqual(browser.user, self.name)

    def test_detected_theft_ends_the_thiefs_session(self) -> None:
        owner = self.remembered()
        thief = restarted(owner)
        self.assertEqual(thief.user, self.name)
        Browser(self.app).get("/age-token", series=tokens_of(thief)[0])
        owner.status("/me")
        self.assertEqual((thief.user, self.handles()), (None, []))

    def test_tab_that_spring_takes_for_a_thief_leaves_the_session(self) -> None:
        first = restarted(self.remembered())
        second = first.copy()
        self.assertEqual(first.user, self.name)
        second.status("/me")
        self.assertEqual(first.user, self.name)

    def test_secret_cannot_be_removed(self) -> None:
        series, token = tokens_of(self.remembered())
        thief = with_tokens(self.app, [series, token.partition(".")[2]])
        self.assertNotIn(self.name.encode(), thief.receive(thief.send("/me"))[1])

    def test_use_of_the_cookie_extends_its_device(self) -> None:
        browser = self.remembered()
        self.place.call("SESSION.REMEMBER", id_of(browser), 60, "SECRET", self.secret_of(browser))
        before = self.end_of_secret()
        self.assertEqual(restarted(browser).user, self.name)
        self.assertGreater(self.end_of_secret(), before + 86400_000)
