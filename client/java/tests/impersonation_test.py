"""Tests Spring Security's SwitchUserFilter, and what the contract leaves out of a site's own
impersonation."""

import typing

from apps import NAMESPACE, App, Browser, Unexpected
from cases import named
from remember_test import COOKIE, restarted
from shop import CONTEXT, PRINCIPAL, ShopCase, calls, id_of, sign_in
from sockets_test import Stomp

REMEMBER = f"&{COOKIE}=on"


class Cases:
    """The cases for both ways. `name` is the employee."""
    ENTER: typing.ClassVar[str]
    LEAVE: typing.ClassVar[str]

    def setUp(self) -> None:
        super().setUp()
        self.customer = self.place.new_user()

    def variant(self, options: str, mode: str = "cloakroom", **settings: object) -> App:
        return self.other_app(f"{self.client}+{options}", mode, settings)

    def signed_in(self, user: str, app: App | None = None, more: str = "") -> Browser:
        browser = Browser(app or self.app)
        self.assertEqual(sign_in(browser, user, more), "/")
        return browser

    def enter(self, browser: Browser, customer: str = "") -> Browser:
        customer = customer or self.customer
        browser.status(self.ENTER, user=customer, username=customer)
        self.assertEqual(browser.user, customer)
        return browser

    def acting(self, app: App | None = None, more: str = "") -> Browser:
        return self.enter(self.signed_in(self.name, app, more))

    def owner(self, browser: Browser) -> tuple[str, str]:
        stored = self.stored(browser)
        return stored["user"].decode(), named(stored["meta"]).get("acting_as", b"").decode()

    def stored_as_hers(self, browser: Browser) -> Browser:
        """Stores the impersonation as a login of the customer."""
        fields = self.stored(browser)["fields"]
        self.place.call("SESSION.SAVE", NAMESPACE, id_of(browser), "REPLACE", "USER", self.customer,
                        "FIELDS", len(fields) // 2, *fields)
        self.assertEqual(self.owner(browser), (self.customer, ""))
        self.place.call("BLPOP", "nothing", "0.01")
        return browser

    def test_session_stays_the_first_employees_device(self) -> None:
        for app in self.app, self.variant("immediate"):
            browser = self.signed_in(self.name, app)
            before = self.stored(browser)
            for customer in self.customer, self.place.new_user():
                self.assertEqual(self.owner(self.enter(browser, customer)), (self.name, customer))
            browser.status(self.LEAVE)
            self.assertEqual((browser.user, self.owner(browser)), (self.name, (self.name, "")))
            for key in "handle", "auth_at":
                self.assertEqual(self.stored(browser)[key], before[key])

    def test_running_request_cannot_switch_after_his_revocation(self) -> None:
        for path in self.ENTER, self.LEAVE:
            browser = self.acting()
            with browser.slow(path, user="bob", username="bob"):
                self.place.call("SESSION.REVOKE", NAMESPACE, self.name, "ALL")
            self.assertIsNone(browser.user)

    def test_her_block_does_not_matter_and_his_ends_it(self) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, self.customer)
        browser = self.acting()
        self.place.call("SESSION.BLOCK", NAMESPACE, self.name)
        self.assertIsNone(browser.user)

    def test_password_login_ends_it_and_the_way_back(self) -> None:
        for app in self.app, self.variant("migrating"):
            for user in self.customer, self.name, self.place.new_user():
                browser = self.acting(app)
                self.assertEqual(sign_in(browser, user), "/")
                browser.status(self.LEAVE)
                self.assertEqual((browser.user, self.owner(browser)), (user, (user, "")))

    def test_new_roles_or_a_copy_of_the_session_do_not_make_it_hers(self) -> None:
        for call in ["role", "BUYER"], ["migrate"]:
            browser = self.acting()
            calls(browser, call)
            self.assertEqual(self.owner(browser), (self.name, self.customer), call)
        calls(Browser(self.app), ["RoleOfOthers", self.name, "GUEST"])
        self.assertEqual(self.owner(browser), (self.name, self.customer))

    def test_new_name_of_the_customer_does_not_make_it_hers(self) -> None:
        """A page that changes her email stores her login again, without a password or a new id."""
        browser, renamed = self.acting(), self.place.new_user()
        calls(browser, ["rename", renamed])
        self.assertEqual((browser.user, self.owner(browser)), (renamed, (self.name, renamed)))
        self.place.call("SESSION.BLOCK", NAMESPACE, self.name)
        self.assertIsNone(browser.user)

    def test_springs_session_limit_counts_it_for_him_alone(self) -> None:
        app = self.variant("limit+single+persistent")
        customer, browser = self.signed_in(self.customer, app, REMEMBER), self.acting(app)
        customer = restarted(customer)
        self.assertEqual((customer.user, browser.user), (self.customer, self.customer))
        self.signed_in(self.name, app)
        self.assertIn(b"has been expired", browser.receive(browser.send("/me"))[1])
        self.assertEqual(restarted(customer).user, self.customer)

    def test_remember_cookies_are_neither_lost_nor_gained(self) -> None:
        for app in self.app, self.variant("persistent"):
            customer = self.signed_in(self.customer, app, REMEMBER)
            browser = self.signed_in(self.name, app, REMEMBER)
            cookies = dict(browser.other_cookies)
            self.assertEqual(self.enter(browser).other_cookies, cookies)
            browser = restarted(browser)
            self.assertEqual((browser.user, self.owner(browser)), (self.name, (self.name, "")))
            copy = restarted(self.enter(browser))
            browser.status("/sign-out")
            self.assertEqual((copy.user, restarted(customer).user), (None, self.customer))

    def test_impersonation_stored_as_hers_passes_to_the_employee(self) -> None:
        browser = self.stored_as_hers(self.acting())
        browser.get("/set", key="cart", value="4")
        self.assertEqual(browser.user, self.customer)
        self.assertEqual(self.owner(browser), (self.name, self.customer))

    def test_impersonation_stored_as_hers_has_no_way_back_after_his_revocation(self) -> None:
        for path in self.LEAVE, "/me":
            browser = self.stored_as_hers(self.acting())
            self.place.call("SESSION.REVOKE", NAMESPACE, self.name, "ALL")
            self.place.call("BLPOP", "nothing", "0.01")
            browser.status(path)
            self.assertIsNone(browser.user, path)

    def test_meta_of_an_impersonation_that_has_ended_is_emptied(self) -> None:
        browser = self.signed_in(self.name)
        context = named(self.stored(browser)["fields"])[CONTEXT]
        self.place.call("SESSION.SET", id_of(self.enter(browser)), "DEL", 1, "impersonator",
                        "FIELDS", 1, CONTEXT, context)
        self.assertEqual((browser.user, self.owner(browser)), (self.name, (self.name, "")))

    def test_impersonation_migrates_as_his_with_his_label(self) -> None:
        browser = self.acting(self.variant("lettuce", "plain"))
        browser = browser.copy(self.variant("lettuce", "move", STORE_LABEL=1))
        self.assertEqual(browser.user, self.customer)
        self.assertEqual(self.owner(browser), (self.name, self.customer))
        self.assertEqual(named(self.stored(browser)["meta"])["user_label"].decode(),
                         f"{self.name}@Example.org")

    def test_sockets_of_the_earlier_user_close_in_any_process(self) -> None:
        """The process checks so rarely that only a message can close a socket."""
        app = self.variant("sockets+events", **{"cloakroom.session.check-every": "1h"})
        browser = self.signed_in(self.name)
        for path in self.ENTER, self.LEAVE, self.ENTER, "/logout":
            with Stomp(browser.copy(app)) as socket:
                self.await_watch(app)
                last_id = id_of(browser)
                browser.status(path, user=self.customer, username=self.customer)
                socket.await_close()
        self.await_watch(app)
        kinds = [kind for kind, _ in Browser(app).get("/events", id=last_id)]
        self.assertEqual(kinds.count("SessionDeletedEvent"), 1, kinds)

    def await_watch(self, app: App) -> None:
        """Waits for the watcher to catch up, by logging out a new socket and awaiting its close."""
        other = self.signed_in(self.place.new_user())
        with Stomp(other.copy(app)) as socket:
            other.get("/logout")
            socket.await_close()


class SwitchUserFilter(Cases, ShopCase):
    client = "lettuce+switching"
    ENTER, LEAVE = "/switch", "/switch-back"

    def test_principal_name_of_the_application_stays_the_sessions_user(self) -> None:
        browser = self.acting(self.variant("renaming"))
        self.assertEqual(self.owner(browser), (f"id-of-{self.name}", self.customer))
        calls(browser, ["set", PRINCIPAL, "id-of-customer"])
        self.assertEqual(self.owner(browser), (f"id-of-{self.name}", "id-of-customer"))

    def test_late_save_of_her_login_is_an_impersonation_again(self) -> None:
        browser = self.acting()
        with browser.slow("/calls", calls='[["wait"], ["role", "BUYER"]]'):
            browser.status(self.LEAVE)
        self.assertEqual((browser.user, self.owner(browser)),
                         (self.customer, (self.name, self.customer)))

    def test_principal_without_a_stable_name_keeps_its_device(self) -> None:
        browser = Browser(self.app)
        calls(browser, ["loginCustomer"])
        user, _ = self.owner(browser)
        self.assertEqual(self.owner(self.enter(browser)), (user, self.customer))
        browser.status(self.LEAVE)
        self.assertEqual(self.owner(browser), (user, ""))


class OwnCode(Cases, ShopCase):
    ENTER, LEAVE = "/impersonate", "/unimpersonate"

    def test_impersonator_must_be_the_sessions_user(self) -> None:
        # With Boot 3, Tomcat logs nothing after an application has stopped, until the next starts.
        browser = self.signed_in(self.name, self.variant("lettuce"))
        for value in '"bob"', "[1]":
            logged = len(self.app.log())
            steps = f'[["set", "impersonator", {value}], ["login", "{self.customer}"]]'
            self.assertEqual(browser.status("/calls", calls=steps), 500)
            self.app.wait_for_log("must be the principal name of the session's user", logged)
            self.assertEqual((browser.user, self.owner(browser)), (self.name, (self.name, "")))

    def test_login_that_has_read_the_attribute_goes_on_to_the_next_customer(self) -> None:
        for app in self.app, self.variant("immediate"):
            browser, customer = self.acting(app), self.place.new_user()
            calls(browser, ["get", "impersonator"], ["login", customer])
            self.assertEqual((browser.user, self.owner(browser)), (customer, (self.name, customer)))
            browser.status(self.LEAVE)
            self.assertEqual((browser.user, self.owner(browser)), (self.name, (self.name, "")))

    def test_logout_and_password_login_end_it_even_if_the_attribute_was_read(self) -> None:
        browser, user = self.acting(), self.place.new_user()
        calls(browser, ["get", "impersonator"], ["authenticate", user])
        browser.status(self.LEAVE)
        self.assertEqual((browser.user, self.owner(browser)), (user, (user, "")))

    def test_read_in_a_filter_without_an_order_makes_no_login_a_switch(self) -> None:
        browser, user = self.acting(), self.place.new_user()
        browser.get("/calls", calls=f'[["login", "{user}"]]', banner="on")
        browser.status(self.LEAVE)
        self.assertEqual((browser.user, self.owner(browser)), (user, (user, "")))

    def test_site_may_invalidate_the_session_when_it_switches(self) -> None:
        browser = self.signed_in(self.name)
        calls(browser, ["invalidate"], ["set", "impersonator", self.name], ["login", self.customer])
        self.assertEqual(self.owner(browser), (self.name, self.customer))

    def test_update_of_all_sessions_refuses_the_attribute(self) -> None:
        error, = calls(Browser(self.app), ["UpdateAll", self.name, {"impersonator": "bob"}])
        self.assertIn("names the user", error)


class Library(Cases, ShopCase):
    """It stores a token after the login, and an ImpersonatorId bean reads that."""
    client = "lettuce+tokens"
    ENTER, LEAVE = "/login-as", "/login-as-self"

    def test_login_over_his_session_waits_for_the_token_but_is_refused_without_one(self) -> None:
        app = self.variant("immediate")
        self.place.call("SESSION.BLOCK", NAMESPACE, self.customer)
        self.assertEqual(self.owner(self.acting(app)), (self.name, self.customer))
        self.assertEqual(self.anonymous(app).status("/login", user=self.customer), 409, "at once")
        login = f'[["login", "{self.customer}"], ["set", "cart", "4"]]'
        for browser in self.anonymous(app), self.login(app):
            user = browser.user
            self.assertIn(browser.status("/calls", calls=login), (403, 409))
            self.assertEqual(browser.sees("cart"), (user, "3"))

    def test_session_stays_his_after_the_token_has_expired(self) -> None:
        browser = self.acting()
        browser.get("/expire-token", user=self.name)
        for call in ["renew"], ["role", "BUYER"], ["migrate"]:
            calls(browser, call)
            self.assertEqual(self.owner(browser), (self.name, self.customer), call)

    def test_token_must_name_the_sessions_user_to_switch(self) -> None:
        browser = self.signed_in(self.name, self.variant("lettuce"))
        for value in "[]", '["bob"]', '"throws"':
            logged = len(self.app.log())
            steps = f'[["login", "{self.customer}"], ["set", "impersonator", {value}]]'
            self.assertEqual(browser.status("/calls", calls=steps), 500)
            self.app.wait_for_log("as the ImpersonatorId bean reads it", logged)
            self.assertEqual((browser.user, self.owner(browser)), (self.name, (self.name, "")))
        self.assertEqual(calls(browser, ["set", "impersonator", []]), [None])
        self.assertEqual(self.owner(browser), (self.name, ""))

    def test_bean_needs_the_property(self) -> None:
        with self.assertRaisesRegex(Unexpected, "needs the property cloakroom.session.imper"):
            self.variant("switching")
