"""What a plain PHP page sends if its login is refused, with both handlers."""

import itertools
import unittest

from drop_in_test import SETUP
from pages import NAMESPACE, PHP, Pages, owners

USER, RENEW = "$_SESSION['user'] = 'ana';", "session_regenerate_id(true);"
KEEP = "session_regenerate_id(false);"
CATCH = """try { session_write_close(); } catch (Cloakroom\\StoreException $e) {
    http_response_code(418); echo $e->reason; }"""


class Managed(Pages):
    frame = SETUP + PHP
    STARTS = ("start();", "$_GET['early'] = 1; start();")

    def answer(self, code: str) -> tuple[int, str, str | None]:
        status, body = self.browser.receive(self.browser.send("/", **self.words(f"{code} exit;")))
        return status, body.decode(), self.browser.header("Location")

    def test_uncaught_refusal_replaces_the_page(self) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, "ana")
        for start in self.STARTS:
            for code in (f"{USER} {RENEW} echo 'welcome';", f"{USER} header('Location: /');",
                         f"{RENEW} {USER} http_response_code(204);",
                         f"ob_start(); {RENEW} {USER} echo 'welcome';",
                         f"{USER} session_regenerate_id(false); echo 'welcome';",
                         f"{USER} header('Location: /'); session_write_close();"):
                with self.subTest(start + code):
                    self.assertEqual(self.answer(start + code),
                                     (403, "The login was refused\n", None))
        self.place.call("SESSION.UNBLOCK", NAMESPACE, "ana")

    def test_refused_login_over_another_users_session_replaces_the_page(self) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, "ana")
        self.addCleanup(self.place.call, "SESSION.UNBLOCK", NAMESPACE, "ana")
        for start in self.STARTS:
            for code in (f"{USER} header('Location: /');", f"{USER} {RENEW} echo 'welcome';"):
                with self.subTest(start + code):
                    self.page(f"{start} $_SESSION['user'] = 'bob';")
                    self.assertEqual(self.answer(start + code),
                                     (403, "The login was refused\n", None))

    def test_page_can_catch_a_refusal(self) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, "ana")
        handler = "set_exception_handler(fn ($e) => http_response_code(418) && print $e->reason);"
        for code in (USER + RENEW + CATCH, f"{handler} {USER} {RENEW} session_write_close();"):
            self.assertEqual(self.answer(self.STARTS[0] + code), (418, "BLOCKED", None))
        self.place.call("SESSION.UNBLOCK", NAMESPACE, "ana")


class DropIn(Managed):
    STARTS = ("session_set_save_handler(store(), false); session_start();", "begin();")

    def at_full_memory(self, code: str) -> int:
        limit = self.place.call("CONFIG", "GET", "maxmemory")
        self.place.call("CONFIG", "SET", "maxmemory", 1)
        try:
            return self.answer(f"{code} echo 1;")[0]
        finally:
            self.place.call("CONFIG", "SET", *limit)

    def test_renewal_at_full_memory_keeps_the_id_or_fails_the_page(self) -> None:
        for start, (code, status, user) in itertools.product(self.STARTS, (
                (RENEW, 500, None), (KEEP, 200, "ana"), (KEEP + KEEP, 200, "ana"),
                (KEEP + "session_destroy();", 200, None))):
            with self.subTest(start + code):
                self.setUp()
                self.page(start + USER)
                self.assertEqual(self.at_full_memory(start + code), status)
                self.assertEqual(self.page(f"{start} return $_SESSION['user'] ?? null;"), user)
                self.assertEqual([each for each, _ in owners(self.place) if each],
                                 [user] if user else [])

    def test_failed_login_keeps_the_session_that_the_page_has_not_destroyed(self) -> None:
        self.place.call("SESSION.BLOCK", NAMESPACE, "bob")
        self.addCleanup(self.place.call, "SESSION.UNBLOCK", NAMESPACE, "bob")
        for start in self.STARTS:
            with self.subTest(start):
                self.page(f"{start} $_SESSION['cart'] = 'tea';")
                self.assertEqual(self.answer(f"{start} $_SESSION['user'] = 'bob'; {KEEP}")[0], 403)
                self.assertEqual(self.at_full_memory(start + USER + KEEP), 500)
                self.assertEqual(self.page(f"{start} return $_SESSION;"), {"cart": "tea"})

    def test_login_that_the_page_takes_back_leaves_no_device(self) -> None:
        for code in ("session_abort();", "unset($_SESSION['user']);", "session_destroy();"):
            self.page(f"begin(); {USER} {RENEW} {code}")
            self.assertEqual([user for user, _ in owners(self.place) if user], [], code)


if __name__ == "__main__":
    unittest.main()
