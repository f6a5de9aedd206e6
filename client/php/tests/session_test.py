"""What the cases of tests/stores leave out. Each request runs a piece of PHP as its page."""

import binascii
import json
import pathlib
import sys
import tempfile
import time
import typing
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "tests" / "stores"), str(ROOT / "tests" / "e2e")]

from apps import NAMESPACE, App, Browser, description  # noqa: E402
from cases import DAY, named  # noqa: E402
from places import Place  # noqa: E402

FORMATS = ("php", "php_serialize", "php_binary", "igbinary", "msgpack")
PHP = """
require getenv('AUTOLOAD');
set_error_handler(fn ($level, $text) => error_reporting() & $level
    ? throw new ErrorException($text) : false, E_ALL & ~E_DEPRECATED);
enum Size { case Big; }
class Item { public function __construct(private string $name, public mixed $more = null) {} }
class Legacy implements Serializable {
    public $text = '}|"';
    public function serialize() { return $this->text; }
    public function unserialize($text) { $this->text = $text; }
}
function start(...$options) {
    $redis = new Redis();
    $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
    $redis->setOption(Redis::OPT_PREFIX, 'ignored:');
    $redis->setOption(Redis::OPT_SERIALIZER, Redis::SERIALIZER_PHP);
    session_set_save_handler($store = new Cloakroom\\SessionHandler($redis, 'shop', ...$options));
    session_start();
    return $store;
}
ini_set('session.use_strict_mode', $_GET['strict']);
$answer = require $_GET['page'];
session_write_close();
if (!headers_sent()) echo json_encode($answer);
"""
LARAVEL = f"""
require '{ROOT}/tests/stores/laravel/bootstrap.php';
class_alias(Illuminate\\Support\\Facades\\Auth::class, 'Auth');
Auth::provider('anybody', fn () => new class extends Illuminate\\Auth\\DatabaseUserProvider {{
    public function __construct() {{}}
    public function retrieveById($id) {{
        $token = @file_get_contents("$id.token") ?: null;
        return new Illuminate\\Auth\\GenericUser(
            ['id' => $id, 'password' => 'x', 'remember_token' => $token]);
    }}
    public function retrieveByToken($id, $token) {{
        $user = $this->retrieveById($id);
        return $user->remember_token === $token ? $user : null;
    }}
    public function updateRememberToken($user, $token) {{
        file_put_contents("$user->id.token", $token);
    }}
}});
config(json_decode($_GET['config'], true));
$app['router']->middleware('web')->get('/', fn () => json_encode(require $_GET['page']));
$kernel->handle($request)->send();
"""


class Pages(unittest.TestCase):
    frame: str
    query: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.place = cls.enterClassContext(Place())
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.folder / "app.json").write_text(json.dumps(description(ROOT / "tests/stores/php")))
        (cls.folder / "app.php").write_text(f"<?php {cls.frame}")
        cls.app = cls.enterClassContext(App(cls.folder, cls.place.port, "cloakroom"))

    def setUp(self) -> None:
        self.place.call("FLUSHALL")
        self.policy("max", 0, "on-limit", "evict", "history", 600, "preset", "none")
        self.browser = Browser(self.app)

    def policy(self, *words: object) -> None:
        self.place.call("SESSION.POLICY", NAMESPACE, "SET", *words)

    def words(self, code: str, **query: str) -> dict[str, str]:
        page = self.folder / f"page{time.time_ns()}.php"
        page.write_text(f"<?php {code} return null;")
        return self.query | query | {"page": str(page)}

    def page(self, code: str, browser: Browser | None = None, **query: str) -> typing.Any:
        return (browser or self.browser).get("/", **self.words(code, **query))

    def stats(self) -> dict[str, int]:
        return named(self.place.call("SESSION.STATS", NAMESPACE))

    def id(self) -> str:
        return self.browser.cookie.partition("=")[2]

    def stored(self) -> dict[str, typing.Any]:
        return named(self.place.call("SESSION.GET", self.id()))

    def check_reauth(self, login: str, reauth: str, who: str) -> None:
        self.page(login)
        before, old = self.listed(), self.browser.copy()
        self.page(login + reauth)
        after = self.listed()
        self.assertEqual(after["handle"], before["handle"])
        for name in ("auth_at", "abs"):
            self.assertGreater(after[name], before[name], name)
        self.assertEqual([self.page(who, each) for each in (old, self.browser)], [None, "ana"])

    def listed(self) -> dict[str, typing.Any]:
        device, = self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]
        return named(device)


class Php(Pages):
    frame, query = PHP, {"strict": "0"}
    LOGIN = "$store = start(); $_SESSION['user'] = 'ana';"
    DATA = """
        $item = new Item("a|b\\0\\";}", [Size::Big, 1.5, null]);
        $data = ['user' => 'ana', 'no' => false, 'nil' => null, 'text' => '7', 'n' => -7,
                 'items' => [$item, $item]];"""

    def session(self, browser: Browser | None = None) -> typing.Any:
        return self.page("start(); return $_SESSION;", browser)

    def test_each_format_keeps_values_and_takes_old_keys_over(self) -> None:
        for new, old in [(each, each) for each in FORMATS] + [(each, "php") for each in FORMATS]:
            with self.subTest(new=new, old=old):
                self.browser = Browser(self.app)
                data = self.DATA + ("" if old == "msgpack" else "$data['old'] = new Legacy();")
                if old == "msgpack":  # it cannot read enums back
                    data = data.replace("Size::Big", "0")
                self.page(f"""{data} ini_set('session.serialize_handler', '{old}');
                    ini_set('session.save_handler', 'redis');
                    ini_set('session.save_path', 'tcp://127.0.0.1:{self.place.port}');
                    session_start(); $_SESSION = $data;""")
                begin = f"""{data} ini_set('session.serialize_handler', '{new}');
                    start(takeover: new Cloakroom\\Takeover(10 ** 12));"""
                self.assertTrue(self.page(f"""{begin} $same = serialize($_SESSION);
                    $_SESSION['more'] = Size::Big; ksort($_SESSION);
                    return unserialize($same) == $data && $_SESSION['text'] === '7';"""))
                self.assertEqual(self.page(f"""{begin} return [$_SESSION['more']->name,
                    $_SESSION['n'], $_SESSION['items'][0] === $_SESSION['items'][1]];"""),
                                 ["Big", -7, True])
                self.assertEqual((self.stored()["user"], self.stored()["version"]), (b"ana", 2))

    def test_a_damaged_old_key_is_no_session(self) -> None:
        for text in ('user|s:99:"ana";', "user|a:1:{", "user", 'a:1:{s:4:"user"', "user|}"):
            self.browser.cookie = "PHPSESSID=" + "a" * 26
            self.place.call("SET", "PHPREDIS_SESSION:" + "a" * 26, text)
            self.assertEqual(self.page(
                "start(takeover: new Cloakroom\\Takeover(10 ** 12)); return $_SESSION;"), [])

    def test_a_strange_cookie_is_replaced(self) -> None:
        for value in ("short", "%00" * 30, "x" * 2000, "a" * 26):
            self.browser.cookie = f"PHPSESSID={value}"
            self.page("start(); $_SESSION['cart'] = 3;")
            self.assertRegex(self.id(), "^[A-Za-z0-9]{40}$")
            self.assertEqual(self.session(), {"cart": 3})

    def test_ids_are_in_the_slot_of_the_user(self) -> None:
        for user in ("ana", "0", "a{b}c", "{}{x}", "{{x}}", "é\n{"):
            mine = self.page("return Cloakroom\\Internal\\Ids::make($_GET['user']);", user=user)
            servers = named(self.place.call("SESSION.CREATE", NAMESPACE, user))["token"]
            self.assertEqual(*(binascii.crc_hqx(each, 0) % 16384
                               for each in (mine.encode(), servers)), user)

    def test_every_way_to_log_in_leaves_one_session(self) -> None:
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

    def test_a_login_that_only_redirects(self) -> None:
        for end in ("", "session_write_close(); setcookie(session_name(), session_id());"):
            self.browser = Browser(self.app)
            words = self.words(f"{self.LOGIN} {end} header('Location: /'); exit;")
            self.assertEqual(self.browser.status("/", **words), 302)
            self.assertEqual(self.session(), {"user": "ana"})

    def test_session_id_is_right_if_the_user_comes_first(self) -> None:
        self.assertEqual(self.page(f"{self.LOGIN} session_regenerate_id(); return session_id();"),
                         self.id())

    def test_a_page_stores_after_its_output_has_begun(self) -> None:
        for cookie in ("", "PHPSESSID=" + "a" * 26):
            self.browser.cookie = cookie
            self.page("start(); echo 'null'; $_SESSION['csrf'] = 'x';")
            self.assertEqual(self.session(), {"csrf": "x"})

    def test_a_refused_login_is_no_success_though_the_page_ignores_it(self) -> None:
        self.policy("max", 1, "on-limit", "reject")
        self.page(self.LOGIN, Browser(self.app))
        self.page("start(); $_SESSION['cart'] = 3;")
        for end in ("echo 'Welcome';", "exit;"):
            words = self.words(f"{self.LOGIN} session_regenerate_id(true); {end}")
            self.assertEqual(self.browser.status("/", **words), 500)
            self.assertEqual(self.session(), {"cart": 3})

    def test_an_aborted_renewal_leaves_the_cookie(self) -> None:
        self.page(self.LOGIN)
        self.page("start(); session_regenerate_id(true); $_SESSION['a'] = 1; session_abort();")
        self.page("start(); $_SESSION['a'] = 1; session_reset();")
        self.assertEqual(self.session(), {"user": "ana"})

    def test_a_message_after_the_logout_has_a_new_session(self) -> None:
        for logout in ("session_destroy(); session_start();", "$store->endAllDevices();",
                       "$_SESSION = []; session_regenerate_id(true);"):
            self.page(self.LOGIN)
            old = self.browser.copy()
            self.page(f"$store = start(); {logout} $_SESSION['flash'] = 'bye';")
            self.assertEqual((self.session(), self.session(old)), ({"flash": "bye"}, []), logout)

    def test_the_application_deletes_the_cookie(self) -> None:
        self.page(self.LOGIN)
        self.page("start(); setcookie(session_name(), '', 1); session_destroy();")
        self.assertEqual((self.browser.cookie, self.stats()["live"]), ("", 0))

    def test_other_cookies_stay(self) -> None:
        self.page("setcookie('lang', 'pt'); start();")
        self.assertEqual(self.browser.cookie, "lang=pt")

    def test_remember_me_by_a_longer_cookie(self) -> None:
        self.page(f"{self.LOGIN} setcookie(session_name(), session_id(), time() + 60 * {DAY});")
        self.page("start(); session_regenerate_id();")
        for end in (self.browser.cookie_end, self.stored()["deadline"] / 1000):
            self.assertAlmostEqual(end, time.time() + 60 * DAY, delta=60)
        self.assertEqual(self.session(), {"user": "ana"})

    def test_a_short_lifetime_leaves_the_absolute_end_to_the_policy(self) -> None:
        self.policy("abs", 30 * DAY)
        self.page(f"ini_set('session.gc_maxlifetime', '900'); {self.LOGIN}")
        session = self.stored()
        self.assertEqual(session["deadline"] - session["seen"], 900_000)
        self.assertEqual(session["abs"] - session["created"], 30 * DAY * 1000)

    def test_reauth_starts_the_login_anew(self) -> None:
        self.check_reauth(self.LOGIN, "$store->reauth();",
                          "start(); return $_SESSION['user'] ?? null;")

    def test_a_cut_is_logged_once(self) -> None:
        self.policy("preset", "aal3")
        before = self.app.log().count("preset")
        for _ in range(2):
            self.page(self.LOGIN, Browser(self.app))
        self.assertEqual(self.app.log().count("preset"), before + 1)

    def test_a_field_does_not_log_in(self) -> None:
        self.page("start(); $_SESSION['cart'] = 3;")
        self.place.call("SESSION.SET", self.id(), "FIELDS", 1, "auth", 'a:1:{s:2:"id";i:7;}')
        begin = "start(user: fn ($data) => $data['auth'] ?? null);"
        self.assertEqual(self.page(f"{begin} return $_SESSION;"), {"cart": 3})
        self.page(f"{begin} $_SESSION['auth'] = ['id' => 7];")
        self.assertEqual(self.stored()["user"], b"7")

    def test_two_renewals_at_once_keep_both_changes(self) -> None:
        self.page(self.LOGIN)
        late = self.browser.copy()
        self.page("start(); session_regenerate_id(); $_SESSION['a'] = 1;")
        cookie = late.cookie
        self.page("start(); session_regenerate_id(); $_SESSION['b'] = 2;", late)
        self.assertEqual((self.session(), late.cookie), ({"user": "ana", "a": 1, "b": 2}, cookie))

    def test_devices_in_the_request_of_the_login(self) -> None:
        self.page(self.LOGIN, Browser(self.app))
        self.assertEqual(self.page(f"{self.LOGIN} return $store->endOtherDevices();"), 1)
        self.assertEqual(self.page("""$store = start(); $count = $store->endAllDevices('ana');
            $_SESSION['user'] = 'ana';
            return [$count, array_column($store->endedDevices(), 'reason')];"""),
                         [1, ["revoked", "revoked"]])
        self.assertEqual(self.session(), {"user": "ana"})

    def test_a_visitor_has_no_devices(self) -> None:
        self.assertEqual(self.page("""$s = start(); return [$s->devices(), $s->endDevice('x'),
            $s->endOtherDevices(), $s->endAllDevices(), $s->endedDevices(), $s->whyEnded()];"""),
                         [[], False, 0, 0, [], None])

    def test_a_long_list_of_devices(self) -> None:
        for _ in range(120):
            self.place.call("SESSION.CREATE", NAMESPACE, "7")
        self.assertEqual(self.page("return count(start()->devices(7));"), 120)

    def test_ids_stay_without_cookies(self) -> None:
        begin = f"ini_set('session.use_cookies', '0'); {self.LOGIN}"
        token = self.page(f"{begin} return session_id();")
        self.assertEqual(self.page(f"""session_id('{token}'); {begin}
            return [session_id(), count($store->devices())];"""), [token, 1])
        self.assertEqual(self.browser.cookie, "")

    def test_a_worker_keeps_its_handler_but_not_the_session(self) -> None:
        self.page("start(); $_SESSION['cart'] = 3;")
        self.assertEqual(self.page(f"""{self.LOGIN} session_write_close();
            $_SERVER['REQUEST_TIME_FLOAT']++; session_start(); return $_SESSION;"""), [])

    def test_a_connection_with_an_unread_reply_is_closed(self) -> None:
        for connect in ("connect", "pconnect"):
            self.assertEqual(self.page(f"""ini_set('redis.pconnect.echo_check_liveness', '0');
                $redis = new Redis(); $redis->{connect}('127.0.0.1', {self.place.port});
                $redis->select(2); $redis->set('key', 'mine');
                $connection = new Cloakroom\\Internal\\Connection(fn () => $redis);
                $redis->setOption(Redis::OPT_READ_TIMEOUT, 0.1);
                try {{ $connection->call('BLPOP', 'nothing', 2); }}
                catch (Cloakroom\\StoreException) {{}}
                $redis->setOption(Redis::OPT_READ_TIMEOUT, 30);
                return [$connection->call('GET', 'key'), $redis->get('key')];"""), ["mine"] * 2)

    def test_symfony(self) -> None:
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


class StrictPhp(Php):
    query = {"strict": "1"}


class Laravel(Pages):
    frame, query = LARAVEL, {"config": "{}"}

    def test_the_csrf_token_is_stored_if_a_page_shows_it(self) -> None:
        self.page("return null;")
        self.assertEqual((self.browser.cookie, self.stats()["live"]), ("", 0))
        self.assertEqual(self.page("return csrf_token();"), self.page("return csrf_token();"))

    def test_reauth_starts_the_login_anew(self) -> None:
        self.check_reauth("Auth::loginUsingId('ana');", "session()->reauth();",
                          "return Auth::id();")

    def test_a_flash_lasts_for_one_request(self) -> None:
        self.page("Auth::loginUsingId('ana'); session()->flash('note', 'hi');")
        self.assertEqual([self.page("return session('note');") for _ in range(2)], ["hi", None])

    def test_the_previous_url_is_an_option(self) -> None:
        config = json.dumps({"session.cloakroom.previous_url": True})
        self.page("return null;", config=config)
        self.assertIn("page", self.page("return session()->previousUrl();", config=config))

    def test_the_cookie_is_prolonged_now_and_then(self) -> None:
        token = self.page("Auth::loginUsingId('ana'); return session()->getId();")
        self.browser.cookie_end = 0
        self.page("session(['a' => 1]);")
        self.assertEqual(self.browser.cookie_end, 0)
        self.place.call("SESSION.INCR", token, "_cloakroom_cookie", -DAY)
        self.page("return null;")
        self.assertAlmostEqual(self.browser.cookie_end, time.time() + 14 * DAY, delta=60)

    def test_an_error_after_the_login_does_not_cost_the_new_cookie(self) -> None:
        words = self.words("Auth::loginUsingId('ana'); session(['a' => str_repeat('x', 2 << 20)]);")
        self.assertEqual(self.browser.status("/", **words), 500)
        self.assertEqual(self.page("return Auth::id();"), "ana")

    def test_the_guard_s_cookie_does_not_undo_the_end_of_a_device(self) -> None:
        self.page("Auth::loginUsingId('ana', true);")
        self.assertTrue(self.browser.cookie.startswith("remember_web_"))
        self.assertEqual(self.page("return Auth::id();", self.browser.copy()), "ana")
        self.page("Auth::loginUsingId('ana'); session()->endOtherDevices();", Browser(self.app))
        self.assertIsNone(self.page("return Auth::id();"))

    def test_encryption_hides_values(self) -> None:
        config = json.dumps({"session.encrypt": True})
        token = self.page("session(['pin' => 123456]); return session()->getId();", config=config)
        fields = named(self.place.call("SESSION.GET", token, "BRIEF")[2:])
        self.assertNotIn(b"123456", fields["pin"])
        self.assertEqual(self.page("return session()->increment('pin');", config=config), 123457)

    def test_encrypted_and_packed_old_keys_are_taken_over(self) -> None:
        for packing in ({}, {"database.redis.options.serializer": 1}):
            self.browser = Browser(self.app)
            both = packing | {"session.encrypt": True}
            self.page("Auth::loginUsingId('ana');",
                      config=json.dumps(both | {"session.driver": "redis"}))
            config = json.dumps(both | {"session.cloakroom.takeover.since": 10**12})
            self.assertEqual(self.page("return Auth::id();", config=config), "ana")
            self.assertEqual(self.place.call("KEYS", "*"), [])

    def test_the_handler_destroys_by_id(self) -> None:
        token = self.page("Auth::loginUsingId('ana'); return session()->getId();")
        self.page(f"session()->getHandler()->destroy('{token}');", Browser(self.app))
        self.assertIsNone(self.page("return Auth::id();"))


if __name__ == "__main__":
    unittest.main()
