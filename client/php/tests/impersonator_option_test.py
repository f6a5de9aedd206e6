"""Tests the option `impersonator` with a nested key, and with a function that finds the id."""

import json

from drop_in_test import SETUP
from laravel_impersonation_test import ATTEMPT, CHECKS_HASH, SAM
from laravel_remember_test import WHO, RememberCase
from pages import NAMESPACE, PHP, Browser, Pages, details, example, owners

TOKENS = """class Tokens {
    public static function id($token) {
        if (isset($_GET['broken'])) throw new Exception('bad signature');
        return isset($_GET['expired']) ? null : explode(':', $token)[0];
    }
}"""


class Managed(Pages):
    frame = TOKENS + SETUP + PHP
    START = "$store = start(impersonator: %s);"
    NESTED, FUNCTION = "['support', 'by']", "['key' => ['support', 'by'], 'id' => 'Tokens::id']"
    ENTER = """$_SESSION['user'] = '%s'; session_regenerate_id(true);
        $_SESSION['support']['by'] = '%s';"""

    def setUp(self) -> None:
        super().setUp()
        self.call("$_SESSION = ['user' => 'sam', 'support' => ['note' => 1]];")

    def call(self, code: str = "", option: str = FUNCTION, **query: str):
        return self.page(f"{self.START % option} {code} return $_SESSION;", **query)

    def test_logout_removes_only_the_nested_key(self) -> None:
        for option, value in ((self.NESTED, "sam"), (self.FUNCTION, "sam:signed")):
            self.setUp()
            self.call(self.ENTER % ("ana", value), option)
            self.call("$_SESSION['support']['note'] = 2;", option)
            self.assertEqual((self.call("", option)["support"], owners(self.place)),
                             ({"note": 2, "by": value}, [("sam", "ana")]))
            self.call("unset($_SESSION['user']);", option)
            self.assertEqual(self.call("", option), {"support": {"note": 2}})

    def test_key_may_be_the_property_of_an_object(self) -> None:
        self.call("$_SESSION = ['user' => 'ana', 'support' => (object) ['by' => 'sam', 'n' => 1]];")
        self.assertEqual(owners(self.place), [("sam", "ana")])
        self.call("unset($_SESSION['user']);")
        self.assertEqual(self.call(), {"support": {"by": None, "n": 1}})

    def test_nested_impersonation_returns_to_the_first_employee(self) -> None:
        self.call(self.ENTER % ("ana", "sam:1"))
        self.call("$_SESSION['support'] = ['note' => 2, 'by' => 'ana:2'];"
                  "$_SESSION['user'] = 'bob';")
        self.assertEqual((self.call()["support"], owners(self.place)),
                         ({"note": 2, "by": "sam:1"}, [("sam", "bob")]))

    def test_key_after_the_login_leaves_the_customers_devices_alone(self) -> None:
        self.policy("max", 1)
        self.place.call("SESSION.CREATE", NAMESPACE, "ana")
        self.call(self.ENTER % ("ana", "sam:1"))
        self.assertEqual(owners(self.place), [("ana", ""), ("sam", "ana")])

    def test_login_over_another_users_can_still_be_refused(self) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, "eve")
        self.addCleanup(self.place.call, "SESSION.UNBLOCK", NAMESPACE, "eve")
        self.assertEqual(self.status(self.START % self.FUNCTION + """$_SESSION['user'] = 'eve';
            session_regenerate_id(true); echo 'Welcome'; exit;"""), 403)

    def test_failing_function_begins_no_impersonation(self) -> None:
        code = self.START % self.FUNCTION + """$_SESSION['user'] = 'ana';
            $_SESSION['support']['by'] = 'sam:1';"""
        self.assertEqual(self.browser.status("/", **self.words(code, broken="1")), 500)
        self.assertEqual(owners(self.place), [("sam", "")])
        self.page(code, expired="1")
        self.assertEqual(owners(self.place), [("ana", "")])

    def test_failing_function_leaves_an_impersonation_the_employees(self) -> None:
        self.call(self.ENTER % ("ana", "sam:1"))
        for failure in ("broken", "expired"):
            self.assertEqual(self.call(f"$_SESSION['{failure}'] = 1;", **{failure: "1"})["user"],
                             "ana")
            self.assertEqual(owners(self.place), [("sam", "ana")])
        self.call("unset($_SESSION['user']);", broken="1")
        self.assertEqual(owners(self.place), [("", "")])

    def test_update_cannot_change_what_contains_the_key(self) -> None:
        self.assertIn("holds the user", self.call("""
            try { $store->updateAllDevices(['support' => 1]); }
            catch (InvalidArgumentException $e) { return $e->getMessage(); }"""))

    def test_invalid_option_is_named(self) -> None:
        for option in ("[]", "['a', '']", "['a', fn () => 1]", "['key' => 'a']",
                       "['key' => 'a', 'id' => 'missing']", "['key' => 3, 'id' => 'trim']"):
            self.assertIn('The option "impersonator"', self.page(f"""try {{ {self.START % option} }}
                catch (InvalidArgumentException $e) {{ return $e->getMessage(); }}"""), option)


class DropIn(Managed):
    START = "$store = begin(impersonator: %s);"


class Laravel(RememberCase):
    option: object = {"key": "support.by", "id": ["Tokens", "id"]}
    KEY = "session(['support.by' => 'sam:1']);"
    ENTER = "Auth::loginUsingId('ana', true); session()->regenerate();" + KEY

    def words(self, code: str, **query: str) -> dict[str, str]:
        config = json.dumps({"session.cloakroom.impersonator": self.option})
        return super().words(code, **query | {"boot": TOKENS + query.get("boot", ""),
                                              "config": config})

    def setUp(self) -> None:
        super().setUp()
        self.page(SAM + "session(['support.note' => 1]);")

    def block(self, user: str) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, user)
        self.addCleanup(self.place.call, "SESSION.UNBLOCK", NAMESPACE, user)

    def test_key_after_the_login_keeps_his_device_and_hers(self) -> None:
        self.policy("max", 1)
        self.page(self.LOGIN, Browser(self.app))
        for start in ("", "Auth::logoutCurrentDevice();"):
            before = self.place.call("SESSION.LIST", NAMESPACE, "sam")[1][0][1]
            self.page(start + self.ENTER)
            self.assertEqual((self.page(WHO), owners(self.place)),
                             ("ana", [("ana", ""), ("sam", "ana")]))
            self.assertEqual(self.place.call("SESSION.LIST", NAMESPACE, "sam")[1][0][1], before)
            self.page("Auth::loginUsingId('sam'); session()->forget('support.by');")
        self.assertEqual(self.remembered(self.browser), "sam")

    def test_logout_and_password_login_remove_only_the_nested_key(self) -> None:
        for code in ("Auth::logout();", ATTEMPT % "ana"):
            self.setUp()
            self.page(self.ENTER)
            self.page(code)
            self.assertEqual(self.page("return session('support');"), {"note": 1}, code)

    def test_nested_key_needs_no_function(self) -> None:
        self.option = "support.by"
        self.page("session(['support.by' => 'sam']); Auth::loginUsingId('ana');")
        self.assertEqual(owners(self.place), [("sam", "ana")])

    def test_login_without_the_key_is_stored_at_the_save(self) -> None:
        self.page("Auth::loginUsingId('bob', true);")
        self.assertEqual((owners(self.place), self.remembered(self.browser)),
                         ([("bob", "")], "bob"))

    def test_refusal_at_the_save_sets_no_cookie_and_keeps_a_logout(self) -> None:
        self.block("eve")
        for start, user in (("", "sam"), ("Auth::logout();", None)):
            self.assertEqual(self.status(start + "Auth::loginUsingId('eve', true);"), 403)
            self.assertNotIn("remember_", str(self.browser.headers))
            self.assertEqual(self.page(WHO), user)

    def test_other_logins_raise_at_once(self) -> None:
        self.block("eve")
        code = "try { %s } catch (Cloakroom\\StoreException $e) { return $e->reason; }"
        login = "Auth::loginUsingId('eve');"
        self.assertEqual(self.page(code % login, Browser(self.app)), "BLOCKED")
        self.assertEqual(self.page(code % (ATTEMPT % "eve")), "BLOCKED")
        self.option = "support.by"
        self.assertEqual(self.page(code % login), "BLOCKED")

    def test_failing_function_neither_begins_nor_ends_an_impersonation(self) -> None:
        self.assertEqual(self.browser.status("/", **self.words(self.ENTER, broken="1")), 500)
        self.assertEqual((self.page(WHO), owners(self.place)), ("sam", [("sam", "")]))
        self.page(self.ENTER)
        for failure in ("broken", "expired"):
            self.assertEqual(self.page("session()->push('a', 1);" + WHO, **{failure: "1"}), "ana")
            self.assertEqual(owners(self.place), [("sam", "ana")])

    def test_his_password_change_ends_it_under_authenticate_session(self) -> None:
        self.page(self.ENTER, boot=CHECKS_HASH)
        self.assertEqual(self.page(WHO, boot=CHECKS_HASH), "ana")
        self.browser.status("/", **self.words("", boot=CHECKS_HASH, password_sam="y"))
        self.assertEqual(details(self.place, "sam"), ["password changed"])


class LaravelExample(RememberCase):
    def test_example_declares_a_key_that_follows_the_login(self) -> None:
        option, plugin = example("laravel.md", "Other plugins").split("\n\n", 1)
        boot = f"""{plugin}
            config(['session.cloakroom' => [{option}\n] + config('session.cloakroom')]);"""
        self.page(SAM, boot=boot)
        self.page("Auth::loginUsingId('ana'); session(['support.token' => encrypt('sam')]);",
                  boot=boot)
        self.assertEqual(owners(self.place), [("sam", "ana")])
