"""Tests redis.session.locking_enabled and the related settings under php-fpm."""

import re

from fpm import ID, ROOT, Fpm
from on_disk import wait_for

LOCKING, FOREVER = "redis.session.locking_enabled=1", "redis.session.lock_retries=-1"
ADD = "@$_SESSION['n']++;"


class Locks(Fpm):
    def locks(self):
        return self.place.call("KEYS", "*")

    def attempts(self):
        return int(re.search(rb"_set:calls=(\d+)", self.place.call("INFO", "commandstats"))[1])

    def use_production_account(self, *more):
        """Connects as the ACL user of docs/production.md, with the key permissions in `more`."""
        guide = (ROOT / "docs/production.md").read_text()
        rights = re.search(r"ACL SETUSER shop on >\S+ \S+ (.*)", guide)[1].split()
        self.place.call("ACL", "SETUSER", "shop", "reset", "on", ">for-tests", *rights,
                        "resetkeys", "-delifeq", *more)
        self.path += "&auth[user]=shop&auth[pass]=for-tests"

    def test_lock_serializes_requests_and_hides_the_session_id(self):
        for rights in (["+set", "+delifeq"], ["+set"]):
            self.place.call("SESSION.DESTROY", ID)
            self.use_production_account(*rights, "~cloakroom:lock:shop:*")
            self.serve(LOCKING, FOREVER, "max_execution_time=500")
            with self.slow(ADD):
                (key,), before = self.locks(), self.attempts()
                self.assertNotIn(ID.encode(), key + self.place.call("GET", key))
                self.assertIn(self.place.call("TTL", key), range(400, 501))
                waiting = [self.send(f"session_start(); {ADD}") for _ in range(2)]
                wait_for(lambda: self.attempts() > before + 20)
            for finish in waiting:
                finish()
            self.assertEqual((self.session(), self.locks(), self.log()), ("n|i:3;", [], ""))

    def test_lock_uses_the_database_of_the_save_path_without_a_warning(self):
        self.path += "&database=2"
        self.serve(LOCKING, FOREVER)
        with self.slow(ADD):
            self.assertIn(b"db2:keys=1,", self.place.call("INFO", "keyspace"))
        self.assertEqual(self.log(), "")

    def test_lock_is_skipped_with_a_warning_without_permission(self):
        self.use_production_account()
        self.serve(LOCKING, FOREVER)
        self.page(f"session_start(); {ADD}")
        self.assertEqual(self.session(), "n|i:1;")
        self.assertRegex(self.log(), "locking_enabled is ignored.* ~cloakroom:lock:shop:")

    def test_lock_timeout_fails_session_start_or_makes_the_session_read_only(self):
        for read_only in ("0", "1"):
            self.serve(LOCKING, "redis.session.lock_retries=3",
                       f"redis.session.lock_failure_readonly={read_only}")
            with self.slow(""):
                before = self.attempts()
                self.assertEqual(self.page(f"echo (int) session_start(); {ADD}"), read_only)
                self.assertEqual((self.attempts() - before, len(self.locks())), (4, 1))
            self.assertEqual(self.session(), "")
            self.assertIn("Failed to acquire session lock", self.log())

    def test_lock_expiry_prevents_the_write_and_keeps_the_lock_of_another_request(self):
        self.serve(LOCKING, "redis.session.lock_expire=900")
        with self.slow(ADD):
            key, = self.locks()
            self.assertIn(self.place.call("TTL", key), range(800, 901))
            self.place.call("SET", key, "another request")
        self.assertEqual((self.place.call("DEL", key), self.session()), (1, ""))
        self.assertIn("Session lock expired", self.log())

    def test_lock_is_released_however_the_page_ends(self):
        self.serve(LOCKING, FOREVER, "memory_limit=8M")
        early = "session_set_save_handler(Cloakroom\\DropInHandler::fromSavePath());"
        for code in ("session_abort();", "session_destroy();", "session_reset();", "exit;",
                     "session_regenerate_id();", "session_regenerate_id(true);", "undefined();",
                     "str_pad('', 1 << 24);", "session_commit(); session_start();",
                     "$_SESSION['uid'] = [];", "$_SESSION['uid'] = []; session_commit();",
                     "$_SESSION['f'] = fn () => 1; session_commit();"):
            for first in ("", early):
                self.page(f"{first} session_start(); {code}")
                self.assertEqual(self.locks(), [], first + code)
        self.page("session_start(); $_SESSION['f'] = fn () => 1;")
        self.assertEqual(self.locks(), [])

    def test_lock_does_not_prevent_a_logout_when_memory_is_full(self):
        self.serve(LOCKING)
        self.page("session_start(); $_SESSION['uid'] = 7;")
        self.place.call("CONFIG", "SET", "maxmemory", 1)
        self.page("session_start(); session_destroy();")
        self.assertIsNone(self.place.call("SESSION.LOAD", "shop", ID))

    def test_lock_does_not_prevent_a_logout_when_the_disk_is_full(self):
        self.serve(LOCKING, "redis.session.lock_expire=900")
        self.page("session_start(); $_SESSION['uid'] = 7;")
        with self.place.with_full_disk():
            self.page("session_start();")
            self.page("session_start(); session_destroy();")
        self.assertIsNone(self.place.call("SESSION.LOAD", "shop", ID))

    def test_lock_is_taken_while_keys_are_at_their_limit(self):
        self.serve(LOCKING, "redis.session.lock_expire=900")
        with self.place.with_full_keys(), self.slow(ADD):
            self.assertEqual(len(self.place.call("KEYS", "cloakroom:lock:*")), 1)
        self.assertEqual((self.session(), self.locks(), self.log()), ("n|i:1;", [], ""))

    def test_managed_handler_warns_that_locking_is_ignored(self):
        self.serve(LOCKING)
        self.page(f"""$redis = new Redis(); $redis->connect('127.0.0.1', {self.place.port});
            session_set_save_handler(new Cloakroom\\SessionHandler($redis, 'shop'));
            session_start();""")
        self.assertIn("locking_enabled is ignored", self.log())
