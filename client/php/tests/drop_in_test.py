"""Drop-in handler tests beyond those in tests/stores: calls by id, long-lived workers, and late
writes after a second session_start()."""

import json
import os
import subprocess
import typing
import unittest

from pages import PHP, ROOT, Browser, Pages, named, owners

SETUP = """
function store($namespace = 'shop', ...$options) {
    $redis = new Redis();
    $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
    return new Cloakroom\\DropInHandler($redis, $namespace, ...$options + ['user' => 'user']);
}
function begin(...$options) {
    session_set_save_handler($store = store(...$options));
    session_start();
    return $store;
}
"""
LOGIN = "$store = begin(); $_SESSION['user'] = 'ana';"


class DropInTest(Pages):
    frame = SETUP + PHP

    def setUp(self) -> None:
        super().setUp()
        self.policy("strict-login", "no")

    def session(self, browser: Browser | None = None) -> typing.Any:
        return self.page("begin(); return $_SESSION;", browser)

    def test_device_list_shows_addresses_recorded_by_another_store(self) -> None:
        token = self.place.call("SESSION.CREATE", "shop", "ana")[1]
        self.place.call("SESSION.GET", token, "FROM", "::1")
        devices = self.page("return store()->devices('ana');")
        ended = self.page("store()->endAllDevices('ana'); return store()->endedDevices('ana');")
        self.assertEqual([each["addresses"][0]["address"] for each in devices + ended], ["::1"] * 2)

    def test_earlier_login_is_found_in_an_object_but_a_visitors_objects_wake_once(self) -> None:
        classes = """class Person { public $id = 'ana'; }
                     class Model { public $id = 'bob'; function __wakeup() { $GLOBALS['w']++; } }
                     $GLOBALS['w'] = 0;"""
        later = "begin(user: fn ($data) => ($data['me'] ?? null)?->id); return $GLOBALS['w'];"
        for data, user, wakeups in (("'me' => new Person(), 'cart' => new Model()", "ana", 1),
                                    ("'me' => new Model()", "bob", 2),
                                    ("'cart' => new Model()", "", 1)):
            with self.subTest(data):
                self.setUp()
                self.page(f"{classes} begin(user: null); $_SESSION = [{data}];")
                self.assertEqual(self.page(classes + later), wakeups)
                self.assertEqual(owners(self.place), [(user, "")])

    def script(self, code: str) -> typing.Any:
        """Runs PHP code on the command line, and returns its result."""
        source = (f"require '{ROOT}/client/php/autoload.php'; {SETUP} ob_start();"
                  f"ini_set('session.use_cookies', '0'); ini_set('session.cache_limiter', '');"
                  f"echo json_encode((function () {{ {code} }})());")
        return json.loads(subprocess.check_output(
            ["php", "-r", source], env=os.environ | {"STORE_PORT": str(self.place.port)}))

    def test_opening_sessions_by_id_behaves_as_with_phpredis(self):
        walk = """mt_srand(1);
            for ($seen = [], $ids = ['a', '0', str_repeat('b', 32)]; count($seen) < 1000;) {
                session_id($ids[$at = mt_rand(0, 2)]);
                session_start();
                $seen[] = [$at, session_encode()];
                $key = ['user', 'cart', 'flash'][mt_rand(0, 2)];
                $_SESSION[$key] = ['ana', 'bob', 7, null][mt_rand(0, 3)];
                match (mt_rand(0, 9)) {
                    0 => session_destroy(),
                    1 => session_abort(),
                    2 => session_reset(),
                    3 => session_unset(),
                    4 => session_regenerate_id(mt_rand(0, 1) || %s)
                        && $ids[mt_rand(0, 2)] = session_id(),
                    5 => $_SESSION = array_diff_key($_SESSION, [$key => 0]),
                    default => null,
                };
                session_write_close();
            }
            return $seen;"""
        # With the option `user`, an old id that is kept holds no login of its own.
        for user, deletes in (("null", "false"), ("'user'", "true")):
            self.place.call("FLUSHALL")
            usual = self.script(f"""ini_set('session.save_handler', 'redis');
                ini_set('session.save_path', 'tcp://127.0.0.1:{self.place.port}');
                {walk % deletes}""")
            self.assertGreater(len({text for _, text in usual}), 50)
            self.assertEqual(self.script(
                f"session_set_save_handler(store(user: {user})); {walk % deletes}"), usual)

    def test_write_and_read_preserve_any_id_and_text_in_each_namespace(self):
        self.assertEqual(self.script(r"""
            $texts = ['', 'no session', "\0\xff", 'a|i:1;', 'a|i:01;', 'a|i:1;a|i:2;', 'a|s:99:"',
                'a|O:7:"Missing":1:{s:1:"b";r:1;}c|r:1;', 'a|C:7:"Missing":4:{r:1;}', 'a|}', 'a|',
                serialize(['user' => 'x']), 'a|E:7:"No:Such";b|r:1;', '7|N;|b:0;'];
            foreach (['', '0', '7', 'a b{c}', str_repeat('x', 32), str_repeat('x', 3000)] as $id) {
                foreach ($texts as $text) {
                    store('wiki')->write($id, 'other|b:1;');
                    store()->write($id, $text);
                    $store = store();
                    if ($store->read($id) !== $text) return [$id, $text];
                    $store->destroy($id);
                    if ($store->validateId($id) || store('wiki')->read($id) !== 'other|b:1;') {
                        return $id;
                    }
                }
            }
            return 'equal';"""), "equal")

    def test_write_merges_after_a_read_and_replaces_without_one(self):
        self.assertEqual(self.script("""
            [$one, $other] = [store(), store()];
            $one->read('id');
            $other->read('id');
            $one->write('id', 'a|i:1;');
            $other->write('id', 'b|i:2;');
            $merged = store()->read('id');
            store()->write('id', 'c|i:3;');
            return [$merged, store()->read('id')];"""), ["a|i:1;b|i:2;", "c|i:3;"])

    def test_write_never_merges_the_data_of_two_users(self):
        for first, last in (("", 'user|s:3:"bob";'), ("user|i:1;", 'user|s:3:"bob";'),
                            ("user|i:1;", "user|N;")):
            self.assertEqual(self.script(f"""
                store()->write('id', '{first}');
                [$one, $other] = [store(), store()];
                $one->read('id');
                $other->read('id');
                $one->write('id', 'user|i:1;admin|b:1;');
                $other->write('id', '{last}');
                return store()->read('id');"""), last)

    def test_migration_keeps_the_remaining_ttl(self):
        name = "an-id-that-has-ended-in-another-namespace"
        self.place.call("SET", f"PHPREDIS_SESSION:{name}", "a|i:1;", "EX", 86400)
        self.assertEqual(self.script(f"""
            store('wiki')->write('{name}', '');
            store('wiki')->destroy('{name}');
            $store = store(takeOver: new Cloakroom\\Takeover(10 ** 12));
            return $store->read('{name}');"""), "a|i:1;")
        self.assertGreater(self.place.call("SESSION.LOAD", "shop", name)[1], 80000)

    def test_keys_that_share_an_object_merge_in_each_format(self):
        for name in ("php", "php_serialize", "php_binary", "igbinary", "msgpack"):
            with self.subTest(name):
                self.browser = Browser(self.app)
                start = f"ini_set('session.serialize_handler', '{name}'); begin();"
                self.page(start + """$item = new ArrayObject([1.5]);
                    $_SESSION = ['user' => 'ana', 'a' => $item, 'b' => [$item, $item]];""")
                self.place.call("SESSION.SET", self.id(), "FIELDS", 2, "n", 5, "foreign", "text")
                self.assertEqual(self.page(start + """['a' => $a, 'b' => $b, 'n' => $n] = $_SESSION;
                    return [count($a), $b[0] === $b[1], $n];"""), [1, True, 5])
                self.assertEqual(self.stored()["user"], b"ana")

    def test_references_between_keys_survive_the_deletion_of_another_key(self):
        for name in ("php", "php_serialize", "php_binary"):
            for value in ("$_SESSION['ana']", "&$_SESSION['ana']"):
                with self.subTest(name=name, value=value):
                    self.browser = Browser(self.app)
                    start = f"ini_set('session.serialize_handler', '{name}'); begin();"
                    self.page(start + f"""$_SESSION = ['flash' => ['hi'],
                        'ana' => (object) ['id' => 1], 'bob' => (object) ['id' => 2]];
                        $_SESSION['current'] = {value};""")
                    self.place.call("SESSION.SET", self.id(), "DEL", 1, "flash")
                    self.assertEqual(self.page(start + "return $_SESSION['current']->id;"), 1)

    def test_late_write_is_dropped_even_after_a_second_session_start(self):
        for ending in ("destroy($id)", "write($id, '')", "endAllDevices('ana')"):
            for after in ("", "store()->write($id, 'next|i:1;');"):
                for renewal in ("", "session_regenerate_id();", "session_regenerate_id(true);"):
                    with self.subTest(ending=ending, after=after, renewal=renewal):
                        self.browser = Browser(self.app)
                        self.page(LOGIN)
                        self.page(f"""begin(); [$id, $values] = [session_id(), $_SESSION];
                            session_write_close(); store()->{ending}; {after}
                            session_start(); $_SESSION = $values + ['late' => 1]; {renewal}""")
                        left = {"next": 1} if after and "true" not in renewal else []
                        self.assertEqual(self.session(), left)

    def test_regenerate_cannot_undo_a_destroy_even_without_the_user_option(self):
        self.page(LOGIN)
        self.page("begin(user: null); store()->destroy(session_id()); session_regenerate_id(true);")
        self.assertEqual(self.session(), [])

    def test_ended_login_is_not_restored_after_a_new_session_was_saved(self):
        self.page(LOGIN)
        self.page("""begin(); store()->destroy(session_id()); $_SESSION = [];
            session_regenerate_id(true); session_write_close();
            session_start(); $_SESSION['user'] = 'ana';""")
        self.assertEqual(self.session(), [])

    def test_drop_in_handler_accepts_an_interim_id_from_the_managed_handler(self):
        self.page("start(); $_SESSION['cart'] = 1;")
        self.page("start(); $_SESSION['user'] = 'ana'; echo 0; ob_flush(); flush();")
        self.assertEqual(len(self.id()), 47)
        self.assertTrue(self.page("$_ = begin(); $_SESSION['cart']++; return $_->devices();")[0]
                        ["current"])
        self.assertEqual(self.session(), {"cart": 2, "user": "ana"})
        self.page("begin(); session_destroy();")
        self.assertEqual(self.place.call("SESSION.LIST", "shop", "ana")[1], [])

    def test_session_stays_open_in_destructors_without_the_shutdown_function(self):
        late = """session_set_save_handler(store(), false); session_start();
            $GLOBALS['late'] = new class { public function __destruct() { %s } }; exit('0');"""
        self.page(late % "session_status() === PHP_SESSION_ACTIVE && $_SESSION['user'] = 'ana';")
        self.assertEqual(self.session(), {"user": "ana"})
        self.page(late % "session_destroy();")
        self.assertEqual(self.session(), [])

    def test_object_that_modifies_itself_in_sleep_is_stored_correctly(self) -> None:
        start = """class Safe { public $text = 'a';
            function __sleep() { $this->text = base64_encode($this->text); return ['text']; }
            function __wakeup() { $this->text = base64_decode($this->text); } }
            session_set_save_handler(store()); session_start();"""
        self.page(f"{start} $_SESSION['safe'] = new Safe(); exit('null');")
        self.assertEqual(self.page(f"{start} return $_SESSION['safe']->text;"), "a")

    def test_worker_forgets_the_session_of_its_previous_request(self):
        for mark in ("", "$_SERVER['REQUEST_TIME_FLOAT'] = microtime(true);"):
            self.assertEqual(self.script(f"""
                session_set_save_handler(store());
                foreach ([1, 2, 3] as $request) {{
                    {mark} session_id('the-same-browser'); session_start();
                    $_SESSION['user'] = 'ana'; session_write_close();
                    $ended[] = store()->endDevice(store()->devices('ana')[0]->handle, 'ana');
                }}
                return $ended;"""), [True] * 3)

    def test_regenerate_in_a_worker_does_not_revive_an_ended_login(self):
        self.assertEqual(self.script("""
            $store = begin(); $_SESSION['user'] = 'ana'; session_write_close(); session_start();
            store()->destroy(session_id());
            session_regenerate_id(true); session_write_close();
            return $store->devices('ana');"""), [])

    def test_end_all_devices_lets_the_calling_request_log_in_again(self):
        for code, left in (("", []),
                           ("$_SESSION = ['flash' => 'bye'];", {"flash": "bye"}),
                           ("session_regenerate_id(true);", {"user": "ana"})):
            self.browser = Browser(self.app)
            self.page(LOGIN)
            self.assertEqual(self.page(f"$n = begin()->endAllDevices(); {code} return $n;"), 1)
            self.assertEqual(self.session(), left)

    def test_switching_users_ends_the_login_but_keeps_id_and_data(self):
        self.page(LOGIN + "$_SESSION['cart'] = 1;")
        before = self.id()
        ended = self.page("""$store = begin(); $_SESSION['user'] = 7; session_write_close();
            return $store->endedDevices('ana');""")
        self.assertEqual(([each["reason"] for each in ended], self.id()), (["logout"], before))
        self.assertEqual((self.stored()["user"], self.session()), (b"7", {"user": 7, "cart": 1}))

    def test_session_that_has_had_a_logout_gets_its_user_only_from_a_login(self):
        self.page(LOGIN)
        self.page("begin(); $_SESSION = ['cart' => 0];")
        self.page("begin(user: null); $_SESSION['user'] = 'ana';")
        self.page("begin(); $_SESSION['cart'] = 1;")
        self.assertEqual(self.stored()["user"], b"")

    def test_user_id_of_the_wrong_type_fails_and_stores_nothing(self):
        self.page("begin(); $_SESSION['cart'] = 1;")
        for value in ("false", "1.5", "['id' => 1]", "new Exception()"):
            self.assertEqual(self.status(f"begin(); $_SESSION = ['user' => {value}];"), 500)
        self.assertIn("must give a string, an int or null, not array", self.app.log())
        self.assertEqual(self.session(), {"cart": 1})

    def test_strict_login_refuses_only_a_login_that_keeps_the_id(self):
        self.policy("strict-login", "yes")
        self.page("begin();")
        self.assertEqual(self.status(LOGIN), 500)
        self.page("""begin(); session_regenerate_id(true); session_write_close();
            session_start(); $_SESSION['user'] = 'ana';""")
        self.assertEqual(self.session(), {"user": "ana"})

    def test_idle_timeout_follows_the_latest_gc_maxlifetime(self):
        days = 90 * 86400
        for seconds, code, wanted in ((60, "$_SESSION['user'] = 'ana';", 60), (0, "", 1440),
                                      (days, "", days), (5, "session_abort();", days)):
            self.page(f"ini_set('session.gc_maxlifetime', '{seconds}'); begin(); {code}")
            now = named(self.place.call("SESSION.GET", self.id(), "NOTOUCH"))
            self.assertEqual(now["deadline"], now["seen"] + wanted * 1000)

    def test_session_start_extends_the_session_unless_it_only_reads_and_closes(self):
        self.policy("quantum-ms", 0)
        self.addCleanup(self.policy, "quantum-ms", 60000)
        self.page(LOGIN)
        for options, extends in (("[]", True), ("['read_and_close' => true]", False)):
            before, after = self.page(f"""$id = $_COOKIE['PHPSESSID'];
                while (command('SESSION.LOAD', 'shop', $id)[2]);
                $before = command('SESSION.GET', $id, 'NOTOUCH');
                session_set_save_handler(store()); session_start({options});
                return [$before, command('SESSION.GET', $id, 'NOTOUCH')];""")
            self.assertEqual(after != before, extends)

    def test_session_start_extends_a_migrated_session_that_is_about_to_expire(self):
        self.place.call("SET", "PHPREDIS_SESSION:old", "a|i:1;", "EX", 100)
        self.assertEqual(self.page("""session_id('old');
            begin(takeOver: new Cloakroom\\Takeover(10 ** 12));
            return command('SESSION.LOAD', 'shop', 'old')[1];"""), 1440)

    def test_client_factory_is_called_on_first_use_and_after_a_failure(self):
        self.assertEqual(self.script("""$calls = 0;
            $store = new Cloakroom\\DropInHandler(function () use (&$calls) {
                $redis = new Redis();
                $calls++ && $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
                return $redis;
            }, 'shop');
            return [$calls, $store->write('id', 'a|N;'), $store->read('id'), $calls];"""),
                         [0, True, "a|N;", 2])

    def test_save_path_parameters_are_logged_if_the_application_connects(self):
        self.page("session_save_path('tcp://127.0.0.1?auth[]=a&auth[]=b&prefix=c'); begin();")
        self.assertIn("session.save_path (auth, prefix)", self.app.log())

    def test_drop_in_handler_reads_split_symfony_bags(self):
        self.page("start(); $_SESSION['_sf2_attributes'] = ['cart' => 1, 'lang' => 'pt'];")
        self.page("begin(); $_SESSION['_sf2_attributes']['cart']++;")
        for opening in ("begin", "start"):
            self.assertEqual(self.page(f"{opening}(); return $_SESSION['_sf2_attributes'];"),
                             {"cart": 2, "lang": "pt"})

    def test_session_changes_in_a_destructor_are_saved(self):
        self.page("""begin(); $GLOBALS['late'] = new class {
            public function __destruct() { $_SESSION['late'] = 1; } }; exit('0');""")
        self.assertEqual(self.session(), {"late": 1})


if __name__ == "__main__":
    unittest.main()
