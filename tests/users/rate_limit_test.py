"""Tests express-rate-limit with the rate-limit-redis store."""

import http.client
import os

import servers
from on_disk import wait_for
from users import HERE, UserCase


class ExpressRateLimit(UserCase):
    def app(self) -> servers.Server:
        return self.serve(lambda port: ["node", os.path.join(HERE, "login_app.js"), str(port),
                                        str(self.server.port)])

    def post(self, app: servers.Server, path: str) -> http.client.HTTPResponse:
        response = self.ask(app.port, "POST", path, {}).getresponse()
        response.read()
        return response

    def guess(self, app: servers.Server, password: str = "wrong") -> int:
        return self.post(app, f"/login?password={password}").status

    def test_rate_limit_is_shared_by_two_apps(self) -> None:
        one, two = self.app(), self.app()
        self.assertEqual([self.guess(app) for app in (one, two, one)], [401] * 3)
        self.assertEqual([self.guess(app) for app in (one, two)], [429] * 2)
        refused = self.post(two, "/login?password=right")
        self.assertEqual(refused.status, 429)
        self.assertIn(int(refused.getheader("RateLimit-Reset")), range(1, 601))
        self.assertEqual(self.post(one, "/forgive").status, 204)
        self.assertEqual(self.guess(two, "right"), 200)

    def test_rate_limit_ignores_successful_logins(self) -> None:
        app = self.app()
        for _ in range(5):
            self.assertEqual(self.guess(app, "right"), 200)
            wait_for(lambda: self.client.call("GET", "rl:127.0.0.1") == b"0")

    def test_rate_limit_works_after_script_flush(self) -> None:
        app = self.app()
        self.assertEqual(self.guess(app), 401)
        self.client.call("SCRIPT", "FLUSH")
        self.assertEqual([self.guess(app) for _ in range(3)], [401, 401, 429])
