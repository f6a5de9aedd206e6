"""The short path of an ordinary page, its hand-over to the long one, and the reuse of fields."""

import contextlib
import unittest
from collections.abc import Iterator

from pages import Pages, refusing

CLOSE = "session_write_close(); return class_exists(Cloakroom\\Internal\\Session::class, false);"


class Commands(Pages):
    @contextlib.contextmanager
    def commands(self) -> Iterator[list[str]]:
        sent: list[str] = []
        with self.app.tap.calling(lambda name: sent.append(name.decode().removeprefix("SESSION."))):
            yield sent


class Ordinary(Commands):
    def test_a_page_sends_one_command_to_read_and_one_to_write_and_builds_no_login_state(self):
        remembered = self.LOGIN + "$store->rememberFor(9999);"
        for first in (self.LOGIN, "start(); $_SESSION['a'] = 0;", remembered):
            self.browser.cookie = ""
            self.page(first)
            for change, expected in (("", ["GET"]), ("$_SESSION['a'] = 1;", ["GET", "SET"])):
                with self.subTest(first=first, change=change), self.commands() as sent:
                    self.assertFalse(self.page(f"start(); {change} {CLOSE}"))
                    self.assertEqual(sent, expected)

    def test_a_login_and_a_logout_check_only_the_reply_that_they_cannot_recognize(self):
        self.page("start(); $_SESSION['csrf'] = 'x';")
        self.place.call("CONFIG", "RESETSTAT")
        with self.commands() as sent:
            self.page(self.LOGIN + "session_regenerate_id(true);")
        self.assertEqual(sent, ["GET", "SECRET", "ROTATE", "PUT", "DESTROY"])
        self.page("start(); session_destroy();")
        self.assertIn(b"cmdstat_echo:calls=1,", self.place.call("INFO", "commandstats"))

    def test_a_value_that_is_changed_in_place_is_saved(self):
        cases = [("['x' => [1]]", "$_SESSION['v']['x'][] = 2;"),
                 ("['x' => [1]]", "$x = &$_SESSION['v']['x']; $x[0] = 2;"),
                 ("[1, 2]", "foreach ($_SESSION['v'] as &$each) $each++;"),
                 ("new Item('a')", "$_SESSION['v']->more = 1;"),
                 ("[[new Item('a')]]", "$item = $_SESSION['v'][0][0]; $item->more = 1;"),
                 ("[new Legacy()]", "$item = $_SESSION['v'][0]; $item->text = 'b';"),
                 ("[&$n, &$n]", "$copy = $_SESSION['v']; $copy[0] = 2;"),
                 ("[1, 1]", "$_SESSION['v'][1] = &$_SESSION['v'][0];"),
                 ("['a' => 1, 'b' => 2]", "krsort($_SESSION['v']);"),
                 ("[0.0]", "$_SESSION['v'][0] = -0.0;"),
                 ("1", "$_SESSION['v'] = '1';"),
                 ("[1]", "$_SESSION['v'] = [1.0];"),
                 ("null", "$_SESSION['v'] = false;"),
                 ("false", "$_SESSION['v'] = null;"),
                 ("new Item('a')", "unset($_SESSION['v']);")]
        shown = "return serialize(array_intersect_key($_SESSION, ['v' => 0]));"
        for value, change in cases:
            with self.subTest(value=value, change=change):
                before = self.page(f"{self.LOGIN} $n = 1; $_SESSION['v'] = {value}; {shown}")
                after = self.page(f"start(); {change} {shown}")
                self.assertNotEqual(after, before)
                self.assertEqual(self.page(f"start(); {shown}"), after)

    # `page()` closes the session itself. With `exit`, the handler saves before PHP has serialized.
    def test_a_change_in_place_is_saved_at_the_end_of_the_script(self):
        shown = "return serialize($_SESSION['v']);"
        for value, change in (("[0.0]", "$_SESSION['v'][0] = -0.0;"),
                              ("[1, 1]", "$_SESSION['v'][1] = &$_SESSION['v'][0];"),
                              ("[[new Item('a')]]", "$_SESSION['v'][0][0]->more = 1;")):
            for early in ({}, {"early": "1"}):
                with self.subTest(value=value, **early):
                    self.page(f"{self.LOGIN} $_SESSION['v'] = {value};")
                    self.headers(f"start(); {change} exit;", **early)
                    self.assertEqual(self.page(f"start(); {shown}"),
                                     self.page(f"$_SESSION = ['v' => {value}]; {change} {shown}"))

    def test_a_refused_change_within_an_array_still_sets_the_status(self):
        for value, change in (("[1]", "[0] = 2"), ("[new Item('a')]", "[0]->more = 1")):
            self.page(f"{self.LOGIN} $_SESSION['v'] = {value};")
            with self.subTest(value), refusing(self.app, "OOM no room", "SET"):
                status = self.status(f"start(); $_SESSION['v']{change}; echo 1; exit;")
                self.assertEqual(status, 500)

    def test_a_reference_still_changes_the_session_after_the_first_save_at_shutdown(self):
        self.page(self.LOGIN)
        self.headers("""start(); $n = 1; $_SESSION['v'] = [&$n]; $_SESSION['w'] = &$n;
            ob_start(function ($text) use (&$n) { $n = 2; return $text; }); exit;""")
        self.assertEqual(self.session(), {"user": "ana", "v": [2], "w": 2})

    def test_a_value_that_returns_to_what_was_read_is_saved_again(self):
        self.page(self.LOGIN + "$_SESSION['v'] = [1];")
        self.headers("""start(); $_SESSION['v'] = [2];
            ob_start(function ($text) { $_SESSION['v'] = [1]; return $text; }); exit;""")
        self.assertEqual(self.session()["v"], [1])

    # With `early`, PHP saves before this destructor runs, and the session stays open for it.
    def test_the_long_path_does_not_repeat_a_save_of_the_short_one(self):
        self.page(self.LOGIN + "$_SESSION['a'] = 0;")
        self.headers("""$store = start(); $_SESSION['a'] = 1;
            $late = new class ($store) {
                function __construct(private $store) {}
                function __destruct() {
                    command('SESSION.SET', $_COOKIE[session_name()], 'FIELDS', 1, 'a', 2);
                    $this->store->devices();
                    $_SESSION['b'] = 1;
                }
            };
            $GLOBALS['keep'] = [$late]; exit;""", early="1")
        self.assertEqual(self.session(), {"user": "ana", "a": 2, "b": 1})

    def test_the_hand_over_does_not_read_again_and_keeps_the_changes(self):
        self.page(self.LOGIN)
        with self.commands() as sent:
            self.page("$store = start(); $_SESSION['a'] = 1; $store->increment('n');")
        self.assertEqual(sent.count("GET"), 1)
        self.assertEqual(self.session(), {"user": "ana", "a": 1, "n": 1})

    def test_the_hand_over_keeps_the_header_callback_of_the_page(self):
        self.page(self.LOGIN)
        headers = self.headers("""$store = start();
            header_register_callback(fn () => header('X-Own: 1')); $store->devices();""")
        self.assertEqual(headers["X-Own"], "1")

    def test_a_field_that_cannot_be_decoded_stays_stored(self):
        self.page(self.LOGIN)
        self.place.call("SESSION.SET", self.id(), "FIELDS", 1, "foreign", '{"a": 1}')
        self.assertEqual(self.page("start(); $_SESSION['a'] = 1; return $_SESSION;"),
                         {"user": "ana", "a": 1})
        self.assertIn(b"foreign", self.stored()["fields"])

    # A form that is sent twice may reach workers of two releases.
    def test_a_derived_id_is_that_of_earlier_releases(self):
        derived = self.page("return Cloakroom\\Internal\\Ids::derive('secret', 'ana', ['a']);")
        self.assertEqual(derived, "VonUqZEUghcR5YunzeMdlmI3FPFANK4Ouzl4SOy7")


class DropIn(Commands):
    BEGIN = """$redis = new Redis(); $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
        $store = new Cloakroom\\DropInHandler($redis, 'shop', 'user');
        session_set_save_handler($store, false); session_start();"""
    CLOSE = """session_write_close();
        return class_exists(Cloakroom\\DropIn\\RequestState::class, false);"""

    def test_a_page_sends_one_command_to_read_and_one_to_write_and_builds_no_login_state(self):
        self.page(f"{self.BEGIN} $_SESSION['user'] = 'ana';")
        for strict in "01":
            write = f"$_SESSION['a'] = {strict};"
            for change, expected in (("", ["LOAD"]), (write, ["LOAD", "SAVE"])):
                with self.subTest(strict=strict, change=change), self.commands() as sent:
                    self.assertFalse(self.page(self.BEGIN + change + self.CLOSE, strict=strict))
                    self.assertEqual(sent, expected)

    def test_a_login_does_not_look_up_its_new_id_and_a_logout_needs_no_echo(self):
        for strict in "01":
            self.browser.cookie = ""
            self.page(f"{self.BEGIN} $_SESSION['csrf'] = 'x';")
            self.place.call("CONFIG", "RESETSTAT")
            with self.subTest(strict=strict), self.commands() as sent:
                self.page(f"{self.BEGIN} $_SESSION['user'] = 'ana'; session_regenerate_id(true);",
                          strict=strict)
                self.assertEqual(sent, ["LOAD", "LOAD", "DESTROY", "SAVE", "SAVE"])
                self.page(f"{self.BEGIN} session_destroy();", strict=strict)
                self.assertNotIn(b"cmdstat_echo", self.place.call("INFO", "commandstats"))

    def test_the_long_path_does_not_repeat_a_save_of_the_short_one(self):
        self.page(f"{self.BEGIN} $_SESSION = ['user' => 'ana', 'a' => 0];")
        self.page(self.BEGIN + """$_SESSION['a'] = 1; session_write_close();
            command('SESSION.SAVE', 'shop', session_id(), 'FIELDS', 1, 'a', 2);
            $store->write(session_id(), 'user|s:3:"ana";a|i:1;b|i:1;');""")
        self.assertEqual(self.page(f"{self.BEGIN} return $_SESSION;"),
                         {"user": "ana", "a": 2, "b": 1})


if __name__ == "__main__":
    unittest.main()
