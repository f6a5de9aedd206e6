"""What a plain PHP page sends if its login is refused, with both handlers."""

import unittest

from drop_in_test import SETUP
from pages import NAMESPACE, PHP, Pages, owners

USER, RENEW = "$_SESSION['user'] = 'ana';", "session_regenerate_id(true);"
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

    def test_renewal_at_full_memory_fails_the_page(self) -> None:
        """PHP has asked to end the old id only with `true`."""
        limit = self.place.call("CONFIG", "GET", "maxmemory")
        for start in self.STARTS:
            for delete, user in (("true", None), ("false", "ana")):
                with self.subTest(start, delete=delete):
                    self.page(start + USER)
                    self.place.call("CONFIG", "SET", "maxmemory", 1)
                    status, _, _ = self.answer(f"{start} session_regenerate_id({delete}); echo 1;")
                    self.place.call("CONFIG", "SET", *limit)
                    stays = self.page(f"{start} return $_SESSION['user'] ?? null;")
                    self.assertEqual((status, stays), (500, user))

    def test_login_that_the_page_takes_back_leaves_no_device(self) -> None:
        for code in ("session_abort();", "unset($_SESSION['user']);", "session_destroy();"):
            self.page(f"begin(); {USER} {RENEW} {code}")
            self.assertEqual([user for user, _ in owners(self.place) if user], [], code)


if __name__ == "__main__":
    unittest.main()
