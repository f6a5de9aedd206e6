"""Logins that a store has not seen happen: those that migrate from the usual store, and those that
a drop-in store has saved before it got the option `user`."""

from apps import NAMESPACE, App, Browser
from cases import named

from .case import StoreCase


def device_of(session: dict) -> tuple[bytes | None, bytes | None]:
    meta = named(session["meta"])
    return meta.get("agent"), meta.get("ip")


class MigratedLogins(StoreCase):
    def test_login_that_migrates_gets_its_browser_and_address(self) -> None:
        plain = App(self.folder, self.port, "plain", kind=self.kind)
        self.addCleanup(plain.close)
        move = self.enterContext(App(self.folder, self.port, "move", self.client, kind=self.kind))
        plain.__enter__()
        for user, query in (("ana", {}), ("bob", {"passive": 1})):
            browser = Browser(plain, "Tablet")
            browser.get("/login", user=user)
            self.assertEqual(browser.copy(move).get("/me", **query)["user"], user)
            self.assertEqual([*map(device_of, self.devices(user))], [(b"Tablet", b"127.0.0.1")])
        browser = Browser(plain, "Tablet")
        browser.get("/login", user="eve")
        shown, = browser.copy(move).get("/devices")
        self.assertEqual((shown["agent"], shown["ip"]), ("Tablet", "127.0.0.1"), "at once")


class AdoptedLogins(StoreCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.before = cls.enterClassContext(App(cls.folder, cls.port, "cloakroom", cls.client,
                                               kind=cls.kind, more={"STORE_NO_USER": "1"}))

    def earlier_login(self, user: str = "ana") -> Browser:
        browser = Browser(self.before, "Tablet")
        browser.get("/set", key="cart", value="3")
        browser.get("/login", user=user)
        self.advance(1)
        return browser.copy(self.app)

    def policy(self, *settings: str | int) -> None:
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", *settings)

    def test_next_request_records_the_user_even_if_it_only_reads(self) -> None:
        for user, query in (("ana", {}), ("bob", {"passive": 1})):
            browser = self.earlier_login(user)
            self.assertEqual(self.devices(user), [])
            me = browser.get("/me", **query)
            self.assertEqual((me["user"], me["cart"]), (user, "3"))
            self.assertEqual([*map(device_of, self.devices(user))], [(b"Tablet", b"127.0.0.1")])
            self.server.call("SESSION.REVOKE", NAMESPACE, user, "ALL")
            self.assertIsNone(browser.user)

    def test_later_requests_send_nothing_more(self) -> None:
        def commands(browser: Browser) -> list[bytes]:
            browser.get("/me")
            sent: list[bytes] = []
            with self.app.tap.calling(sent.append):
                browser.get("/me", passive=1)
            return sent

        usual = commands(self.logged_in())
        self.assertEqual([commands(self.earlier_login()), commands(self.visitor())], [usual] * 2)

    def test_server_without_the_option_leaves_the_login_as_it_is(self) -> None:
        def refuse(name: bytes) -> bytes | None:
            is_unknown = b"ADOPT" in self.app.tap.last[name]
            return b"-ERR unknown option 'ADOPT', must be one of: IDLE\r\n" if is_unknown else None

        browser = self.earlier_login()
        with self.app.tap.calling(refuse):
            self.assertEqual((browser.sees("cart"), self.devices()), (("ana", "3"), []))
            self.assertGreaterEqual(browser.status("/end-others"), 500, "it misses her devices")

    def test_first_request_can_log_out_the_devices_that_are_not_recorded_yet(self) -> None:
        for path, left in (("/end-others", "ana"), ("/end-all", None)):
            with self.subTest(path):
                self.setUp()
                phone, laptop = self.earlier_login(), self.earlier_login()
                laptop.get(path)
                self.assertEqual((phone.user, laptop.user), (None, left))

    def test_first_request_can_log_out_and_keep_the_session(self) -> None:
        browser = self.earlier_login()
        browser.get("/leave")
        self.assertEqual((browser.user, self.devices()), (None, []))

    def test_block_or_later_revocation_ends_the_session_instead(self) -> None:
        for command in (("SESSION.BLOCK", NAMESPACE, "ana"),
                        ("SESSION.REVOKE", NAMESPACE, "ana", "ALL")):
            with self.subTest(command[0]):
                self.setUp()
                browser = self.earlier_login()
                copy = browser.copy(self.before)
                self.server.call(*command)
                self.assertEqual(browser.sees("cart"), (None, None))
                self.assertEqual((copy.user, self.devices()), (None, []))

    def test_revocation_from_before_the_session_does_not_end_it(self) -> None:
        self.server.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        self.advance(1)
        self.assertEqual((self.earlier_login().user, len(self.devices())), ("ana", 1))

    def test_recording_evicts_no_device_and_passes_strict_login(self) -> None:
        for on_limit in ("evict", "reject"):
            with self.subTest(on_limit):
                self.setUp()
                browsers = [self.logged_in(), self.earlier_login(), self.earlier_login()]
                self.policy("max", 1, "on-limit", on_limit, "strict-login", "yes")
                self.assertEqual([each.user for each in browsers * 2], ["ana"] * 6)
                self.assertEqual(len(self.devices()), 3)

    def test_refused_recording_fails_no_page_and_is_repeated(self) -> None:
        browser = self.earlier_login()
        self.policy("max-memory", 1)
        self.assertEqual((browser.get("/me", passive=1)["user"], self.devices()), ("ana", []))
        self.policy("max-memory", 0)
        self.assertEqual((browser.user, len(self.devices())), ("ana", 1))
