"""Logins that a store does not know of, because the site's own code has only set a key."""

from apps import Browser

from .case import StoreCase, not_for

CALLS = ("/end-all", "/end-others")


class UnknownLogins(StoreCase):
    """Spring's calls need a user's name, so most of these do not apply to it."""

    def test_call_fails_and_names_the_option_if_the_session_has_data_but_no_user(self) -> None:
        # Spring's endAllDevices always names its user: see NamedLogins.
        for path in ("/end-others",) if self.folder.name == "spring" else CALLS:
            with self.subTest(path):
                browser = self.visitor(role="ana")
                start = len(self.app.log())
                self.assertGreaterEqual(browser.status(path), 500)
                self.app.wait_for_log(r"option \W*user\b", start)
                self.assertEqual(browser.sees("role"), (None, "ana"))

    @not_for("spring")
    def test_call_ends_nothing_without_a_session(self) -> None:
        for path in CALLS:
            with self.subTest(path):
                Browser(self.app).get(path)
                browser = self.logged_in()
                browser.copy().get("/logout")
                browser.get(path)
                browser.get("/me")  # It may begin a session, with only the framework's own keys.
                browser.get(path)

    @not_for("spring")
    def test_call_ends_nothing_if_the_session_ends_during_its_request(self) -> None:
        for path in CALLS:
            with self.subTest(path):
                browser = self.visitor(role="ana")
                with browser.copy().slow(path) as status:
                    browser.get("/logout")
                self.assertEqual(status, [200])

    @not_for("spring")
    def test_other_calls_answer_a_visitor(self) -> None:
        self.logged_in()
        handle = self.devices()[0]["handle"].decode()
        visitor = self.visitor()
        self.assertEqual(visitor.get("/devices"), [])
        visitor.get("/end", handle=handle)
        self.assertEqual(len(self.devices()), 1)
        visitor.get("/reset", user="ana")
        self.assertEqual(visitor.user, "ana")


class NamedLogins(StoreCase):
    """In Go and Spring, "log out everywhere" always names its user, as a visitor's password reset
    does. The store must not have seen a login yet, so this class has one test."""

    def test_call_fails_if_only_the_sites_own_key_has_ever_named_a_user(self) -> None:
        browser = self.visitor(role="ana")
        self.assertGreaterEqual(browser.status("/reset", user="ana"), 500)
        self.app.wait_for_log(r"option \W*user\b", 0)
        # On a site that records its logins, such a key belongs to a reset with several steps.
        self.logged_in("bob")
        browser.get("/reset", user="ana")
        self.assertEqual(browser.user, "ana")
