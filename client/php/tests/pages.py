"""The base of the package's tests. Each request runs a piece of PHP as its page."""

import contextlib
import http.client
import json
import pathlib
import re
import sys
import tempfile
import time
import typing
import unittest
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "tests" / "stores"), str(ROOT / "tests" / "e2e")]

from apps import NAMESPACE, App, Browser, description  # noqa: E402
from cases import named  # noqa: E402
from device_keys import DeviceKey  # noqa: E402
from places import Place  # noqa: E402

DAY = 86400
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
    global $redis;
    $redis = new Redis();
    $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
    $redis->setOption(Redis::OPT_PREFIX, 'ignored:');
    $redis->setOption(Redis::OPT_SERIALIZER, Redis::SERIALIZER_PHP);
    session_set_save_handler($store = new Cloakroom\\SessionHandler($redis, 'shop', ...$options),
        isset($_GET['early']));
    session_start();
    return $store;
}
function command(...$words) {
    $redis = new Redis();
    $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
    return $redis->rawCommand(...$words);
}
ini_set('session.use_strict_mode', $_GET['strict']);
$answer = require $_GET['page'];
session_write_close();
if (!headers_sent() && !ob_get_length()) echo json_encode($answer);
"""


def example(page: str, heading: str) -> str:
    """The PHP code under a heading of a framework's page."""
    text = (ROOT / "docs/frameworks" / page).read_text("utf-8").split(f"\n## {heading}\n")[1]
    return re.findall(r"```php\n(.*?)```", text, re.DOTALL)[0]


def owners(place: Place) -> list[tuple[str, str]]:
    """The user and the meta `acting_as` of each session."""
    sessions = map(named, place.call("SESSION.SCAN", NAMESPACE, "COUNT", 10000)[1])
    return sorted((each["user"].decode(), named(each["meta"]).get("acting_as", b"").decode())
                  for each in sessions)


def labels(place: Place) -> list[str]:
    sessions = map(named, place.call("SESSION.SCAN", NAMESPACE, "COUNT", 10000)[1])
    return [named(each["meta"]).get("user_label", b"").decode() for each in sessions]


def details(place: Place, user: str) -> list[str]:
    """What the history adds to the reasons of a user's ended sessions, newest first."""
    return [named(each).get("detail", b"").decode()
            for each in place.call("SESSION.ENDED", NAMESPACE, user)]


def restarted(browser: Browser, app: App | None = None) -> Browser:
    """A copy of the browser without its session cookie."""
    other = browser.copy(app)
    other.cookie = ""
    return other


def refusing(app: App, error: str, *commands: str) -> contextlib.AbstractContextManager[None]:
    """Meanwhile the server answers these commands with an error, in which `%s` is their name."""
    return app.tap.calling(lambda name: f"-{error}\r\n".encode().replace(b"%s", name)
                           if name.decode().removeprefix("SESSION.") in commands else None)


def without_secrets(app: App) -> contextlib.AbstractContextManager[None]:
    """Meanwhile the account lacks the commands for remember cookies."""
    return refusing(app, "NOPERM this user has no permissions to run the '%s' command",
                    "REMEMBER", "RESUME", "FORGET")


class Pages(unittest.TestCase):
    frame, query, cookie = PHP, {"strict": "0"}, {}
    LOGIN = "$store = start(); $_SESSION['user'] = 'ana';"

    @classmethod
    def setUpClass(cls) -> None:
        cls.place = cls.enterClassContext(Place())
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        about = description(ROOT / "tests/stores/php") | cls.cookie
        (cls.folder / "app.json").write_text(json.dumps(about))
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

    def session(self, browser: Browser | None = None) -> typing.Any:
        return self.page("start(); return $_SESSION;", browser)

    def status(self, code: str) -> int:
        return self.browser.status("/", **self.words(code))

    def headers(self, code: str, body: str | None = None, **query: str) -> http.client.HTTPMessage:
        """Returns a page's response headers. Sends the browser's cookie, but does not update it."""
        path = f"/?{urllib.parse.urlencode(self.words(code, **query))}"
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.app.port)) as link:
            link.request("POST" if body else "GET", path, body, {"Cookie": self.browser.cookie})
            with link.getresponse() as response:
                self.assertEqual(response.status, 200, response.read())
                return response.headers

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

    def check_addresses(self, store: str, token: str, recording: str, **query: str) -> None:
        """Checks the addresses listed for Ana's session `token`. The PHP expression `store` lists
        devices without recording an address. The page `recording`, with `query`, records one."""
        def seen(call: str) -> list[typing.Any]:
            found = self.page(f"return {store}->{call};")
            found = found[0] if isinstance(found, list) else found
            return [found["bound"], found["addresses"]]

        self.place.call("SESSION.SET", token, "META", 1, "ip", "192.0.2.1")
        self.assertEqual(seen("devices()"), [False, []])
        _, binding, _, challenge = self.place.call("SESSION.BIND", token)
        self.place.call("SESSION.PROVE", NAMESPACE, binding, "PROOF",
                        DeviceKey().register(challenge))
        self.page(recording, **query)
        stored = named(self.listed()["addresses"])
        self.assertEqual(list(stored), ["127.0.0.1", "192.0.2.1"])
        expected = [True, [{"address": address, "seen": at} for address, at in stored.items()]]
        self.assertEqual(seen("devices()"), expected)
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        for call in ("whyEnded()", "endedDevices('ana')"):
            self.assertEqual(seen(call), expected, call)

    def listed(self) -> dict[str, typing.Any]:
        device, = self.place.call("SESSION.LIST", NAMESPACE, "ana")[1]
        return named(device)
