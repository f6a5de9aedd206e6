"""Tests how both handlers tell the server when a login's request began."""

import contextlib
import itertools

from drop_in_test import SETUP
from pages import PHP, Browser, Pages
from tap import RESET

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

    def servers(self):
        """Yields three servers: a current one, one before 0.5.0, and an old one that denies
        TIME."""
        def refuse(name):
            if b"AUTHAGE" in self.app.tap.last[name]:
                return b"-ERR unknown option 'AUTHAGE'\r\n"
            return b"-NOPERM no\r\n" if name == b"TIME" and kind == "no TIME" else None

        for kind, start in itertools.product(("new", "old", "no TIME"), HANDLERS):
            with contextlib.nullcontext() if kind == "new" else self.app.tap.calling(refuse):
                yield kind, start

    def test_login_is_rejected_by_a_revocation_before_the_handler_was_created(self):
        for kind, start in self.servers():
            self.assertFalse(self.logs_in(f"{EARLIER} {REVOKE} {start}();"), (kind, start))
            self.assertTrue(self.logs_in(f"{start}();"), (kind, start))

    def test_login_after_a_mid_request_revocation_works_only_in_the_revoking_request(self):
        for kind, start in self.servers():
            for code, wanted in ((f"store()->endAllDevices('ana'); {start}();", True),
                                 (f"{start}()->endAllDevices('ana');", True),
                                 (f"{REVOKE} {start}()->endAllDevices('bob');", False)):
                self.assertEqual(self.logs_in(EARLIER + code), wanted, (kind, code))

    def test_login_works_with_a_wrong_or_jumping_clock(self):
        lagging = "eval('namespace Cloakroom\\Internal; function microtime() { return 1e9; }');"
        for kind, start in self.servers():
            self.page(REVOKE)
            code = "$_SERVER['REQUEST_TIME_FLOAT'] -= 600;" + lagging * (kind != "no TIME")
            self.assertTrue(self.logs_in(f"{code} {start}();"), (kind, start))

    def test_login_retry_recomputes_authage(self):
        clock = """eval('namespace Cloakroom\\Internal;
            function hrtime() { static $calls = 0; return \\hrtime(true) + ++$calls * 1e7; }');"""

        def lose_the_first(name):
            if b"AUTHAGE" in (words := self.app.tap.last[name]):
                ages.append(int(words[-1]))
                return reply if len(ages) == 1 else None

        for start, reply in itertools.product(HANDLERS, (b"-UNCERTAIN\r\n", RESET)):
            ages = []
            with self.app.tap.calling(lose_the_first):
                self.assertTrue(self.logs_in(f"{clock} {start}();"))
            self.assertLess(*ages)
