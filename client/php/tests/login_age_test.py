"""Tests how both handlers tell the server when a login's request began."""

import itertools

from drop_in_test import SETUP
from pages import PHP, Browser, Pages

HANDLERS = ("start", "begin")
REVOKE = "command('SESSION.REVOKE', 'shop', 'ana', 'ALL');"
EARLIER = "$_SERVER['REQUEST_TIME_FLOAT'] -= 10;"


class LoginAge(Pages):
    frame = SETUP + PHP

    def logs_in(self, code):
        browser = Browser(self.app)
        self.page(f"""{code} $_SESSION['user'] = 'ana'; try {{ session_write_close(); }}
            catch (Cloakroom\\StoreException $e) {{ $e->is('REVOKED') || throw $e; }}""", browser)
        return self.session(browser) == {"user": "ana"}

    def test_login_is_rejected_by_a_revocation_before_the_handler_was_created(self):
        for start in HANDLERS:
            self.assertFalse(self.logs_in(f"{EARLIER} {REVOKE} {start}();"), start)
            self.assertTrue(self.logs_in(f"{start}();"), start)

    def test_login_after_a_mid_request_revocation_works_only_in_the_revoking_request(self):
        for start in HANDLERS:
            for code, wanted in ((f"store()->endAllDevices('ana'); {start}();", True),
                                 (f"{start}()->endAllDevices('ana');", True),
                                 (f"{REVOKE} {start}()->endAllDevices('bob');", False)):
                self.assertEqual(self.logs_in(EARLIER + code), wanted, code)

    def test_login_works_if_the_clock_jumps_during_the_request(self):
        self.page(REVOKE)
        for start in HANDLERS:
            self.assertTrue(self.logs_in(f"$_SERVER['REQUEST_TIME_FLOAT'] -= 600; {start}();"))

    def test_begin_login_clears_an_ended_login_and_allows_a_new_one(self):
        """A page may call it before a password check that then fails."""
        for start, user in itertools.product(HANDLERS, ("ana", None)):
            login = f"$_SESSION['user'] = '{user}';" if user else ""
            self.page(f"{start}(); $_SESSION = ['user' => 'ana', 'role' => 'admin'];")
            self.page(f"""{EARLIER} $store = {start}(); {REVOKE} $store->beginLogin(); {login}
                session_regenerate_id(true);""")
            self.assertEqual(self.session(), {"user": user} if user else [], start)

    def test_login_that_continues_an_ended_one_is_logged(self):
        for start, code in itertools.product(HANDLERS, ("", "session_commit(); session_start();")):
            self.page(f"{start}(); $_SESSION['user'] = 'ana';")
            known = len(self.app.log())
            self.status(f"""{start}(); {REVOKE} {code} $_SESSION['user'] = 'ana';
                session_regenerate_id(true);""")
            self.assertIn("beginLogin", self.app.log()[known:], (start, code))
