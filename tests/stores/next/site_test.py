"""What cloakroom-session/next does beyond the stores' contract. build.py must have run."""

import contextlib
import http.client
import http.server
import json
import pathlib
import re
import socket
import sys
import tempfile
import threading
import time
import unittest
import urllib.request

from build import HERE, ROOT, SITE

sys.path += [str(ROOT / path) for path in ("tests/e2e", "tests/e2e/people", "tests/stores")]

import apps  # noqa: E402
from apps import App, Browser  # noqa: E402
from browser import Browser as Chromium  # noqa: E402
from device_keys import DeviceKey  # noqa: E402
from nginx import Nginx, certificate  # noqa: E402
from on_disk import wait_for  # noqa: E402
from places import HEAD_STARTS, Place  # noqa: E402

apps.PATIENCE = 600  # `next dev` compiles during a request


def page(browser, path, **query):
    return browser.receive(browser.send(path, **query))[1].decode()


def header(browser, name):
    return "\n".join(value for key, value in browser.headers if key.lower() == name)


class SiteCase(unittest.TestCase):
    folder = HERE
    variables = {}

    @classmethod
    def setUpClass(cls):
        cls.place = cls.enterClassContext(Place())
        more = cls.variables | {"CLOAKROOM_URL": f"redis://127.0.0.1:{cls.place.port}"}
        cls.app = cls.enterClassContext(
            App(cls.folder, cls.place.port, "cloakroom", timeout_ms=60000, more=more))

    def login(self, user="ana"):
        browser = Browser(self.app)
        browser.get("/login", user=user)
        return browser

    def age(self, cookie):
        """Makes the session's cookie seem old."""
        self.place.call("SESSION.SET", cookie.removeprefix("sid="), "FIELDS", 1, ".lifetime",
                        json.dumps({"maxAge": 1000, "sentAt": 0}))

    def submit(self, browser, url, button, **values):
        browser.get(url)
        browser.sees("hydrated")
        browser.fill(**values)
        browser.click(button)


class Requests(SiteCase):
    def test_get_session_reads_once_for_the_proxy_and_all_components(self):
        browser, sent = self.login(), []
        with self.app.tap.calling(sent.append):
            self.assertIn("user=ana", page(browser, "/account", guarded=1))
        self.assertEqual(sent, [b"SESSION.GET"])

    def test_get_session_returns_a_read_only_session(self):
        self.assertEqual(self.login().status("/routes/assign"), 500)

    def test_session_read_extends_the_cookie_and_makes_the_response_private(self):
        browser = self.login()
        for path, text in (("/", "user=ana"), ("/account", "user=ana"), ("/about", "static page"),
                           ("/me", "ana")):
            self.age(browser.cookie)
            self.assertIn(text, page(browser, path))
            self.assertIn(f"{browser.cookie}; Max-Age=1000;", header(browser, "set-cookie"), path)
            self.assertRegex(header(browser, "cache-control"), "private|no-store")
            page(browser, path)
            self.assertEqual(header(browser, "set-cookie"), "")

    def test_slow_session_read_does_not_overwrite_a_newer_cookie(self):
        for path in ("/renew", "/login"):
            browser = self.login()
            self.age(browser.cookie)
            with browser.slow("/me"):
                browser.get(path, user="ana")
            self.assertEqual(header(browser, "set-cookie"), "")

    def test_responses_that_use_the_session_are_not_cached(self):
        browser = self.login()
        for path, query in (("/", {}), ("/routes/public", {}), ("/about", {"guarded": 1})):
            self.assertEqual(browser.status(path, **query), 200)
            self.assertRegex(header(browser, "cache-control"), "private|no-store")
            self.assertEqual(header(browser, "cdn-cache-control"), "")
            self.assertNotRegex(page(Browser(self.app), path, **query), r"\bana\b")
        self.assertEqual(browser.status("/routes/cached"), 500)
        page(browser, "/about")
        self.assertIn("s-maxage", header(browser, "cache-control"))

    def test_login_keeps_its_cookie_when_a_route_throws(self):
        for name, status in (("redirect", 307), ("missing", 404), ("broken", 500), ("fetch", 307)):
            browser = Browser(self.app)
            self.assertEqual(browser.status(f"/routes/{name}"), status)
            self.assertEqual(header(browser, "set-cookie").count("sid="), 1)
            self.assertEqual(browser.user, "ana")

    def test_proxy_can_protect_a_route_and_log_a_user_in(self):
        browser = Browser(self.app)
        self.assertEqual(browser.status("/account", guarded=1), 307)
        self.assertIn("user=bob", page(browser, "/account", guarded=1, **{"as": "bob"}))
        self.assertEqual((browser.user, browser.other_cookies), ("bob", {"theme": "theme=dark"}))

    def test_proxy_extends_the_cookie_without_access_to_the_node_response(self):
        browser = Browser(self.app)
        browser.get("/login", user="ana", detached=1)
        self.age(browser.cookie)
        self.assertIn("user=ana", page(browser, "/", detached=1))
        self.assertIn("Max-Age=1000;", header(browser, "set-cookie"))
        self.assertEqual(header(browser, "cache-control"), "no-store")

    def test_rewrites_and_pipelined_requests_log_no_warning_of_a_leak(self):
        backend = self.enterContext(
            http.server.HTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler))
        threading.Thread(target=backend.serve_forever).start()
        self.addCleanup(backend.shutdown)
        browser = self.login()
        self.age(browser.cookie)
        self.assertEqual(browser.status("/about", backend=backend.server_port), 501)
        self.assertIn("Max-Age=1000;", header(browser, "set-cookie"))
        request = "GET /about HTTP/1.1\r\nHost: shop\r\n"
        with socket.create_connection(("127.0.0.1", self.app.port), apps.PATIENCE) as pipeline:
            pipeline.sendall(("\r\n".join([request] * 21) + "Connection: close\r\n\r\n").encode())
            with pipeline.makefile("rb") as replies:
                self.assertEqual(replies.read().count(b"HTTP/1.1 200"), 21)
        self.assertNotIn("MaxListenersExceededWarning", self.app.log())

    def test_with_session_refuses_to_change_the_id_during_rendering(self):
        self.assertIn("Account: NOCOOKIE", page(self.login(), "/account"))

    def test_with_session_can_write_after_the_response_was_sent(self):
        browser = Browser(self.app)
        browser.get("/routes/after")
        wait_for(lambda: browser.sees("cart") == ("ana", "late"))

    def test_error_classes_work_with_instanceof_across_bundles(self):
        self.assertIs(Browser(self.app).get("/routes/error"), True)

    def test_store_outage_at_startup_fails_only_pages_that_need_the_session(self):
        browser = self.login()
        with App(HERE, self.place.port, "cloakroom") as browser.app:
            with self.place.crashed("ana"):
                self.assertEqual((browser.status("/me"), browser.status("/about")), (503, 200))
            wait_for(lambda: browser.status("/me") == 200)
            self.assertEqual(browser.user, "ana")
        wait_for(lambda: browser.copy(self.app).status("/me") == 200)

    def test_better_auth_connects_on_first_use(self):
        user = Browser(self.app).get("/better-auth")
        self.assertEqual(len(self.place.call("SESSION.LIST", "auth", user)[1]), 1)

    def test_core_api_example_shares_sessions_with_the_next_adapter(self):
        browser = self.login()
        self.assertEqual(browser.get("/recipe"), "ana")
        browser.get("/recipe", user="bob")
        self.assertEqual(browser.user, "bob")


class Actions(SiteCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser = cls.enterClassContext(Chromium())
        cls.url = f"http://127.0.0.1:{cls.app.port}/"

    def setUp(self):
        self.browser.delete_all_cookies()

    @contextlib.contextmanager
    def slow(self, button, **values):
        with socket.create_server(("127.0.0.1", 0)) as gate:
            gate.settimeout(apps.PATIENCE)
            self.submit(self.browser, self.url, button, gate=gate.getsockname()[1], **values)
            with gate.accept()[0]:
                yield

    def test_login_redirects_and_logout_clears_prefetched_pages(self):
        browser = self.browser
        browser.errors()
        self.submit(browser, self.url, "Log in", user="ana")
        browser.sees("user=ana cart=gift", "main")
        browser.click("Home")
        browser.click("Save")
        browser.sees("user=ana cart=tea", "form")
        browser.click("Log out")
        browser.sees("user=null", "form")
        browser.click("Account")
        browser.sees("user=null", "main")
        self.assertEqual((browser.get_cookies(), browser.errors()), ([], []))

    def test_session_read_extends_the_cookie_after_a_redirect_and_in_a_server_action(self):
        browser = self.browser
        for button, text in (("Leave", "Account:"), ("Save", "cart=tea")):
            browser.delete_all_cookies()
            self.submit(browser, self.url, "Log in here", user="ana")
            browser.sees("user=ana")
            old = browser.get_cookie("sid")
            self.age(old["value"])
            browser.click(button)
            browser.sees(text)
            if button == "Leave":
                browser.refresh()
                browser.sees("user=ana")
            self.assertLess(browser.get_cookie("sid")["expiry"], old["expiry"], button)

    def test_write_after_a_logout_is_dropped(self):
        self.submit(self.browser, self.url, "Log in here", user="bob")
        self.browser.sees("user=bob")
        with self.slow("Save"):
            self.place.call("SESSION.REVOKE", "shop", "bob", "ALL")
        self.browser.sees("user=null cart=null")

    def test_logout_everywhere_rejects_concurrent_logins_but_not_one_in_the_same_request(self):
        def is_forbidden():
            return self.browser.execute_script("return performance.getEntriesByType('resource')"
                                               ".some((each) => each.responseStatus === 403)")

        def is_refused(head_start):
            with self.slow("Log in here", user="eve"):
                time.sleep(head_start)
                self.place.call("SESSION.REVOKE", "shop", "eve", "ALL")
            wait_for(lambda: is_forbidden() or self.place.call("SESSION.LIST", "shop", "eve")[1])
            return is_forbidden()

        self.assertTrue(any(map(is_refused, HEAD_STARTS)))
        self.assertEqual(self.place.call("SESSION.LIST", "shop", "eve")[1], [])
        self.submit(self.browser, self.url, "Reset", user="eve")
        self.browser.sees("user=eve", "main")


class Binding(SiteCase):
    variables = {"DEVICE_MAX_AGE": "5"}

    def test_bind_to_device_rejects_a_stolen_cookie(self):
        self.assertTrue(header(self.login(), "secure-session-registration"), "the first request")
        keys, flags = self.enterContext(certificate())
        proxy = self.enterContext(Nginx(keys, self.app.port))
        owner = self.enterContext(Chromium(*flags))
        for user, button in (("bob", "Log in here"), ("eve", "Log in")):
            self.submit(owner, proxy.url, button, user=user)
            owner.sees(f"user={user}")
            thief = Browser(self.app)
            thief.cookie = "sid=" + owner.get_cookie("sid")["value"]
            wait_for(lambda: "user=null cart=null refused=true" in page(thief, "/"), 120)
            owner.delete_cookie("sid.device")
            owner.get(proxy.url)
            owner.sees(f"user={user}")

        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.app.port)) as to:
            to.request("GET", "/routes/public", headers={
                "Cookie": thief.cookie, "Secure-Session-Skipped": "unreachable"})
            self.assertGreaterEqual(thief.receive(to)[0], 500)
        self.assertIn("sid.wait=", header(thief, "set-cookie"))
        thief.get("/set", key="cart", value="guest")
        self.assertIn("user=null cart=guest refused=true", page(thief, "/"))
        thief.get("/login", user="eve")
        self.assertEqual(thief.sees("cart"), ("eve", "guest"))


class Development(SiteCase):
    variables = {"DEVICE_MAX_AGE": "600"}

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        about = (HERE / "app.json").read_text()
        (cls.folder / "app.json").write_text(about.replace('"start"', '"dev"'))
        super().setUpClass()

    def test_hot_reload_reuses_the_redis_client(self):
        browser, module = Browser(self.app), SITE / "lib/session.ts"
        browser.get("/shop/login/", user="ana")
        source = module.read_text()
        self.addCleanup(module.write_text, source)
        for edit in ("first edit", "second edit"):
            module.write_text(f"{source}console.log('{edit}');")
            wait_for(lambda: browser.get("/shop/me/")["user"] and edit in self.app.log(), 600)
        self.assertEqual(self.app.log().count("creating a client"), 1)

    def test_bind_to_device_follows_base_path_and_trailing_slash(self):
        browser = Browser(self.app)
        browser.get("/shop/login/", user="ana")
        path, challenge = re.findall(r'"(.*?)"', header(browser, "secure-session-registration"))
        proof = urllib.request.Request(f"http://127.0.0.1:{self.app.port}{path}", b"", {
            "Secure-Session-Response": DeviceKey().register(challenge)})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(proof) as response:
            self.assertEqual(json.load(response)["refresh_url"], path)


if __name__ == "__main__":
    unittest.main(verbosity=2)
