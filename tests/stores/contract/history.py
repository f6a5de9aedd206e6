"""What a store tells an operator: the user's label, and why her sessions have ended."""

from apps import NAMESPACE, App, Browser
from cases import named

from .case import StoreCase, not_for


class History(StoreCase):
    def setUp(self) -> None:
        super().setUp()
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "history", "1d")

    def endings(self) -> list[tuple[bytes, bytes]]:
        records = map(named, self.server.call("SESSION.ENDED", NAMESPACE, "ana"))
        return [(each["reason"], each.get("detail", b"")) for each in records]

    def labels(self) -> set[tuple[bytes, bytes]]:
        sessions = map(named, self.server.call("SESSION.SCAN", NAMESPACE, "COUNT", 10000)[1])
        return {(each["user"], label) for each in sessions
                if (label := named(each["meta"]).get("user_label"))}

    def test_login_has_no_label_by_default(self) -> None:
        self.logged_in()
        self.assertEqual(self.labels(), set())

    def test_label_names_the_sessions_owner_until_the_logout(self) -> None:
        with App(self.folder, self.port, "cloakroom", self.client, kind=self.kind,
                 more={"STORE_LABEL": "1"}) as app:
            browser = Browser(app)
            browser.get("/set", key="cart", value="3")
            for path, user, owner in (("/login", "ana", b"ana"), ("/renew", "", b"ana"),
                                      ("/login", "sam", b"sam"), ("/impersonate", "ana", b"sam"),
                                      ("/renew", "", b"sam"), ("/unimpersonate", "", b"sam")):
                browser.get(path, user=user)
                self.assertEqual(self.labels(), {(owner, owner + b"@Example.org")}, path)
            browser.get("/leave")
            self.assertEqual(self.labels(), set())

    def test_device_calls_say_why_they_end_a_session(self) -> None:
        for path, usual in (("/end", "device logged out"),
                            ("/end-others", "other devices logged out"),
                            ("/end-all", "logged out everywhere")):
            for given in ({}, {"reason": "geräte <b>\"verloren\""}):
                with self.subTest(path, **given):
                    self.setUp()
                    phone = self.logged_in()
                    handle = self.devices()[0]["handle"].decode()
                    self.logged_in().get(path, handle=handle, **given)
                    self.assertEqual(phone.get("/why"),
                                     {"reason": "revoked", "detail": given.get("reason", usual)})

    def test_overlong_reason_does_not_prevent_the_revocation(self) -> None:
        phone = self.logged_in()
        self.logged_in().get("/end-others", reason="ä" * 300)
        self.assertIsNone(phone.user)

    def test_renewal_does_not_read_as_a_logout(self) -> None:
        browser = self.logged_in()
        browser.get("/renew")
        self.assertIn(self.endings(), ([], [(b"logout", b"session id replaced")]))
        self.advance(1)
        browser.get("/logout")
        self.assertEqual(self.endings()[0], (b"logout", b""))

    @not_for("drop-in")
    def test_lost_reply_to_a_renewal_leaves_a_trace_on_the_device(self) -> None:
        browser = self.logged_in()
        self.advance(1)
        browser.copy().get("/renew")
        self.assertNotIn("reused", self.devices()[0])
        self.advance(120)
        self.assertIsNone(browser.user)
        device, = self.devices()
        self.assertGreater(device["reused"], device["seen"])
