"""Tests "log in as" in Laravel, with a site's own code and with the calls of lab404's plugin."""

import json
import pathlib

from laravel_remember_test import WHO, RememberCase
from laravel_test import WAIT
from pages import NAMESPACE, Browser, details, example, labels, owners, restarted

SAM = "Auth::loginUsingId('sam', true);"
CHECKS_HASH = "$web[] = Illuminate\\Session\\Middleware\\AuthenticateSession::class;"
ATTEMPT = "Auth::attempt(['id' => '%s', 'check' => fn () => true]);"
# A store with these settings takes an impersonation for the customer's login.
UNAWARE = json.dumps({"session.cloakroom.impersonator": "unused"})


class ImpersonationCase(RememberCase):
    BOOT = ""

    def words(self, code: str, **query: str) -> dict[str, str]:
        return super().words(code, **query | {"boot": self.BOOT + query.get("boot", "")})


class OwnCode(ImpersonationCase):
    BOOT = example("laravel.md", "Impersonation")
    ENTER, LEAVE = "impersonate('ana');", "stop_impersonating();"

    def setUp(self) -> None:
        super().setUp()
        self.page(SAM)

    def test_nobodys_remember_cookie_is_lost_or_gained(self) -> None:
        self.policy("max", 1)
        self.page(self.REMEMBER, customer := Browser(self.app))
        cookies = dict(self.browser.other_cookies)
        for code, user in ((self.ENTER, "ana"), ("Auth::login(Auth::user(), true);", "ana"),
                           (self.LEAVE, "sam")):
            self.page(code)
            self.assertEqual((self.page(WHO), self.browser.other_cookies), (user, cookies), code)
            self.assertNotIn("remember_", str(self.browser.headers))
            self.assertEqual(owners(self.place)[1], ("sam", "ana" * (user == "ana")))
            if "true" in code:  # The plugin forgets its keys at each Login event.
                self.page("session(['impersonated_by' => 'sam', 'impersonator_guard' => 'web']);")
        self.assertEqual([self.remembered(self.browser), self.remembered(customer)], ["sam", "ana"])

    def test_his_cookie_logs_him_in_as_himself(self) -> None:
        self.page(self.ENTER)
        self.assertEqual((self.remembered(self.browser), owners(self.place)),
                         ("sam", [("sam", "")]))

    def test_his_revocation_and_a_logout_end_the_way_back_and_his_cookie(self) -> None:
        for end in (lambda: self.place.call("SESSION.REVOKE", NAMESPACE, "sam", "ALL"),
                    lambda: self.page("Auth::logout();")):
            self.setUp()
            self.page(self.ENTER)
            stolen = self.browser.copy()
            end()
            self.assertEqual((self.page("return [Auth::id(), session('impersonated_by')];"),
                              self.remembered(stolen)), ([None, None], None))

    def test_logout_leaves_the_customer_remembered(self) -> None:
        self.page(self.REMEMBER, customer := Browser(self.app))
        self.page(self.ENTER)
        seen = self.page("""app('events')->listen(Illuminate\\Auth\\Events\\Logout::class,
            function () use (&$seen) { $seen = Auth::id(); }); Auth::logout(); return $seen;""")
        self.assertEqual((seen, self.page(WHO), self.remembered(customer)), ("ana", None, "ana"))

    def test_password_login_ends_it(self) -> None:
        for user in ("ana", "bob", "sam"):
            self.setUp()
            self.page(self.ENTER)
            self.page(ATTEMPT % user)
            self.assertEqual((self.page("return [Auth::id(), session('impersonated_by')];"),
                              owners(self.place)), ([user, None], [(user, "")]))

    def test_his_password_may_be_confirmed_in_the_same_request(self) -> None:
        self.page((ATTEMPT % "sam").replace("attempt", "validate") + self.ENTER)
        self.assertEqual(owners(self.place), [("sam", "ana")])

    def test_either_password_change_ends_it_under_authenticate_session(self) -> None:
        for user in ("ana", "sam"):
            self.setUp()
            self.page(self.ENTER, boot=CHECKS_HASH)
            self.assertEqual(self.page(WHO, boot=CHECKS_HASH), "ana")
            changed = {f"password_{user}": "y"}
            self.browser.status("/", **self.words("", boot=CHECKS_HASH, **changed))
            self.assertEqual((self.page(WHO), details(self.place, "sam")),
                             (None, ["password changed"]), user)

    def test_double_click_enters_and_leaves_with_either_reply(self) -> None:
        for code, user in ((self.ENTER, "ana"), (self.LEAVE, "sam")):
            second = self.browser.copy()
            with second.slow("/", **self.words(WAIT + code)):
                self.page(code)
            self.assertEqual([self.page(WHO), self.page(WHO, second)], [user] * 2)

    def test_refused_entry_does_not_end_the_renewed_session(self) -> None:
        with self.browser.copy().slow("/", **self.words(WAIT + self.ENTER)):
            self.page("session()->regenerate();")
        self.assertEqual((self.page(WHO), owners(self.place)), ("sam", [("sam", "")]))

    def test_impersonation_in_customers_session_has_no_way_back_after_a_revocation(self) -> None:
        for is_revoked in (False, True):
            self.setUp()
            self.page(self.ENTER, config=UNAWARE)
            self.assertEqual(owners(self.place), [("ana", "")])
            self.assertEqual(self.page(WHO), "ana")
            if is_revoked:
                self.place.call("SESSION.REVOKE", NAMESPACE, "sam", "ALL")
            self.status(self.LEAVE)
            self.assertEqual(self.page(WHO), None if is_revoked else "sam")


class Plugin(OwnCode):
    BOOT = f"require '{pathlib.Path(__file__).resolve().with_name('plugin_stand_in.php')}';"
    TAKE = "app('impersonate')->take(auth('%s')->user(), auth()->getProvider()->retrieveById('ana')"
    ENTER, LEAVE = TAKE % "web" + ");", "app('impersonate')->leave();"

    def test_configured_session_key_counts(self) -> None:
        self.page(self.ENTER, config=json.dumps({"laravel-impersonate.session_key": "staff"}))
        self.assertEqual(owners(self.place), [("sam", "ana")])

    def test_employee_and_customer_may_have_different_guards(self) -> None:
        both = "return [auth('admin')->id(), auth('web')->id()];"
        for guard, owner in (("admin", "sam"), ("web", "")):
            self.place.call("FLUSHALL")
            self.browser = Browser(self.app)
            self.page("auth('admin')->loginUsingId('sam');", guard=guard)
            for code, users, customer in ((self.TAKE % "admin" + ", 'web');", [None, "ana"], "ana"),
                                          (self.LEAVE, ["sam", None], "")):
                self.page(code, guard=guard)
                self.assertEqual((self.page(both, guard=guard), owners(self.place)),
                                 (users, [(owner, customer)]), guard)

    def test_his_cookie_waits_while_he_is_at_another_guard(self) -> None:
        both = "return [auth('admin')->id(), auth('web')->id()];"
        for guard, owner in (("admin", "sam"), ("web", "")):
            self.place.call("FLUSHALL")
            self.browser = Browser(self.app)
            self.page("auth('admin')->loginUsingId('sam', true);", guard=guard)
            self.page(self.TAKE % "admin" + ", 'web');", guard=guard)
            self.assertEqual((self.page(both, guard=guard), owners(self.place)),
                             ([None, "ana"], [(owner, "ana")]), guard)
            self.page(self.LEAVE, guard=guard)
            self.assertEqual(self.page(both, restarted(self.browser), guard=guard), ["sam", None])


class Variants(ImpersonationCase):
    def test_code_that_writes_the_guards_key_keeps_his_remember_cookie(self) -> None:
        name, key = "Auth::guard()->getRecallerName()", "Auth::guard()->getName()"
        on_response = f"""class Expire {{ function handle($request, $next) {{
            return $next($request)->withoutCookie({name}); }} }} $web[] = 'Expire';"""
        for expire, boot in ((f"cookie()->expire({name});", ""), ("", on_response)):
            self.setUp()
            self.page(SAM)
            cookies = dict(self.browser.other_cookies)
            self.page(f"""session(['impersonated_by' => 'sam', {key} => 'ana',
                'parked' => request()->cookie({name})]); {expire}""", boot=boot)
            self.assertEqual(owners(self.place), [("sam", "ana")])
            self.page(f"""session([{key} => session()->pull('impersonated_by')]);
                cookie()->queue({name}, session()->pull('parked'));""")
            self.assertEqual((self.browser.other_cookies, self.remembered(self.browser)),
                             (cookies, "sam"))

    def test_enums_name_keys(self) -> None:
        boot = "enum Key: string { case By = 'by'; case Count = 'count'; } enum Plain { case A; }"
        boot += "config(['session.cloakroom.impersonator' => Key::By]);"
        self.page(SAM, boot=boot)
        self.page("session()->put(Key::By, 'sam'); Auth::loginUsingId('ana');", boot=boot)
        self.place.call("CONFIG", "RESETSTAT")
        self.assertEqual(self.page("""session()->put(Plain::A, 'a');
            return [session()->increment(Key::Count, 3), session()->decrement(Key::Count),
                session()->get(Plain::A), session()->remove(Plain::A), session('A')];""",
                                   boot=boot), [3, 2, "a", "a", None])
        self.assertIn(b"session.incr:calls=2", self.place.call("INFO", "commandstats"))
        self.assertEqual(owners(self.place), [("sam", "ana")])
        self.assertIsNone(self.page("""session()->updateAllDevices([], [Key::Count], 'sam');
            return session('count');""", boot=boot))

    def test_order_of_the_steps_does_not_matter_for_the_owner(self) -> None:
        key, login = "session(['by' => 'sam']);", "Auth::loginUsingId('ana');"
        config = json.dumps({"session.cloakroom.impersonator": "by",
                             "session.cloakroom.label": "id"})
        for code in ("Auth::logout();" + key + login, "session()->invalidate();" + key + login,
                     login + key):
            self.setUp()
            self.page(SAM, config=config)
            self.page(code, config=config)
            self.assertEqual(self.page(WHO, config=config), "ana", code)
            self.assertEqual((owners(self.place), labels(self.place)), ([("sam", "ana")], ["sam"]))

    def test_default_key_may_hold_something_other_than_an_id(self) -> None:
        for value, stored in (("true", True), ("['name' => 'Sam']", {"name": "Sam"}),
                              ("collect(['sam'])", ["sam"])):
            for config in ("{}", UNAWARE):
                self.place.call("FLUSHALL")
                self.page(SAM, browser := Browser(self.app), config=config)
                self.page(f"session(['impersonated_by' => {value}]); Auth::loginUsingId('ana');",
                          browser, config=config)
                self.assertEqual(
                    self.page("return [Auth::id(), session('impersonated_by')];", browser),
                    ["ana", stored])
                self.assertEqual(owners(self.place), [("ana", "")])
                self.page("Auth::logout();", browser)
                self.assertIsNone(self.page(WHO, browser))

    def test_configured_key_must_hold_an_id(self) -> None:
        config = json.dumps({"session.cloakroom.impersonator": "staff"})
        self.page(SAM, config=config)
        code = "session(['staff' => true]); Auth::loginUsingId('ana');"
        status = self.browser.status("/", **self.words(code, config=config))
        self.assertEqual((status, owners(self.place)), (500, [("sam", "")]))

    def test_label_survives_an_automatic_login(self) -> None:
        config = json.dumps({"session.cloakroom.label": "id"})
        self.page(SAM, config=config)
        self.assertEqual((self.remembered(self.browser), labels(self.place)), ("sam", ["sam"]))
