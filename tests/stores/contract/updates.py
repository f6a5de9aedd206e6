"""The rule "an update of all sessions stays", and what update_all_devices does in every store."""

import itertools

from apps import NAMESPACE, Browser

from .case import StoreCase, not_for
from .differences import RUNNING_ONLY


class Updates(StoreCase):
    def update(self, **change: str) -> int:
        """Sets Ana's role to `value`, or removes it. Returns the status."""
        return Browser(self.app).status("/update-all", user="ana", key="role", **change)

    def test_update_sets_and_removes_a_key_in_all_sessions_of_one_user(self) -> None:
        self.assertEqual(self.update(value="nobody is logged in"), 200)
        browsers = [self.logged_in(user, role="admin") for user in ("ana", "ana", "bob")]
        for change, role in (({"value": "gäst"}, "gäst"), ({}, None)):
            self.assertEqual(self.update(**change), 200)
            self.assertEqual([each.sees("role") for each in browsers],
                             [("ana", role), ("ana", role), ("bob", "admin")])

    def test_running_request_does_not_undo_an_update(self) -> None:
        paths = ["/set", "/unset", "/renew", "/login"] + ["/reauth"] * (self.kind == "managed")
        for path, change in itertools.product(paths, ({"value": "guest"}, {})):
            with self.subTest(path, **change):
                browser = self.logged_in(role="admin")
                with browser.slow(path, user="ana", key="role", value="owner") as status:
                    self.update(**change)
                self.assertEqual((status, browser.sees("role")),
                                 ([200], ("ana", change.get("value"))))

    def test_running_request_still_saves_other_keys(self) -> None:
        browser = self.logged_in(role="admin")
        with browser.slow("/set", key="cart", value="4"):
            self.update(value="guest")
        self.assertEqual(browser.sees("role", "cart"), ("ana", "guest", "4"))

    def test_later_request_can_change_the_key_again(self) -> None:
        browser = self.logged_in(role="admin")
        self.update(value="guest")
        browser.get("/set", key="role", value="owner")
        self.assertEqual(browser.sees("role"), ("ana", "owner"))

    @not_for("drop-in", RUNNING_ONLY)
    def test_superseded_id_sees_the_update_but_not_what_the_renewal_stored(self) -> None:
        for key in ("role", "factor"):
            browser = self.logged_in(role="admin")
            old = browser.copy()
            browser.get("/renew", key=key, value="1")
            self.update(value="guest")
            self.assertEqual(old.sees("role", "factor"), ("ana", "guest", None))

    def test_update_does_not_extend_a_session(self) -> None:
        self.logged_in()
        self.advance(3600)
        before, = self.devices()
        self.update(value="guest")
        self.assertEqual([each["deadline"] for each in self.devices()], [before["deadline"]])

    def test_stored_fields_hold_no_token(self) -> None:
        """Whoever may update a user's sessions can also read them."""
        browser = self.logged_in()
        self.app.tap.tokens.clear()
        for path in ("/renew", "/renew", "/me"):
            browser.get(path)
        stored = repr(self.server.call("SESSION.READ", NAMESPACE, "ana",
                                       self.devices()[0]["handle"])).encode()
        self.assertTrue(self.app.tap.tokens)
        self.assertEqual([each for each in self.app.tap.tokens if each in stored], [])

    @not_for("recipe")
    def test_error_names_the_missing_permission(self) -> None:
        def refuse(name: bytes) -> bytes | None:
            error = b"-NOPERM this user has no permissions to run the '%s' command\r\n" % name
            return error if name in (b"SESSION.READ", b"SESSION.UPDATE") else None

        browser, known = self.logged_in(role="admin"), len(self.app.log())
        with self.app.tap.calling(refuse):
            self.assertGreaterEqual(self.update(value="guest"), 500)
        self.app.wait_for_log(r"\+session\.update", known)
        self.assertEqual(browser.sees("role"), ("ana", "admin"))
