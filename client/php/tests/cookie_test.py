"""PHP's handler: ids, cookies, and the moment at which the headers leave."""

import time

from pages import DAY, Browser, Pages

UNKNOWN = "a1" * 16
FLUSH = "echo 'null'; ob_flush(); flush();"
RENEW = "session_regenerate_id(true);"


class Cookies(Pages):
    def test_the_page_sees_the_id_of_the_cookie(self) -> None:
        cart, user = "$_SESSION['cart'] = 3;", "$_SESSION['user'] = 'ana';"
        for code in (f"start(); {cart}", f"session_id(session_create_id()); start(); {user}",
                     f"start(); {user}", f"start(); {RENEW} {user}",
                     f"start(); {cart} session_commit(); session_start(); {user}"):
            self.browser.cookie = f"PHPSESSID={UNKNOWN}"
            self.assertEqual(self.page(f"{code} return session_id();"), self.id(), code)
            self.assertNotEqual(self.id(), UNKNOWN)

    def test_an_id_from_the_client_is_not_adopted(self) -> None:
        lax = "start(); session_abort(); ini_set('session.use_strict_mode', '0');"
        for code in ("session_id($_GET['id']); start();",
                     f"{lax} session_id($_GET['id']); session_start();"):
            self.page(f"{code} $_SESSION['user'] = 'ana';", id=UNKNOWN)
            self.assertIsNone(self.place.call("SESSION.GET", UNKNOWN))
            self.assertEqual(self.session(), {"user": "ana"})

    def test_a_reading_page_never_replaces_the_cookie(self) -> None:
        for code in ("", "echo 'null';", FLUSH, "session_commit(); session_start();"):
            self.browser.cookie = f"PHPSESSID={UNKNOWN}"
            self.page(f"start(); {code}")
            self.assertEqual(self.id(), UNKNOWN)

    def test_a_login_after_output(self) -> None:
        for before in ("", "ob_start(null, 4096);"):
            for name in ("ana", "bob"):
                self.page(f"""{before} start(); echo str_pad('null', 9000);
                    $_SESSION['user'] = '{name}';""")
                self.assertEqual(self.session(), {"user": name})

    def test_a_login_before_a_flush(self) -> None:
        for flush in ("echo 'null'; flush();", f"header_register_callback(time(...)); {FLUSH}"):
            self.browser = Browser(self.app)
            self.page(f"start(); {FLUSH} $_SESSION['cart'] = 3;")
            self.page(self.LOGIN + flush)
            self.assertEqual(self.session(), {"cart": 3, "user": "ana"})

    def test_what_needs_a_cookie_raises_after_the_headers(self) -> None:
        self.page(self.LOGIN)
        for code in ("$_SESSION['user'] = 'bob'; session_commit();", "$store->reauth();",
                     "$store->rememberFor(60);"):
            self.assertEqual(self.page(f"""$store = start(); flush(); try {{ {code} }}
                catch (Cloakroom\\StoreException $e) {{ echo json_encode($e->reason); }}"""),
                             "NOCOOKIE")
            self.assertEqual(self.session(), {"user": "ana"})

    def test_a_framework_s_login_without_a_new_id_raises(self) -> None:
        self.page("start(); $_SESSION['cart'] = 3;")
        self.assertEqual(self.status("start(chooseIds: false); $_SESSION['user'] = 'ana';"), 500)
        self.assertEqual(self.session(), {"cart": 3})

    def test_a_user_is_recognized_or_the_request_fails(self) -> None:
        for user in ("['user_id' => 7]", "new Member()"):
            self.browser = Browser(self.app)
            self.page(f"class Member {{ private $id = 7; }} start(); $_SESSION['user'] = {user};")
            self.assertEqual(self.stored()["user"], b"7")
        for end in ("", "exit;"):
            self.assertEqual(self.status(
                f"start(); $_SESSION['user'] = ['a' => 1]; header('Location: /'); {end}"), 500)

    def test_a_destructor_stores(self) -> None:
        self.page("""start(); $copy = $late = new class {
            public function __destruct() { $_SESSION['user'] = 'ana'; } }; exit('null');""")
        self.assertEqual(self.session(), {"user": "ana"})

    def test_the_application_s_buffer_stays_its_own(self) -> None:
        self.assertEqual(self.page("ob_start(); echo 1; start(); echo 2; return ob_get_clean();"),
                         "12")
        self.assertEqual(self.page("start(); session_commit(); return ob_get_level();"), 0)

    def test_an_old_cookie_does_not_gain_a_second_factor(self) -> None:
        factor, kept = "$_SESSION['mfa'] = true;", {"user": "ana"}
        for code, seen in ((RENEW + factor, []), (factor + RENEW, []), (RENEW + FLUSH + factor, []),
                           ("session_regenerate_id();" + factor, kept), (RENEW, kept),
                           (RENEW + "$_SESSION['renewed'] = time();", kept)):
            self.browser = Browser(self.app)
            self.page(self.LOGIN)
            oldest = self.browser.copy()
            self.page(f"start(); {RENEW}")
            old = self.browser.copy()
            self.page(f"start(); {code}")
            self.assertEqual(self.session(old), seen, code)
            self.assertIn(self.session(oldest), ([], seen), code)
            self.assertEqual("mfa" in self.session(), factor in code)

    def test_a_lifetime_does_not_pass_to_the_next_login(self) -> None:
        for code in ("$_SESSION['user'] = 'bob';",
                     f"$_SESSION = []; {RENEW} $_SESSION['user'] = 'ana';"):
            self.page(f"{self.LOGIN} $store->rememberFor(60 * {DAY});")
            old = self.browser.copy()
            self.page(f"start(); {code}")
            self.assertLess(self.stored()["deadline"] / 1000, time.time() + DAY)
            self.assertEqual(self.session(old), [])

    def test_an_active_visitor_has_no_absolute_end(self) -> None:
        for code in ("start(); $_SESSION['cart'] = 3;",
                     f"{self.LOGIN} session_commit(); session_start(); unset($_SESSION['user']);"):
            self.page(code)
            self.assertGreater(self.stored()["abs"] / 1000, time.time() + 365 * DAY)
