#!/usr/bin/python3
"""The example site where browsers seldom get: races, failures of the store, bad input, and a start
by hand."""

import os
import re
import socket
import subprocess
import sys
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import argon2
import redis

import servers

SITE = servers.ROOT / "client/examples/shop"
sys.path += [str(SITE), str(servers.ROOT / "client/python")]

import shop  # noqa: E402
from cloakroom.flask import CloakroomInterface  # noqa: E402

ANA = {"email": "ana@example.org", "username": "Ana", "password": "first of Ana"}


def csrf_token(device):
    return re.search(r'name="csrf_token" value="(.*?)"', device.get("/").text)[1]


def post(device, path, **fields):
    return device.post(path, data={"csrf_token": csrf_token(device), **fields},
                       follow_redirects=True)


def is_in(device):
    return device.get("/account").status_code == 200


class PagesTest(unittest.TestCase):
    def setUp(self):
        server = self.enterContext(servers.cloakroom("--appendonly", "no", "--save", ""))
        self.client = self.enterContext(redis.Redis("127.0.0.1", server.port))
        shop.app.session_interface = CloakroomInterface(self.client, "shop", user="user",
                                                        label="email")
        shop.app.secret_key, shop.app.logger.disabled = "of the test", True
        shop.HASHER = argon2.PasswordHasher(time_cost=1, memory_cost=8, parallelism=1)
        self.store = shop.app.session_interface.cloakroom
        self.ana, self.other = shop.app.test_client(), shop.app.test_client()
        self.assertIn("Hello, Ana", post(self.ana, "/signup", **ANA).text)

    def before(self, command, action):
        """Runs `action` when the site next sends `command`."""
        send = self.client.execute_command

        def intercept(name, *words, **options):
            if name == command:
                del self.client.execute_command
                action()
            return send(name, *words, **options)
        self.client.execute_command = intercept

    def test_login_fails_if_the_password_changes_concurrently(self):
        self.before("SESSION.ROTATE", lambda: self.store.end_all_devices(1, keep="another token"))
        self.assertIn("Wrong email or password", post(self.other, "/login", **ANA).text)
        self.assertFalse(is_in(self.other))

    def test_password_change_ends_a_concurrent_login_with_the_old_password(self):
        self.before("USER.SET", lambda: self.store.login(1))
        post(self.ana, "/password", **ANA, new_password="second of Ana")
        self.assertEqual((len(self.store.devices(1)), is_in(self.ana)), (1, True))

    def test_password_change_fails_if_a_concurrent_change_came_first(self):
        first = shop.HASHER.hash("first")
        self.before("USER.SET", lambda: self.store.set_user(1, {"pw": first}))
        self.assertIn("Not changed", post(self.ana, "/password", **ANA, new_password="8" * 8).text)
        self.assertEqual(self.store.get_user(1).fields["pw"], first)

    def click_twice(self, device, path, overlap, **fields):
        """Sends a form twice. The first request runs while the second is about to send the command
        `overlap`, or else before it. The browser keeps only the second reply."""
        form = {"csrf_token": csrf_token(device), **fields}
        cookie = next(each.value for each in device.cookie_jar)

        def first():
            browser = shop.app.test_client(use_cookies=False)
            with ThreadPoolExecutor() as pool:
                pool.submit(browser.post, path, data=form,
                            headers={"Cookie": f"shop={cookie}"}).result()
        if overlap:
            self.before(overlap, first)
        else:
            first()
        return device.post(path, data=form, follow_redirects=True).text

    def test_a_double_click_on_sign_up_logs_in_as_one_device(self):
        ben = {**ANA, "email": "ben@example.org", "username": "Ben"}
        post(self.other, "/cart/hat/add")
        page = self.click_twice(self.other, "/signup", "ID.NEXT", **ben)
        self.assertRegex(page, "(?s)Hello, Ben.*/cart/hat/remove")
        [device] = self.store.devices(self.store.find_user("username", "Ben").id)
        self.assertEqual(device.meta["user_label"], ben["email"])
        late = self.click_twice(shop.app.test_client(), "/signup", None, **{
            **ANA, "email": "c@example.org", "username": "Chloe"})
        self.assertIn("your account exists, so log in", late)

    def test_a_double_click_on_change_password_keeps_the_login(self):
        passwords = [ANA["password"], *(f"number {i} of Ana" for i in range(5))]
        for overlap, old, new in zip(("USER.GET", "INCR", "USER.SET", "SESSION.REVOKE"),
                                     passwords, passwords[1:]):
            with self.subTest(overlap):
                self.store.login(1)
                page = self.click_twice(self.ana, "/password", overlap, password=old,
                                        new_password=new)
                self.assertIn("Your password is changed", page)
                self.assertEqual((len(self.store.devices(1)), is_in(self.ana)), (1, True))
                self.assertEqual(self.store.ended_devices(1)[0].detail, "password changed")
        late = self.click_twice(self.ana, "/password", None, password=passwords[4],
                                new_password=passwords[5])
        self.assertIn("the first one has changed your password", late)

    def test_failed_revocation_is_never_shown_as_a_success(self):
        for path, error, told in (
                ("/logout-everywhere", redis.ResponseError("PARTIAL shard 1"), "only in part"),
                ("/logout-everywhere", redis.ConnectionError(), "may or may not"),
                ("/password", redis.ResponseError("UNCERTAIN"), "may or may not")):
            self.before("SESSION.REVOKE", mock.Mock(side_effect=error))
            page = post(self.ana, path, **ANA, new_password="second of Ana")
            self.assertEqual(page.status_code, 503)
            self.assertRegex(page.text, f"(?s){told}.*devices may still be logged in")

    def test_store_outage_does_not_log_the_user_out(self):
        with mock.patch.object(self.client, "execute_command", side_effect=redis.ConnectionError):
            with self.ana.get("/static/shop.css") as style:
                self.assertEqual(style.status_code, 200)
            self.assertEqual(self.ana.get("/").status_code, 503)
        self.assertTrue(is_in(self.ana))

    def test_site_tells_the_user_why_the_session_ended(self):
        self.store.send("SESSION.POLICY", "shop", "SET", "history", 60)
        shop.app.config["STORE_USER"], form = "default", {"csrf_token": csrf_token(self.ana)}
        self.store.end_all_devices(1)
        self.assertEqual(self.ana.get("/events").text, "data: ended\n\n")
        page = self.ana.post("/cart/hat/add", data=form, follow_redirects=True)
        self.assertIn("ended from another device", page.text)

    def test_blocked_user_sees_an_explanation_and_keeps_the_cart(self):
        self.store.send("SESSION.POLICY", "shop", "SET", "history", 60)
        shop.app.config["STORE_USER"] = "shop"
        with self.ana.get("/events") as stream:
            self.store.send("SESSION.BLOCK", "shop", 1, "REASON", "only for operators")
            self.assertIn("data: ended", stream.text)
        self.assertIn("logged out because your account was blocked",
                      self.ana.get("/login", follow_redirects=True).text)
        post(self.ana, "/cart/hat/add")
        self.assertNotIn("blocked", post(self.ana, "/login", **{**ANA, "password": "wrong"}).text)
        page = post(self.ana, "/login", **ANA)
        self.assertEqual((page.status_code, is_in(self.ana)), (200, False))
        self.assertIn("Your account is blocked", page.text)
        self.assertNotIn("only for operators", page.text)
        self.store.send("SESSION.UNBLOCK", "shop", 1)
        self.assertIn("/cart/hat/remove", post(self.ana, "/login", **ANA).text)
        self.assertTrue(is_in(self.ana))

    def test_event_streams_are_limited_so_that_pages_still_load(self):
        streams = [self.ana.get("/events") for _ in range(shop.STREAMS_MAX)]
        self.assertIn("retry", self.ana.get("/events").text)
        self.store.end_all_devices(1)
        for stream in streams:
            with stream:
                self.assertIn("data: ended", stream.text)

    def test_forms_without_a_valid_csrf_token_change_nothing(self):
        for path in ("/login", "/logout"):  # as from another site, without the cookie
            self.assertNotIn("Set-Cookie", self.other.post(path, data=ANA).headers)
        planted = csrf_token(self.other)
        post(self.other, "/login", **ANA)
        for token in ("", planted, csrf_token(self.ana)):
            self.assertEqual(post(self.other, "/logout", csrf_token=token).status_code, 400)
        self.assertTrue(is_in(self.other))

    def test_wrong_passwords_on_all_forms_count_toward_one_rate_limit(self):
        wrong = {**ANA, "password": "wrong", "new_password": "second of Ana"}
        # A password change tests two passwords, because it may be the second of a double click.
        for path in ("/password", "/delete", "/delete", "/delete") * (shop.TRIES_MAX // 5):
            self.assertIn("Wrong password", post(self.ana, path, **wrong).text)
        self.assertEqual(post(self.other, "/login", **ANA).status_code, 429)
        self.assertGreater(self.client.ttl("shop:tries:1"), 0)

    def test_forms_explain_invalid_input(self):
        for change, told in (({"email": "\U000e0080@a"}, "no email"), ({"email": ""}, "required"),
                             ({"username": "<b>"}, "has letters"), ({"password": "7"}, "between 8"),
                             ({"email": "b@example.org"}, "another account"),
                             ({"username": "Anna"}, "another account"),
                             ({"password": "not that of Ana"}, "another account")):
            self.assertIn(told, post(self.other, "/signup", **{**ANA, **change}).text)
        for name in ("Ana", "Nobody"):
            self.assertIn("Nobody else", post(self.ana, "/friends", username=name).text)
        self.assertIn("not logged in", post(self.ana, "/devices/none/logout").text)
        self.assertEqual(post(self.ana, "/cart/boat/add").status_code, 404)

    def test_site_escapes_html_in_stored_values(self):
        self.store.login(1, meta={"ip": "<i>"})
        for number in range(2, 112):  # more than a page
            self.store.create_user(number, {"username": f"<i>{number}"})
            self.store.add_friend(1, number)
        self.assertEqual(self.ana.get("/friends").text.count("&lt;i&gt;"), 110)
        self.assertIn("&lt;i&gt;", self.ana.get("/account").text)

    def test_account_deletion_removes_the_user_record_and_all_friendships(self):
        self.store.add_friend(1, 2)
        self.before("USER.DELETE", lambda: self.store.add_friend(3, 1, ask=True))
        post(self.ana, "/delete", **ANA)
        self.assertEqual(self.store.scan_users().items + self.store.scan_friends().items, [])


class StartTest(unittest.TestCase):
    def start(self, *words, flag="-B", **environment):
        """The first line of the site."""
        site = self.enterContext(subprocess.Popen(
            [sys.executable, flag, SITE / "site.py", "--port=0", *words], text=True,
            env={"PATH": os.environ["PATH"], **environment},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(site.terminate)
        return site.stdout.readline()

    def test_example_site_starts_standalone_or_explains_what_is_missing(self):
        node = f"127.0.0.1:{self.enterContext(servers.cloakroom('--requirepass', 'pw')).port}"
        deaf = self.enterContext(socket.socket())
        deaf.bind(("127.0.0.1", 0))
        port = deaf.getsockname()[1]
        self.assertIn("lacks the module redis", self.start(node, flag="-BS"))
        self.assertIn("cannot use Cloakroom", self.start(f"127.0.0.1:{port}"))
        self.assertIn("Authentication required", self.start(node))
        self.assertIn("another --port", self.start(node, f"--port={port}", STORE_PASSWORD="pw"))
        url = self.start(node, "--proxy=127.0.0.1", STORE_PASSWORD="pw").split()[-1]
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as page:
            self.assertRegex(page.headers["Set-Cookie"], "^__Host-shop=.*Secure; HttpOnly")


if __name__ == "__main__":
    unittest.main()
