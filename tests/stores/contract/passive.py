"""The rule "a passive request extends nothing", and the call that tells when a session ends."""

from apps import NAMESPACE, App, Browser
from cases import named
from on_disk import wait_for

from .case import StoreCase

IDLE = 3600  # seconds, under the preset aal2


class Passive(StoreCase):
    @classmethod
    def start(cls) -> App:
        return App(cls.folder, cls.port, "cloakroom", cls.client, kind=cls.kind,
                   more={"STORE_ROLLING": "1"})

    def setUp(self) -> None:
        super().setUp()
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "preset", "aal2")

    def deadline(self) -> int:
        """Counts from the session's creation, because advancing the clock shifts both times."""
        device, = self.devices()
        return device["deadline"] - device["created"]

    def commands(self, browser: Browser) -> int:
        """Counts the commands of an ordinary page that only reads."""
        sent: list[bytes] = []
        with self.app.tap.calling(sent.append):
            self.assertEqual(browser.user, "ana")
        return len(sent)

    def test_polling_sees_the_user_until_the_idle_timeout(self) -> None:
        browser = self.logged_in()
        before = self.deadline()
        for _ in range(3):
            self.advance(IDLE * 3 // 10)
            self.assertEqual(browser.get("/me", passive=1)["user"], "ana")
            self.assertEqual((browser.header("Set-Cookie"), self.deadline()), (None, before))
        self.advance(IDLE * 3 // 10)
        self.assertIsNone(browser.get("/me", passive=1)["user"])
        self.assertIsNone(browser.user)

    def test_passive_request_stores_nothing(self) -> None:
        def stored() -> object:
            read = named(self.server.call("SESSION.READ", NAMESPACE, "ana",
                                          self.devices()[0]["handle"]))
            return read["version"], read["meta"], read["fields"], self.deadline()

        browser = self.logged_in()
        before = stored()
        self.advance(600)
        browser.get("/me", passive=1)
        self.assertEqual(stored(), before)

    def test_passive_request_starts_no_session(self) -> None:
        browser = Browser(self.app)
        self.assertIsNone(browser.get("/me", passive=1)["user"])
        self.assertIsNone(browser.header("Set-Cookie"))
        self.assertEqual(self.server.call("SESSION.SCAN", NAMESPACE)[1], [])

    def test_next_ordinary_request_extends_the_session(self) -> None:
        browser = self.logged_in()
        for _ in range(3):
            self.advance(IDLE * 2 // 3)
            browser.get("/me", passive=1)
            self.assertEqual(browser.user, "ana")

    def test_applications_write_is_saved_and_counts_as_activity(self) -> None:
        browser = self.logged_in()
        for path, cart in (("/set", "4"), ("/unset", None)):
            self.advance(IDLE * 2 // 3)
            browser.get(path, key="cart", value="4", passive=1)
            self.advance(IDLE * 2 // 3)
            self.assertEqual(browser.sees("cart"), ("ana", cart))

    def test_logout_holds(self) -> None:
        for path in ("/logout", "/leave"):
            browser = self.logged_in()
            old = browser.copy()
            browser.get(path, passive=1)
            self.assertEqual((browser.user, old.user, self.devices()), (None, None, []), path)

    def test_asking_when_the_session_ends_does_not_extend_it(self) -> None:
        browser = self.logged_in()
        for passed in (1000, 2000, 3000):
            self.advance(1000)
            self.assertAlmostEqual(browser.get("/ends")["seconds"], IDLE - passed, delta=120)
        self.assertEqual(browser.copy().user, "ana")  # another tab
        self.assertAlmostEqual(browser.get("/ends")["seconds"], IDLE, delta=120)
        self.advance(IDLE + 1)
        self.assertIsNone(browser.get("/ends")["seconds"])

    def test_ordinary_page_sends_at_most_one_extension_per_quantum(self) -> None:
        browser = self.logged_in()
        self.commands(browser)
        usual = self.commands(browser)
        self.advance(600)
        self.assertLessEqual(self.commands(browser), usual + 1)
        self.assertEqual(self.commands(browser), usual)

    def test_slow_ordinary_request_keeps_its_session(self) -> None:
        browser = self.logged_in()
        before = self.deadline()
        self.advance(IDLE - 15)
        with browser.slow("/set", key="cart", value="4"):
            wait_for(lambda: self.deadline() > before)
            self.advance(60)
        self.assertEqual(browser.sees("cart"), ("ana", "4"))
