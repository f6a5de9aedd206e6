"""The option `bearer`: a phone passes a browser's tests, and a browser gets no id in a header."""

import itertools

from apps import NAMESPACE, App, Browser
from cases import named
from device_keys import DeviceKey

from .browsers import FACTOR, Browsers
from .case import StoreCase
from .pairs import Pairs


class WithBearer(StoreCase):
    @classmethod
    def start(cls) -> App:
        return App(cls.folder, cls.port, "cloakroom", cls.client, kind=cls.kind, bearer=True)


class BearerPairs(WithBearer, Pairs):
    pass


class BearerBrowsers(WithBearer, Browsers):
    pass


class Bearer(WithBearer):
    def browser(self, **headers: str) -> Browser:
        """A client that keeps cookies, and sends these headers."""
        browser = Browser(self.app)
        browser.is_bearer = False
        browser.own_headers = {name.replace("_", "-"): value for name, value in headers.items()}
        return browser

    def bind(self, token: str) -> None:
        key, offer = DeviceKey(), named(self.server.call("SESSION.BIND", token))
        self.server.call("SESSION.PROVE", NAMESPACE, offer["id"],
                         "PROOF", key.register(offer["challenge"]))
        self.advance(6)  # Until then, a request needs no device cookie.

    def test_only_a_new_id_is_sent_and_never_cached_or_offered_a_binding(self) -> None:
        phone, ids = Browser(self.app), {"none"}
        for path, is_new in (("/me", False), ("/set", True), ("/login", True), ("/set", False),
                             ("/renew", True), ("/reauth", True), ("/me", False)):
            phone.get(path, user="ana", remember=3600, **FACTOR)
            token = phone.header("Session-Token")
            self.assertEqual(token is not None and token not in ids, is_new, path)
            self.assertEqual(token is None, not is_new, path)
            self.assertIsNone(phone.header("Secure-Session-Registration"))
            if token:
                self.assertEqual(phone.header("Cache-Control"), "no-store")
                ids.add(token)
            if "cookie" in (vary := (phone.header("Vary") or "").lower()):
                self.assertIn("authorization", vary)
        self.assertEqual(phone.sees("factor"), ("ana", "1"))

    def test_logout_tells_the_client_to_start_anew(self) -> None:
        for path in ("/logout", "/end-all"):
            stolen = (phone := self.logged_in()).copy()
            phone.get(path)
            self.assertEqual([phone.header("Session-Token"), phone.header("Cache-Control")],
                             ["none", "no-store"], path)
            self.assertIsNone(stolen.user)

    def test_phone_is_a_device_beside_a_browser(self) -> None:
        phone, browser = self.logged_in(), self.browser()
        browser.get("/login", user="ana")
        self.assertEqual(sorted(each["current"] for each in phone.get("/devices")), [False, True])
        browser.get("/end-others")
        self.assertEqual((phone.user, browser.user), (None, "ana"))

    def test_unknown_id_is_not_adopted(self) -> None:
        phone = Browser(self.app)
        planted = phone.cookie = "x" * 35
        phone.get("/set", key="cart", value="3")
        self.assertNotEqual(phone.cookie, planted)
        self.assertEqual(phone.sees("cart"), (None, "3"))

    def test_phone_that_keeps_cookies_follows_its_token(self) -> None:
        visitor, user = self.browser(), self.browser()
        visitor.get("/set", key="cart", value="4")
        user.get("/set", key="cart", value="4")
        user.get("/login", user="bob")
        name = user.cookie.partition("=")[0]
        for cookie in (visitor.cookie, user.cookie, f"{name}=unknown", f"{name}=",
                       f"{name}.guest=unknown"):
            with self.subTest(cookie):
                phone = Browser(self.app, "okhttp/4.12.0")
                phone.other_cookies["session"] = cookie
                self.assertEqual(phone.sees("cart"), (None, None))
                phone.get("/login", user="ana")
                self.assertEqual(phone.sees("cart"), ("ana", None))
                ended = phone.copy()
                phone.get("/logout")
                for each in (phone, ended):
                    self.assertEqual(each.sees("cart"), (None, None))
                    each.get("/logout")
        self.assertEqual([visitor.sees("cart"), user.sees("cart")], [(None, "4"), ("bob", "4")])

    def test_browser_with_a_session_cookie_ignores_the_header(self) -> None:
        """Over plain HTTP, a browser's request has neither Sec-Fetch-Site nor Origin."""
        phone, owner = self.logged_in("bob"), self.browser()
        owner.get("/set", key="cart", value="4")
        name = owner.cookie.partition("=")[0]
        for cookie, token in itertools.product(
                (owner.cookie, f"{name}=unknown", f"{name}=", f"{name}.guest=unknown"),
                ("none", phone.cookie)):
            browser = self.browser(Authorization=f"Bearer {token}", User_Agent="Mozilla/5.0 (X11)")
            browser.cookie = cookie
            self.assertIsNone(browser.user, cookie)
            browser.get("/login", user="ana")
            self.assertEqual((browser.header("Session-Token"), browser.got_cookie), (None, True),
                             cookie)
        phone.agent, phone.other_cookies["balancer"] = "Mozilla/5.0 (X11)", "balancer=1"
        self.assertEqual(phone.user, "bob")

    def test_script_in_a_page_gets_only_a_cookie(self) -> None:
        for sign in ({"Sec_Fetch_Site": "same-origin"}, {"Origin": "http://127.0.0.1"}):
            script = self.browser(Authorization="Bearer none", **sign)
            script.get("/login", user="ana")
            self.assertEqual((script.header("Session-Token"), script.user), (None, "ana"), sign)

    def test_other_credentials_change_nothing_and_reach_no_server(self) -> None:
        part = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9"
        for value in (f"Bearer {part}.{part}.{part}", f"Basic {part}", f"Bearer {part} {part}",
                      f"Bearer ~{part}", f"Bearer {part}ä", "Bearer " + part * 100):
            client = self.browser(Authorization=value)
            client.get("/login", user="ana")
            self.assertEqual((client.header("Session-Token"), client.user), (None, "ana"), value)
            self.assertNotIn(part, repr(self.app.tap.last))

    def test_header_opens_no_bound_session(self) -> None:
        thief = Browser(self.app)
        thief.cookie = token = named(self.server.call(
            "SESSION.CREATE", NAMESPACE, "ana", "FIELDS", 1, "cart", '"3"'))["token"].decode()
        self.bind(token)
        for path in ("/me", "/set", "/renew", "/reauth"):
            (copy := thief.copy()).status(path, **FACTOR)
            self.assertEqual(copy.sees("cart"), (None, None), path)
        thief.get("/login", user="bob")
        self.assertEqual(thief.sees("cart"), ("bob", None))
        self.assertEqual(named(self.server.call("SESSION.GET", token))["version"], 1)
