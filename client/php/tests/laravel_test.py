"""Tests of the Laravel driver beyond those in tests/stores."""

import json
import time

from pages import DAY, NAMESPACE, ROOT, Browser, Pages, named

WAIT = "stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . $_GET['gate']));"
COMMAND = "app('redis')->connection()->client()->rawCommand"
LARAVEL = f"""
putenv('STORE_GUARD=' . ($_GET['guard'] ?? ''));
require '{ROOT}/tests/stores/laravel/bootstrap.php';
class_alias(Illuminate\\Support\\Facades\\Auth::class, 'Auth');
Auth::provider('anybody', fn () => new class extends Illuminate\\Auth\\DatabaseUserProvider {{
    public function __construct() {{}}
    public function retrieveById($id) {{
        $token = @file_get_contents("$id.token") ?: null;
        return new Illuminate\\Auth\\GenericUser(
            ['id' => $id, 'password' => $_GET["password_$id"] ?? 'x', 'remember_token' => $token]);
    }}
    public function retrieveByCredentials($given) {{ return $this->retrieveById($given['id']); }}
    public function validateCredentials($user, $given) {{ return $given['check'](); }}
    public function rehashPasswordIfRequired($user, $given, $force = false) {{}}
    public function retrieveByToken($id, $token) {{
        if (isset($GLOBALS['outage'])) throw new RuntimeException('The database is down');
        $user = $this->retrieveById($id);
        return $user->remember_token === $token ? $user : null;
    }}
    public function updateRememberToken($user, $token) {{
        file_put_contents("$user->id.token", $token);
    }}
}});
if (isset($_GET['clock'])) {{
    $_SERVER['REQUEST_TIME_FLOAT'] -= 10;
    eval('namespace Cloakroom\\Internal;
        function hrtime() {{ return \\hrtime(true) + ($GLOBALS["late"] ?? 0); }}');
}}
config(json_decode($_GET['config'], true));
use Illuminate\\Session\\Middleware\\StartSession;
class OwnStartSession extends StartSession {{
    public static $hasRun = false;
    protected function saveSession($request) {{ self::$hasRun = true; session()->save(); }}
}}
class MakePublic {{
    public function handle($request, $next) {{ return $next($request)->setSharedMaxAge(60); }}
}}
$web = $app['router']->getMiddlewareGroups()['web'];
match ($_GET['own'] ?? '') {{
    'listed' => $web = str_replace(StartSession::class, OwnStartSession::class, $web),
    'bound' => $app->singleton(StartSession::class, OwnStartSession::class),
    'public' => $kernel->pushMiddleware(MakePublic::class),
    'unencrypted' => array_shift($web),
    '' => null,
}};
eval($_GET['boot'] ?? '');
$app['router']->middleware($web)->get('/', fn () => json_encode(require $_GET['page']));
$response = $kernel->handle($request);
if (isset($then)) $response->setContent(json_encode($then($kernel)));
$response->send();
"""


class LaravelCase(Pages):
    frame, query, cookie = LARAVEL, {"config": "{}"}, {"cookie": "shop_session"}
    LOGIN, REMEMBER = "Auth::loginUsingId('ana');", "Auth::loginUsingId('ana', true);"


class Laravel(LaravelCase):
    def test_csrf_token_is_stored_only_if_a_page_shows_it(self) -> None:
        self.page("return null;", config=json.dumps({"session.cloakroom.previous_url": False}))
        self.assertEqual((self.browser.cookie, self.stats()["live"]), ("", 0))
        self.assertEqual(self.page("return csrf_token();"), self.page("return csrf_token();"))

    def test_reauth_replaces_the_id_and_restarts_the_absolute_timeout(self) -> None:
        self.check_reauth("Auth::loginUsingId('ana');", "session()->reauth();",
                          "return Auth::id();")

    def test_carbon_test_clock_in_the_past_does_not_end_sessions(self) -> None:
        past = "Illuminate\\Support\\Carbon::setTestNow('2001-01-01');"
        self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        for code, days in ((self.LOGIN, 14), (f"session()->rememberFor({90 * DAY});", 90)):
            self.page(past + code)
            self.assertEqual(self.page(past + "return Auth::id();"), "ana")
            for end in (self.browser.cookie_end, self.listed()["deadline"] / 1000):
                self.assertAlmostEqual(end, time.time() + days * DAY, delta=600)

    def test_flash_message_lasts_for_one_request(self) -> None:
        self.page("Auth::loginUsingId('ana'); session()->flash('note', 'hi');")
        self.assertEqual([self.page("return session('note');") for _ in range(2)], ["hi", None])

    def test_previous_url_is_stored_unless_the_option_is_off(self) -> None:
        config = json.dumps({"session.cloakroom.previous_url": False})
        self.page("return null;", config=config)
        self.assertIsNone(self.page("return session()->previousUrl();", form="address"))
        self.assertIn("form=address", self.page("return back()->getTargetUrl();"))

    def test_previous_url_fails_no_page_at_full_memory(self) -> None:
        self.page(self.LOGIN)
        with self.place.with_full_memory():
            self.assertEqual(self.page("return Auth::id();", padding="x" * 500), "ana")
            self.assertIsNone(self.page("return Auth::id();", Browser(self.app)))

    def test_device_list_shows_addresses_and_binding(self) -> None:
        config = json.dumps({"session.cloakroom.record_addresses": True})
        token = self.page(f"{self.LOGIN} return session()->getId();")
        as_a_job = f"session()->setId('{token}'); session()->start(); return Auth::id();"
        self.assertEqual(self.page(as_a_job, Browser(self.app), config=config), "ana")
        self.check_addresses("session()", token, "", config=config)

    def test_cookie_is_extended_only_occasionally(self) -> None:
        token = self.page("Auth::loginUsingId('ana'); return session()->getId();")
        self.browser.cookie_end = 0
        self.page("session(['a' => 1]);")
        self.assertEqual(self.browser.cookie_end, 0)
        self.place.call("SESSION.INCR", token, "_cloakroom_cookie", -61)
        self.page(f"{COMMAND}('SESSION.SET', '{token}', 'FIELDS', 1, 'concurrent', 1);")
        self.assertAlmostEqual(self.browser.cookie_end, time.time() + 14 * DAY, delta=60)

    def test_replaced_id_gets_no_cookie_from_other_middleware(self) -> None:
        self.page("session(['cart' => 3]);")
        tab = self.browser.copy()
        tab.own_headers = {"Sec-Fetch-Dest": "empty"}
        self.page(self.LOGIN)
        for own in ("", "listed"):
            self.page("cookie()->queue('XSRF-TOKEN', csrf_token());", tab, own=own)
            self.assertNotIn("Set-Cookie", dict(tab.headers))

    def test_login_at_a_second_guard_can_be_sent_twice(self) -> None:
        login = "auth('admin')->loginUsingId('chief');"
        self.page("session(['cart' => 3]);")
        slow, late = self.browser.copy(), self.browser.copy()
        with slow.slow("/", **self.words(WAIT + login)):
            self.page(login)
        self.page(login, late)
        self.assertEqual([self.page("return auth('admin')->id();", each)
                          for each in (self.browser, slow, late)], ["chief"] * 3)

    def test_login_counts_from_a_successful_attempt_or_a_password_reset(self) -> None:
        """The request seems to have begun ten seconds ago, and a slow check to take as long."""
        revoke = f"{COMMAND}('SESSION.REVOKE', 'shop', 'ana', 'ALL')"
        attempt = "Auth::attempt(['id' => 'ana', 'check' => fn () => %s]);"
        reset = "event(new Illuminate\\Auth\\Events\\PasswordReset(null));"
        for code, status in ((f"{revoke}; {attempt % 'true'}", 200),
                             (f"{revoke}; {reset} {self.LOGIN}", 200),
                             (attempt % f"[{revoke}, $GLOBALS['late'] = 1e10]", 403),
                             (f"{revoke}; {attempt % 'false'} {self.LOGIN}", 403)):
            self.assertEqual(Browser(self.app).status("/", **self.words(code, clock="1")), status)

    def test_error_after_login_still_sends_the_new_cookie(self) -> None:
        words = self.words("Auth::loginUsingId('ana'); session(['a' => str_repeat('x', 2 << 20)]);")
        self.assertEqual(self.browser.status("/", **words), 500)
        self.assertEqual(self.page("return Auth::id();"), "ana")

    def test_renewal_keeps_the_old_id_valid_but_hides_its_changes(self) -> None:
        self.page(self.LOGIN)
        old = self.browser.copy()
        self.page("session()->regenerate(true); session(['mfa' => true]);")
        self.assertEqual(self.page("return [Auth::id(), session('mfa')];", old), ["ana", None])

    def test_login_ends_the_old_id_without_a_grace_period(self) -> None:
        for code in (self.LOGIN, f"Auth::logout(); {self.LOGIN}",
                     "auth('admin')->loginUsingId('chief');",
                     "session([auth('admin')->getName() => 'boss']);",
                     "session()->reauth();"):
            self.page(self.LOGIN)
            oldest = self.browser.copy()
            self.page("session()->regenerate(true);")
            self.assertEqual(self.page("return Auth::id();", oldest), "ana")
            old = self.browser.copy()
            self.page(code)
            users = [self.page("return Auth::id();", each) for each in (oldest, old, self.browser)]
            self.assertEqual(users, [None, None, "ana"], code)
            self.listed()

    def test_login_at_a_second_guard_does_not_revive_an_ended_session(self) -> None:
        self.page(self.LOGIN)
        self.assertEqual(self.status("""session()->getHandler()->destroy(session()->getId());
            auth('admin')->loginUsingId('chief');"""), 500)
        self.assertEqual(self.stats()["live"], 0)

    def test_get_id_returns_the_id_that_the_next_request_uses(self) -> None:
        show = "return session()->getId();"
        self.assertEqual(self.page(show), self.page(show))
        self.assertEqual(self.page(f"""app('events')->listen(Illuminate\\Auth\\Events\\Login::class,
            function () use (&$id) {{ $id = session()->getId(); }}); {self.LOGIN} return $id;"""),
                         self.page(show))

    def test_worker_leaks_no_session_state_between_requests(self) -> None:
        config = json.dumps({"session.cloakroom.previous_url": False})
        self.page(self.LOGIN)
        for reset in ("", "session()->flush(); session()->regenerate();"):
            self.assertEqual(self.page(f"""$GLOBALS['then'] = function ($kernel) {{ {reset}
                app('router')->get('api', fn () => [Auth::id(), Auth::loginUsingId('bob')->id]);
                app('router')->middleware('web')->get('web', fn () => [Auth::id()]);
                foreach (['api', 'web'] as $path) {{
                    Auth::forgetGuards();
                    $seen[] = $kernel->handle(Illuminate\\Http\\Request::create($path))->original;
                }}
                return $seen; }};""", config=config), [[None, "bob"], [None]])
            self.assertEqual((self.page("return Auth::id();"), self.stats()["live"]), ("ana", 1))

    def test_worker_reset_keeps_a_manually_started_session(self) -> None:
        token = self.page(f"{self.LOGIN} return session()->getId();")
        self.page(f"""$GLOBALS['then'] = function () {{
            session()->setId('{token}'); session()->start();
            app()->instance('request', Illuminate\\Http\\Request::create('next'));
            session()->flush(); session()->regenerate(); }};""", Browser(self.app))
        self.assertEqual(self.page("return Auth::id();"), "ana")

    def test_streamed_response_can_save_but_not_change_the_id(self) -> None:
        self.page(self.LOGIN)
        for at, code in enumerate(("Auth::loginUsingId('bob');", "session()->regenerate();",
                                   "session()->rememberFor(9);", "session()->reauth();")):
            self.assertEqual(self.page(f"""$GLOBALS['then'] = function () {{
                try {{ {code} }} catch (Cloakroom\\StoreException $e) {{}}
                session(['a' => {at}]); session()->save(); return $e->reason; }};"""), "NOCOOKIE")
            self.assertEqual(self.page("return [Auth::id(), session('a')];"), ["ana", at])

    def test_json_serialization_and_precognition_are_supported(self) -> None:
        if self.page("return (int) app()->version();") < 9:
            self.skipTest("they came with Laravel 9")
        config = json.dumps({"session.serialization": "json"})
        self.page("""session(['thing' => collect([1])]);
            redirect('/')->withErrors(['name' => 'too long']);""", config=config)
        self.page("request()->attributes->set('precognitive', true);", config=config)
        self.assertEqual(self.page("return [gettype(session('thing')), session('errors')->all()];",
                                   config=config), ["array", ["too long"]])

    def test_encryption_hides_values(self) -> None:
        config = json.dumps({"session.encrypt": True})
        token = self.page("session(['pin' => 123456]); return session()->getId();", config=config)
        fields = named(self.place.call("SESSION.GET", token, "BRIEF")[2:])
        self.assertNotIn(b"123456", fields["pin"])
        self.assertEqual(self.page("return session()->increment('pin');", config=config), 123457)

    def test_migration_reads_encrypted_and_serialized_redis_sessions(self) -> None:
        for packing in ({}, {"database.redis.options.serializer": 1}):
            self.browser = Browser(self.app)
            both = packing | {"session.encrypt": True}
            self.page("Auth::loginUsingId('ana');",
                      config=json.dumps(both | {"session.driver": "redis"}))
            config = json.dumps(both | {"session.cloakroom.take_over.since": 10**12})
            self.assertEqual(self.page("return Auth::id();", config=config), "ana")
            self.assertEqual(self.place.call("KEYS", "*"), [])

    def test_misspelled_take_over_option_is_an_error(self) -> None:
        self.assertIn('"take_over"', self.page("""config(['session.cloakroom.takeover.since' => 1]);
            try { (new Cloakroom\\Laravel\\SessionManager(app(), 'web'))->driver(); }
            catch (InvalidArgumentException $e) { return $e->getMessage(); }"""))

    def test_migration_of_a_revoked_session_drops_the_remember_me_cookie(self) -> None:
        config = json.dumps({"session.cloakroom.take_over.since": 10**12})
        self.page(self.REMEMBER, config=json.dumps({"session.driver": "redis"}))
        self.place.call("SESSION.REVOKEALL", NAMESPACE)
        for _ in range(2):
            self.assertIsNone(self.page("return Auth::id();", config=config))

    def test_migration_of_an_oversized_session_starts_a_new_one(self) -> None:
        config = json.dumps({"session.cloakroom.take_over.since": 10**12})
        self.page("session(['a' => str_pad('', 2 << 20)]);",
                  config=json.dumps({"session.driver": "redis"}))
        self.page(self.LOGIN, config=config)
        self.assertEqual(self.page("return [Auth::id(), session('a')];", config=config),
                         ["ana", None])

    def test_handler_destroys_a_session_by_id(self) -> None:
        token = self.page("Auth::loginUsingId('ana'); return session()->getId();")
        self.page(f"session()->getHandler()->destroy('{token}');", Browser(self.app))
        self.assertIsNone(self.page("return Auth::id();"))

    def test_handler_reads_and_writes_a_session_by_id(self) -> None:
        token = self.page(f"{self.LOGIN} return session()->getId();")
        self.page(f"""$handler = session()->getHandler();
            $data = unserialize($handler->read('{token}'));
            $handler->write('{token}', serialize($data + ['a' => 1]));""", Browser(self.app))
        self.assertEqual(self.page("return [Auth::id(), session('a')];"), ["ana", 1])

    def test_session_resumed_by_id_gets_its_cookie(self) -> None:
        token = self.page(f"{self.LOGIN} return session()->getId();")
        self.browser = Browser(self.app)
        self.page(f"session()->setId('{token}'); session()->start();")
        self.assertEqual(self.page("return Auth::id();"), "ana")

    def test_custom_start_session_middleware_is_supported(self) -> None:
        login = "session([auth()->guard()->getName() => 'ana']);"
        for way in ("listed", "bound"):
            self.browser = Browser(self.app)
            self.page("session(['cart' => 3]);", own=way)
            self.page(f"{login} session()->rememberFor(60 * {DAY});", own=way)
            self.assertAlmostEqual(self.browser.cookie_end, time.time() + 60 * DAY, delta=60)
            self.assertEqual(self.page("""$GLOBALS['then'] = function () {
                try { Auth::loginUsingId('bob'); } catch (Cloakroom\\StoreException $e) {}
                return [$e->reason, OwnStartSession::$hasRun]; };""", own=way), ["NOCOOKIE", True])
            self.assertEqual(self.page("return [Auth::id(), session('cart')];"), ["ana", 3])

    def test_restarting_the_session_does_not_undo_a_logout(self) -> None:
        for end in ("'SESSION.DESTROY', $id", "'SESSION.SET', $id, 'LOGOUT'"):
            for back in ("", "session($own);"):
                self.page(self.LOGIN)
                self.page(f"""[$id, $own] = [session()->getId(), session()->all()];
                    app('redis')->connection()->client()->rawCommand({end});
                    session()->start(); {back}""")
                self.assertIsNone(self.page("return Auth::id();"))

    def test_login_after_a_concurrent_logout_requires_a_guard(self) -> None:
        copy = "session()->invalidate(); session($own);"
        for end in ("'SESSION.DESTROY', $id", "'SESSION.SET', $id, 'LOGOUT'"):
            for code, user in (
                    (copy, None), (f"{copy} session()->regenerate(true);", None),
                    (f"{copy} auth('admin')->loginUsingId('chief');", None),
                    ("session()->setId(null); session()->start(); session($own);", None),
                    ("session([Auth::getName() => 'bob']);", None),
                    (self.LOGIN, "ana"), ("Auth::loginUsingId('bob');", "bob"),
                    (f"session()->invalidate(); {self.LOGIN}", "ana")):
                self.page(self.LOGIN)
                status = self.status(f"""[$id, $own] = [session()->getId(), session()->all()];
                    app('redis')->connection()->client()->rawCommand({end}); {code}""")
                self.assertEqual((status, self.page("return Auth::id();")),
                                 (200 if user else 500, user), code)
        self.page(f"$own = session()->all(); {copy}")
        self.assertEqual(self.page("return Auth::id();"), "ana")

    def test_lifetime_change_applies_to_both_session_and_cookie(self) -> None:
        token = self.page(f"{self.LOGIN} return session()->getId();",
                          config=json.dumps({"session.lifetime": 1}))
        self.page("return null;")
        deadline = named(self.place.call("SESSION.GET", token))["deadline"] / 1000
        for end in (deadline, self.browser.cookie_end):
            self.assertAlmostEqual(end, time.time() + 14 * DAY, delta=60)

    def test_cache_control_is_private_when_the_cookie_is_set(self) -> None:
        public = "abort((new Illuminate\\Http\\Response('null'))->setSharedMaxAge(60));"
        self.assertEqual(self.headers(self.LOGIN + public)["Cache-Control"], "private")
        token = self.page(f"{self.LOGIN} return session()->getId();")
        self.place.call("SESSION.INCR", token, "_cloakroom_cookie", -DAY)
        headers = self.headers(public)
        self.assertEqual((headers["Cache-Control"][:6], headers["Set-Cookie"]), ("public", None))
        self.assertEqual(self.headers("", own="public")["Cache-Control"], "private")
