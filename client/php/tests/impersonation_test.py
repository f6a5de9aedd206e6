"""Tests "log in as" with both handlers in plain PHP, beyond the contract in tests/stores."""

from drop_in_test import SETUP
from laravel_test import WAIT
from pages import NAMESPACE, PHP, Browser, Pages, details, example, labels, owners

WHO = "return [$_SESSION['user_id'] ?? null, $_SESSION['employee_id'] ?? null];"
SAM = "$_SESSION = ['user_id' => 'sam', 'email' => 'sam@x.org']; session_regenerate_id(true);"
ENTER, LEAVE = "impersonate('ana');", "stop_impersonating();"


class Managed(Pages):
    frame = example("php.md", "Impersonation") + SETUP + PHP
    START = "$store = start(user: 'user_id', %s);"
    OPTIONS = "impersonator: 'employee_id', label: 'email'"

    def run_page(self, code: str, browser: Browser | None = None, options: str | None = None):
        return self.page(self.START % (self.OPTIONS if options is None else options) + code,
                         browser)

    def test_nested_impersonation_returns_to_the_first_employee(self) -> None:
        self.run_page(SAM)
        self.run_page(ENTER)
        self.run_page("unset($_SESSION['employee_id']); impersonate('bob');")
        self.assertEqual((self.run_page(WHO), owners(self.place)),
                         (["bob", "sam"], [("sam", "bob")]))
        self.run_page(LEAVE)
        self.assertEqual((self.run_page(WHO), owners(self.place)), (["sam", None], [("sam", "")]))

    def test_entering_and_leaving_keep_the_login(self) -> None:
        self.policy("preset", "aal2")
        self.run_page("$_SESSION['user_id'] = 'ana'; session_regenerate_id(true);")
        before = self.listed()
        for code, customer in (("impersonate('bob');", "bob"), (LEAVE, "")):
            old = self.browser.copy()
            self.run_page(code)
            self.assertIn(("ana", customer), owners(self.place))
            self.assertEqual(self.run_page(WHO, old), [None, None])
            for name in ("handle", "auth_at", "abs"):
                self.assertEqual(self.listed()[name], before[name], name)

    def test_request_whose_session_has_ended_cannot_leave(self) -> None:
        self.run_page(SAM)
        self.run_page(ENTER)
        with self.browser.slow("/", **self.words(self.START % self.OPTIONS + WAIT + LEAVE)):
            self.run_page("session_destroy();", self.browser.copy())
        self.assertEqual(self.run_page(WHO), [None, None])

    def test_page_that_keeps_the_id_can_enter_and_leave(self) -> None:
        self.run_page(SAM)
        cookie = self.browser.cookie
        for code, customer in (("['user_id' => 'ana', 'employee_id' => 'sam']", "ana"),
                               ("['user_id' => 'sam']", "")):
            self.run_page(f"$_SESSION = {code};")
            self.assertEqual((self.browser.cookie, owners(self.place)),
                             (cookie, [("sam", customer)]))

    def test_page_that_ends_the_session_first_leaves_it_the_employees(self) -> None:
        for end in ("$_SESSION = []; session_regenerate_id(true);",
                    "session_destroy(); session_start();"):
            self.setUp()
            self.run_page(SAM)
            self.run_page(end + """$_SESSION = ['user_id' => 'ana', 'employee_id' => 'sam',
                'email' => 'ana@x.org']; session_regenerate_id(true);""")
            self.assertEqual((self.run_page(WHO), owners(self.place), labels(self.place)),
                             (["ana", "sam"], [("sam", "ana")], ["sam@x.org"]), end)

    def test_key_logs_nobody_in(self) -> None:
        self.run_page("$_SESSION = ['user_id' => 'ana', 'employee_id' => 'sam'];")
        self.assertEqual(owners(self.place), [("ana", "")])

    def test_update_cannot_change_the_key(self) -> None:
        self.run_page(SAM)
        self.assertIn("holds the user", self.run_page("""
            try { $store->updateAllDevices(['employee_id' => 'root']); }
            catch (InvalidArgumentException $e) { return $e->getMessage(); }"""))

    def test_option_must_name_a_key_of_its_own(self) -> None:
        for key in ("", "user_id"):
            start = self.START % f"impersonator: '{key}'"
            self.assertIn('"impersonator" must name', self.page(
                f"try {{ {start} }} catch (Exception $e) {{ return $e->getMessage(); }}"))

    def test_impersonation_in_customers_session_has_no_way_back_after_a_revocation(self) -> None:
        for is_revoked in (False, True):
            self.setUp()
            self.run_page(SAM, options="")
            self.run_page(ENTER, options="")
            self.assertEqual(owners(self.place), [("ana", "")])
            self.assertEqual(self.run_page(WHO), ["ana", "sam"])
            if is_revoked:
                self.place.call("SESSION.REVOKE", NAMESPACE, "sam", "ALL")
            self.status(self.START % self.OPTIONS + LEAVE)
            self.assertEqual(self.run_page(WHO), [None if is_revoked else "sam", None])

    def test_logout_or_another_login_leaves_no_customer_and_no_label(self) -> None:
        for code, user in (("unset($_SESSION['user_id']);", ""),
                           ("$_SESSION = ['cart' => 3];", ""),
                           ("$_SESSION = ['user_id' => 'bob'];", "bob")):
            self.setUp()
            self.run_page(SAM)
            self.run_page(ENTER)
            self.run_page(code)
            self.assertEqual((owners(self.place), labels(self.place)), ([(user, "")], [""]), code)

    def test_label_is_cut_and_its_failure_is_logged(self) -> None:
        self.run_page(SAM, options="label: fn () => 'a' . str_repeat('ä', 200)")
        self.assertEqual(labels(self.place), ["a" + "ä" * 99])
        self.setUp()
        self.run_page(SAM, options="label: fn () => throw new Exception('no database')")
        self.assertEqual(owners(self.place), [("sam", "")])
        self.assertIn('"label" has failed: no database', self.app.log())

    def test_history_tells_that_a_login_has_replaced_the_session(self) -> None:
        for renewal in ("", "session_regenerate_id(true);"):
            self.setUp()
            self.run_page(SAM)
            self.run_page("$_SESSION['user_id'] = 'bob';" + renewal)
            self.assertEqual(details(self.place, "sam"), ["replaced by a login"], renewal)


class DropIn(Managed):
    START = "$store = begin(user: 'user_id', %s);"


class ManagedIds(Pages):
    frame = Managed.frame
    START = Managed.START % f"{Managed.OPTIONS}, secret: 'only for tests'"

    def test_double_click_enters_and_leaves_with_either_reply(self) -> None:
        self.page(self.START + SAM)
        for code, user in ((ENTER, "ana"), (LEAVE, "sam")):
            second = self.browser.copy()
            with second.slow("/", **self.words(self.START + WAIT + code)):
                self.page(self.START + code)
            self.assertEqual([self.page(self.START + WHO, each)[0]
                              for each in (self.browser, second)], [user] * 2)

    def test_superseded_id_neither_sees_nor_changes_the_impersonation(self) -> None:
        self.page(self.START + SAM)
        old = self.browser.copy()
        self.page(self.START + "session_regenerate_id(true);")
        self.page(self.START + ENTER)
        self.assertNotEqual(self.page(self.START + "$_SESSION['a'] = 1;" + WHO, old)[0], "ana")
        old.status("/", **self.words(self.START + "impersonate('bob');"))
        self.assertEqual((self.page(self.START + WHO), owners(self.place)),
                         (["ana", "sam"], [("sam", "ana")]))

    def test_reauth_on_her_pages_is_no_password_check_of_his(self) -> None:
        self.page(self.START + "$_SESSION['user_id'] = 'ana';")
        self.page(self.START + "impersonate('bob');")
        before, old = self.listed()["auth_at"], self.browser.copy()
        self.page(self.START + "$store->reauth();")
        self.assertEqual((self.listed()["auth_at"], self.page(self.START + WHO, old)),
                         (before, [None, None]))
