"""Tests ids and cookies in PHP's managed handler, before and after the headers are sent."""

import base64
import time

from pages import DAY, Browser, Pages, refusing

UNKNOWN = "a1" * 16
FLUSH = "echo 'null'; ob_flush(); flush();"
RENEW = "session_regenerate_id(true);"
FACTOR = "$_SESSION['mfa'] = true;"
WAIT = "stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . $_GET['gate']));"


class LoginMarker(Pages):
    FORM = "start(); $_SESSION['csrf'] = 1;"
    SUBMIT = f"start(secret: 'made up'); $_SESSION['user'] = 'ana'; {RENEW}"

    def double_click(self) -> None:
        """The browser drops the reply to its login, and so keeps the visitor's id."""
        self.page(self.FORM)
        self.page(self.SUBMIT, self.browser.copy())

    def test_next_form_gets_a_session_unless_its_headers_are_sent(self) -> None:
        self.double_click()
        self.page(f"start(); {FLUSH} $_SESSION['csrf'] = 2;")
        self.assertFalse(self.browser.got_cookie)
        self.page(self.FORM)
        self.assertEqual(self.session(), {"csrf": 1})

    def test_duplicate_joins_even_after_it_has_started_a_session(self) -> None:
        self.double_click()
        self.page(f"""start(secret: 'made up'); $_SESSION['tries'] = 1; session_commit();
            session_start(); $_SESSION['user'] = 'ana'; {RENEW}""")
        self.assertEqual((self.session()["user"], self.listed()["handle"]),
                         ("ana", self.stored()["handle"]))

    def test_login_succeeds_if_its_marker_is_refused(self) -> None:
        self.page(self.FORM)
        with refusing(self.app, "QUOTA no room", "PUT"):
            self.page(self.SUBMIT)
        self.assertEqual(self.session()["user"], "ana")


class Cookies(Pages):
    def test_session_id_matches_the_cookie(self) -> None:
        cart, user = "$_SESSION['cart'] = 3;", "$_SESSION['user'] = 'ana';"
        for code in (f"start(); {cart}", f"session_id(session_create_id()); start(); {user}",
                     f"start(); {user}", f"start(); {RENEW} {user}",
                     f"start(); {cart} session_commit(); session_start(); {user}"):
            self.browser.cookie = f"PHPSESSID={UNKNOWN}"
            self.assertEqual(self.page(f"{code} return session_id();"), self.id(), code)
            self.assertNotEqual(self.id(), UNKNOWN)

    def test_session_id_from_the_client_is_not_adopted(self) -> None:
        lax = "start(); session_abort(); ini_set('session.use_strict_mode', '0');"
        for code in ("session_id($_GET['id']); start();",
                     f"{lax} session_id($_GET['id']); session_start();"):
            self.page(f"{code} $_SESSION['user'] = 'ana';", id=UNKNOWN)
            self.assertIsNone(self.place.call("SESSION.GET", UNKNOWN))
            self.assertEqual(self.session(), {"user": "ana"})

    def test_encoded_session_id_from_the_client_is_not_adopted(self) -> None:
        self.page(f"session_id(base64_decode($_GET['id'])); {self.LOGIN}",
                  id=base64.b64encode(UNKNOWN.encode()).decode())
        self.assertIsNone(self.place.call("SESSION.GET", UNKNOWN))

    def test_session_create_id_accepts_a_prefix_in_strict_mode(self) -> None:
        self.assertEqual(self.page("""start(); $id = session_create_id('shop-'); session_commit();
            session_id($id); session_start(); $_SESSION['a'] = 1; return $id;""", strict="1"),
                         self.id())

    def test_read_only_page_never_replaces_the_cookie(self) -> None:
        for code in ("", "echo 'null';", FLUSH, "session_commit(); session_start();"):
            self.browser.cookie = f"PHPSESSID={UNKNOWN}"
            self.page(f"start(); {code}")
            self.assertEqual(self.id(), UNKNOWN)

    def test_login_works_after_buffered_output(self) -> None:
        for before in ("", "ob_start(null, 4096);"):
            for name in ("ana", "bob"):
                self.page(f"""{before} start(); echo str_pad('null', 9000);
                    $_SESSION['user'] = '{name}';""")
                self.assertEqual(self.session(), {"user": name})

    def test_login_before_a_flush_is_saved(self) -> None:
        for flush in ("echo 'null'; flush();", f"header_register_callback(time(...)); {FLUSH}"):
            self.browser = Browser(self.app)
            self.page(f"start(); {FLUSH} $_SESSION['cart'] = 3;")
            self.page(self.LOGIN + flush)
            self.assertEqual(self.session(), {"cart": 3, "user": "ana"})

    def test_calls_that_need_a_cookie_throw_after_the_headers_are_sent(self) -> None:
        self.page(self.LOGIN)
        for code in ("$_SESSION['user'] = 'bob'; session_commit();", "$store->reauth();",
                     "$store->rememberFor(60);"):
            self.assertEqual(self.page(f"""$store = start(); flush(); try {{ {code} }}
                catch (Cloakroom\\StoreException $e) {{ echo json_encode($e->reason); }}"""),
                             "NOCOOKIE")
            self.assertEqual(self.session(), {"user": "ana"})

    def test_login_without_cookies_requires_regenerating_the_id(self) -> None:
        self.page("start(); $_SESSION['cart'] = 3;")
        self.assertEqual(self.status(
            f"ini_set('session.use_cookies', '0'); session_id('{self.id()}'); {self.LOGIN}"), 500)
        self.assertEqual(self.session(), {"cart": 3})

    def test_user_id_is_found_in_arrays_and_objects_or_the_request_fails(self) -> None:
        for user in ("['user_id' => 7]", "new Member()"):
            self.browser = Browser(self.app)
            self.page(f"class Member {{ private $id = 7; }} start(); $_SESSION['user'] = {user};")
            self.assertEqual(self.stored()["user"], b"7")
        for end in ("", "exit;"):
            self.assertEqual(self.status(
                f"start(); $_SESSION['user'] = ['a' => 1]; header('Location: /'); {end}"), 500)

    def test_login_in_a_destructor_is_saved(self) -> None:
        for user, query in (("ana", {}), ("bob", {"early": "1"})):
            self.page("""start(); $copy = $late = new class {
                function __destruct() { $_SESSION['user'] = $_GET['user']; } }; exit('null');""",
                      user=user, **query)
            self.assertEqual(self.session(), {"user": user})

    def test_output_buffer_of_the_application_is_left_alone(self) -> None:
        self.assertEqual(self.page("ob_start(); echo 1; start(); echo 2; return ob_get_clean();"),
                         "12")
        self.assertEqual(self.page("start(); session_commit(); return ob_get_level();"), 0)

    def test_output_streams_once_the_session_is_closed(self) -> None:
        """ob_start() with a chunk size simulates the `output_buffering` setting."""
        usual, close = "ob_start(null, 4096);", "session_write_close();"
        for code in (f"{usual} start(); {close}", f"{usual} start(); echo ' '; {close}",
                     f"{usual} start(); session_abort();", f"{usual} start(); session_destroy();",
                     f"{usual} start(); {close} session_start(['read_and_close' => true]);",
                     f"start(); echo ' '; ob_flush(); echo ' '; {close}",
                     f"start(); ob_start(); echo 'x'; {close} ob_get_clean() === 'x' || exit;"):
            self.assertEqual(self.page(
                f"{code} echo str_pad('', 8192); exit(json_encode((int) ob_get_length()));"),
                0, code)

    def test_output_is_buffered_again_when_the_session_is_reopened(self) -> None:
        self.assertEqual(self.page("""ob_start(null, 4096); start(); echo '[1,'; session_commit();
            session_start(); echo str_pad('', 8192), json_encode(headers_sent()), ']';"""),
                         [1, False])

    def test_grace_period_hides_a_second_factor_from_the_old_cookie(self) -> None:
        for code in (RENEW + FACTOR, FACTOR + RENEW, RENEW + FLUSH + FACTOR,
                     "session_regenerate_id();" + FACTOR):
            self.browser = Browser(self.app)
            self.page(self.LOGIN)
            oldest = self.browser.copy()
            self.page(f"start(); {RENEW}")
            old = self.browser.copy()
            self.page(f"start(); {code}")
            self.page("start(); $_SESSION['role'] = 'chief';")
            self.page("start(); $_SESSION['cart'] = 3;", old)
            self.assertEqual(self.session(oldest), {"user": "ana"}, code)
            self.assertEqual(self.session(old), {"user": "ana", "cart": 3}, code)
            self.assertEqual(self.session().keys(), {"user", "mfa", "role", "cart"}, code)

    def test_slow_renewal_does_not_expose_a_second_factor_to_the_old_cookie(self) -> None:
        self.page(self.LOGIN)
        old = self.browser.copy()
        with old.slow("/", **self.words(f"start(); {WAIT} {RENEW}")):
            self.page(f"start(); session_regenerate_id(); {FACTOR}")
        self.assertEqual(self.session(old), {"user": "ana"})

    def test_increment_shows_an_old_id_no_hidden_value(self) -> None:
        increment = "return start()->increment('n');"
        for code in ("$_SESSION['n'] = 700;", "$store->increment('n', 700);"):
            self.page(self.LOGIN, browser := Browser(self.app))
            old, slow = browser.copy(), self.words(f"$store = start(); {WAIT}"
                                                   "$store->increment('n') === 1 || throw 0;")
            with old.slow("/", **slow) as status:
                self.page(f"$store = start(); {RENEW} {code}", browser)
            self.assertEqual((status, self.page(increment, old), self.page(increment, old)),
                             ([200], 1, 2), code)
            self.assertEqual(self.page(increment, browser), 704, code)

    def test_late_request_counts_as_no_reuse_and_leaves_the_cookie(self) -> None:
        self.policy("on-reuse", "revoke")
        self.addCleanup(self.policy, "on-reuse", "count")
        for code in (FACTOR, RENEW, "session_destroy(); setcookie(session_name(), '', 1);",
                     f"session_destroy(); session_start(); {FACTOR}"):
            self.page("start(); $_SESSION['cart'] = 3;", browser := Browser(self.app))
            tab = browser.copy()
            with tab.slow("/", **self.words(f"start(); {WAIT} {code}")):
                self.page(self.LOGIN, browser)
            self.assertEqual((tab.got_cookie, self.session(browser)["user"]), (False, "ana"), code)

    def test_login_that_is_sent_twice_is_one_device_with_either_secret(self) -> None:
        for options, renew in (("secret: 'x'", RENEW), ("secret: 'x'", ""), ("", RENEW)):
            self.setUp()
            self.page("start(); $_SESSION['cart'] = 3;")
            for browser in (self.browser.copy(), self.browser):
                shown = self.page(f"""start({options}); $_SESSION['user'] = 'ana'; {renew}
                    return session_id();""", browser)
                self.assertEqual(self.session(browser)["user"], "ana")
                self.assertEqual(browser.cookie.endswith(shown), bool(renew))
            self.assertEqual(self.stats()["live"], 1)

    def test_password_never_joins_a_second_factor_on_the_same_path(self) -> None:
        self.page(self.LOGIN)
        thief = self.browser.copy()
        self.page(f"start(secret: 'x')->reauth(); {FACTOR}")
        self.page(f"start(secret: 'x'); $_SESSION['user'] = 'ana'; {RENEW}", thief)
        self.assertEqual(self.session(thief), {"user": "ana"})

    def test_login_from_before_a_revocation_joins_no_later_login(self) -> None:
        """The owner's later use of her session must not make her login look older than it is."""
        self.page("start(); $_SESSION['cart'] = 3;")
        thief = self.browser.copy()
        login = "start(secret: 'x'); %s $_SESSION['user'] = 'ana';"
        with thief.slow("/", **self.words("$_SERVER['REQUEST_TIME_FLOAT'] -= 0.1;" + login % WAIT)):
            self.place.call("SESSION.REVOKE", "shop", "ana", "ALL")
            self.place.call("BLPOP", "nothing", "0.01")  # the login follows in a later millisecond
            self.page(login % "")
            self.page("usleep(500000); start()->rememberFor(9000);")
        self.assertEqual((self.session(thief), self.session()["user"]), ([], "ana"))

    def test_frequent_renewals_do_not_grow_the_session(self) -> None:
        browsers, sizes = [], []
        for count in range(12):
            self.page(f"{self.LOGIN} {RENEW} $_SESSION['n'] = {count};")
            browsers.append(self.browser.copy())
            sizes.append(len(self.stored()["fields"]))
        self.assertEqual(sizes[-1], sizes[-3])
        for count, browser in enumerate(browsers):
            self.assertIn(self.session(browser), ([], {"user": "ana", "n": count}))

    def test_renewal_keeps_the_old_session_only_if_anonymous_and_unchanged(self) -> None:
        renew = "session_regenerate_id();"
        for code, left in ((renew, {"cart": 3}), (RENEW, []), (FACTOR + renew, []),
                           (renew + "$_SESSION = [];", []), (renew + "session_destroy();", [])):
            self.page("start(); $_SESSION = ['cart' => 3];")
            old = self.browser.copy()
            self.page(f"start(); {code}")
            self.page(f"start(); {FACTOR}")
            self.assertEqual(self.session(old), left, code)

    def test_slow_renewal_does_not_copy_an_ended_session(self) -> None:
        self.page(f"start(); {FACTOR}")
        with self.browser.slow("/", **self.words(f"start(); {WAIT} session_regenerate_id();")):
            self.page("start(); session_destroy();")
        self.assertEqual(self.stats()["live"], 0)

    def test_remember_for_does_not_carry_over_to_the_next_login(self) -> None:
        for code in ("$_SESSION['user'] = 'bob';",
                     f"$_SESSION = []; {RENEW} $_SESSION['user'] = 'ana';"):
            self.page(f"{self.LOGIN} $store->rememberFor(60 * {DAY});")
            old = self.browser.copy()
            self.page(f"start(); {code}")
            self.assertLess(self.stored()["deadline"] / 1000, time.time() + DAY)
            self.assertEqual(self.session(old), [])

    def test_anonymous_session_has_no_absolute_timeout(self) -> None:
        for code in ("start(); $_SESSION['cart'] = 3;",
                     f"{self.LOGIN} session_commit(); session_start(); unset($_SESSION['user']);"):
            self.page(code)
            self.assertGreater(self.stored()["abs"] / 1000, time.time() + 365 * DAY)

    def test_idle_timeout_follows_the_latest_gc_maxlifetime(self) -> None:
        self.policy("abs", 30 * DAY)
        self.page(self.LOGIN)
        for seconds, code in ((DAY, ""), (60, "$_SESSION['a'] = 1;"), (90, RENEW), (60 * DAY, "")):
            self.page(f"ini_set('session.gc_maxlifetime', '{seconds}'); start(); {code}")
            session = self.stored()
            self.assertAlmostEqual(session["deadline"] - session["seen"], seconds * 1000,
                                   delta=2000)

    def test_cookie_set_by_the_page_keeps_its_attributes(self) -> None:
        own = f"""setcookie(session_name(), session_id(), ['expires' => time() + {DAY},
            'path' => '/', 'secure' => true, 'httponly' => true, 'samesite' => 'Strict']);"""
        for code in (f"{self.LOGIN} {RENEW} {own}", f"{self.LOGIN} {own}",
                     f"{self.LOGIN} {own} $store->rememberFor({DAY});"):
            self.browser = Browser(self.app)
            self.page("start(); $_SESSION['cart'] = 3;")
            line = self.headers(code).get_all("Set-Cookie")[-1]
            self.assertRegex(line, "Max-Age=86[34].*; secure; HttpOnly; SameSite=Strict$")
            self.browser.cookie = line.partition(";")[0]
            self.assertEqual(self.session()["user"], "ana")

    def test_session_start_keeps_a_cookie_that_the_page_has_extended(self) -> None:
        self.page(self.LOGIN)
        own = f"setcookie(session_name(), '{self.id()}', time() + {DAY});"
        for code in (f"{own} start();", f"start(); {own} session_commit(); session_start();"):
            self.assertRegex(self.headers(code)["Set-Cookie"], "Max-Age=86[34]")

    def test_cache_control_is_private_when_the_cookie_is_set(self) -> None:
        public = "header('Cache-Control: public, max-age=60, s-maxage=60');"
        self.assertEqual(self.headers(self.LOGIN + public)["Cache-Control"], "private, max-age=60")
        self.page(self.LOGIN)
        headers = self.headers(f"start(); {public}")
        self.assertEqual((headers["Cache-Control"][:6], headers["Set-Cookie"]), ("public", None))

    def test_closing_the_session_sends_no_output(self) -> None:
        self.assertEqual(self.status("start(); echo 1; session_commit(); header('Location: /');"),
                         302)

    def test_search_for_a_client_supplied_id_uses_bounded_memory(self) -> None:
        escaped = "".join(f"\\u{ord(each):04x}" for each in UNKNOWN)
        page = f"""ini_set('memory_limit', '16M'); session_id('{UNKNOWN}'); {self.LOGIN}"""
        for body in (f'["{escaped}"]', "[" + "[1,2]," * 165000 + "0]"):
            cookie = self.headers(page, body)["Set-Cookie"]
            self.assertRegex(cookie, "^PHPSESSID=[A-Za-z0-9]{40};")
