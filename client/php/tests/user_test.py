"""Tests how PHP's handler determines a session's user, and detects a change of user."""

import os
import subprocess

from pages import DAY, NAMESPACE, ROOT, Browser, Pages

FLUSH = "echo 'null'; ob_flush(); flush();"
RENEW = "session_regenerate_id(true);"
WAIT = "stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . $_GET['gate']));"
BOB = "$_SESSION['user'] = 'bob';"
CART = "start(); $_SESSION['cart'] = 3;"


class Users(Pages):
    def test_temporary_user_switch_is_not_stored_as_a_login(self) -> None:
        self.policy("max", 1)
        self.page(f"start(); {BOB}", bob := Browser(self.app))
        for first in (self.LOGIN, CART):
            for change in (BOB, "unset($_SESSION['user']);"):
                for end in ("$_SESSION = $own;", "session_abort();"):
                    self.browser = Browser(self.app)
                    self.page(first)
                    own = self.session()
                    self.page(f"start(); $own = $_SESSION; {change} {FLUSH} {end}")
                    self.assertEqual((self.session(), self.session(bob)), (own, {"user": "bob"}))

    def test_temporary_user_switch_is_invisible_to_concurrent_requests(self) -> None:
        self.page(self.LOGIN)
        for renew in ("", RENEW):
            export = f"start(); {renew} {BOB} {FLUSH} {WAIT} $_SESSION['user'] = 'ana';"
            with self.browser.slow("/", **self.words(export)):
                self.assertEqual(self.session(), {"user": "ana"})
            self.assertEqual(self.session(), {"user": "ana"})

    def test_login_persists_when_headers_are_sent_before_the_session_is_saved(self) -> None:
        self.policy("strict-login", "yes")
        self.addCleanup(self.policy, "strict-login", "no")
        for first in (self.LOGIN, CART, ""):
            self.browser = Browser(self.app)
            self.page(first)
            old = self.browser.copy()
            self.page(f"start(); {BOB} {FLUSH}")
            self.assertEqual(self.page("start(); return [$_SESSION['user'], session_id()];"),
                             ["bob", self.id()])
            self.assertEqual((self.stored()["user"], self.session(old)), (b"bob", []))

    def test_session_fixation_with_a_forged_interim_id_fails(self) -> None:
        self.page(CART)
        planted = self.browser.copy()
        self.browser.cookie += "-abcdef"
        self.page(self.LOGIN)
        self.assertEqual((self.session()["user"], self.session(planted)), ("ana", []))

    def test_login_saved_at_an_output_flush_is_undone_if_the_page_reverts_it(self) -> None:
        for first, end in ((CART, "session_abort();"), (self.LOGIN, "session_abort();"),
                           (self.LOGIN, "$_SESSION['user'] = 'ana';")):
            self.browser = Browser(self.app)
            self.page(first)
            self.status(f"start(); {BOB} {RENEW} {FLUSH} {end}")
            self.assertNotIn("user", self.session())

    def test_session_abort_does_not_undo_end_all_devices(self) -> None:
        self.page(self.LOGIN)
        self.page(f"$store = start(); {BOB} $store->endAllDevices(); session_abort();")
        self.assertEqual(self.session(), [])

    def test_restarting_the_session_cannot_restore_an_ended_login(self) -> None:
        for logout in ("session_destroy();", "unset($_SESSION['user']);"):
            for again in ("session_commit(); session_start();", "session_reset();"):
                self.page(self.LOGIN)
                page = f"start(); $own = $_SESSION; {WAIT} {again} $_SESSION = $own;"
                with self.browser.slow("/", **self.words(page)) as status:
                    self.page(f"start(); {logout}")
                self.assertEqual((status, self.session()), ([200], []))

    def test_request_whose_login_has_ended_cannot_store_another_login(self) -> None:
        new = "session_id(session_create_id()); session_start();"
        for end in ("session_destroy();", "unset($_SESSION['user']);", "$store->endAllDevices();"):
            for login in (BOB, BOB + RENEW, f"$store->endAllDevices(); {BOB}",
                          "session_destroy(); session_start(); $_SESSION = $own;",
                          f"session_destroy(); {new} $_SESSION = $own;",
                          f"session_commit(); {new} {BOB}",
                          f"$_SESSION = []; {RENEW} session_destroy(); session_start(); {BOB}"):
                with self.subTest(end=end, login=login):
                    self.page(self.LOGIN)
                    page = f"$store = start(); $own = $_SESSION; {WAIT} {login}"
                    with self.browser.slow("/", **self.words(page)) as status:
                        self.page(f"$store = start(); {end}")
                    self.assertEqual((status, self.session()), ([500], []))

    def test_restarting_the_session_cannot_restore_ended_anonymous_data(self) -> None:
        self.page(CART)
        self.page("""start(); $own = $_SESSION; session_commit();
            $redis->rawCommand('SESSION.DESTROY', session_id());
            session_start(); $_SESSION = $own;""")
        self.assertEqual(self.stats()["live"], 0)

    def test_cli_worker_cannot_restore_an_ended_login(self) -> None:
        self.page(self.LOGIN)
        said = subprocess.check_output(["php", "-r", f"""
            require '{ROOT}/client/php/autoload.php';
            $redis = new Redis(); $redis->connect('127.0.0.1', {self.place.port});
            session_set_save_handler(new Cloakroom\\SessionHandler($redis, '{NAMESPACE}'));
            session_id(getenv('ID')); session_start(); $own = $_SESSION; session_commit();
            $redis->rawCommand('SESSION.DESTROY', session_id());
            session_start(); $_SESSION = $own;
            try {{ session_commit(); }} catch (Cloakroom\\StoreException $e) {{ echo $e->reason; }}
            """], env=os.environ | {"ID": self.id()}, text=True)
        self.assertEqual((said, self.stats()["live"]), ("NOSESSION", 0))

    def test_request_that_ends_its_own_login_can_log_in_again(self) -> None:
        for end in ("", "session_destroy(); session_start();", "$store->endAllDevices();",
                    f"$_SESSION = []; {RENEW}",
                    f"$id = session_id(); {RENEW} $store->destroy($id);",
                    "session_destroy(); session_id(session_create_id()); session_start();"):
            self.page(self.LOGIN)
            self.page(f"$store = start(); {end} {BOB}")
            self.assertEqual(self.session(), {"user": "bob"}, end)

    def test_failed_switch_back_does_not_keep_the_temporary_user_logged_in(self) -> None:
        self.page(self.LOGIN)
        page = f"""start(); {BOB} session_commit(); {WAIT}
            session_start(); $_SESSION['user'] = 'ana';"""
        with self.browser.slow("/", **self.words(page)) as status:
            self.place.call("SESSION.REVOKE", NAMESPACE, "ana", "ALL")
        self.assertEqual((status, self.session(), self.stats()["live"]), ([403], [], 0))

    def test_login_works_after_logout_id_renewal_and_flushed_output(self) -> None:
        logout = "unset($_SESSION['user']);"
        for earlier, now in ((logout, ""), ("", logout)):
            self.page(f"{self.LOGIN} $_SESSION['cart'] = 3;")
            self.page(f"start(); {earlier}")
            old = self.browser.copy()
            self.page(f"start(); {now} {RENEW} {FLUSH} $_SESSION['user'] = 'ana';")
            self.assertEqual((self.session(), self.session(old)), ({"user": "ana", "cart": 3}, []))
            self.assertLess(self.listed()["abs"], self.listed()["created"] + 400 * DAY * 1000)

    def test_session_stays_open_in_destructors_and_shutdown_callbacks(self) -> None:
        for code, left in (
                ("$last = new class { function __destruct() { session_destroy(); } };", []),
                ("register_shutdown_function('register_shutdown_function', 'session_destroy');",
                 []),
                ("ob_start(function ($text) { $_SESSION['a'] = 1; return $text; });",
                 {"user": "ana", "a": 1})):
            self.page(self.LOGIN)
            self.page(f"start(); {code} exit('null');")
            self.assertEqual(self.session(), left)

    def test_user_object_is_identified_by_id_and_never_by_to_string(self) -> None:
        member = """class Member { function __construct(private $id) {}
            function __toString() { return 'Ana'; } }"""
        self.page(f"{member} start(); $_SESSION['user'] = new Member(7);")
        self.assertEqual(self.stored()["user"], b"7")
        self.assertEqual(self.status(f"{member} start(); $_SESSION['user'] = new Member(null);"),
                         500)

    def test_missing_user_class_is_not_a_logout(self) -> None:
        for classes, option in (
                ("class Member { private $id = 7; }", ""),
                ("class Member { function __get($name) { return 7; } }", ""),
                ("enum Role { case A; } class Member { public $id = 7, $role = Role::A; }", ""),
                ("class Member { public $number = 7; }",
                 "user: fn ($data) => @$data['user']->number")):
            self.browser = Browser(self.app)
            self.page(f"{classes} start({option}); $_SESSION['user'] = new Member();")
            self.page(f"start({option}); $_SESSION['captcha'] = 'abc';")
            self.assertEqual(self.stored()["user"], b"7", classes)
            self.page(f"start({option}); $_SESSION = [];")
            self.assertEqual(self.stored()["user"], b"", classes)
