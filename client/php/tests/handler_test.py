"""Tests of PHP's managed handler beyond those in tests/stores."""

import binascii
import time

from pages import DAY, NAMESPACE, Browser, Pages, named

FORMATS = ("php", "php_serialize", "php_binary", "igbinary", "msgpack")


class Php(Pages):
    DATA = """
        $item = new Item("a|b\\0\\";}", [Size::Big, 1.5, null]);
        $data = ['user' => 'ana', 'no' => false, 'nil' => null, 'text' => '7', 'n' => -7,
                 'items' => [$item, $item]];"""

    def test_migration_preserves_values_in_each_serialization_format(self) -> None:
        for new, old in [(each, each) for each in FORMATS] + [(each, "php") for each in FORMATS]:
            with self.subTest(new=new, old=old):
                self.browser = Browser(self.app)
                data = self.DATA + ("" if old == "msgpack" else "$data['old'] = new Legacy();")
                if old == "msgpack":  # msgpack cannot unserialize enums.
                    data = data.replace("Size::Big", "0")
                self.page(f"""{data} ini_set('session.serialize_handler', '{old}');
                    ini_set('session.save_handler', 'redis');
                    ini_set('session.save_path', 'tcp://127.0.0.1:{self.place.port}');
                    session_start(); $_SESSION = $data;""")
                begin = f"""{data} ini_set('session.serialize_handler', '{new}');
                    start(takeOver: new Cloakroom\\Takeover(10 ** 12));"""
                self.assertTrue(self.page(f"""{begin} $same = serialize($_SESSION);
                    $_SESSION['more'] = Size::Big; ksort($_SESSION);
                    return unserialize($same) == $data && $_SESSION['text'] === '7';"""))
                self.assertEqual(self.page(f"""{begin} return [$_SESSION['more']->name,
                    $_SESSION['n'], $_SESSION['items'][0] === $_SESSION['items'][1]];"""),
                                 ["Big", -7, True])
                self.assertEqual((self.stored()["user"], self.stored()["version"]), (b"ana", 2))

    def test_take_over_option_is_the_fourth_argument(self) -> None:
        self.browser.cookie = "PHPSESSID=" + "a" * 26
        self.place.call("SET", "PHPREDIS_SESSION:" + "a" * 26, "cart|i:3;")
        self.assertEqual(self.page(
            "start('user', new Cloakroom\\Takeover(10 ** 12)); return $_SESSION;"), {"cart": 3})

    def test_removed_options_name_their_successors(self) -> None:
        for code, successor in (
                ("start(takeover: new Cloakroom\\Takeover(10 ** 12));", '"takeOver"'),
                ("start(splitBags: false);", "DropInHandler"),
                ("new Cloakroom\\DropIn\\SavePath('tcp://127.0.0.1?takeover[since]=1');",
                 "take_over")):
            self.assertIn(successor, self.page(
                f"try {{ {code} }} catch (Exception $e) {{ return $e->getMessage(); }}"))

    def test_migration_cannot_begin_in_the_future(self) -> None:
        self.assertIn("future", self.page("""
            try { new Cloakroom\\Takeover((time() + 3600) * 1000); }
            catch (InvalidArgumentException $e) { return $e->getMessage(); }"""))

    def test_migration_ignores_a_corrupt_phpredis_session(self) -> None:
        for text in ('user|s:99:"ana";', "user|a:1:{", "user", 'a:1:{s:4:"user"', "user|}"):
            self.browser.cookie = "PHPSESSID=" + "a" * 26
            self.place.call("SET", "PHPREDIS_SESSION:" + "a" * 26, text)
            self.assertEqual(self.page(
                "start(takeOver: new Cloakroom\\Takeover(10 ** 12)); return $_SESSION;"), [])

    def test_malformed_or_unknown_cookie_is_replaced(self) -> None:
        for value in ("short", "%00" * 30, "x" * 2000, "a" * 26):
            self.browser.cookie = f"PHPSESSID={value}"
            self.page("start(); $_SESSION['cart'] = 3;")
            self.assertRegex(self.id(), "^[A-Za-z0-9]{40}$")
            self.assertEqual(self.session(), {"cart": 3})

    def test_session_ids_hash_to_the_cluster_slot_of_the_user(self) -> None:
        for user in ("ana", "0", "a{b}c", "{}{x}", "{{x}}", "é\n{"):
            mine = self.page("return Cloakroom\\Internal\\Ids::make($_GET['user']);", user=user)
            servers = named(self.place.call("SESSION.CREATE", NAMESPACE, user))["token"]
            self.assertEqual(*(binascii.crc_hqx(each, 0) % 16384
                               for each in (mine.encode(), servers)), user)

    def test_login_leaves_one_session_in_any_order_of_calls(self) -> None:
        user, renew = "$_SESSION['user'] = 'ana';", "session_regenerate_id();"
        again = "session_write_close(); session_start();"
        for code in (user, user + renew, renew + user, renew + renew + user + renew,
                     renew + user + again, user + again + renew + again,
                     renew + user + "session_create_id();", renew + user + "echo 'null';",
                     user + "echo 'null';", renew + "echo 'null';" + user):
            for cart in ({}, {"cart": 3}):
                with self.subTest(code=code, cart=cart):
                    self.setUp()
                    if cart:
                        self.page("start(); $_SESSION['cart'] = 3;")
                    old = self.browser.copy()
                    self.page(f"start(); {code} $_SESSION['late'] = 1;")
                    self.assertEqual(self.session(), cart | {"user": "ana", "late": 1})
                    self.assertEqual((self.stats()["live"], self.session(old)), (1, []))
                    self.assertEqual(self.stored()["user"], b"ana")

    def test_login_is_saved_when_the_page_only_redirects(self) -> None:
        for end in ("", "session_write_close(); setcookie(session_name(), session_id());"):
            self.browser = Browser(self.app)
            words = self.words(f"{self.LOGIN} {end} header('Location: /'); exit;")
            self.assertEqual(self.browser.status("/", **words), 302)
            self.assertEqual(self.session(), {"user": "ana"})

    def test_session_id_matches_the_cookie_if_the_user_is_set_before_regenerate(self) -> None:
        self.assertEqual(self.page(f"{self.LOGIN} session_regenerate_id(); return session_id();"),
                         self.id())

    def test_session_changes_are_saved_after_output_has_begun(self) -> None:
        for cookie in ("", "PHPSESSID=" + "a" * 26):
            self.browser.cookie = cookie
            self.page("start(); echo 'null'; $_SESSION['csrf'] = 'x';")
            self.assertEqual(self.session(), {"csrf": "x"})

    def test_rejected_login_fails_the_response_even_if_the_page_ignores_it(self) -> None:
        self.policy("max", 1, "on-limit", "reject")
        self.page(self.LOGIN, Browser(self.app))
        self.page("start(); $_SESSION['cart'] = 3;")
        for end in ("echo 'Welcome';", "exit;"):
            words = self.words(f"{self.LOGIN} session_regenerate_id(true); {end}")
            self.assertEqual(self.browser.status("/", **words), 403)
            self.assertEqual(self.session(), {"cart": 3})

    def test_session_abort_discards_only_the_data_changes(self) -> None:
        self.page(self.LOGIN)
        self.page("start(); session_regenerate_id(true); $_SESSION['a'] = 1; session_abort();")
        self.page("start(); $_SESSION['a'] = 1; session_reset();")
        self.assertEqual(self.session(), {"user": "ana"})

    def test_flash_message_after_logout_starts_a_new_session(self) -> None:
        for logout in ("session_destroy(); session_start();", "$store->endAllDevices();",
                       "$_SESSION = []; session_regenerate_id(true);"):
            self.page(self.LOGIN)
            old = self.browser.copy()
            self.page(f"$store = start(); {logout} $_SESSION['flash'] = 'bye';")
            self.assertEqual((self.session(), self.session(old)), ({"flash": "bye"}, []), logout)

    def test_logout_lets_the_application_delete_the_cookie(self) -> None:
        self.page(self.LOGIN)
        self.page("start(); setcookie(session_name(), '', 1); session_destroy();")
        self.assertEqual((self.browser.cookie, self.stats()["live"]), ("", 0))

    def test_session_start_keeps_other_cookies(self) -> None:
        self.page("setcookie('lang', 'pt'); start();")
        self.assertEqual(self.browser.cookie, "lang=pt")

    def test_remember_me_works_by_setting_a_longer_cookie(self) -> None:
        self.page(f"{self.LOGIN} setcookie(session_name(), session_id(), time() + 60 * {DAY});")
        self.page("start(); session_regenerate_id();")
        for end in (self.browser.cookie_end, self.stored()["deadline"] / 1000):
            self.assertAlmostEqual(end, time.time() + 60 * DAY, delta=60)
        self.assertEqual(self.session(), {"user": "ana"})

    def test_short_lifetime_keeps_the_absolute_timeout_of_the_policy(self) -> None:
        self.policy("abs", 30 * DAY)
        self.page(f"ini_set('session.gc_maxlifetime', '900'); {self.LOGIN}")
        session = self.stored()
        self.assertEqual(session["deadline"] - session["seen"], 900_000)
        self.assertEqual(session["abs"] - session["created"], 30 * DAY * 1000)

    def test_reauth_replaces_the_id_and_restarts_the_absolute_timeout(self) -> None:
        self.check_reauth(self.LOGIN, "$store->reauth();",
                          "start(); return $_SESSION['user'] ?? null;")

    def test_preset_that_shortens_the_lifetime_is_logged_once(self) -> None:
        self.policy("preset", "aal3")
        before = self.app.log().count("preset")
        for _ in range(2):
            self.page(self.LOGIN, Browser(self.app))
        self.assertEqual(self.app.log().count("preset"), before + 1)

    def test_user_field_in_an_anonymous_session_is_not_a_login(self) -> None:
        self.page("start(); $_SESSION['cart'] = 3;")
        self.place.call("SESSION.SET", self.id(), "FIELDS", 1, "auth", 'a:1:{s:2:"id";i:7;}')
        begin = "start(user: fn ($data) => $data['auth'] ?? null);"
        self.assertEqual(self.page(f"{begin} return $_SESSION;"), {"cart": 3})
        self.page(f"{begin} $_SESSION['auth'] = ['id' => 7];")
        self.assertEqual(self.stored()["user"], b"7")

    def test_concurrent_renewals_keep_both_changes(self) -> None:
        self.page(self.LOGIN)
        late = self.browser.copy()
        self.page("start(); session_regenerate_id(); $_SESSION['a'] = 1;")
        cookie = late.cookie
        self.page("start(); session_regenerate_id(); $_SESSION['b'] = 2;", late)
        self.assertEqual((self.session(), late.cookie), ({"user": "ana", "a": 1, "b": 2}, cookie))

    def test_device_methods_work_in_the_login_request(self) -> None:
        self.page(self.LOGIN, Browser(self.app))
        self.assertEqual(self.page(f"{self.LOGIN} return $store->endOtherDevices();"), 1)
        self.assertEqual(self.page("""$store = start(); $count = $store->endAllDevices('ana');
            $_SESSION['user'] = 'ana';
            return [$count, array_column($store->endedDevices(), 'reason')];"""),
                         [1, ["revoked", "revoked"]])
        self.assertEqual(self.session(), {"user": "ana"})

    def test_device_list_shows_addresses_and_binding(self) -> None:
        self.page(self.LOGIN)
        self.check_addresses("start()", self.id(), "start(recordAddresses: true);")

    def test_record_addresses_uses_meta_and_ignores_direct_handler_calls(self) -> None:
        self.page(self.LOGIN)
        start = "start(recordAddresses: true, meta: fn () => ['ip' => '2001:db8::2'])"
        self.page(f"{start}->write('{self.id()}', 'user|s:3:\"ana\";');", Browser(self.app))
        self.assertNotIn("addresses", self.listed())
        self.page(f"{start};")
        self.assertEqual(self.listed()["addresses"][::2], [b"2001:db8::2", b"127.0.0.1"])

    def test_device_methods_find_nothing_for_an_anonymous_session(self) -> None:
        self.assertEqual(self.page("""$s = start(); return [$s->devices(), $s->endDevice('x'),
            $s->endOtherDevices(), $s->endAllDevices(), $s->endedDevices(), $s->whyEnded()];"""),
                         [[], False, 0, 0, [], None])

    def test_device_list_returns_all_of_many_sessions(self) -> None:
        for _ in range(120):
            self.place.call("SESSION.CREATE", NAMESPACE, "7")
        self.assertEqual(self.page("return count(start()->devices(7));"), 120)

    def test_session_id_is_stable_when_cookies_are_disabled(self) -> None:
        begin = f"ini_set('session.use_cookies', '0'); {self.LOGIN}"
        token = self.page(f"{begin} return session_id();")
        self.assertEqual(self.page(f"""session_id('{token}'); {begin}
            return [session_id(), count($store->devices())];"""), [token, 1])
        self.assertEqual(self.browser.cookie, "")

    def test_worker_reuses_its_handler_but_not_the_previous_session(self) -> None:
        self.page("start(); $_SESSION['cart'] = 3;")
        self.assertEqual(self.page(f"""{self.LOGIN} session_write_close();
            $_SERVER['REQUEST_TIME_FLOAT']++; session_start(); return $_SESSION;"""), [])

    def test_symfony_session_component_works_with_choose_ids_off(self) -> None:
        begin = """require 'Symfony/Component/HttpFoundation/autoload.php';
            $redis = new Redis(); $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
            $store = new Cloakroom\\SessionHandler($redis, 'shop', chooseIds: false,
                user: fn ($data) => $data['_sf2_attributes']['user'] ?? null);
            use Symfony\\Component\\HttpFoundation\\Session as S;
            $s = new S\\Session(new S\\Storage\\NativeSessionStorage([], $store));"""
        self.page(f"{begin} $s->set('cart', 3); $s->save();")
        self.assertEqual(self.page(f"""{begin} $s->start(); $s->migrate(true);
            $s->set('user', 'ana'); $s->save(); return $s->getId();"""), self.id())
        self.assertEqual(self.page(f"{begin} return $s->all();"), {"cart": 3, "user": "ana"})
        self.assertEqual((self.stored()["user"], self.stats()["live"]), (b"ana", 1))
        self.page(f"{begin} $s->start(); $s->invalidate(); $s->save();")
        self.assertEqual(self.stats()["live"], self.stats()["anonymous"])
        old = self.browser.copy()
        # Log in without calling Symfony's migrate(), which would renew the id.
        self.page(f"{begin} $s->set('user', 'bob'); $s->save();")
        self.assertEqual([self.page(f"{begin} return $s->get('user');", each)
                          for each in (old, self.browser)], [None, "bob"])


class StrictPhp(Php):
    query = {"strict": "1"}
