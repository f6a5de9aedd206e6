"""The pages of `cloakroom-cli console`, in Chromium."""

import pathlib
import re
import signal
import tempfile
import unittest

from selenium.webdriver.common.keys import Keys

from browser import Browser
from clusters import ShardsCase, nodes_of
from console_test import FIREFOX, Console, packed, populate, single_server
from device_keys import DeviceKey
from holdings import named
from on_disk import wait_for

MARKUP = "<img src=x onerror=alert(1)>"
SET_BEFORE = "return document.querySelector('[name=before]').value = arguments[0]"
# Answers the next requests that begin with `start`. After a null, a reply waits for `release()`.
FAKE_REPLIES = """const [start, replies] = arguments, real = window.realFetch ??= fetch;
    window.fetch = async (path, request) => {
      if (!request.body.startsWith(start) || replies.length === 0) return real(path, request);
      if (!replies[0]) await new Promise(go => { window.release = go; replies.shift(); });
      return new Response(JSON.stringify([[replies.shift()]]));
    };"""


class PagesCase(ShardsCase):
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

    def log_out(self):
        """A background request may arrive after the logout, and is then refused."""
        self.page.follow("Log out")
        self.assertEqual([error for error in self.page.errors() if "of 401" not in error], [])

    def find(self, user, shown):
        self.page.fill(ns="shop", user=user + Keys.ENTER)
        self.page.until(lambda: shown in (text := self.page.text()) and "Loading" not in text,
                        shown)

    def filter(self, shown, **values):
        self.page.fill(**{"ip": "", "agent": "", "meta": "", **values})
        self.page.click("Find")
        self.page.sees(shown)

    def end_matches(self, count, outcome):
        self.page.click("End all matches")
        self.page.sees(f"End {count} session", "dialog")
        self.page.click("Yes, end them")
        self.page.sees(outcome, "dialog")
        self.close_dialog(f"ended-{count}")

    def close_dialog(self, name):
        self.page.shoot(f"console-{name}")
        self.page.click("Close")
        self.page.until(lambda: not self.page.texts("dialog"), "closed dialog")

    def press(self, keys):
        self.page.switch_to.active_element.send_keys(keys)

    def check_looks(self, name):
        for look, options in [("phone", (360, 1300)), ("dark", (1200, 860, True)),
                              ("desktop", (1200, 860))]:
            self.page.look(*options)
            self.page.shoot(f"console-{name}-{look}")
            self.assertFalse(self.page.overflows(), look)


class Pages(PagesCase):
    def test_console_lets_support_staff_find_a_user_and_end_sessions(self):
        port, call = single_server(self)
        firefox, safari = populate(call)
        page = self.open(port)
        page.fill(account="support", password="wrong" + Keys.ENTER)
        page.sees("Wrong account or password")
        self.check_looks("login")
        page.errors()
        self.log_in("support")
        self.assertEqual(page.texts("nav a"), ["Support", "Sessions", "Logins"])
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

    def test_console_shows_device_bindings_and_recent_addresses(self):
        port, call = single_server(self)
        firefox = populate(call)[0]
        _, binding, _, challenge = call("SESSION.BIND", firefox)
        call("SESSION.PROVE", "shop", binding, "PROOF", DeviceKey().register(challenge))
        call("SESSION.SET", firefox, "META", 1, "ip", "::ffff:192.0.2.7")
        addresses = ["203.0.113.50", "2001:db8:85a3:8d3:1319:8a2e:370:7348", "192.0.2.7"]
        for address in reversed(addresses[:2]):
            call("SESSION.GET", firefox, "FROM", address)
        page = self.open(port)

        def check(name, place="main"):
            page.until(lambda: page.texts(f"{place} .addresses bdi") == addresses, name)
            page.sees("192.0.2.8")
            self.assertRegex(page.text(".addresses small"), r"^[^·]*(now|ago) · login$")
            self.assertEqual(page.texts(".bound"), ["Bound"])
            self.check_looks(name)

        self.log_in("support")
        page.click("Sessions")
        check("addresses-list", ".matches")
        page.click("1")
        page.sees("Kiosk")
        check("addresses-user")
        page.click("End", beside="Firefox")
        page.click("Yes, log out")
        page.sees("Revoked by support")
        check("addresses-ended")
        self.assertEqual(page.errors(), [])

    def test_console_paginates_users_and_searches_by_substring(self):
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
            ids += (on_page := page.texts("td:first-child"))
            self.assertEqual(on_page, sorted(on_page, key=int))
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

    def test_console_edits_and_erases_a_user(self):
        port, call = single_server(self)
        token = populate(call)[0]
        call("USER.SET", "shop", 1, "FIELDS", 3, "bio", b"a\r\n\xff", "apiKey", "k#1", "zip", 1)
        call("FRIEND.ADD", "shop", "8\u202e", 1, "ASK")
        call("FRIEND.ADD", "shop", 1, 9, "ASK")
        page = self.open(port)
        self.log_in("admin")
        self.find("1", r"Requests received User 8\u202e Requests sent User 9")
        self.assertNotRegex(page.page_source, "argon2|k#1|\u202e")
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
            b"apiKey", b"k#1", b"bio", b"a\r\n\xff", b"city", b"Rome", b"email", b"ana@example.org",
            b"pw", b"$argon2id$abc", b"username", b"Anna"])
        page.click("Erase user")
        page.click("Yes, erase")
        page.sees("User 1 is erased", ".good")
        self.assertIsNone(call("SESSION.GET", token))
        self.find("1", "No user")
        self.assertEqual(page.errors(), [])

    def test_console_blocks_and_unblocks_users(self):
        port, call = single_server(self)
        token = populate(call)[0]
        call("SESSION.POLICY", "shop", "SET", "history-max", 2)
        call("SESSION.CREATE", "shop", 2)
        page = self.open(port)
        self.log_in("admin")
        self.find("1", "Not blocked")
        self.assertNotIn("This list is cut", page.text())
        page.click("Block user")
        for duration, error in [("soon", "must be a time"), ("999w", "Not blocked: ERR FOR")]:
            page.fill(reason=MARKUP, duration=duration + "\n")
            page.sees(error)
        self.check_looks("block")
        page.fill(duration="2h\n")
        for shown in ("Ended 2 sessions", MARKUP, "in 2 hours", "Blocked by admin", "list is cut"):
            page.sees(shown)
        self.assertEqual(page.texts("td .badge"), ["Blocked by admin"] * 2)
        self.assertIsNone(call("SESSION.GET", token))
        self.check_looks("blocked")
        page.look(1200, 1400)
        page.shoot("console-history-cut")
        self.find("ghost", "No user")
        self.assertEqual(page.texts(".empty a"), [])
        for label in ("← All users", "Blocked users"):
            page.click(label)
        page.fill(id="ghost\n")
        page.click("Block user")
        page.sees("No record, session or history in shop has the id")
        page.fill(reason="\n")
        self.assertEqual(page.texts("form:invalid label.check"),
                         ["This is the id that the application uses, and not a name or an email"])
        self.check_looks("block-unknown")
        page.find_element("name", "is-id").click()
        page.click("Block and log out")
        page.sees("Until No end")
        page.sees("nobody is blocked")
        page.click("← All users")
        page.until(lambda: page.texts("td .badge") == ["Blocked", "Logged in", "Logged out"], "all")
        self.check_looks("statuses")
        page.click("Blocked users")
        page.sees(f"1 {MARKUP} admin")
        self.check_looks("blocks")
        self.find("ghost", "Until No end")
        page.click("Unblock")
        page.click("Yes, unblock")
        page.sees("Not blocked")
        self.assertIsNone(call("SESSION.BLOCKED", "shop", "USER", "ghost"))

        call("ACL", "SETUSER", "support", "-session.block", "-session.unblock", "(+@all ns:wiki)")
        self.log_out()
        self.log_in("support")
        self.find("1", MARKUP)
        page.sees("This account may not block, unblock, or read the user’s fields.")
        self.assertEqual(page.texts(".access button, main img") + page.errors(), [])

    def test_console_filters_sessions_and_ends_all_matches(self):
        audit = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "audit")
        port, call = single_server(self, "--audit-log", audit)
        tokens = populate(call)
        call("SESSION.POLICY", "shop", "SET", "max-sessions", 0)
        for i in range(2500):
            call(*(("SESSION.CREATE", "shop", i) if i % 5 else ("SESSION.ANON", "shop")), "META", 3,
                 "ip", f"198.51.100.{i % 250}", "agent", f"Bot {MARKUP}", "team", f"a={i % 100}")
        wait_for(lambda: '"user":"2499"' in audit.read_text())  # a thread writes the log
        page, before = self.open(port), audit.read_text()
        self.log_in("support")
        page.click("Sessions")
        self.filter("permission to run SESSION.REVOKEMATCH", ip="192.0.2.7")
        self.assertEqual(page.texts(".matches button:disabled")[0], "End all matches")
        self.log_out()
        self.log_in("admin")
        page.click("Sessions")
        page.sees("This needs a filter")
        self.filter("must be an address or a range", ip="192.0.2")
        self.filter("must be NAME=VALUE", meta="team")
        self.filter("of 2 results", ip="192.0.2.0/24")
        page.until(lambda: page.execute_script(SET_BEFORE, "2001-02-03T04:05"), "filter")
        self.filter("No session matches")
        page.until(lambda: page.execute_script(SET_BEFORE, "2999-02-03T04:05"), "filter")
        self.filter("of 25 results", agent="bot*", meta="team=a=1")
        self.assertEqual(page.text("tbody").count(MARKUP), 25)
        self.check_looks("sessions")
        page.click("End all matches")
        page.sees("End 25 sessions?")
        self.check_looks("end-matches")
        self.press(Keys.ENTER)  # Cancel
        lines = audit.read_text().removeprefix(before).split("\n")[:-1]
        self.assertEqual([line for line in lines if "user.scan shop" not in line.lower()], [],
                         "only the list of users is audited")

        revoke, missed = packed("SESSION.REVOKEMATCH"), [packed("0"), 0]
        page.execute_script(FAKE_REPLIES, revoke, [missed] * 3)
        self.end_matches(25, "The last check found 25 sessions")
        page.execute_script(FAKE_REPLIES, revoke, [missed, {"error": packed("TRYAGAIN")}])
        self.end_matches(25, "Ended at least 25 sessions. No match is left")
        page.sees("No session matches")
        self.filter("1 to 50", ip="198.51.100.0/24")
        halfway = [packed(str(2 ** 52)), 0]
        page.execute_script(FAKE_REPLIES, revoke, [halfway, None, halfway])
        page.click("End all matches")
        page.sees("includes 500 anonymous sessions")
        page.click("Yes, end them")
        page.sees("Ending… 50%")
        page.shoot("console-ending")
        self.press(Keys.ESCAPE)
        page.click("Stop")
        page.execute_script("release()")
        page.sees("You stopped it", "dialog[open]")
        self.close_dialog("stopped")
        self.end_matches("2,475", "Ended 2,475 sessions. No match is left")
        self.assertEqual(call("SESSION.STATS", "shop")[1], len(tokens))
        self.assertEqual(page.texts("main img") + page.errors(), [])

    def test_console_keeps_the_expiry_of_an_edited_block_and_detects_concurrent_edits(self):
        port, call = single_server(self)
        populate(call)
        page = self.open(port)

        def block():
            return call("SESSION.BLOCKED", "shop", "USER", 1)

        self.log_in("admin")
        self.find("1", "Not blocked")
        for button, seconds in [("Block user", 3600), ("Change block", 7200)]:
            page.click(button)
            call("SESSION.BLOCK", "shop", 1, "FOR", seconds, "REASON", "Spam")
            old = block()
            page.fill(duration="1min\n")
            page.sees("changed in the meantime")
            page.sees("Spam Blocked by account default", ".access")
            self.assertEqual(block(), old)
        page.sees("Blocked by the account “default”", "td .badge")
        page.execute_script("const now = Date.now; Date.now = () => now() + 3_600_000")
        page.click("Change block")
        page.shoot("console-change-block")
        page.fill(reason="Fraud\n")
        page.sees("Reason Fraud")
        since, until = block()[7::2]
        self.assertGreaterEqual(until, old[9] - 1)
        self.assertLessEqual(until - since, 7_200_000)
        page.click("Change block")
        page.fill(duration="forever\n")
        page.sees("Until No end")

        call("ACL", "SETUSER", "support", "-session.unblock", "-session.blocked")
        self.log_out()
        self.log_in("support")
        self.find("1", "replaces any earlier one")
        self.assertEqual(page.texts(".access button") + page.errors(), ["Block user"])

    def test_console_session_list_shows_user_names_and_ends_the_selected_session(self):
        port, call = single_server(self)
        populate(call)
        tokens = {f"guest{i}": call("SESSION.CREATE", "shop", f"guest{i}", "META", 1, "agent",
                                    r"App [FB\1] 2")[1] for i in range(51)}
        call("SESSION.ANON", "shop", "META", 1, "agent", FIREFOX)
        page = self.open(port)
        self.log_in("admin")
        page.click("Sessions")
        self.filter("Ana ana@example.org User 1", agent="firefox")
        page.sees("of 2 results")
        self.assertEqual(page.texts("td button"), ["End"])
        self.check_looks("session-rows")
        self.filter("No session matches", agent="firefo?")
        self.filter("1 to 50", agent=r"[fb\1]")
        page.click("Next")
        page.sees("51 to 51 of 51")
        user = page.text("td:first-child")
        page.execute_script(FAKE_REPLIES, packed("SESSION.REVOKE"), [{"error": packed("PARTIAL")}])
        for outcome in ("may still be logged in", "Ended"):
            page.click("End")
            page.click("Yes, log out")
            page.sees(outcome)
        self.assertEqual([name for name in tokens if not call("SESSION.GET", tokens[name])], [user])

        call("ACL", "SETUSER", "support", "-session.revoke")
        self.log_out()
        self.log_in("support")
        page.click("Sessions")
        self.filter("of 1 result", agent="iphone")
        self.assertEqual(page.texts("td:first-child, td button") + page.errors(), ["1"])

    def test_console_access_list_merges_all_nodes_and_names_unreachable_ones(self):
        self.needs_failover = True
        nodes = self.grow(3, 0)
        populate(nodes[0].insist)
        page = self.open(nodes[0].port)
        self.log_in("admin")
        page.click("Access")
        page.sees("account support – 1 all nodes on, 1 password")
        page.sees("connection admin 127.0.0.1 3 all nodes this request")
        self.check_looks("access")
        nodes[2].kill()
        page.sees(f"incomplete: 127.0.0.1:{nodes[2].port} has not answered")
        page.sees("connection admin 127.0.0.1 2 127.0.0.1:")
        page.shoot("console-access-incomplete")

    def test_console_access_list_says_when_it_is_incomplete(self):
        port, call = single_server(self)
        call("ACL", "SETUSER", "auditor", "on", ">pw", "+access.list")
        page = self.open(port)
        self.log_in("auditor")
        page.sees("covers only one node")
        call("ACL", "SETUSER", "auditor", "+cluster|status")
        page.refresh()
        page.sees("account default – 1 this server on, needs no password")
        self.assertEqual(page.texts(".notice") + page.errors(), [])
        page.execute_script(FAKE_REPLIES, packed("ACCESS.LIST"),
                            [{"error": packed("ERR unknown command 'ACCESS.LIST'")}] * 100)
        page.sees("'ACCESS.LIST'. This needs Cloakroom 0.7.0 or later on all nodes")

    def test_console_edits_a_session_policy(self):
        port, call = single_server(self)
        populate(call)
        call("ACL", "SETUSER", "owner", "on", ">pw", "+@session", "ns:shop")
        page = self.open(port)
        self.log_in("owner")
        page.click("Applications")
        page.click("View and edit the full policy")
        page.fill(idle=MARKUP + "\n")
        page.sees("Not saved: ERR idle is not an integer")
        self.check_looks("policy")
        page.fill(idle="15min", **{"max-sessions": "5\n"})
        page.sees("Not saved: NOPERM this user has no permissions to change a quota")
        call("SESSION.POLICY", "shop", "SET", "max", 7)
        page.find_element("name", "on-limit").send_keys("reject")
        page.fill(**{"max-sessions": "900\n"})
        page.sees("Saved.")
        page.click("← All applications")
        page.sees("15 minutes Absolute timeout 30 days Sessions per user 7, then reject")
        self.assertEqual(page.errors(), [])

    def test_console_escapes_html_and_hides_what_the_account_may_not_see(self):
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

        self.log_out()
        self.log_in("reader")
        self.find("1", "Firefox on Windows")
        self.assertEqual(page.texts(".card h2, main button"), ["Find", "Devices"])
        page.fill(ns="bank" + Keys.ENTER)
        page.sees("no access to this namespace")

        self.log_out()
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

    def test_console_blocks_users_and_ends_sessions_across_shards(self):
        self.needs_failover = True
        nodes = self.grow(3, 0)
        call = nodes[0].insist
        populate(call)
        for user in range(30):
            call("SESSION.PUT", "shop", f"an-id-outside-the-slot-of-{user}", user % 3 + 1,
                 "META", 1, "ip", "2001:db8::1")
            call("SESSION.ANON", "shop", "META", 1, "ip", "2001:db8::2")
        page = self.open(nodes[0].port)
        self.log_in("admin")
        self.find("2", "Not blocked")
        page.click("Block user")
        page.fill(reason="Stolen\n")
        page.sees("The user is blocked. Ended 10 sessions")
        page.click("← All users")
        page.until(lambda: page.texts("td .badge") == ["Logged in", "Blocked", "Logged in"], "all")
        page.click("Applications")
        page.until(lambda: not page.find_element("css selector", ".more").click(), "shop's policy")
        page.fill(**{"history-max": "33\n"})
        page.sees("Saved.")
        self.assertEqual(named(nodes[2].call("SESSION.POLICY", "shop"))[b"history-max"], 33)
        page.click("Sessions")
        self.filter("of 50 results", ip="2001:db8::/32")
        self.end_matches(50, "Ended 50 sessions. No match is left")
        self.assertEqual(call("SESSION.STATS", "shop")[1], 2)
        self.filter("of 2 results", ip="192.0.2.0/24")
        page.click("End all matches")
        page.sees("End 2 sessions?")
        nodes[2].kill()
        page.click("Yes, end them")
        page.sees("matches may remain", "dialog")
        self.close_dialog("matches-remain")

    def test_console_shows_cluster_totals_and_keeps_working_when_nodes_fail(self):
        self.needs_failover = True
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
