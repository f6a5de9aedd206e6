"""Tests updateAllDevices() in each store, including its effect on concurrent requests."""

import json
import unittest

from drop_in_test import SETUP
from laravel_test import LARAVEL
from pages import NAMESPACE, PHP, ROOT, App, Browser, Pages, Place
from user_test import FLUSH, RENEW, WAIT

CHANGE = "['role' => 'guest', 'level' => 0], ['teams']"
STALE = "$_SESSION['teams'][] = 2; $_SESSION['role'] = 'owner';"
BEFORE, AFTER = {"role": "admin", "teams": [1]}, {"role": "guest", "level": 0}


class Cases:
    """Shared tests of updateAllDevices(). Subclasses supply PHP snippets: START sets `$store`, DATA
    reads the session, and each of WRITES pauses at WAIT."""

    DATA, RENEW = "$_SESSION", RENEW
    LOGIN = "$_SESSION = ['user' => 'ana', 'role' => 'admin', 'teams' => [1]];"
    REFUSED = ["user", "_cloakroom_id", "_security_main", "_sf2_attributes", "a|b"]
    WRITES = [f"{WAIT} $_SESSION['a'] = 1;", RENEW + WAIT, RENEW + WAIT + RENEW,
              f"{WAIT} session_regenerate_id();", f"session_regenerate_id(); {WAIT}",
              f"{WAIT} $all = $_SESSION; session_destroy(); session_start(); $_SESSION = $all;",
              f"{WAIT} unset($_SESSION['user']);",
              f"session_commit(); {WAIT} session_start(); $_SESSION['a'] = 1;",
              f"{WAIT} {STALE} {RENEW}", f"{WAIT} session_regenerate_id(); {STALE}",
              f"{WAIT} {RENEW} session_commit(); session_start(); $_SESSION['a'] = 1;",
              f"{WAIT} {STALE} $all = $_SESSION; session_destroy(); session_start();"
              "$_SESSION = $all;",
              f"{WAIT} $store->updateAllDevices(['a' => 1]); {STALE}",
              f"{WAIT} $_SESSION['a'] = $_SESSION['b'] = new stdClass();",
              f"session_commit(); $text = $store->read(session_id()); {WAIT}"
              "$store->write(session_id(), $text . 'a|i:1;');"]

    def login(self):
        self.page(self.START + self.LOGIN, browser := Browser(self.app))
        return browser

    def seen(self, browser, code=""):
        data = self.page(f"{self.START} {code} return ['a' => 0] + {self.DATA};", browser)
        return {key: data[key] for key in BEFORE | AFTER if key in data}

    def update(self, change=CHANGE):
        return self.page(f"""{self.START} try {{
            return $store->updateAllDevices({change}, user: 'ana');
        }} catch (Exception $e) {{ return $e->getMessage(); }}""")

    def test_update_reaches_the_calling_request(self):
        for end in ("", self.RENEW):
            own, other = self.login(), self.login()
            self.assertEqual(self.seen(own, f"$store->updateAllDevices({CHANGE}); {end}"), AFTER)
            self.assertEqual([self.seen(own), self.seen(other)], [AFTER] * 2)
        self.assertEqual([self.update(), self.update("[]")], [4, 4])

    def test_update_is_not_undone_by_a_concurrent_request(self):
        for code in self.WRITES:
            with self.subTest(code):
                self.setUp()
                browser = self.login()
                with browser.slow("/", **self.words(self.START + code)) as status:
                    self.assertEqual(self.update(), 1)
                # A logout through the drop-in handler drops keys that another request added.
                seen = self.seen(browser) | ({"level": 0} if "unset" in code else {})
                self.assertEqual((status, seen), ([200], AFTER))

    def test_update_refuses_the_user_and_hidden_fields(self):
        browser = self.login()
        for key in self.REFUSED:
            for change in (f"['role' => 1, '{key}' => 'bob']", f"['role' => 1], ['{key}']"):
                self.assertIn(f'the key "{key}"', self.update(change))
        self.assertIn("both set and removed", self.update("['role' => 1], ['role']"))
        self.assertIn("list of strings", self.update("[], ['role' => 'guest']"))
        self.assertEqual(self.seen(browser), BEFORE)

    def test_update_by_an_operator_does_not_break_a_session(self):
        browser = self.login()
        with browser.slow("/", **self.words(self.START + self.WRITES[0])) as status:
            self.place.call("SESSION.UPDATE", NAMESPACE, "ana", "ALL", "DEL", 1, "teams",
                            "FIELDS", 1, "note", "not serialized")
        self.assertEqual((status, self.seen(browser)), ([200], {"role": "admin"}))


class HandlerCases(Cases):
    def test_update_works_with_each_serializer(self):
        start = self.START
        value = "[$item = new Item('a|b'), $item, Size::Big, null, false, 1.5, '7']"
        for name in ("php", "php_binary", "php_serialize", "igbinary", "msgpack"):
            with self.subTest(name):
                self.START = f"ini_set('session.serialize_handler', '{name}'); {start}"
                sent = value.replace("Size::Big,", "") if name == "msgpack" else value
                browser = self.login()
                with browser.slow("/", **self.words(self.START + WAIT + RENEW)):
                    self.update(f"['role' => null, 'a' => {sent}], ['teams']")
                self.assertEqual(self.seen(browser), {"role": None})
                self.assertTrue(
                    self.page(f"{self.START} return $_SESSION['a'] == {sent};", browser))

    def test_update_leaves_the_calling_request_free_to_set_the_key_again(self):
        self.seen(browser := self.login(),
                  "$store->updateAllDevices(['role' => 'guest']); $_SESSION['role'] = 'admin';")
        self.assertEqual(self.seen(browser), BEFORE)

    def test_update_rejects_a_change_of_user_detected_by_the_closure(self):
        self.START = self.START.replace("()", "(user: fn ($data) => $data['me']['id'] ?? null)")
        self.page(f"{self.START} $_SESSION['me'] = ['id' => 'ana'];")
        self.assertIn('the key "me"', self.update("['me' => ['id' => 'bob']]"))
        self.assertEqual(self.update("['me' => ['id' => 'ana', 'role' => 'guest']]"), 1)

    def test_update_fails_for_an_unsplit_symfony_bag(self):
        self.place.call("SESSION.CREATE", NAMESPACE, "ana", "FIELDS", 1, "_sf2_attributes",
                        'a:1:{s:4:"role";i:1;}')
        self.assertIn("stored whole", self.update())


class Managed(HandlerCases, Pages):
    START = "$store = start();"
    WRITES = [*Cases.WRITES, f"{WAIT} $store->rememberFor(9999);",
              f"{WAIT} {RENEW} session_abort();",
              f"{WAIT} {STALE} $all = $_SESSION; $_SESSION = []; {RENEW} $_SESSION = $all;"]

    def test_slow_renewal_preserves_no_earlier_value_for_the_old_id(self):
        old = (browser := self.login()).copy()
        with browser.slow("/", **self.words(f"{self.START} {WAIT} {RENEW} {STALE}")):
            self.update()
        self.assertEqual(self.seen(old), AFTER)

    def test_update_survives_session_abort_after_an_early_save(self):
        self.page(f"{self.START} {RENEW} {FLUSH} $store->updateAllDevices({CHANGE});"
                  "session_abort();", browser := self.login())
        self.assertEqual(self.seen(browser), AFTER)


class DropIn(HandlerCases, Pages):
    frame, START = SETUP + PHP, "$store = begin();"
    WRITES = [*Cases.WRITES, f"{WAIT} {RENEW} $store->endAllDevices();"]

    def test_update_fails_for_an_encrypted_session(self):
        self.START = """$store = store();
            session_set_save_handler($store->open(...), $store->close(...),
                fn ($id) => base64_decode($store->read($id)),
                fn ($id, $text) => $store->write($id, base64_encode($text)),
                $store->destroy(...), $store->gc(...));
            session_start();"""
        self.browser = self.login()
        self.assertIn("stored whole", self.update())

    def test_unsaved_renewal_leaves_no_session_behind(self):
        for end in ("session_abort();", "session_reset();", "$_SESSION = [];"):
            self.page(self.START + RENEW + end, self.login())
            self.assertEqual(self.update(), 0, end)


class Laravel(Cases, Pages):
    frame, cookie = LARAVEL, {"cookie": "shop_session"}
    query = {"config": json.dumps({"session.encrypt": True})}
    START, DATA, RENEW = "$store = session();", "$store->all()", "$store->regenerate();"
    AUTH = "Auth::loginUsingId('ana');"
    LOGIN = AUTH + "session(['role' => 'admin', 'teams' => [1]]);"
    REFUSED = ["login_admin_" + "0" * 40, "_cloakroom_cookie", "profile.role"]
    WRITES = [f"{WAIT} session(['a' => 1]);", f"{WAIT} $store->push('teams', 2);",
              f"{WAIT} $all = $store->all(); $store->flush(); $store->put($all);",
              f"{WAIT} $all = $store->all(); $store->invalidate(); $store->put($all); {RENEW}"
              "$store->push('teams', 2);",
              f"$store->save(); {WAIT} $store->start();"]

    def test_update_is_not_undone_by_a_login_with_an_old_id(self):
        for limit in (0, 1):
            self.policy("max", limit)
            browser = self.login()
            with browser.slow("/", **self.words(WAIT + self.AUTH)):
                self.seen(browser.copy(), f"session(['role' => 'root']); {self.RENEW}")
                self.update()
            self.assertEqual(self.seen(browser), AFTER)


class Symfony(unittest.TestCase):
    def test_update_changes_symfony_attributes(self):
        def calls(browser, *calls):
            return browser.get("/calls", calls=json.dumps(calls))

        place = self.enterContext(Place())
        app = self.enterContext(App(ROOT / "tests/stores/symfony", place.port, "cloakroom"))
        look = [["get", "role"], ["has", "teams"]]
        for write in (["set", "teams", [1, 2]], ["replace", {"role": "owner"}]):
            place.call("FLUSHALL")
            own, other = Browser(app), Browser(app)
            for each in (own, other):
                calls(each, ["login", "ana"], ["set", "role", "admin"], ["set", "teams", [1]])
            with other.slow("/calls", calls=json.dumps([write])) as status:
                self.assertEqual(calls(own, ["update", AFTER, ["teams"]], *look, ["set", "b", 2]),
                                 [2, "guest", False, None])
            self.assertEqual((status, calls(own, ["get", "b"])), ([200], [2]))
            for each in (own, other):
                self.assertEqual(calls(each, *look, ["user"]), ["guest", False, "ana"])
