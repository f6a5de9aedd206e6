"""Tests phpredis sessions that cannot or must not be migrated, with both handlers."""

import itertools
import secrets

from drop_in_test import SETUP
from pages import PHP, Pages

ANA = 'user|s:3:"ana";'
STARTS = [f"{name}(takeOver: new Cloakroom\\Takeover(10 ** 12, keep: {keep}));"
          for keep in ("true", "false") for name in ("start", "begin")]


class Migration(Pages):
    frame = SETUP + PHP

    def old_key(self, text):
        self.browser.cookie = f"PHPSESSID={secrets.token_hex(16)}"
        self.place.call("SET", key := f"PHPREDIS_SESSION:{self.id()}", text)
        return key

    def test_migration_that_cannot_succeed_gives_a_new_session_and_a_warning(self):
        texts = (f'a|s:2000000:"{"x" * 2000000}";', f'user|s:2000:"{"x" * 2000}";',
                 "user|d:1.5;", 'a|O:7:"Closure":0:{}')
        for start, text in itertools.product(STARTS, texts):
            with self.subTest(start=start, text=text[:20]):
                key, logged = self.old_key(text), len(self.app.log())
                self.page(f"{start} $_SESSION['user'] = 'bob';")
                self.assertEqual(self.page(f"{start} return $_SESSION;"), {"user": "bob"})
                self.assertEqual(self.app.log()[logged:].count("cannot migrate"), 1)
                self.assertNotIn(key[-32:], self.app.log())

    def test_migration_loses_nothing_after_a_temporary_error(self):
        for start, error in itertools.product(STARTS, (b"-OOM full\r\n", b"-ERR busy\r\n")):
            self.old_key(ANA)
            with self.app.tap.calling({b"SESSION.PUT": error, b"SESSION.SAVE": error}.get):
                self.assertEqual(self.status(start), 500)
            self.assertEqual(self.page(f"{start} return $_SESSION;"), {"user": "ana"})

    def test_migration_is_not_repeated_after_flushdb(self):
        self.policy("tombstone", 0)
        for start in STARTS[:2]:
            key = self.old_key(ANA)
            self.assertEqual(self.page(f"{start} return $_SESSION;"), {"user": "ana"})
            self.place.call("SESSION.DESTROY", self.id())
            self.place.call("FLUSHDB")
            self.place.call("SET", key, ANA)  # Simulate a late write by an old worker.
            self.assertEqual(self.page(f"{start} return $_SESSION;"), [])

    def test_revokeall_ends_unmigrated_sessions_even_without_a_known_user(self):
        self.place.call("SESSION.REVOKEALL", "shop")
        for start, text in itertools.product(STARTS, (ANA, "admin|b:1;")):
            self.old_key(text)
            self.assertEqual(self.page(f"{start} return $_SESSION;"), [])
