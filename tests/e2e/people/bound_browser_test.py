#!/usr/bin/python3
"""Device binding with a real Chromium, the example site behind nginx, and a cluster."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import servers
from browser import Browser
from clusters import ClusterCase, primary_of
from nginx import SHOP, Nginx, certificate
from slow import slow

SESSION_COOKIE, DEVICE_COOKIE, MAX_AGE_S = "__Host-shop", "__Host-shop.device", 5
REFUSED = "refused"


def device_cookie(browser):
    return (browser.get_cookie(DEVICE_COOKIE) or {}).get("value")


def copy_cookie(owner, thief, name):
    """The copy does not expire in the thief's browser."""
    if cookie := owner.get_cookie(name):
        thief.add_cookie({"name": name, "value": cookie["value"], "secure": True})


class BoundBrowserTest(ClusterCase):
    def start(self, script, *words):
        self.log = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "log")
        program = self.enterContext(subprocess.Popen(
            [sys.executable, "-B", SHOP / script, "--bind-to-device", *words], text=True,
            env={"PATH": os.environ["PATH"], "CLOAKROOM_BUILD": str(servers.BUILD)},
            stdout=subprocess.PIPE, stderr=self.enterContext(self.log.open("w"))))
        self.addCleanup(program.terminate)
        return program.stdout

    def open_browser(self, url, flags):
        browser = self.enterContext(Browser(*flags))
        browser.home = f"{url}/"
        browser.get(browser.home)
        return browser

    def open_site(self, nodes):
        told = self.start("site.py", "--port=0", "--proxy=127.0.0.1",
                          f"--device-max-age={MAX_AGE_S}",
                          *(f"{node.host}:{node.port}" for node in nodes)).readline()
        port = int(re.search(r":(\d+)/", told)[1])
        folder, flags = self.enterContext(certificate())
        proxies = [self.enterContext(Nginx(folder, port, f"127.0.0.{last}")) for last in (1, 2)]
        self.owner, self.thief = (self.open_browser(each.url, flags) for each in proxies)

    def sign_up(self):
        self.owner.follow("Sign up")
        self.owner.fill(email="ana@example.org", username="Ana", password="first of Ana")
        self.owner.follow("Sign up")
        self.owner.until(lambda: device_cookie(self.owner), "registration")

    def heading(self, browser):
        browser.get(browser.home)
        return REFUSED if "Please log in again" in browser.text() else browser.text("h1")

    def reload_until(self, browser, heading):
        browser.until(lambda: self.heading(browser) == heading, repr(heading))

    def let_cookie_expire(self):
        """A page of the site could reconnect and refresh the cookie, and a picture cannot."""
        self.owner.get(self.owner.home + "static/hat.svg")
        self.owner.until(lambda: not device_cookie(self.owner), "end of the device cookie")

    def assert_refreshes(self):
        self.let_cookie_expire()
        self.assertEqual(self.heading(self.owner), "Hello, Ana")

    def steal(self):
        """Copies the owner's cookies, until the thief has used a copy before it expires."""
        def is_in():
            self.heading(self.owner)
            for name in (SESSION_COOKIE, DEVICE_COOKIE):
                copy_cookie(self.owner, self.thief, name)
            return self.heading(self.thief) == "Hello, Ana"
        self.thief.until(is_in, "use of the copied cookies")

    def test_demo_binds_a_session_to_its_device_and_lets_a_refused_browser_log_in(self):
        def log_in(browser):
            browser.fill(email="ana@example.org", password=re.search(r"\.org +(\w+)", told)[1])
            browser.follow("Log in")
            browser.until(lambda: device_cookie(browser), "registration")

        output, told = self.start("demo.py", "--site-port=0", "--console-port=0",
                                  "--store-port=0"), ""
        while "Ctrl-C" not in told:
            self.assertTrue(line := output.readline(), self.log.read_text())
            told += line
        url = re.search(r"https://localhost:\d+", told)[0]
        flags = re.search(r'chromium --user-data-dir=".*" (.*)', told)[1].split()
        owner, other = self.open_browser(url, flags), self.open_browser(url, flags)
        owner.follow("Log in")
        log_in(owner)
        copy_cookie(owner, other, SESSION_COOKIE)
        self.reload_until(other, REFUSED)
        other.get(other.home + "login")  # a click would submit the form if it is shown already
        log_in(other)
        other.follow("Account")
        self.assertCountEqual(other.texts("#devices mark"),
                              ["this device", *["bound to its device"] * 2])

    @slow
    def test_new_login_replaces_the_device_binding_of_the_previous_session(self):
        self.open_site(self.form(1))
        owner = self.owner
        self.sign_up()
        for _ in range(2):
            owner.delete_cookie(SESSION_COOKIE)
            owner.get(owner.home)
            owner.follow("Log in")
            owner.fill(email="ana@example.org", password="first of Ana")
            owner.follow("Log in")
            for _ in range(2):
                self.assert_refreshes()
        owner.follow("Account")
        self.assertEqual(len(owner.texts("#devices li")), 3)

    @slow
    def test_device_binding_rejects_stolen_cookies_and_keeps_the_owner_logged_in(self):
        self.needs_failover = True
        nodes = self.form(3)
        self.open_site(nodes)
        owner, thief = self.owner, self.thief
        self.sign_up()
        for _ in range(2):
            self.assert_refreshes()

        self.steal()
        self.reload_until(thief, REFUSED)
        thief.shoot("site-wrong-device")
        owner.get(owner.home + "account")
        [device] = owner.texts("#devices li")
        self.assertRegex(device, "this device bound to its device.* 127.0.0.2 ")
        owner.shoot("site-devices-bound")

        (primary := primary_of(nodes)).kill()
        others = [node for node in nodes if node is not primary]
        others[0].insist("SET", "after", "failover")
        self.assert_refreshes()
        self.assertEqual(self.heading(thief), REFUSED)

        for node in others:
            node.kill()
        self.let_cookie_expire()
        self.assertEqual(self.heading(owner), "This page is not available")
        self.assertIn("proof cannot be checked", self.log.read_text())
        for node in nodes:
            node.start()
        self.reload_until(owner, "Hello, Ana")
        self.assert_refreshes()
        self.assertEqual(self.heading(thief), REFUSED)

        self.steal()
        self.assertEqual(nodes[0].call("SESSION.REVOKE", "shop", 1, "ALL"), 1)
        for browser in (owner, thief):
            self.reload_until(browser, "Dressed for any weather")


if __name__ == "__main__":
    unittest.main()
