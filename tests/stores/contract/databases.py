"""A site on the wrong database fails loudly, and logs nobody out."""

from apps import NAMESPACE, Browser

from .case import StoreCase


class Databases(StoreCase):
    def test_refusal_fails_the_request_is_logged_and_keeps_the_cookie(self) -> None:
        user = self.logged_in()
        cookie = user.cookie
        self.server.call("SESSION.DATABASE", NAMESPACE, 1)
        for browser, path in ((user, "/me"), (user, "/set"), (user, "/renew"),
                              (Browser(self.app), "/set"), (Browser(self.app), "/login")):
            with self.subTest(path, has_cookie=browser is user):
                known = len(self.app.log())
                status = browser.status(path, user="bo", key="cart", value="4")
                # express-session saves a new session only after it has sent the headers.
                if (self.store, path) != ("express drop-in", "/set") or browser is user:
                    self.assertGreaterEqual(status, 500)
                self.app.wait_for_log("WRONGDB .* belongs to database 1", known)
        self.assertEqual(user.cookie, cookie)
        self.server.call("SESSION.DATABASE", NAMESPACE, 0)
        self.assertEqual(user.sees("cart"), ("ana", "3"))
