"""Adds the further sections of the Express page to its example as they are printed, and uses them
with both stores. The server's clock is advanced, and the warning runs in two tabs of Chromium."""

import contextlib
import json
import pathlib
import sys
import unittest

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / path) for path in (".", "../e2e")]

import servers  # noqa: E402
from browser import Browser  # noqa: E402
from cases import named  # noqa: E402
from framework_pages_test import ANA, CLIENT, NodeCase, blocks, section  # noqa: E402

IDLE = 14 * 86400  # the example's cookie lifetime, in seconds
WARNING = "You will be logged out in a minute."


def code(heading: str, language: str = "js") -> str:
    return str(blocks(section("express.md", heading), language)[0])


class Managed(NodeCase):
    prelude = f"npm() {{ :; }}; export SECRET={'s' * 32}"
    store = "CloakroomStore"

    def setUp(self) -> None:
        super().setUp()
        self.server = self.enterContext(servers.cloakroom("--test-mode", "yes"))
        self.client = self.enterContext(contextlib.closing(self.server.connect()))
        page = json.dumps(code("Warning before the logout", "html"))
        routes = "".join([
            "const requireStaff = requireUser;\n",
            *map(code, ("Impersonation", "Passive requests", "Warning before the logout")),
            f"app.get('/', (req, res) => res.send({page}));\n",
            "app.get('/login', (req, res) => res.send('Log in'));\n",
            "app.get('/me', (req, res) => res.json(req.session.userId ?? null));\n"])
        options = f"impersonator: 'employeeId', {code('Labels and reasons')}"
        self.link_packages(CLIENT / "node" / "node_modules")
        self.follow(section("express.md").replace("CloakroomStore", self.store)
                    .replace("namespace:", f"{options} namespace:")
                    .replace("= username;", "= username; req.session.email = 'ana@example.org';")
                    .replace("resave:", "rolling: true, resave:")
                    .replace("app.listen(", f"{routes}app.listen("))

    def advance(self, seconds: int) -> None:
        self.client.call("TEST.ADVANCE", seconds * 1000)

    def log_in(self) -> None:
        self.visit("laptop", "/login", "--json", json.dumps(ANA))

    def test_impersonation_stays_the_labelled_device_of_the_employee(self) -> None:
        self.log_in()
        for path, user, acting_as in (("/impersonate/bob", "bob", b"bob"),
                                      ("/stop-impersonating", "ana", b"")):
            self.visit("laptop", path, "-X", "POST")
            self.assertEqual(json.loads(self.visit("laptop", "/me")), user)
            device, = self.client.call("SESSION.LIST", "shop", "ana")[1]
            meta = named(named(device)["meta"])
            self.assertEqual((meta["acting_as"], meta["user_label"]),
                             (acting_as, b"ana@example.org"))

    def test_polling_does_not_keep_the_login(self) -> None:
        self.log_in()
        self.advance(IDLE * 2 // 3)
        self.assertEqual(json.loads(self.visit("laptop", "/unread")), {"unread": 3})
        self.advance(IDLE * 2 // 3)
        self.assertIsNone(json.loads(self.visit("laptop", "/me")))

    def test_warning_is_right_in_two_tabs(self) -> None:
        browser = self.enterContext(Browser())
        home = f"http://127.0.0.1:{self.port}/"
        browser.get(f"{home}login")
        browser.execute_script(
            "return fetch('/login', {method: 'POST', body: arguments[0],"
            " headers: {'content-type': 'application/json'}}).then(() => null)", json.dumps(ANA))
        browser.get(home)
        browser.switch_to.new_window("tab")
        browser.get(home)

        def in_both_tabs(text: str) -> None:
            """Switching to a tab makes it ask the server, as its timer would."""
            for tab in browser.window_handles:
                browser.switch_to.window(tab)
                browser.until(lambda: browser.text().removesuffix(" Stay logged in") == text,
                              repr(text))

        in_both_tabs("")
        for is_staying in (True, False):
            self.advance(IDLE - 55)
            in_both_tabs(WARNING)
            if is_staying:
                browser.click("Stay logged in")
                in_both_tabs("")
        self.advance(60)
        in_both_tabs("Log in")


class DropIn(Managed):
    store = "DropInStore"


if __name__ == "__main__":
    unittest.main()
