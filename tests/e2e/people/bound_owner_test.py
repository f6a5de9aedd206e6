#!/usr/bin/python3
"""Device binding does not lock the owner out: Chromium with Express and Django, behind nginx.

Both sites log in with two forms, and keep the CSRF token and the pending user in the session."""

import contextlib
import http.client
import json
import pathlib
import re
import sys
import tempfile
import threading
import unittest

import servers
from browser import WAIT_S, Browser
from nginx import Nginx, certificate

HERE = pathlib.Path(__file__).resolve().parent


def setUpModule():
    OwnerCases.keys, flags = unittest.enterModuleContext(certificate())
    OwnerCases.browser = unittest.enterModuleContext(Browser(*flags))


class OwnerCases:
    def start(self, prefix="", names_prefix=True, **settings):
        """Starts a site with these settings of the binding, and logs ana in."""
        self.store, self.port = self.enterContext(servers.cloakroom()), servers.free_port()
        arguments = [str(self.port), f"redis://127.0.0.1:{self.store.port}", json.dumps(settings)]
        self.enterContext(servers.Server([*self.COMMAND, *arguments], self.port, tempfile.mkdtemp(),
                                         own_folder=True))
        self.nginx = self.enterContext(
            Nginx(self.keys, self.port, prefix=prefix, names_prefix=names_prefix))
        self.browser.execute_cdp_cmd("Network.clearBrowserCookies", {})
        self.log_in("ana")

    def count(self, name):
        with contextlib.closing(self.store.connect()) as connection:
            return int(re.search(rf"{name}:(\d+)", connection.call("INFO", "stats").decode())[1])

    def cookie(self, name):
        return (self.browser.get_cookie(name) or {}).get("value")

    def page(self, path="/me"):
        self.browser.get(self.nginx.url + path)
        return self.browser.text()

    def page_after_expiry(self):
        self.browser.delete_cookie("sid.device")
        return self.page()

    def log_in(self, user):
        self.page(f"/login?user={user}")
        self.browser.follow("Go")
        old = self.cookie("sid.device")
        self.browser.follow("Go")
        self.browser.until(lambda: self.cookie("sid.device") not in (None, old), "registration")
        self.assertEqual(self.page(), user)

    def other_client(self, path, **headers):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port)) as site:
            site.request("GET", path, headers=headers)
            return site.getresponse().read().decode()

    def await_enforcement(self):
        """Just after a registration, the server still admits requests without a device cookie."""
        copy = f"sid={self.cookie('sid')}"
        self.browser.until(lambda: self.other_client("/me", Cookie=copy) == "refused", "refusal")

    def hold(self, name):
        """Has nginx hold these requests. Returns events for their arrival and their release."""
        arrived, released = threading.Event(), threading.Event()

        def wait():
            arrived.set()
            released.wait()

        self.nginx.before[name] = wait
        self.addCleanup(released.set)
        return arrived, released

    def test_login_works_after_the_browser_has_lost_its_key(self):
        self.start(prefix="/app")
        self.await_enforcement()
        bound = self.cookie("sid")
        self.nginx.before["refresh"] = lambda: 401
        self.assertEqual(self.page_after_expiry(), "refused")
        self.nginx.before.clear()
        self.page("/login")
        self.assertEqual(self.cookie("sid"), bound)
        self.assertTrue(self.cookie("sid.guest"))
        self.log_in("ana")
        self.assertIsNone(self.cookie("sid.guest"))
        self.assertEqual(self.count("binding_offers"), 2)
        self.assertEqual(self.count("binding_registrations"), 2)

    def test_failed_binding_refresh_is_treated_as_an_outage_for_a_limited_time(self):
        self.start()
        self.await_enforcement()
        counted = self.count("wrong_device_requests")
        self.nginx.before["refresh"] = lambda: 500
        self.assertEqual(self.page_after_expiry(), "unavailable")
        self.assertGreater(self.count("wrong_device_requests"), counted)
        self.nginx.before.clear()
        self.browser.until(lambda: self.page() != "unavailable", "refresh")
        self.assertEqual(self.browser.text(), "ana")
        self.assertIsNone(self.cookie("sid.wait"))

        self.nginx.before["refresh"] = lambda: 500
        self.assertEqual(self.page_after_expiry(), "unavailable")
        earlier = int(self.cookie("sid.wait")) - 601
        self.browser.add_cookie({"name": "sid.wait", "value": str(earlier), "secure": True})
        self.assertEqual(self.page(), "refused")
        self.log_in("ana")

    def test_delayed_request_is_accepted_after_several_device_cookie_refreshes(self):
        self.start()
        arrived, released = self.hold("/me?late")
        self.browser.execute_script("window.late = fetch('me?late').then((reply) => reply.text())")
        self.assertTrue(arrived.wait(WAIT_S))
        for _ in range(3):
            self.browser.delete_cookie("sid.device")
            self.browser.execute_script("return fetch('me').then((reply) => reply.text())")
            self.assertTrue(self.cookie("sid.device"))
        released.set()
        self.assertEqual(self.browser.execute_script("return window.late"), "ana")

    def test_switching_users_keeps_the_new_device_key_despite_a_late_refresh(self):
        self.start(max_age=119)  # Chromium refreshes in the background in the last two minutes
        arrived, released = self.hold("refresh")
        self.browser.until(lambda: self.page() and arrived.is_set(), "refresh")
        self.log_in("bob")
        released.set()
        self.browser.delete_cookie("sid.device")
        self.browser.until(lambda: self.page() == "refused" or self.cookie("sid.device"), "refresh")
        self.assertEqual(self.page(), "bob")

    def test_device_binding_works_behind_a_proxy_that_strips_a_path_prefix(self):
        self.start(prefix="/app", names_prefix=False, path="/app/.cloakroom/device")
        self.assertEqual(self.page_after_expiry(), "ana")
        self.assertTrue(self.cookie("sid.device"))

    def test_token_in_a_url_needs_the_device_cookie(self):
        self.start()
        self.await_enforcement()
        path = f"/api?token={self.page('/token')}"
        self.assertEqual(self.other_client(path), "none")
        self.browser.delete_cookie("sid")
        self.assertEqual(self.page(path), "ana")

    def test_allowed_refresh_initiators_controls_refreshes_from_cross_site_links(self):
        for settings, refreshes in [({}, True), ({"allowed_refresh_initiators": []}, False)]:
            self.start(**settings)
            self.browser.get(f"https://127.0.0.1:{self.nginx.port}/cookies")
            self.browser.execute_cdp_cmd("Network.deleteCookies",
                                         {"name": "sid.device", "url": self.nginx.url})
            self.browser.execute_script("location = arguments[0]", f"{self.nginx.url}/cookies")
            self.browser.sees("sid=")
            self.assertEqual("sid.device=" in self.browser.text(), refreshes)


class ExpressTest(OwnerCases, unittest.TestCase):
    COMMAND = ["node", f"{HERE}/bound_express.js"]


class DjangoTest(OwnerCases, unittest.TestCase):
    COMMAND = ["env", f"PYTHONPATH={servers.ROOT}/client/python", sys.executable, "-B",
               f"{HERE}/bound_django.py"]


if __name__ == "__main__":
    unittest.main()
