#!/usr/bin/python3
"""`./dev demo`: two browsers use all of the site while nodes die."""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

import redis

import servers
from browser import Browser
from console_test import support_rules

PHONE = "Mozilla/5.0 (Android 14; Mobile; rv:128.0) Gecko/128.0 Firefox/128.0"
EMAIL, PASSWORD, NEW_PASSWORD = "zoe@example.org", "first of Zoë", "second of Zoë"


def is_alive(node):
    with contextlib.suppress(redis.ConnectionError):
        return node.ping()
    return False


class DemoTest(unittest.TestCase):
    def start(self):
        """Starts the demo with ports that are taken."""
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        self.demo = self.enterContext(subprocess.Popen(
            [sys.executable, "-B", servers.ROOT / "client/examples/shop/demo.py",
             *(f"--{name}-port={taken}" for name in ("site", "console", "store"))],
            stdout=subprocess.PIPE, text=True, env={**os.environ, "TMPDIR": self.folder}))
        self.addCleanup(self.demo.terminate)
        self.told = ""
        while "Ctrl-C" not in self.told:
            line = self.demo.stdout.readline()
            self.assertTrue(line, self.told)
            self.told += line
        self.site, self.console = re.findall(r"http://\S+", self.told)
        self.nodes = [redis.Redis("127.0.0.1", int(port), password=self.password_of("admin"))
                      for port in re.findall(r" 127.0.0.1:(\d+)", self.told)]

    def password_of(self, name):
        return re.search(rf"^  {name} +(\w+)", self.told, re.MULTILINE)[1]

    def log_in(self, browser, email, password):
        browser.get(self.site + "login")
        browser.fill(email=email, password=password)
        browser.follow("Log in")

    def assert_shows(self, browser, text, selector="main"):
        self.assertIn(text, browser.text(selector))
        self.assertFalse(browser.overflows())

    def double_click(self, browser, label):
        """The second click comes while the site hashes a password."""
        browser.execute_script("""const button = document.querySelector('form.fields button');
            button.click();
            setTimeout(() => button.click(), 30);""")
        browser.until(lambda: browser.texts("h1") != [label], "next page")

    def assert_logged_out(self, browser, cause="this session was ended"):
        """The open page goes to the login by itself."""
        browser.sees(f"You were logged out because {cause}", "main")
        self.assertEqual(browser.current_url, self.site + "login")
        self.assert_shows(browser, "Log in", "nav")

    def sign_up_with_a_cart(self, desk):
        desk.get(self.site)
        for item in ("Hat", "Hat", "Coat"):
            desk.follow("Add to cart", item)
        desk.follow("Remove", "Coat")
        visitor = desk.get_cookie("shop")["value"]
        desk.follow("Sign up")
        desk.fill(email="ANA@example.org", username="Zoë", password=PASSWORD)
        desk.follow("Sign up")
        self.assert_shows(desk, "That belongs to another account")
        desk.shoot("site-sign-up")
        desk.fill(email=EMAIL, password=PASSWORD)
        self.double_click(desk, "Sign up")
        self.assert_shows(desk, "Hello, Zoë")
        self.assertEqual(desk.texts("#cart li"), ["2 × Hat Remove", "Total €70"])
        self.assertNotEqual(desk.get_cookie("shop")["value"], visitor)
        desk.shoot("site-cart")

    def make_friends(self, desk, phone):
        desk.follow("Friends")
        for name in ("ana", "Ben"):
            desk.fill(username=name)
            desk.follow("Send request")
        desk.follow("Withdraw", "Ben")
        self.assertEqual(desk.texts("#sent b"), ["Ana"])
        self.log_in(phone, "ana@example.org", self.password_of("ana@example.org"))
        phone.follow("Friends")
        phone.shoot("site-friends")
        phone.follow("Accept", "Zoë")
        phone.follow("Decline", "Farah")
        phone.follow("Remove", "Ben")
        self.assertCountEqual(phone.texts("#friends b, #received b"),
                              ["Zoë", "Chloe", "Kofi", "Lena"])
        phone.follow("Log out")
        self.assert_shows(phone, "You are logged out.")

    def kill_nodes(self, desk):
        """Kills the user's primary, and the site's node unless it is the replica."""
        def is_in_step():
            status = json.loads(self.nodes[0].execute_command("CLUSTER", "STATUS"))
            return len(status["voters"]) == 5 and all(node["in_step"] for node in status["nodes"])
        desk.until(is_in_step, "cluster that can lose two nodes")
        token = desk.get_cookie("shop")["value"]
        slot = self.nodes[0].execute_command("CLUSTER", "KEYSLOT", token)
        copies = next(each[2:] for each in self.nodes[0].execute_command("CLUSTER", "SLOTS")
                      if each[0] <= slot <= each[1])
        by_id = {node.execute_command("CLUSTER", "MYID"): node for node in self.nodes}
        primary, replica = (by_id[copy[2]] for copy in copies)
        used = next(node for node in self.nodes
                    if any(client["user"] == "shop" for client in node.client_list()))
        for node in {primary, used} - {replica}:
            os.kill(node.info()["process_id"], signal.SIGKILL)

        def is_whole():
            with contextlib.suppress(redis.ResponseError):
                return replica.execute_command("SESSION.STATS") and replica.role()[0] == b"master"
        desk.until(is_whole, "failover")

    def restart_nodes(self, desk):
        """The printed command brings the nodes back, and the made-up people still log in."""
        def logins():
            with contextlib.suppress(redis.RedisError):
                stats = [node.execute_command("SESSION.STATS", "shop") for node in self.nodes][0]
                return stats[stats.index(b"logins") + 1]
            return 0
        os.kill(int(re.search(r"kill -USR1 (\d+)", self.told)[1]), signal.SIGUSR1)
        before = desk.until(logins, "answer of all nodes")
        desk.until(lambda: logins() > before, "traffic")

    def lose_all_nodes(self, desk):
        processes = [node.info()["process_id"] for node in self.nodes]
        for process in processes:
            os.kill(process, signal.SIGKILL)
        desk.until(lambda: not any(os.path.exists(f"/proc/{each}") for each in processes), "end")
        self.restart_nodes(desk)
        self.log_in(desk, "ana@example.org", self.password_of("ana@example.org"))
        self.assert_shows(desk, "Hello, Ana")

    def end_devices(self, desk, phone):
        desk.follow("Account")
        first, second = desk.texts("#devices li")
        self.assertRegex(first, "Chrome on Linux this device 127.0.0.1")
        self.assertRegex(second, "Firefox on Android 127.0.0.1")
        desk.shoot("site-devices")
        desk.follow("Log out", "Android")
        self.assertEqual(len(desk.texts("#devices li")), 1)
        self.assert_logged_out(phone)
        phone.shoot("site-logged-out")

        self.log_in(phone, EMAIL, PASSWORD)
        phone.follow("Account")
        self.assert_shows(phone, "Android this device")
        phone.shoot("site-devices-phone")
        phone.follow("Log out everywhere")
        self.assert_shows(phone, "You are logged out everywhere")
        self.assert_logged_out(desk)

    def call_support(self, desk, phone):
        self.log_in(phone, EMAIL, PASSWORD)
        desk.get(self.console)
        desk.fill(account="support", password=self.password_of("support") + "\n")
        desk.until(lambda: desk.texts("header + main:not([aria-busy]) h1"), "page")
        desk.fill(ns="shop", user=EMAIL + "\n")
        desk.click("End all sessions")
        desk.click("Yes, log out")
        desk.sees("Revoked by support")
        phone.sees("You were logged out because our support")
        desk.fill(user="ben@ex\n")
        desk.sees("Users with a matching label")
        node = next(node for node in self.nodes if is_alive(node))
        rules = next(line for line in node.acl_list() if line.startswith("user support ")).split()
        self.assertCountEqual([rule for rule in rules if rule.startswith(("+", "ns:"))],
                              support_rules(), "the manual's account")

    def change_password(self, desk, phone):
        for browser in (desk, phone):
            self.log_in(browser, EMAIL, PASSWORD)
        desk.follow("Account")
        desk.follow("Change password")
        desk.fill(password=PASSWORD, new_password=NEW_PASSWORD)
        self.double_click(desk, "Change password")
        self.assert_shows(desk, "this device")
        self.assert_logged_out(phone, "your password was changed")
        self.log_in(phone, EMAIL, PASSWORD)
        self.assert_shows(phone, "Wrong email or password")
        self.log_in(phone, EMAIL, NEW_PASSWORD)
        phone.follow("Friends")
        self.assertEqual(phone.texts("#friends b"), ["Ana"])

    def delete_account(self, desk, phone):
        desk.follow("Delete account")
        desk.fill(password=NEW_PASSWORD)
        desk.follow("Delete account")
        self.assert_shows(desk, "Your account is deleted")
        phone.sees("Log in", "nav")
        self.log_in(phone, EMAIL, NEW_PASSWORD)
        self.assert_shows(phone, "Wrong email or password")

    def test_demo_site_works_from_signup_to_account_deletion_while_nodes_fail(self):
        self.start()
        desk = self.enterContext(Browser())
        phone = self.enterContext(Browser(f"--user-agent={PHONE}"))
        phone.look(360, 800, dark=True)
        self.sign_up_with_a_cart(desk)
        self.make_friends(desk, phone)
        phone.follow("Shop")
        phone.follow("Add to cart", "Umbrella")
        self.log_in(phone, EMAIL.upper(), PASSWORD)
        self.kill_nodes(desk)
        phone.refresh()
        self.assert_shows(phone, "1 × Umbrella", "#cart")
        phone.shoot("site-cart-phone")
        self.end_devices(desk, phone)
        self.call_support(desk, phone)
        self.change_password(desk, phone)
        self.delete_account(desk, phone)
        self.assertEqual(desk.errors() + phone.errors(), [])
        self.restart_nodes(desk)
        self.lose_all_nodes(desk)

        with open(f"/proc/{self.demo.pid}/task/{self.demo.pid}/children") as file:
            children = file.read().split()
        self.demo.send_signal(signal.SIGINT)
        self.assertEqual(self.demo.wait(), 0)
        self.assertEqual([os.path.exists(f"/proc/{child}") for child in children], [False] * 4)
        self.assertEqual(os.listdir(self.folder), [])


if __name__ == "__main__":
    unittest.main()
