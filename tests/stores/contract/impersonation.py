"""The rule "an impersonated session stays the impersonator's": Sam, an employee, acts as Ana."""

import json
import pathlib
import tempfile
import typing

from apps import NAMESPACE, Browser
from cases import named
from on_disk import wait_for

from .case import StoreCase, not_for
from .differences import COPY


class Impersonation(StoreCase):
    @classmethod
    def server_options(cls) -> list[str]:
        cls.audit_log = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()), "audit")
        return ["--audit-log", str(cls.audit_log)]

    def acting(self, employee: str = "sam") -> Browser:
        browser = self.logged_in(employee)
        browser.get("/impersonate", user="ana")
        self.assertEqual(browser.user, "ana")
        return browser

    def acting_as(self, user: str = "sam") -> list[bytes]:
        return [named(each["meta"]).get("acting_as", b"") for each in self.devices(user)]

    def assert_is_out(self, browser: Browser) -> None:
        self.assertIsNone(browser.copy().user)
        browser.status("/unimpersonate")
        self.assertIsNone(browser.user)

    def test_session_stays_the_employees_device_and_shows_the_customer(self) -> None:
        browser = self.acting()
        browser.get("/set", key="cart", value="4")
        browser.get("/renew")
        self.assertEqual(browser.sees("cart"), ("ana", "4"))
        self.assertEqual((self.acting_as(), self.devices("ana")), ([b"ana"], []))
        browser.get("/unimpersonate")
        self.assertEqual((browser.user, self.acting_as(), self.devices("ana")), ("sam", [b""], []))

    def test_employees_other_device_shows_whom_he_acts_as(self) -> None:
        self.acting()
        listed = self.logged_in("sam").get("/devices")
        self.assertCountEqual([(each["current"], each["acting_as"]) for each in listed],
                              [(True, None), (False, "ana")])

    def test_employees_revocation_and_block_end_it(self) -> None:
        for command in (("SESSION.REVOKE", NAMESPACE, "sam", "ALL"),
                        ("SESSION.BLOCK", NAMESPACE, "sam")):
            with self.subTest(command[0]):
                browser = self.acting()
                self.assertEqual(self.server.call(*command), 1)
                self.assert_is_out(browser)
                self.advance(1)

    def test_running_request_cannot_enter_or_leave_after_his_revocation(self) -> None:
        for path in ("/impersonate", "/unimpersonate"):
            with self.subTest(path):
                browser = self.logged_in("sam") if path == "/impersonate" else self.acting()
                with browser.slow(path, user="ana"):
                    self.server.call("SESSION.REVOKE", NAMESPACE, "sam", "ALL")
                self.assert_is_out(browser)
                self.assertEqual(self.devices("sam") + self.devices("ana"), [])
                self.advance(1)

    def test_running_request_cannot_enter_or_leave_after_its_device_has_ended(self) -> None:
        for path in ("/impersonate", "/unimpersonate"):
            with self.subTest(path):
                browser = self.logged_in("sam") if path == "/impersonate" else self.acting()
                with browser.slow(path, user="ana"):
                    self.server.call("SESSION.REVOKE", NAMESPACE, "sam", "HANDLE", 1,
                                     self.devices("sam")[0]["handle"])
                self.assert_is_out(browser)

    def test_customers_revocation_and_block_do_not_end_it_but_an_operator_can(self) -> None:
        browser, other = self.acting(), self.logged_in("sam")
        self.server.call("SESSION.BLOCK", NAMESPACE, "ana")
        self.assertEqual(browser.user, "ana")
        self.assertEqual(self.server.call("SESSION.REVOKEMATCH", NAMESPACE, "COUNT", 10000,
                                          "META", 1, "acting_as", "ana"), [b"0", 1])
        self.assert_is_out(browser)
        self.assertEqual(other.user, "sam")

    def test_only_the_employees_session_limit_counts_it(self) -> None:
        for action in ("reject", "evict"):
            with self.subTest(action):
                self.setUp()
                self.server.call("SESSION.POLICY", NAMESPACE, "SET", "max", 1, "on-limit", action)
                customer, browser = self.logged_in("ana"), self.acting()
                browser.get("/unimpersonate")
                browser.get("/impersonate", user="ana")
                self.assertEqual((customer.user, browser.user), ("ana", "ana"))
        self.logged_in("sam")
        self.assert_is_out(browser)

    @not_for(COPY)
    def test_entering_and_leaving_are_no_login(self) -> None:
        def login() -> list[tuple[typing.Any, ...]]:
            return [(it["handle"], it["auth_at"] - it["created"], it["abs"] - it["created"])
                    for it in self.devices("sam")]

        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "preset", "aal2")
        browser = self.logged_in("sam")
        before = login()
        for path in ("/impersonate", "/unimpersonate"):
            self.advance(600)
            browser.get(path, user="ana")
            self.assertEqual(login(), before, path)

    def test_entering_and_leaving_end_the_old_id_at_once(self) -> None:
        browser = self.logged_in("sam")
        for path in ("/impersonate", "/unimpersonate"):
            old = browser.copy()
            browser.get(path, user="ana")
            self.assertNotEqual(browser.cookie, old.cookie)
            self.assertIsNone(old.user, path)

    def test_logout_ends_it(self) -> None:
        for path in ("/logout", "/leave"):
            with self.subTest(path):
                browser = self.acting()
                browser.get(path)
                self.assert_is_out(browser)
                self.assertEqual(self.devices("sam"), [])
                browser.get("/login", user="bob")
                self.assertEqual((browser.user, self.acting_as("bob")[0]), ("bob", b""))

    def test_password_login_ends_it(self) -> None:
        for user in ("ana", "bob", "sam"):
            with self.subTest(user):
                self.setUp()
                browser = self.acting()
                browser.get("/login", user=user)
                browser.status("/unimpersonate")
                self.assertEqual((browser.user, self.acting_as(user)), (user, [b""]))
                self.assertEqual(len(self.devices("sam")), int(user == "sam"))

    def test_update_of_the_employees_sessions_grants_nothing_on_her_pages(self) -> None:
        browser, other = self.acting(), self.logged_in("sam")
        browser.get("/set", key="role", value="owner")
        Browser(self.app).get("/update-all", user="sam", key="role", value="admin")
        self.assertEqual((browser.sees("role"), other.sees("role")),
                         (("ana", None), ("sam", "admin")))

    @not_for("symfony")  # Its calls act on the devices of the session's owner.
    def test_device_calls_on_her_pages_act_on_her_devices(self) -> None:
        browser, other = self.acting(), self.logged_in("sam")
        for path in ("/end", "/end-others", "/end-all"):
            with self.subTest(path):
                self.advance(1)
                customer = self.logged_in("ana")
                listed, = browser.get("/devices")
                self.assertFalse(listed["current"])
                browser.get(path, handle=listed["handle"])
                self.assertEqual((customer.user, browser.user, other.user), (None, "ana", "sam"))

    def test_history_and_audit_log_name_the_customer(self) -> None:
        def events() -> list[tuple[str, str]]:
            lines = self.audit_log.read_text("utf-8").splitlines(keepends=True)
            found = [json.loads(line) for line in lines if line.endswith("\n")]
            return [(each["event"], each["reason"]) for each in found if each["user"] == "tom"
                    and (each["event"] == "impersonation" or each["reason"] == "revoked")]

        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "history", "1d")
        browser = self.acting("tom")
        browser.get("/set", key="cart", value="4")
        browser.get("/unimpersonate")
        browser.get("/impersonate", user="ana")
        self.server.call("SESSION.REVOKE", NAMESPACE, "tom", "ALL")
        newest = named(self.server.call("SESSION.ENDED", NAMESPACE, "tom")[0])
        self.assertEqual(named(newest["meta"])["acting_as"], b"ana")
        wait_for(lambda: ("end", "revoked") in events())
        self.assertEqual([reason for _, reason in events()], ["enter", "leave", "enter", "revoked"])
