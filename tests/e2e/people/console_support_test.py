"""What support and the on-call engineer ask the console, in Chromium: who is she, why was she
logged out, are we under attack, and is the store healthy? The site keeps its users elsewhere."""

import random
import sys
import unittest

import flask
import redis
from selenium.webdriver.common.keys import Keys

import servers
from console_pages_test import FAKE_REPLIES, MARKUP, PagesCase
from console_test import FIREFOX, SAFARI, Console, packed, single_server, support_rules
from resp import ReplyError

sys.path.append(str(servers.ROOT / "client/python"))

from cloakroom.flask import CloakroomInterface  # noqa: E402

EMAIL = "Ana@Example.org"
ODD = MARKUP + "\u202e"
ODD_SHOWN = MARKUP + r"\u202e"
ATTACKER = "203.0.113.7"
NETWORKS = ["192.0.2", "198.51.100"]
CHROME = ("Mozilla/5.0 (Linux; Android 14; Pixel 8) AppleWebKit/537.36 (KHTML, like Gecko) "
          "Chrome/131.0.0.0 Mobile Safari/537.36")


def prepare(call):
    call("ACL", "SETUSER", "support", "on", ">pw", *support_rules())
    call("ACL", "SETUSER", "admin", "on", ">pw", "+@all", "~*")
    call("SESSION.POLICY", "shop", "SET", "history", "7d")


def log_in(call, user, label="", agent=FIREFOX, ip="192.0.2.7", options=()):
    return call("SESSION.CREATE", "shop", user, *options,
                "META", 3, "user_label", label, "agent", agent, "ip", ip)[1]


class Support(PagesCase):
    def setUp(self):
        self.port, self.call = single_server(self, "--test-mode", "yes")
        prepare(self.call)

    def test_support_finds_users_by_label_also_when_they_are_logged_out(self):
        self.call("SESSION.DESTROY", log_in(self.call, 42, EMAIL))
        self.call("SESSION.BLOCK", "shop", 42, "REASON", "Chargeback")
        log_in(self.call, 43, ODD)
        page = self.open(self.port)
        self.log_in("support")
        page.sees(f"43 {ODD_SHOWN}", "tbody")
        self.find(EMAIL.upper(), "Chargeback")
        page.sees(f"{EMAIL} User 42 shop", ".person")
        self.assertEqual(page.texts(".card h2"), ["Blocked", "Devices", "Ended sessions"])
        self.assertNotIn("user table", page.text())
        self.find("ana@ex", f"42 {EMAIL} Blocked")
        log_in(self.call, 57, EMAIL.lower())
        self.find(EMAIL, f"42 {EMAIL} Blocked 57 {EMAIL.lower()} Logged in")
        self.check_looks("labels")
        self.call("USER.CREATE", "shop", 42, "FIELDS", 1, "email", EMAIL)
        self.find(EMAIL.lower(), "of 2 results")
        page.click("← All users")
        page.click("Blocked users")
        page.sees(f"42 {EMAIL} Chargeback")
        page.click("Sessions")
        page.sees(f"{ODD_SHOWN} User 43", ".matches")
        page.click("Support")
        self.find("nobody", "No user")
        self.assertNotIn("history", page.text())
        self.call("SESSION.POLICY", "shop", "SET", "history", 0)
        self.find("still nobody", "This namespace keeps no history")
        self.assertEqual(page.texts("main img") + page.errors(), [])

    def test_user_page_says_why_sessions_ended_and_who_acts_as_her(self):
        self.call("SESSION.DESTROY", renewed := log_in(self.call, 42, EMAIL, SAFARI))
        self.call("SESSION.EXPLAIN", renewed, "session id replaced")
        self.call("SESSION.ROTATE", old := log_in(self.call, 42, EMAIL))
        self.call("TEST.ADVANCE", 120_000)
        self.call("SESSION.GET", old)
        log_in(self.call, 42, EMAIL, CHROME)
        employees = [self.call("SESSION.ROTATE", log_in(self.call, user, f"{user}@staff"),
                               "META", 1, "acting_as", 42)[1] for user in ("eve", "max")]
        page = self.open(self.port)
        self.log_in("support")
        self.find("42", "Sessions that act as this user")
        page.sees("Not blocked")
        page.sees("probably lost the reply")
        self.assertEqual(page.texts("td > span > .badge"), ["Renewed"])
        page.click("End", beside="Chrome")
        page.fill(why="ä" * 101)
        page.click("Yes, log out")
        page.fill(why=ODD)
        self.check_looks("reason")
        page.click("Yes, log out")
        page.sees(f"Revoked by support {ODD_SHOWN}")
        page.sees("max@staff")
        self.check_looks("why")
        page.click("End", beside="eve@staff")
        page.click("Yes, log out")
        page.sees("Ended", ".matches")
        page.click("eve@staff")
        page.sees("Acting as 42", ".remarks")

        page.execute_script(FAKE_REPLIES, packed("SESSION.REVOKE"),
                            [{"error": packed("ERR unknown option 'REASON', must be ALL")}])
        page.click("42")
        page.sees(EMAIL, "h2")
        page.click("End all sessions")
        page.fill(why="Lost")
        page.click("Yes, log out")
        page.sees("must be ALL. This needs Cloakroom 0.7.0 or later on all nodes")
        page.click("End all sessions")
        page.click("Yes, log out")
        page.sees("Ended 1 session")
        self.assertIsNotNone(self.call("SESSION.GET", employees[1]))
        self.log_out()
        self.log_in("admin")
        self.find("42", "max@staff")
        page.click("End all of these")
        page.fill(why="Stolen")
        page.click("Yes, end them")
        page.sees("Ended 1 session. No match is left")
        self.assertIn(b"Stolen", self.call("SESSION.WHY", employees[1]))
        self.assertEqual(page.texts("main img") + page.errors(), [])

    def test_a_blocked_email_does_not_hide_its_user_whom_support_can_block(self):
        log_in(self.call, 42, EMAIL)
        self.call("SESSION.BLOCK", "shop", EMAIL)
        page = self.open(self.port)
        self.log_in("support")
        self.find(EMAIL, "Not blocked")
        page.sees(f"{EMAIL} User 42", ".person")
        page.sees(f"There is a block for the id “{EMAIL}”")
        page.sees("This account may not read the user’s fields, edit fields, or erase the user.")
        self.check_looks("blocked-email")
        page.click("Block user")
        page.fill(reason="Fraud" + Keys.ENTER)
        page.sees("The user is blocked. Ended 1 session")
        page.click("Unblock")
        page.click("Yes, unblock")
        page.sees("The block is lifted")
        self.assertEqual(page.errors(), [])

    def test_an_expired_block_leaves_the_open_page(self):
        log_in(self.call, 42, EMAIL)
        page = self.open(self.port)
        self.log_in("support")
        for view, blocked, lifted in (
                (lambda: self.find("42", "Devices"), "Until", "Not blocked"),
                (lambda: self.find("ana@", "of 1 result"), f"{EMAIL} Blocked", "Logged out"),
                (lambda: (page.click("← All users"), page.click("Blocked users")),
                 "Blocked by account", "Nobody is blocked")):
            self.call("SESSION.BLOCK", "shop", 42, "FOR", 5)
            view()
            page.sees(blocked)
            page.sees(lifted)

    def test_pages_show_the_time_of_the_login_and_keep_the_namespace(self):
        log_in(self.call, 1)
        visitor = self.call("SESSION.ANON", "wiki")[1]
        self.call("TEST.ADVANCE", 3 * 3_600_000)
        self.call("SESSION.ROTATE", visitor, "USER", "kim")
        page = self.open(self.port)
        self.log_in("support")
        page.fill(ns="wiki", user="kim" + Keys.ENTER)
        page.sees("Devices")
        for name in ("Devices", "All sessions"):
            page.sees(name)
            page.sees("Unknown device", "tbody")
            self.assertRegex(page.texts("td[data-head='Logged in']")[0], "just now|second|minute")
            page.click("Sessions")
        for name in ("Logins", "Support"):
            page.click(name)
            page.sees(name, "h1")
            page.until(lambda: page.find_element("name", "ns").get_attribute("value") == "wiki",
                       "namespace")

    def test_enter_confirms_a_reason_but_neither_erases_nor_ends_all_matches(self):
        tokens = [log_in(self.call, user, ip=ATTACKER) for user in (1, 2)]
        page = self.open(self.port)
        self.log_in("admin")
        self.find("1", "Firefox")
        page.click("End all sessions")
        page.fill(why="Lost phone" + Keys.ENTER)
        page.sees("Revoked by admin Lost phone")
        self.assertEqual(page.texts("dialog"), [])
        self.find("2", "Firefox")
        page.click("Erase user")
        self.press(Keys.ENTER)
        page.click("Sessions")
        self.filter("of 1 result", ip=ATTACKER)
        page.click("End all matches")
        page.fill(why="Attack" + Keys.ENTER)
        page.sees("End 1 session?", "dialog[open]")
        self.assertIsNotNone(self.call("SESSION.GET", tokens[1]))

    def test_an_impersonation_and_an_idle_timeout_of_a_flask_site_reach_the_console(self):
        site = flask.Flask(__name__)
        site.config.update(SECRET_KEY="of the test", PERMANENT_SESSION_LIFETIME=86_400)
        site.session_interface = CloakroomInterface(
            self.enterContext(redis.Redis("127.0.0.1", self.port)), "shop", user="user",
            label="email", impersonator="impersonator")

        @site.post("/login/<user>")
        def log_user_in(user):
            flask.session.update(user=user, email=f"{user}@example.org")
            return ""

        @site.post("/log-in-as/<customer>")
        def log_in_as(customer):
            flask.session["impersonator"] = flask.session["user"]
            flask.session["user"] = customer
            return ""

        site.test_client().post("/login/ana")
        self.call("TEST.ADVANCE", 25 * 3_600_000)
        employee = site.test_client()
        for path in ("/login/sam", "/log-in-as/ana"):
            self.assertEqual(employee.post(path).status_code, 200)
        site.test_client().post("/login/ben")
        page = self.open(self.port)
        self.log_in("support")
        self.find("ana@example.org", "Idle for too long")
        page.sees("Not logged in anywhere")
        page.sees("sam@example.org User sam", ".matches")
        page.click("Sessions")
        page.sees("of 2 sessions")
        page.find_element("name", "acting").click()
        page.click("Find")
        page.sees("of 1 result")
        self.assertEqual(page.texts(".remarks"), ["Acting as ana"])
        self.check_looks("impersonations")

    def test_health_comes_first_and_has_the_warnings_of_a_single_server(self):
        self.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        self.call("SET", "sess:a-live-cookie", "data")
        self.call("CONFIG", "SET", "slowlog-log-slower-than", -1)
        page = self.open(self.port)
        self.log_in("admin")
        page.click("Cluster")
        page.sees("No warnings")
        self.assertEqual(page.texts(".card h2")[:2], ["Health", "Slow log"])
        self.assertEqual(page.texts(".tile > :first-child"),
                         ["Requests", "Errors", "Latency, mean", "Connections", "Memory"])
        self.assertIn("SET", page.texts("td code"))
        for user in range(50):
            log_in(self.call, user)
            self.assertRaises(ReplyError, self.call, "AUTH", "admin", "outdated")
        for shown in ("p99 of SESSION.CREATE", "most often WRONGPASS", "1 warning", "refused"):
            page.sees(shown)
        self.check_looks("health")
        console = Console(self, self.port)
        ticket = console.log_in("admin").text
        slow = console.ask(ticket, "SLOWLOG GET").text
        self.assertEqual((packed("SET") in slow, packed("sess:a-live-cookie") in slow),
                         (True, False))
        self.assertEqual(console.ask(ticket, "SLOWLOG RESET").status, 400)

    def test_timeouts_of_the_policy_give_way_to_those_of_the_sessions(self):
        log_in(self.call, 1, options=("IDLE", 14 * 86400))
        page = self.open(self.port)
        self.log_in("admin")
        page.click("Applications")
        page.sees("Idle timeout 14 days in all sampled sessions. The policy’s default is 1 day"
                  " Absolute timeout 30 days Sessions")
        self.check_looks("timeouts")


class Attack(PagesCase):
    def test_logins_page_shows_an_earlier_attack_and_leads_to_ending_it(self):
        """The README's picture is this test's screenshot console-readme."""
        nodes = self.grow(3, 0)
        call, draw = self.connect(nodes[0]).call, random.Random(1)
        prepare(call)
        for user in range(1800):
            age_ms = int(draw.triangular(0, 23.5, 5) * 3_600_000 if user % 12
                         else draw.uniform(0, 3_500_000))
            log_in(call, user, f"user{user}@example.org", draw.choice([FIREFOX, SAFARI, CHROME]),
                   f"{draw.choice(NETWORKS)}.{draw.randrange(250)}", ("AUTHAGE", age_ms))
        for user in range(200):
            log_in(call, user, f"user{user}@example.org", "python-requests/2.32.3", ATTACKER,
                   ("AUTHAGE", int(draw.triangular(11, 17) * 60_000)))
        log_in(call, 1, "", ODD, ATTACKER, ("AUTHAGE", 30 * 3_600_000))
        page = self.open(nodes[0].port)
        self.log_in("admin")
        page.click("Logins")
        page.sees(f"{ATTACKER} 200 200", ".rankings")
        self.assertEqual(page.texts("strong")[1], "2,000")
        self.check_looks("logins")
        page.click("All sessions")
        page.sees(f"{ODD_SHOWN} 1 1", ".rankings")
        page.click("Last hour")
        page.until(lambda: page.texts(".rankings .card + .card tbody tr")[:1]
                   == ["python-requests/2.32.3 200 200"], "agents of the last hour")
        self.check_looks("attack")
        page.execute_script("document.documentElement.style.overflow = 'hidden'")
        page.shoot("console-readme")

        peak = page.text("figcaption a").split()[0]
        page.find_element("css selector", "figcaption a").click()
        page.click("End all matches")
        page.sees(f"End {peak} sessions?")
        self.press(Keys.ENTER)  # Cancel
        page.back()
        page.click("python-requests/2.32.3")
        page.sees("1 to 50")
        page.back()
        page.click(ATTACKER)
        page.sees("1 to 50")
        self.check_looks("since")
        self.end_matches(200, "Ended 200 sessions. No match is left")
        self.assertEqual(call("SESSION.STATS", "shop")[1], 1801)
        self.assertEqual(page.texts("main img") + page.errors(), [])

    def test_filter_keeps_an_agent_that_is_not_utf8_when_it_is_narrowed(self):
        port, call = single_server(self)
        prepare(call)
        log_in(call, 1, agent=b"Bot\xff", ip=ATTACKER)
        log_in(call, 2, agent=b"Bot\xff")
        page = self.open(port)
        self.log_in("admin")
        page.click("Logins")
        page.sees(r"Bot\xff 2 2", ".rankings")
        page.find_element("css selector", ".rankings .card + .card tbody a").click()
        page.sees("of 2 results")
        page.find_element("name", "ip").send_keys(ATTACKER, Keys.ENTER)
        page.sees("of 1 result")
        self.end_matches(1, "Ended 1 session")

    def test_summary_runs_under_the_account_of_its_login(self):
        port, call = single_server(self)
        prepare(call)
        call("ACL", "SETUSER", "blog", "on", ">pw", "+session.scan", "ns:blog")
        console = Console(self, port)

        def summarize(ticket, *words):
            return console.send("/api/summary", body=packed(*words), authorization=ticket)

        ticket = console.log_in("blog").text
        self.assertIn('"error"', summarize(ticket, "a", "shop", "0", "0").text)
        self.assertIn(packed("addresses"), summarize(ticket, "b", "blog", "0", "0").text)
        self.assertEqual(summarize(ticket, "c", "blog", "-1", "0").status, 400)
        self.assertEqual(summarize("", "d", "blog", "0", "0").status, 401)


if __name__ == "__main__":
    unittest.main()
