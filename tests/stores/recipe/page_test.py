"""Runs the service and the nginx configuration of docs/frameworks/writing-a-store.md, and the parts
of its managed store that the contract leaves out."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import servers  # noqa: E402
from apps import HERE, NAMESPACE, PYTHON, App, Browser  # noqa: E402
from cases import named  # noqa: E402
from device_keys import DeviceKey  # noqa: E402
from framework_pages_test import blocks, section  # noqa: E402

NGINX = """daemon off; master_process off; pid pid; events {}
http {
  access_log off; client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c;
  uwsgi_temp_path d; scgi_temp_path e;
  server { listen 127.0.0.1:8000; return 200 "$http_x_user $http_x_factor"; }
  server { listen 127.0.0.1:8001; %s }
}"""


class Recipes(unittest.TestCase):
    def setUp(self) -> None:
        self.store = self.enterContext(servers.cloakroom("--test-mode", "yes"))
        self.call = self.enterContext(contextlib.closing(self.store.connect())).call
        self.call("SESSION.POLICY", NAMESPACE, "SET", "on-reuse", "revoke", "grace-ms", 60000)

    def token(self, *words: object) -> str:
        return named(self.call(*words))["token"].decode()

    def bind(self, token: str) -> None:
        offer = named(self.call("SESSION.BIND", token))
        self.call("SESSION.PROVE", NAMESPACE, offer["id"],
                  "PROOF", DeviceKey().register(offer["challenge"]))
        self.call("TEST.ADVANCE", 6000)  # Until then, a request needs no device cookie.

    def start_nginx(self) -> None:
        ports = {name: servers.free_port() for name in ("8000", "8001", "9000")}
        ports["6379"], self.port = self.store.port, ports["8001"]
        service, location = blocks(section("writing-a-store.md", "Only checking a session"))
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for name, text in (("check.py", service), ("nginx.conf", NGINX % location)):
            pathlib.Path(folder, name).write_text(
                re.sub("|".join(ports), lambda found: str(ports[found[0]]), text))
        nginx = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
        nginx = [nginx, "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
        for command, port in (([PYTHON, "check.py"], ports["9000"]), (nginx, self.port)):
            self.enterContext(servers.Server(command, port, folder, False))

    def shown(self, token: str) -> str | int:
        """What the application behind nginx learns, or else the status."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port)) as link:
            link.request("GET", "/", headers={"Cookie": f"other=1; session={token}",
                                              "X-User": "forged", "X-Factor": "1"})
            response = link.getresponse()
            return response.read().decode() if response.status == 200 else response.status

    def test_nginx_admits_only_the_current_id_of_an_unbound_login(self) -> None:
        self.start_nginx()
        visitor = self.token("SESSION.ANON", NAMESPACE)
        for token in ("", "x", visitor, self.token("SESSION.CREATE", "other", "ana")):
            self.assertEqual(self.shown(token), 401)
        old = self.token("SESSION.ROTATE", visitor, "USER", "ana")
        self.assertEqual([self.shown(visitor), self.shown(old)], [401, "ana 0"])
        new = self.token("SESSION.ROTATE", old, "FIELDS", 1, "factor", "true")
        self.assertIsNotNone(self.call("SESSION.GET", old), "it is in its grace period")
        self.assertEqual(list(map(self.shown, (old, new, f"{old}~{new}"))), [401, "ana 1", "ana 1"])
        self.bind(new)
        self.assertEqual(self.shown(new), 401)
        self.call("ACL", "SETUSER", "default", "-session.get")
        self.assertEqual(self.shown(new), 500)

    def logged_in(self) -> tuple[Browser, str]:
        browser = Browser(self.enterContext(App(HERE / "recipe", self.store.port, "cloakroom")))
        browser.get("/login", user="ana")
        return browser, browser.cookie.removeprefix("sid=")

    def test_managed_store_refuses_a_bound_session_and_leaves_its_cookie(self) -> None:
        browser, token = self.logged_in()
        self.bind(token)
        browser.get("/set", key="cart", value="3")
        self.assertEqual((browser.got_cookie, browser.user), (False, None))

    def test_managed_store_extends_an_aging_cookie_unless_its_id_was_replaced(self) -> None:
        browser, token = self.logged_in()
        note = json.dumps({"maxAge": 99, "sentAt": 0})
        aging = "SESSION.SET", token, "FIELDS", 1, ".lifetime", note
        self.call(*aging)
        for is_sent in (True, False):
            self.assertEqual((browser.user, browser.got_cookie), ("ana", is_sent))
        self.call(*aging)
        with browser.slow("/me"):
            browser.copy().get("/renew")
        self.assertFalse(browser.got_cookie)


if __name__ == "__main__":
    unittest.main()
