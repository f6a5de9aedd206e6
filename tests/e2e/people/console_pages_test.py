"""The pages of `cloakroom-cli console`, in Chromium."""

import re
import signal
import unittest

from selenium.webdriver.common.keys import Keys

from browser import Browser
from clusters import ShardsCase, nodes_of
from console_test import FIREFOX, Console, populate, single_server

MARKUP = "<img src=x onerror=alert(1)>"


class Pages(ShardsCase):
    @classmethod
    def setUpClass(cls):
        cls.page = cls.enterClassContext(Browser())

    def open(self, port):
        self.page.get(Console(self, port).url)
        self.addCleanup(self.page.get, "about:blank")
        self.page.errors()
        return self.page

    def log_in(self, account):
        self.page.fill(account=account, password="pw" + Keys.ENTER)
        self.page.until(lambda: self.page.texts("header + main:not([aria-busy]) h1"), "page")

    def find(self, user, shown):
        self.page.fill(ns="shop", user=user + Keys.ENTER)
        self.page.until(lambda: shown in (text := self.page.text()) and "Loading" not in text,
                        shown)

    def press(self, keys):
        self.page.switch_to.active_element.send_keys(keys)

    def check_looks(self, name):
        for look, options in [("phone", (360, 1300)), ("dark", (1200, 860, True)),
                              ("desktop", (1200, 860))]:
            self.page.look(*options)
            self.page.shoot(f"console-{name}-{look}")
            self.assertFalse(self.page.overflows(), look)

    def test_support_finds_a_user_and_ends_sessions(self):
        port, call = single_server(self)
        firefox, safari = populate(call)
        page = self.open(port)
        page.fill(account="support", password="wrong" + Keys.ENTER)
        page.sees("Wrong account or password")
        self.check_looks("login")
        page.errors()
        self.log_in("support")
        self.assertEqual(page.texts("nav a"), ["Support"])
        for user, shown in [("nobody", "No user"), ("2", "User 2 shop"), ("CHLOÉ", "User 3 shop"),
                            ("ana@example.org", "Firefox on Windows")]:
            self.find(user, shown)
        for shown in ("192.0.2.7", "Kiosk", "Logged out", "User 3"):
            self.assertIn(shown, page.text())
        for secret in ("argon2", firefox.decode()):
            self.assertNotIn(secret, page.page_source)
        self.check_looks("support")

        page.click("End", beside="Safari")
        page.shoot("console-confirm")
        self.press(Keys.ENTER)  # Cancel
        page.click("End", beside="Firefox")
        self.press(Keys.TAB + Keys.ENTER)
        page.sees("Revoked by support")
        self.assertIsNone(call("SESSION.GET", firefox))
        self.assertIsNotNone(call("SESSION.GET", safari))
        page.click("End all sessions")
        page.click("Yes, log out")
        page.sees("Not logged in anywhere")
        self.assertIsNone(call("SESSION.GET", safari))
        self.assertEqual(page.errors(), [])

    def test_users_are_listed_in_full_pages_and_found_by_a_part(self):
        port, call = single_server(self)
        populate(call)
        for user in range(4, 121):
            call("USER.CREATE", "shop", user, "FIELDS", 2, "email", f"u{user}@example.org",
                 "fullName", {4: "Diana Straße", 5: "a*\u202eb"}.get(user, f"Guest {user}"))
        for user, name in ((6, "Éva"), (7, "Rui")):
            call("USER.SET", "shop", user, "FIELDS", 2, "first_name", name, "last_name", "da Silva")
        for user in ("kim", "kim", "lee"):
            call("SESSION.CREATE", "wiki", user, "META", 1, "agent", FIREFOX)
        call("SESSION.ANON", "wiki")
        page, ids = self.open(port), []
        self.log_in("admin")
        page.sees("120 users")
        self.check_looks("users")
        for shown in ("1 to 50", "51 to 100", "101 to 120"):
            page.sees(shown)
            ids += page.texts("td:first-child")
            page.click("Next")
        self.assertCountEqual(map(int, ids), range(1, 121))
        page.click(ids[-1])
        page.sees("Version 1")
        page.back()
        page.sees("101 to 120")
        for text, shown, ids in [("STRASS", "of 1 result", ["4"]), ("?", "No user", []),
                                 ("éva da sil", "Guest 6", ["6"]),
                                 ("ana", "of 2 results", ["1", "4"]), ("*", r"a*\u202eb", ["5"])]:
            self.find(text, shown)
            self.assertEqual(page.texts("td:first-child"), ids)
        page.click("← All users")
        page.click("wiki")
        page.until(lambda: page.texts("td:first-child") == ["kim", "lee"], "users with sessions")
        page.shoot("console-logged-in")
        self.assertEqual(page.errors(), [])

    def test_a_user_is_edited_and_erased(self):
        port, call = single_server(self)
        token = populate(call)[0]
        call("USER.SET", "shop", 1, "FIELDS", 3, "bio", b"a\r\n\xff", "apiKey", "k-1", "zip", 1)
        call("FRIEND.ADD", "shop", "8\u202e", 1, "ASK")
        call("FRIEND.ADD", "shop", 1, 9, "ASK")
        page = self.open(port)
        self.log_in("admin")
        self.find("1", r"Requests received User 8\u202e Requests sent User 9")
        self.assertNotRegex(page.page_source, "argon2|k-1|\u202e")
        self.check_looks("user")
        page.click("Show")
        page.sees("$argon2id$abc")
        page.click("Edit")
        page.fill(**{"field-username": "bruno\n"})
        page.sees("user 2 has this username")
        self.check_looks("edit")
        call("USER.SET", "shop", 1, "FIELDS", 1, "zip", 2)
        page.fill(**{"field-username": "Anna\n"})
        page.sees("changed in the meantime")
        for label in ("Cancel", "Edit", "Remove", "Add field"):
            page.click(label)
        page.fill(**{"field-username": "Anna", "new-name": "city", "new-value": "Rome\n"})
        page.sees("Anna", "h2")
        self.assertEqual(call("USER.GET", "shop", 1)[5], [
            b"apiKey", b"k-1", b"bio", b"a\r\n\xff", b"city", b"Rome", b"email", b"ana@example.org",
            b"pw", b"$argon2id$abc", b"username", b"Anna"])
        page.click("Erase user")
        page.click("Yes, erase")
        page.sees("User 1 is erased", ".good")
        self.assertIsNone(call("SESSION.GET", token))
        self.find("1", "No user")
        self.assertEqual(page.errors(), [])

    def test_text_stays_text_and_fewer_rights_see_less(self):
        port, call = single_server(self)
        populate(call)
        call("USER.CREATE", "shop", b"\xff/", "FIELDS", 2, "username", MARKUP, MARKUP, "x." * 450)
        for _ in range(101):
            call("SESSION.CREATE", "shop", b"\xff/", "META", 2, "agent", MARKUP, "ip", MARKUP)
        call("ACL", "SETUSER", "reader", "on", ">pw", "+session.list", "ns:shop")
        call("ACL", "SETUSER", "dashboard", "on", ">pw", "+info", "+session.stats", "ns:*")
        page = self.open(port)
        self.log_in("admin")
        self.find(MARKUP, "x." * 450)
        page.click("Show more")
        page.until(lambda: page.texts(".device") == [MARKUP] * 101, "second page")
        self.assertEqual(page.texts("main img") + page.errors(), [])
        self.check_looks("markup")

        page.follow("Log out")
        self.log_in("reader")
        self.find("1", "Firefox on Windows")
        self.assertEqual(page.texts(".card h2, main button"), ["Find", "Devices"])
        page.fill(ns="bank" + Keys.ENTER)
        page.sees("no access to this namespace")

        page.follow("Log out")
        self.log_in("dashboard")
        self.assertEqual(page.texts("nav a"), ["Applications", "Cluster"])
        page.sees("Sessions 103")
        for user in range(3):
            token = call("SESSION.ROTATE", call("SESSION.ANON", "shop")[1], "USER", user)[1]
        call("SESSION.DESTROY", token, call("SESSION.ANON", "shop")[1])
        page.until(lambda: page.texts("strong")[:3] == ["105", "3", "1"], "logins and logouts")
        page.click("Cluster")
        page.sees("not part of a cluster")
        call("ACL", "DELUSER", "dashboard")
        page.sees("Your login has ended")

    def test_a_cluster_is_summed_and_shown_while_its_nodes_fail(self):
        nodes = self.grow(6, 1)
        call = nodes[0].insist
        populate(call)
        shards = nodes[0].status()["shards"]
        page = self.open(nodes[0].port)
        self.log_in("admin")
        page.sees("1 to 3 of 3 users")
        for user, field in enumerate(("firstName", "surname", "nickname"), 1):
            call("USER.SET", "shop", user, "FIELDS", 1, field, "Kim")
        self.find("kim", "of 3 results")
        page.click("Bruno")
        page.sees(f"slot {call('CLUSTER', 'KEYSLOT', 2)}", ".person")
        self.assertRegex(page.text(".person"), "Shard [012],")
        page.click("Applications")
        page.sees("2 of 900")
        for user in range(10, 22):
            call("SESSION.ROTATE", call("SESSION.ANON", "shop")[1], "USER", user)
        # A busy machine may cause a failover, across which the plots count nothing.
        page.until(lambda: page.texts("strong")[:3] == ["14", "12", "0"]
                   or nodes[0].status()["shards"] != shards, "sums")
        self.check_looks("applications")

        page.click("Cluster")
        page.sees("3 shards")
        page.sees("0 records")
        self.assertEqual(sum(int(last) - int(first) + 1 for first, last in re.findall(
            r"(\d+) to (\d+)", page.text(".ring title"))), 16384)
        page.sees("24 virtual nodes")
        self.assertEqual(page.text(".ring title").count("Virtual node of shard 2"), 8)
        self.check_looks("cluster")
        call("SESSION.PUT", "shop", "an-id-in-the-first-shard-2", 1)  # so REVOKE asks all shards
        call("CLUSTER", "SET", "MOVES", "NO")
        call("CLUSTER", "REWEIGH", 1, 2)
        page.sees("slots to move, but migration is stopped")
        page.until(lambda: not nodes[0].status()["warnings"], "copies in step")
        primary, replica = nodes_of(nodes, 0)
        primary.server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(primary.server.process.kill)
        page.sees(f"Shard 0 127.0.0.1:{replica.port}", ".shards")
        page.sees("unreachable", ".badge")
        page.sees("Only the primary has all data of shard 0")
        page.shoot("console-failover")
        primary.kill()
        page.follow("Log out")
        self.log_in("support")
        self.find("ana", "Firefox on Windows")

        replica.kill()
        page.click("End all sessions")
        page.click("Yes, log out")
        page.sees("Failed: the user may still be logged in", ".bad")
        page.shoot("console-partial")


if __name__ == "__main__":
    unittest.main()
