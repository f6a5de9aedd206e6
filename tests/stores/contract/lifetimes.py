"""How long carts and logins last, by default and under the preset enforce."""

from apps import NAMESPACE, App, Browser
from cases import DAY

from .case import StoreCase, not_for

# How long an unused session lasts if the application sets no lifetime. A day is the policy's, for a
# cookie that ends with the browser. The others are the framework's own, or the cookie's.
DEFAULT_SECONDS = {"express": DAY, "rack": DAY, "rails": DAY, "fastify": 14 * DAY, "hono": 14 * DAY,
                   "fastapi": 14 * DAY, "django": 14 * DAY, "flask": 31 * DAY, "php": 1440}
SLACK = 300  # seconds, for the time that a test takes


class Lifetimes(StoreCase):
    def browsers(self, app: App) -> tuple[Browser, Browser]:
        visitor, user = Browser(app), Browser(app)
        visitor.get("/set", key="cart", value="3")
        user.get("/login", user="ana")
        return visitor, user

    def test_cart_and_login_last_as_long_as_their_cookie(self) -> None:
        visitor, user = self.browsers(self.app)
        self.advance(14 * DAY - SLACK)
        self.assertEqual((visitor.sees("cart"), user.user), ((None, "3"), "ana"))

    @not_for("next", "laravel", "symfony", "spring", "go", "scs", "gorilla", "gin", "echo",
             "recipe")
    def test_cart_and_login_last_for_the_default_lifetime(self) -> None:
        seconds = DEFAULT_SECONDS[self.folder.name]
        with App(self.folder, self.port, "cloakroom", self.client, kind=self.kind,
                 more={"STORE_NO_LIFETIME": "1"}) as app:
            (visitor, user), (late_visitor, late_user) = self.browsers(app), self.browsers(app)
            self.advance(seconds - SLACK)
            self.assertEqual((visitor.sees("cart"), user.user), ((None, "3"), "ana"))
            self.advance(2 * SLACK)
            self.assertEqual(late_visitor.sees("cart"), (None, None))
            self.advance(DAY)
            self.assertIsNone(late_user.user)

    @not_for("recipe")  # which sends its lifetime as the absolute timeout, with any policy
    def test_enforced_idle_timeout_leaves_active_sessions_their_absolute_timeout(self) -> None:
        self.server.call("SESSION.POLICY", NAMESPACE, "SET", "idle", "10d", "abs", "28d",
                         "anon-idle", "10d", "anon-abs", "28d", "preset", "enforce")
        with App(self.folder, self.port, "cloakroom", self.client, kind=self.kind,
                 more={"STORE_ROLLING": "1"}) as app:
            visitor, user = self.browsers(app)
            renewed = self.browsers(app)[1]
            renewed.get("/renew")
            for day in (9, 18, 27):
                self.advance(9 * DAY)
                self.assertEqual((visitor.sees("cart"), user.user, renewed.user),
                                 ((None, "3"), "ana", "ana"), f"on day {day}")
            self.advance(2 * DAY)
            self.assertEqual((visitor.sees("cart"), user.user), ((None, None), None))

    @not_for("drop-in", "recipe")
    def test_login_in_steady_use_ends_after_abs_or_a_longer_cookie(self) -> None:
        for days, query in ((30, {}), (60, {"remember": 60 * DAY})):
            with self.subTest(days=days):
                user = Browser(self.app)
                user.get("/login", user="ana", **query)
                for day in range(10, days + 1, 10):
                    self.advance(10 * DAY - SLACK)
                    user.get("/set", key="day", value=day)
                    self.assertEqual(user.user, "ana", f"on day {day}")
                self.advance(DAY)
                self.assertIsNone(user.user)
