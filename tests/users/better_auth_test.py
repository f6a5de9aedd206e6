"""better-auth with its Redis storage, from npm, in a cluster that grows."""

import json
import typing

from growing import USERS, Browser, GrowingCase
from users import HERE


class BetterAuth(GrowingCase):
    SESSIONS = "better-auth:" + "[A-Za-z0-9]" * 32

    def call(self, cookies: str, path: str, form: dict[str, str] | None = None) -> typing.Any:
        body = None if form is None else json.dumps(form)
        return Browser(self.site, cookies).request(f"/api/auth/{path}", body)

    @staticmethod
    def account(user: str) -> dict[str, str]:
        return {"email": f"{user}@example.com", "password": f"the secret of {user}"}

    def log_in(self, user: str) -> str:
        browser = Browser(self.site)
        browser.request("/api/auth/sign-in/email", json.dumps(self.account(user)))
        return browser.cookies()

    def user_of(self, cookies: str) -> str | None:
        session = self.call(cookies, "get-session")
        return session and session["user"]["name"]

    def log_out(self, cookies: str) -> None:
        self.call(cookies, "sign-out", {})

    def test_better_auth_logins_and_device_lists_survive_resharding_and_failover(self) -> None:
        self.site = self.serve(lambda port: ["node", f"{HERE}/better_auth_site.js", str(port),
                                             str(self.entry.port)])
        for user in USERS:
            self.call("", "sign-up/email", {"name": user, **self.account(user)})
        self.check_logins_outlast_growth_and_failover()

        devices = [self.log_in(USERS[0]) for _ in range(8)]
        self.assertEqual(len(self.call(devices[0], "list-sessions")), 9)
        self.call(devices[0], "revoke-other-sessions", {})
        self.assertEqual([self.user_of(each) for each in devices], [USERS[0]] + [None] * 7)
