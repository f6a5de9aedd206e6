"""A form can be sent twice in a site that gives its store no secret."""

from apps import NAMESPACE, App

from .browsers import Browsers
from .case import StoreCase
from .server_version import COMMAND

# The applications whose framework needs no secret.
APPLICATIONS = ("fastify", "hono", "next", "flask", "fastapi", "php", "rack", "go")
SECRET = b"SESSION.SECRET"
REFUSALS = (COMMAND % SECRET,
            b"NOPERM this user has no permissions to run the 'session.secret' command")


class NoSecret(StoreCase):
    @classmethod
    def start(cls) -> App:
        return App(cls.folder, cls.port, "cloakroom", cls.client, more={"STORE_NO_SECRET": "1"})

    send_twice = Browsers.send_twice
    test_login = Browsers.test_login_that_is_sent_twice_makes_one_device_with_either_reply
    test_factor = Browsers.test_second_factor_that_is_sent_twice_makes_one_device_with_either_reply
    test_late_login = Browsers.test_login_is_no_duplicate_after_ten_seconds_or_as_another_user
    test_old_cookie = Browsers.test_old_cookie_and_password_never_gain_the_second_factor

    def test_only_a_login_asks_for_the_secret(self) -> None:
        with self.app.tap.recording() as exchanges:
            browser = self.logged_in()
            for path in ("/me", "/set", "/renew", "/logout"):
                browser.get(path, key="cart", value="4")
        self.assertEqual([each.words[1] for each in exchanges if each.words[0] == SECRET],
                         [NAMESPACE.encode()])

    def test_login_works_if_the_server_or_the_account_lacks_the_command(self) -> None:
        for error in REFUSALS:
            replies = {SECRET: b"-%s\r\n" % error}
            with self.subTest(error), self.app.tap.calling(replies.get):
                self.assertEqual(self.logged_in().sees("cart"), ("ana", "3"))

    def test_own_secret_wins(self) -> None:
        with App(self.folder, self.port, "cloakroom", self.client) as app:
            self.visitor().copy(app).get("/login", user="ana")
            self.assertNotIn(SECRET, app.tap.last)
