"""Tests a rotation of Laravel's APP_KEY, with the driver `redis` as the measure."""

import itertools
import json
import typing

from laravel_test import COMMAND, WAIT, LaravelCase
from pages import NAMESPACE, ROOT, App, Browser, named, refusing, restarted

OLD_KEY, NEW_KEY = "o" * 32, "base64:" + "bm5u" * 10 + "bm4="
OLD, BOTH, NEW = OLD_KEY, f"{NEW_KEY},{OLD_KEY}", NEW_KEY
SEE = "return [Auth::id(), session('cart')];"
CART = "session(['cart' => 'shoes']);"
WITH_KEYS = f"""
require '{ROOT}/tests/stores/laravel/keys.php';
Shop\\useKeys(explode(',', $_GET['keys']));
config(json_decode("""


class Rotation(LaravelCase):
    frame = LaravelCase.frame.replace("config(json_decode(", WITH_KEYS)
    query = {"config": json.dumps({"session.encrypt": True}), "keys": OLD}

    def outcome(self, first: str, meanwhile: str, **query: str) -> typing.Any:
        """Returns what a browser sees once the previous key is gone."""
        browser = Browser(self.app)
        self.page(first, browser, **query)
        if meanwhile == "restart":
            browser = restarted(browser)
            self.page(SEE, browser, keys=BOTH, **query)
        elif meanwhile != "idle":
            self.page(meanwhile, browser, keys=BOTH, **query)
        return self.page(SEE, browser, keys=NEW, **query)

    def test_keeps_the_same_users_and_data_as_the_driver_redis(self) -> None:
        visits = (SEE, "", "session(['lang' => 'pt']);", "session()->regenerate(true);",
                  "session()->increment('count');", "idle", "restart")
        for encrypts, login, visit in itertools.product(
                (True, False), ("", self.LOGIN, self.REMEMBER), visits):
            usual, ours = (
                self.outcome(login + CART, visit, config=json.dumps(
                    {"session.encrypt": encrypts, "session.driver": driver}))
                for driver in ("redis", "cloakroom"))
            self.assertEqual(ours, usual, (encrypts, login, visit))

    def test_public_page_replaces_the_cookie_in_one_private_response(self) -> None:
        self.page(self.LOGIN + CART)
        for is_public in (False, True):
            self.page(SEE, keys=BOTH, own="public")
            self.assertEqual(self.browser.got_cookie, not is_public)
            self.assertEqual("public" in str(self.browser.header("Cache-Control")), is_public)
        self.assertEqual(self.page(SEE, keys=NEW), ["ana", "shoes"])

    def test_only_the_first_page_writes(self) -> None:
        self.page(self.LOGIN + CART)
        self.page(SEE, keys=BOTH)
        config = json.dumps({"session.encrypt": True, "session.cloakroom.previous_url": False})
        with refusing(self.app, "ERR unexpected %s", "SET"):
            self.assertEqual(self.page(SEE, keys=BOTH, config=config), ["ana", "shoes"])
        self.assertFalse(self.browser.got_cookie)
        self.assertEqual(self.page(SEE, keys=NEW), ["ana", "shoes"])

    def test_lifetime_and_the_view_of_a_superseded_id_survive(self) -> None:
        self.page(self.LOGIN + CART + "session()->rememberFor(5000000);")
        self.page("session()->regenerate(true); session(['cart' => 'hat']);")
        token = self.page("return session()->getId();", keys=BOTH)
        fields = named(self.place.call("SESSION.GET", token, "BRIEF")[2:])
        self.assertTrue(any(name.startswith("_cloakroom_old") for name in fields))
        self.page("array_map(app('encrypter')->decryptString(...), explode(',', $_GET['all']));",
                  keys=NEW, all=b",".join(fields.values()).decode())
        self.assertEqual(self.page("return session()->rememberedFor();", keys=NEW), 5000000)

    def test_change_or_logout_between_the_read_and_the_write_stays(self) -> None:
        other_worker = self.enterContext(App(self.folder, self.place.port, "cloakroom"))
        for code, expected in (
                ("session(['cart' => 'hat']);", ["ana", "hat"]),
                ("session()->forget('cart');", ["ana", None]),
                ("session()->updateAllDevices(['cart' => 'hat']);", ["ana", "hat"]),
                ("Auth::logout();", [None, "shoes"]),
                ("session()->invalidate();", [None, None])):
            self.browser = Browser(self.app)
            self.page(self.LOGIN + CART)
            other, writes = self.browser.copy(other_worker), []

            def overtake(command: bytes) -> None:
                """The first write is the cookie's time, and the second has the new key."""
                if command == b"SESSION.SET":
                    writes.append(command)
                    if len(writes) == 2:
                        self.page(code, other, keys=f"{OLD_KEY},{NEW_KEY}")

            with self.app.tap.calling(overtake):
                self.page(SEE, keys=BOTH)
            self.assertEqual((len(writes), self.page(SEE, keys=BOTH)), (2, expected), code)
            self.assertEqual(self.page(SEE, keys=NEW), expected, code)

    def test_worker_without_the_new_key_serves_a_session_until_it_is_saved(self) -> None:
        self.page(self.LOGIN + CART)
        with self.browser.copy().slow("/", **self.words(WAIT, keys=BOTH)):
            self.assertEqual(self.page(SEE), ["ana", "shoes"])

    def test_worker_without_the_new_key_accepts_the_remember_cookie(self) -> None:
        self.page(self.REMEMBER)
        handle = self.listed()["handle"]
        self.page(SEE, self.browser.copy(), keys=BOTH)
        for keys in (OLD, BOTH, NEW):
            self.assertEqual(self.page(SEE, keys=keys), ["ana", None])
        self.assertEqual(self.listed()["handle"], handle)

    def test_form_that_is_sent_twice_joins_a_worker_with_the_previous_key(self) -> None:
        self.page(self.LOGIN)
        factor, first = "session()->reauth(); session(['cart' => 'hat']);", self.browser.copy()
        with self.browser.slow("/", **self.words(WAIT + factor, keys=BOTH)) as status:
            self.page(factor, first)
        self.assertEqual((status, self.page(SEE, keys=NEW)), ([200], ["ana", "hat"]))
        self.assertEqual(self.stats()["live"], 1)

    def test_slow_request_with_the_old_key_keeps_its_change(self) -> None:
        self.page(self.LOGIN + CART)
        with self.browser.copy().slow("/", **self.words(WAIT + "session(['cart' => 'hat']);")):
            self.page(SEE, keys=BOTH)
        for keys in (BOTH, NEW):
            self.assertEqual(self.page(SEE, keys=keys), ["ana", "hat"])

    def test_replaced_id_gets_no_cookie_with_the_new_key(self) -> None:
        config = json.dumps({"session.encrypt": False})
        self.page(self.LOGIN, config=config)
        rotate = f"{COMMAND}('SESSION.ROTATE', session()->getId(), 'REAUTH');"
        self.page(rotate, keys=BOTH, config=config)
        self.assertFalse(self.browser.got_cookie)

    def test_migrated_session_gets_the_new_key(self) -> None:
        usual = {"session.encrypt": True, "session.driver": "redis"}
        self.page(self.LOGIN + CART, config=json.dumps(usual))
        ours = json.dumps({"session.encrypt": True, "session.cloakroom.take_over.since": 10**12})
        for keys in (BOTH, NEW):
            self.assertEqual(self.page(SEE, keys=keys, config=ours), ["ana", "shoes"])

    def test_password_login_beside_an_outdated_remember_cookie_is_no_automatic_one(self) -> None:
        """Laravel 13 signs the password hash in that cookie with the current key alone."""
        self.page(self.REMEMBER, config=json.dumps({"session.driver": "redis"}))
        self.browser = restarted(self.browser)
        if self.page(SEE, self.browser.copy(), keys=BOTH)[0] is not None:
            return  # an earlier Laravel still accepts the cookie
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        self.page(f"Auth::check(); {self.LOGIN}", keys=BOTH)
        self.assertEqual(self.page(SEE, keys=BOTH), ["ana", None])
