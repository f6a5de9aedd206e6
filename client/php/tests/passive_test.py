"""Tests requests that are no activity, beyond the contract in tests/stores."""

import contextlib
import json
import re
from collections.abc import Iterator

from drop_in_test import SETUP
from laravel_test import LaravelCase
from pages import NAMESPACE, PHP, App, Browser, Pages, example, named, restarted
from symfony_test import SymfonyCase
import framework_pages_test as manual  # pages.py has put it on the path

CSRF = "$web[] = Illuminate\\Foundation\\Http\\Middleware\\VerifyCsrfToken::class;"
CHANGED = 'Cloakroom: a passive request has changed "%s", so it extends the session'
PASSIVE = "Cloakroom\\Laravel\\Passive::class"


@contextlib.contextmanager
def warnings(app: App) -> Iterator[list[str]]:
    """Collects what the store logs about passive requests meanwhile."""
    start, lines = len(app.log()), list[str]()
    yield lines
    lines += re.findall(r"Cloakroom: .*passive.*\w", app.log()[start:])


class Managed(Pages):
    frame = SETUP + PHP
    STORE = """$redis = new Redis(); $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
        session_set_save_handler($store = new Cloakroom\\SessionHandler($redis, 'shop'), false);"""
    POLLS = ["session_start(['read_and_close' => true]);"]

    def setUp(self) -> None:
        super().setUp()
        self.policy("quantum-ms", 0)
        self.page(self.STORE + "session_start(); $_SESSION['user'] = 'ana';")

    def test_example_tells_the_end_and_extends_nothing(self) -> None:
        before = self.listed()["deadline"]
        code = "$lifetime = 1440;" + example("php.md", "Passive requests")
        answer = self.page(self.STORE + code)
        self.assertAlmostEqual(answer["seconds"], 1440, delta=120)
        self.assertEqual(self.listed()["deadline"], before)
        self.page(self.STORE + "session_start();")
        self.assertGreater(self.listed()["deadline"], before)

    def test_what_extends_nothing_with_phpredis_extends_nothing(self) -> None:
        usual = """ini_set('session.save_handler', 'redis');
            ini_set('session.save_path', 'tcp://127.0.0.1:' . getenv('STORE_PORT'));"""
        self.page(usual + "session_start(); $_SESSION['user'] = 'ana';", other := Browser(self.app))
        key, = self.place.call("KEYS", "PHPREDIS_SESSION:*")
        self.place.call("EXPIRE", key, 600)
        self.place.call("SESSION.TOUCH", self.id(), "IDLE", 600)
        before = self.listed()["deadline"]
        for poll in self.POLLS * 5:
            for store, browser in ((usual, other), (self.STORE, self.browser)):
                self.assertEqual(self.page(f"{store} {poll} return $_SESSION['user'];", browser),
                                 "ana")
        self.assertLessEqual(self.place.call("TTL", key), 600)
        self.assertAlmostEqual(self.listed()["deadline"], before, delta=120_000)
        self.page(self.STORE + "session_start();")
        self.assertGreater(self.listed()["deadline"], before + 600_000)

    def test_passive_page_that_prints_sends_no_cookie_unless_it_writes(self) -> None:
        start = self.STORE + "$store->passive(); session_start();"
        for cookie in ("", "PHPSESSID=" + "a" * 32):
            self.browser.cookie = cookie
            self.assertIsNone(self.headers(start + "echo 1; flush();", strict="1")["Set-Cookie"])
        self.assertEqual(self.stats()["live"], 1)
        self.page(start + "$_SESSION['cart'] = 3; echo 1;", strict="1")
        self.assertEqual(self.page(start + "return $_SESSION;"), {"cart": 3})

    def test_renewal_in_a_passive_request_keeps_the_login(self) -> None:
        self.page(self.STORE + "$store->passive(); session_start(); session_regenerate_id(true);")
        self.assertEqual(self.page(self.STORE + "session_start(); return $_SESSION;"),
                         {"user": "ana"})

    def test_mark_after_the_start_is_an_error(self) -> None:
        self.assertIn("before session_start()", self.page(self.STORE + """session_start();
            try { $store->passive(); } catch (LogicException $e) { return $e->getMessage(); }"""))

    def test_mark_after_the_close_gets_a_warning(self) -> None:
        with warnings(self.app) as lines:
            self.page(self.STORE + self.POLLS[0] + "$store->passive();")
        self.assertEqual(lines, [])
        with warnings(self.app) as lines:
            self.page(self.STORE + "session_start(); session_write_close(); $store->passive();")
        self.assertRegex("".join(lines), "after its session had been extended")

    def test_change_gets_one_warning_but_a_login_or_logout_gets_none(self) -> None:
        start = self.STORE + "$store->passive(); session_start();"
        with warnings(self.app) as lines:
            for code in ("", "unset($_SESSION['user']);", "$_SESSION['user'] = 'ana';",
                         "$_SESSION['seen'] = 'private';", "$_SESSION['other'] = 1;"):
                self.page(start + code)
        self.assertEqual(lines, [CHANGED % "seen"])


class DropIn(Managed):
    STORE = "session_set_save_handler($store = store(), false);"
    POLLS = [*Managed.POLLS, "session_start(); session_abort();"]

    def test_abort_extends_nothing_whatever_the_request_accepts(self) -> None:
        self.place.call("SESSION.TOUCH", self.id(), "IDLE", 600)
        before = self.listed()["deadline"]
        self.page("$_SERVER['HTTP_ACCEPT'] = 'text/html';" + self.STORE + self.POLLS[-1])
        self.assertAlmostEqual(self.listed()["deadline"], before, delta=120_000)

    def test_handler_behind_a_proxy_tells_passive_from_ordinary_pages(self) -> None:
        start = """require 'Symfony/Component/HttpFoundation/autoload.php';
            use Symfony\\Component\\HttpFoundation\\Session\\Storage\\Proxy\\SessionHandlerProxy;
            session_set_save_handler(new SessionHandlerProxy($store = store()), false);"""
        self.place.call("SESSION.TOUCH", self.id(), "IDLE", 600)
        before = self.listed()["deadline"]
        self.page(start + "$store->passive(); session_start();")
        self.assertEqual(self.listed()["deadline"], before)
        self.page(start + "session_start();")
        self.assertGreater(self.listed()["deadline"], before + 600_000)


class Laravel(LaravelCase):
    def setUp(self) -> None:
        super().setUp()
        self.policy("quantum-ms", 0)
        self.page(self.REMEMBER + "session()->flash('note', 'hi');")

    def test_mark_works_wherever_the_middleware_is_listed(self) -> None:
        before = self.listed()["seen"]
        start = "$kernel->pushMiddleware"
        for boot in (f"$web[] = {PASSIVE};",
                     f"$app['router']->aliasMiddleware('calm', {PASSIVE}); $web[] = 'calm';",
                     f"$app['router']->middlewareGroup('polls', [{PASSIVE}]); $web[] = 'polls';",
                     f"array_map({start}(...), $web); $web = [{PASSIVE}];"):
            self.assertEqual(self.page("return Auth::id();", boot=boot + CSRF), "ana")
            self.assertEqual((self.browser.header("Set-Cookie"), self.listed()["seen"]),
                             (None, before), boot)

    def test_route_default_is_a_mark(self) -> None:
        before = self.listed()["seen"]
        for value in ("true", "false"):
            boot = f"""$app['router']->get('/poll', fn () => [Auth::id()])->middleware('web')
                ->defaults('_passive', {value});"""
            self.assertEqual(self.browser.get("/poll", **self.words("", boot=boot)), ["ana"])
            self.assertEqual(self.listed()["seen"] == before, value == "true")

    def test_mark_after_the_start_gets_a_warning(self) -> None:
        with warnings(self.app) as lines:
            self.page("request()->attributes->set('_passive', true);")
        self.assertRegex("".join(lines), "after its session had been extended")

    def test_change_gets_one_warning_but_a_login_or_logout_gets_none(self) -> None:
        for change in ("session(['seen' => 'private']);", "session()->increment('seen');"):
            self.place.call("FLUSHALL")
            with warnings(self.app) as lines:
                for code in (self.LOGIN, "redirect()->guest('/login');", "Auth::logout();",
                             self.LOGIN, change, "session(['other' => 1]);"):
                    self.page(code, boot=f"{CSRF} $web[] = {PASSIVE};")
            self.assertEqual(lines, [CHANGED % "seen"])

    def test_bookkeeping_is_not_saved(self) -> None:
        boot = f"""{CSRF} $web[] = Illuminate\\Session\\Middleware\\AuthenticateSession::class;
            $web[] = {PASSIVE};"""
        before = self.listed()["seen"]
        for _ in range(2):
            self.page("redirect()->guest('/login');", boot=boot)
        self.assertEqual((self.listed()["seen"], self.page("return session('note');")),
                         (before, "hi"))

    def test_remember_cookie_is_neither_used_nor_lost(self) -> None:
        browser = restarted(self.browser)
        boot = f"{CSRF} $web[] = {PASSIVE};"
        self.assertIsNone(self.page("return Auth::id();", browser, boot=boot))
        self.assertIsNone(browser.header("Set-Cookie"))
        self.assertEqual(self.page("return Auth::id();", browser), "ana")

    def test_example_tells_the_end_of_a_cookie_that_expires_first(self) -> None:
        token = self.page("return session()->getId();")
        self.place.call("SESSION.INCR", token, "_cloakroom_cookie", -3600)
        boot = "use Illuminate\\Support\\Facades\\Route;"
        boot += example("laravel.md", "Passive requests")
        answer = self.browser.get("/session", **self.words("", boot=boot))
        self.assertAlmostEqual(answer["seconds"], 14 * 86400 - 3600, delta=120)


class Symfony(SymfonyCase):
    def listed(self) -> dict[str, int]:
        return named(self.place.call("SESSION.LIST", NAMESPACE, "ana")[1][0])

    def test_route_is_passive_although_an_earlier_listener_starts_the_session(self) -> None:
        self.policy("quantum-ms", 0)
        browser = self.login()
        meta, before = self.set_last_use(browser, 600), self.listed()["deadline"]
        self.assertGreater(browser.get("/ends", start_early=1)["seconds"], 0)
        self.assertEqual((self.listed()["deadline"], self.fields(browser)[b"_sf2_meta"]),
                         (before, meta))

    def test_remember_cookie_is_neither_used_nor_lost(self) -> None:
        browser = self.login(_remember_me=1)
        for browser.cookie in ("", "sid=" + "x" * 32):
            self.assertIsNone(browser.get("/me", passive=1)["user"])
            self.assertIsNone(browser.header("Set-Cookie"), browser.cookie)
        self.assertEqual(browser.user, "ana")

    def test_change_and_late_mark_get_a_warning(self) -> None:
        with warnings(self.app) as lines:
            browser = self.login(passive=1)
            browser.get("/me", passive=1)
            browser.get("/set", passive=1, key="seen", value="private")
        self.assertEqual(lines, [CHANGED % "_sf2_attributes/seen"])
        with warnings(self.app) as lines:
            browser.get("/me", mark_late=1)
        self.assertRegex("".join(lines), "after its session had been extended")


class SymfonyPage(manual.PageCase):
    prelude = manual.PHP.prelude
    CONTROLLER = "App\\Controller\\AccountController::session"

    def start(self, methods: str = "", on_class: str = "", yaml: str = "{}") -> None:
        """Starts the page's project with its passive route and these additions, and logs in."""
        first_route, head = "    #[Route('/devices')]", "class AccountController"
        methods += example("symfony.md", "Passive requests")
        self.write("public/index.php", (manual.SYMFONY % manual.HERE).replace(
            "$routes->import(", "$routes->import('../routes.yaml'); $routes->import("))
        self.write("routes.yaml", yaml)
        self.follow(manual.section("symfony.md").replace(first_route, methods + first_route)
                    .replace(head, f"{on_class} {head}"))
        self.client = self.enterContext(contextlib.closing(self.server.connect()))
        self.client.call("SESSION.POLICY", NAMESPACE, "SET", "quantum-ms", 0)
        self.visit("/login", "-d", json.dumps(manual.ANA))

    def visit(self, path: str, *options: str) -> str:
        return self.execute_in_project(
            "curl", "-s", "-b", "jar", "-c", "jar", "-H", "Content-Type: application/json",
            f"http://127.0.0.1:{self.port}{path}", *options)

    def is_passive(self, path: str) -> bool:
        before: object = self.client.call("SESSION.LIST", NAMESPACE, "ana")
        self.assertAlmostEqual(json.loads(self.visit(path))["seconds"], 14 * 86400, delta=120)
        after: object = self.client.call("SESSION.LIST", NAMESPACE, "ana")
        return after == before

    def test_example_tells_the_end_and_extends_nothing(self) -> None:
        self.start()
        self.assertTrue(self.is_passive("/session"))

    def test_mark_is_a_default_or_an_option_and_may_be_a_string(self) -> None:
        values = {"true": True, "'true'": True, "false": False, "'false'": False}
        marks = {f"{place}: ['_passive' => {value}]": expected
                 for place in ("defaults", "options") for value, expected in values.items()}
        self.start("".join(f"#[Route('/{at}', {mark})]" for at, mark in enumerate(marks)))
        self.assertEqual({mark: self.is_passive(f"/{at}") for at, mark in enumerate(marks)}, marks)

    def check_class(self, place: str) -> None:
        self.start(f"#[Route('/poll')] #[Route('/page', {place}: ['_passive' => false])]",
                   on_class=f"#[Route({place}: ['_passive' => true])]")
        self.assertEqual((self.is_passive("/poll"), self.is_passive("/page")), (True, False))

    def test_class_can_have_the_default(self) -> None:
        self.check_class("defaults")

    def test_class_can_have_the_option(self) -> None:
        self.check_class("options")

    def test_import_can_have_the_mark(self) -> None:
        self.write("polls.yaml", f"poll: {{path: /poll, controller: '{self.CONTROLLER}'}}")
        self.start(yaml=json.dumps({
            place: {"resource": "polls.yaml", "prefix": place, "name_prefix": place,
                    place: {"_passive": True}} for place in ("defaults", "options")}))
        self.assertTrue(self.is_passive("/defaults/poll"))
        self.assertTrue(self.is_passive("/options/poll"))

    def test_option_that_contradicts_the_default_is_an_error(self) -> None:
        self.start("""#[Route('/poll', name: 'poll', defaults: ['_passive' => true],
                              options: ['_passive' => false])]""")
        self.assertRegex((self.folder.parent / "log").read_text("utf-8"),
                         "poll.* has different values for _passive")

    def test_mark_of_a_sub_request_alone_gets_a_warning(self) -> None:
        self.start(f"""#[Route('/page')] #[Route('/poll', defaults: ['_passive' => true])]
            public function page(): Response {{
                return $this->forward('{self.CONTROLLER}', ['_passive' => true]);
            }}""")
        self.assertTrue(self.is_passive("/poll"))
        self.assertNotIn("passive", self.log())
        self.assertFalse(self.is_passive("/page"))
        self.assertIn("the passive mark of a sub-request has no effect", self.log())


class SymfonyWorker(Symfony):
    worker = True

    def test_next_request_is_an_ordinary_one(self) -> None:
        self.policy("quantum-ms", 0)
        browser = self.login()
        browser.get("/ends")
        before = self.listed()["deadline"]
        self.assertEqual(browser.user, "ana")
        self.assertGreater(self.listed()["deadline"], before)
