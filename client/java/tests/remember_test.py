"""Tests Spring Security's "remember me" with both kinds of cookie. The walks cover overlapping
requests with the signed kind."""

import base64
import urllib.parse
from contextlib import AbstractContextManager

from apps import NAMESPACE, App, Browser
from cases import named
from on_disk import wait_for
from shop import CONTEXT, ShopCase, calls, ends_of, id_of, sign_in
from sockets_test import Stomp

COOKIE = "remember-me"
COMMANDS = (b"SESSION.REMEMBER", b"SESSION.RESUME", b"SESSION.FORGET")


def restarted(browser: Browser, app: App | None = None) -> Browser:
    """A copy that has only the remember cookie."""
    copy = browser.copy(app)
    copy.cookie = ""
    return copy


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

    def without_commands(self, error: bytes = b"-NOPERM no\r\n") -> AbstractContextManager[None]:
        return self.app.tap.calling(dict.fromkeys(COMMANDS, error).get)

    def unlinked(self) -> Browser:
        """A browser with the cookie that Spring issues by itself, as with version 0.5.0."""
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
                self.assertEqual((thief.user, thief.other_cookies[COOKIE]), (None, ""))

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

    def test_unlinked_cookie_survives_when_its_browser_ends_the_other_devices(self) -> None:
        with self.without_commands():
            browser, other = self.remembered(), self.remembered()
        browser.get("/end-others")
        self.assertEqual([restarted(each).user for each in (browser, other)], [self.name, None])

    def test_cookies_work_with_an_older_server_and_with_springs_own_classes(self) -> None:
        browser = self.remembered()
        browser = restarted(browser, self.other_app(self.client, "usual"))
        self.assertEqual(browser.user, self.name)
        browser = restarted(browser, self.app)
        error = b"-ERR unknown command 'SESSION.X', with args beginning with: \r\n"
        with self.without_commands(error):
            self.assertEqual(browser.user, self.name)
            self.assertEqual(browser.status("/sign-out"), 302)

    def test_error_of_the_store_is_no_dead_cookie(self) -> None:
        for browser, command in ((restarted(self.remembered()), b"SESSION.RESUME"),
                                 (restarted(self.remembered()), b"SESSION.SAVE"),
                                 (self.unlinked(), b"SESSION.SAVE"),
                                 (self.unlinked(), b"SESSION.REMEMBER")):
            with self.app.tap.calling({command: b"-OOM memory is full\r\n"}.get):
                self.assertEqual(browser.status("/me"), 500)
            self.assertEqual(browser.user, self.name)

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

    def secret_of(self, browser: Browser) -> bytes:
        with self.app.tap.calling({b"SESSION.RESUME": b"-ERR out of order\r\n"}.get):
            restarted(browser).status("/me")
        return self.app.tap.last[b"SESSION.RESUME"][2]

    def end_of_secret(self) -> int:
        return named(self.place.call("SESSION.LIST", NAMESPACE, self.name)[1][0])["remembered"]
