#!/usr/bin/env python3
"""What support asks of the server's scans and of cloakroom-cli: who is she, why was she logged out,
and who acts as her?"""

import contextlib
import re
import threading
import typing
import unittest

import servers
from audit_test import lines_of
from clusters import Node, ShardsCase, is_level
from incident_tool_test import ScriptedNode, ToolCase
from on_disk import wait_for
from operation.cli_test import CLI
from reasons_test import named
from resp import Connection, send_all
from slow import slow

EMAIL = "Ana@Example.org"
ODD = "a\x1b[2J\u202e\nb"
ODD_SHOWN = r"a\x1b[2J\xe2\x80\xae\x0ab"


def scan(client: Connection, *options: object, cursor: object = 0) -> list[dict[str, typing.Any]]:
    found: list[dict[str, typing.Any]] = []
    while cursor != b"0":
        cursor, page = client.call("SESSION.SCAN", "web", "CURSOR", cursor, *options)
        found += map(named, page)
    return found


def users_of(sessions: list[dict[str, typing.Any]]) -> list[int]:
    return sorted(int(each["user"]) for each in sessions)


class SupportCase(ToolCase):
    """A site that keeps its users elsewhere, and the manual's support account."""

    def setUp(self) -> None:
        super().setUp()
        self.server = self.enterContext(servers.cloakroom(
            "--test-mode", "yes", "--audit-log", self.home / "audit.log",
            "--slowlog-log-slower-than", 0, "--slowlog-max-len", 10_000))
        self.client = self.enterContext(contextlib.closing(self.server.connect()))
        self.call = self.client.call
        self.tool = [CLI, "-p", str(self.server.port)]
        self.call("SESSION.POLICY", "blog", "SET", "history", 0)
        manual = (servers.ROOT / "docs" / "console.md").read_text("utf-8")
        self.call("ACL", "SETUSER", "support", "on", ">pw",
                  *re.findall(r"SETUSER support on >\S+ (.*)", manual)[0].split())

    def as_support(self) -> None:
        self.tool += ["--user", "support"]
        self.environment["REDISCLI_AUTH"] = "pw"

    def use_scripted_node(self, replies: dict[str, list[bytes]]) -> None:
        node = self.enterContext(ScriptedNode(replies))
        threading.Thread(target=node.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(node.shutdown)
        self.tool = [CLI, "-p", str(node.port)]

    def labelled(self, user: object, label: str | bytes, *meta: object) -> bytes:
        token: bytes = self.call("SESSION.CREATE", "web", user, "META", 1 + len(meta) // 2,
                                 "user_label", label, *meta)[1]
        return token


class Scans(SupportCase):
    def test_label_matches_a_part_in_any_case(self) -> None:
        for user, label in enumerate((EMAIL, "JOÃO.Straße@x.org", b"raw\xff", "", "x" * 1025)):
            self.labelled(user, label)
        for text, users in (("ana@EXAMPLE.org", [0]), ("joa\u0303o.STRASSE", [1]), (".ORG", [0, 1]),
                            (b"w\xff", [2]), ("*", []), ("xxx", [])):
            self.assertEqual(users_of(scan(self.client, "LABEL", text)), users, text)
        self.assertIn(b"LABEL has 0 bytes", self.client.raw("SESSION.SCAN", "web", "LABEL", ""))

    def test_since_selects_exactly_what_before_does_not(self) -> None:
        now = int(self.call("TIME")[0]) * 1000
        for user in range(3):
            self.call("SESSION.CREATE", "web", user, "AUTHAT", now - 5000 + user)
        self.assertEqual(users_of(scan(self.client, "SINCE", now - 4999)), [1, 2])
        self.assertEqual(users_of(scan(self.client, "BEFORE", now - 4999)), [0])
        self.assertEqual(self.call("SESSION.REVOKEMATCH", "web", "SINCE", now - 4999,
                                   "BEFORE", now - 4998), [b"0", 1])
        self.assertEqual(users_of(scan(self.client)), [0, 2])

    def test_history_scan_lists_each_record_once_in_short_pages(self) -> None:
        self.call("SESSION.POLICY", "blog", "SET", "history", "7d")
        send_all(self.client, [("SESSION.CREATE", ns, user % 1500, "IDLE", 60 + user % 2 * 3600)
                               for user in range(3000) for ns in ("web", "blog")])
        self.call("TEST.ADVANCE", 120_000)
        self.assertEqual(users_of(scan(self.client, "ENDED")), sorted([*range(0, 1500, 2)] * 2))
        self.call("SESSION.REVOKEALL", "web")
        self.assertEqual(users_of(scan(self.client, "ENDED", "COUNT", 7)),
                         sorted([*range(1500)] * 2))
        cursor, page = self.call("SESSION.SCAN", "web", "ENDED", "COUNT", 7, "LABEL", "none")
        self.assertEqual((0 < int(cursor) < 2 ** 53 // 20, page), (True, []))
        self.call("SESSION.POLICY", "web", "SET", "history-max", 1)
        self.assertEqual(users_of(scan(self.client, "ENDED")), [*range(1500)])
        self.call("SESSION.POLICY", "web", "SET", "history", 60)
        self.call("TEST.ADVANCE", 61_000)
        self.assertEqual(scan(self.client, "ENDED"), [])

    def test_history_scan_needs_both_permissions(self) -> None:
        for rules in (("+session.scan", "ns:web"), ("+session.ended", "ns:web"),
                      ("+session.scan", "ns:web", "(+session.ended ns:blog)")):
            self.call("ACL", "SETUSER", "half", "reset", "on", "nopass", *rules)
            with contextlib.closing(self.server.connect()) as client:
                client.call("AUTH", "half", "")
                self.assertRegex(client.raw("SESSION.SCAN", "web", "ENDED"), b"^-NOPERM", rules)


class Labels(SupportCase):
    def test_support_finds_a_user_who_is_logged_out_and_blocked(self) -> None:
        self.labelled(42, EMAIL)
        self.labelled(43, "joana@example.org")
        self.as_support()
        self.assertIn(f"User 42 ({EMAIL})\n", self.cli("sessions", "list", "web", EMAIL.upper()))
        self.assertIn(f"\n42 ({EMAIL})  ", self.cli("sessions", "list", "web"))
        self.assertEqual(self.result("sessions", "revoke", "web", EMAIL.lower()), {"revoked": 1})
        self.call("SESSION.BLOCK", "web", 42, "REASON", "fraud")
        self.assertRegex(self.cli("sessions", "ended", "web", EMAIL.lower()),
                         r"(?s)revoked by support\n.*label of user 42\n.*42 is blocked")
        self.assertRegex(self.cli("users", "show", "web", EMAIL), r"42 \(Ana.*\nBlocked .*fraud")
        self.assertIn(f"\n42 ({EMAIL})  ", self.cli("users", "blocked", "web"))
        self.assertEqual(self.result("users", "find", "web", "ANA@"),
                         [{"id": "42", "label": EMAIL, "status": "blocked"},
                          {"id": "43", "label": "joana@example.org", "status": "logged in"}])

    def test_support_sees_the_block_of_a_user_whose_label_is_gone(self) -> None:
        self.call("SESSION.BLOCK", "blog", 42, "REASON", "fraud")
        self.as_support()
        self.assertRegex(self.cli("users", "show", "blog", "42"), "42 in blog\nBlocked .*fraud")
        self.assertIn("blog keeps no history", self.cli("users", "show", "blog", EMAIL, code=1))

    def test_two_users_with_one_label_are_listed_and_neither_is_chosen(self) -> None:
        token = self.labelled(42, EMAIL)
        self.call("SESSION.DESTROY", self.labelled(57, EMAIL.lower()))
        for has_record in (False, True):
            for words in (("sessions", "list"), ("sessions", "revoke"), ("users", "block"),
                          ("users", "erase")):
                self.assertIn("42 (logged in), 57 (logged out)",
                              self.cli(*words, "web", EMAIL, code=1), (words, has_record))
            self.client.raw("USER.CREATE", "web", 42, "FIELDS", 1, "email", EMAIL)
        self.assertIsNotNone(self.call("SESSION.GET", token))

    def test_empty_result_says_why_the_history_was_not_searched(self) -> None:
        self.assertNotIn("only logged-in", self.cli("users", "find", "web", "ana"))
        for words in (("users", "find"), ("sessions", "list"), ("sessions", "ended")):
            self.assertIn("blog keeps no history", self.cli(*words, "blog", EMAIL))
        self.call("ACL", "SETUSER", "default", "-session.ended")
        self.assertIn("may not run SESSION.ENDED", self.cli("users", "find", "web", "ana"))

    def test_label_enters_no_log_and_is_erased_with_its_user(self) -> None:
        label = "zoe@x.org"  # shorter than the arguments that are hidden as possible tokens
        self.call("SESSION.DESTROY", self.labelled(42, label))
        self.labelled(42, label)
        self.cli("users", "find", "web", label)
        for command in ("SCAN", "REVOKEMATCH"):
            self.client.raw("SESSION." + command, "web", "IP", "LABEL", label)
            self.client.raw("SESSION." + command, "web", "META", 1, "user_label", label + "!")
        self.client.raw("SESSION.REVOKEMATCH", "web", "LABEL", label)
        self.assertNotIn(label, str(self.call("SLOWLOG", "GET", -1)))
        self.cli("sessions", "revoke", "web", label)
        self.labelled(42, label)
        for verb in ("block", "unblock"):
            self.assertIn("42 in web", self.cli("users", verb, "web", label))
        self.labelled(42, label)
        self.assertIn("label of user 42, who was not erased",
                      self.cli("users", "erase", "web", label, code=1))
        self.cli("users", "erase", "web", "42")
        self.assertEqual(self.result("users", "find", "web", label), [])
        self.assertNotIn(label, str(lines_of(self.client, str(self.home))) + self.server.log())
        # This would be refused if the server remembered a revocation under that name.
        self.call("SESSION.CREATE", "web", label, "AUTHAGE", 600_000)

    def test_labels_reasons_and_customers_cannot_control_the_terminal(self) -> None:
        self.labelled(1, ODD, "acting_as", ODD)
        self.assertEqual(self.cli("sessions", "list", "web").count(ODD_SHOWN), 2)
        self.cli("sessions", "revoke", "web", "1", "--reason", ODD)
        self.assertEqual(self.cli("sessions", "ended", "web", "1").count(ODD_SHOWN), 3)
        self.assertIn(ODD_SHOWN, self.cli("users", "find", "web", "2j"))
        lines_of(self.client, str(self.home))
        self.assertNotRegex(self.cli("audit", str(self.home / "audit.log")), "[\x1b\u202e]")


class Reasons(SupportCase):
    def test_each_way_to_revoke_records_the_reason(self) -> None:
        long = "ä" * 100
        for user in "abc":
            self.labelled(user, "", "ip", f"10.0.0.{ord(user)}")
        for words in (("a",), ("b", "--since", "1h"), ("--ip", "10.0.0.99")):
            self.cli("sessions", "revoke", "web", *words, "--yes", "--reason", long)
        for user in "abc":
            self.assertIn(f"revoked by default: {long}\n",
                          self.cli("sessions", "ended", "web", user))
        self.assertIn("--reason has 201 bytes",
                      self.cli("sessions", "revoke", "web", "a", "--reason", long + "!", code=2))
        lines_of(self.client, str(self.home))
        self.assertEqual(self.cli("audit", str(self.home / "audit.log")).count(" detail="), 3)

    def test_unknown_option_names_the_needed_version_and_is_not_sent_again(self) -> None:
        for error in (b"ERR unknown option 'REASON'", b"PARTIAL 1 of 2 shards: ERR unknown option"):
            self.use_scripted_node({name: [b"-%s\r\n" % error, b":2\r\n"]
                                    for name in ("SESSION.REVOKE", "SESSION.REVOKEMATCH")})
            for words in (["1", "--id"], ["--before", "now", "--yes"]):
                self.assertIn(
                    f"{error.decode()}. This needs Cloakroom 0.7.0 or later on all nodes",
                    self.cli("sessions", "revoke", "web", *words, "--reason", "lost", code=1))

    def test_renewal_of_a_drop_in_store_does_not_read_as_a_logout(self) -> None:
        self.call("SESSION.DESTROY", token := self.labelled(1, ""))
        self.call("SESSION.EXPLAIN", token, "session id replaced")
        shown = self.cli("sessions", "ended", "web", "1")
        self.assertIn("  renewed: session id replaced\n", shown)
        self.assertNotIn("logout", shown)

    def test_lost_reply_to_a_renewal_is_explained_until_the_new_id_is_used(self) -> None:
        new = self.call("SESSION.ROTATE", old := self.labelled(1, ""))[1]
        self.call("TEST.ADVANCE", 120_000)
        self.assertIsNone(self.call("SESSION.GET", old))
        self.assertRegex(self.cli("sessions", "list", "web", "1"),
                         "replaced id sent .*\n.*probably lost the reply")
        self.call("TEST.ADVANCE", 120_000)
        self.call("SESSION.GET", new)
        self.assertRegex(self.cli("sessions", "list", "web", "1"), r"replaced id sent .* ago\n\Z")

    def test_since_lists_and_ends_the_newer_logins(self) -> None:
        self.create("old")
        self.call("TEST.ADVANCE", 600_000)
        self.create("new")
        self.assertEqual(self.users_with("--since", "5min"), ["new"])
        self.assertEqual(self.users_with("--since", "1h", "--before", "5min"), ["old"])
        for words, message in ((("--since", "soon"), "--since 'soon'"),
                               (("--since", "1h", "--before", "2h"), "must be earlier")):
            self.assertIn(message, self.cli("sessions", "revoke", "web", *words, code=2))
        self.assertIn("Ended 1 session in web with login since",
                      self.cli("sessions", "revoke", "web", "--since", "5min", "--yes"))
        self.assertEqual(self.users_with(), ["old"])

    def test_sessions_that_act_as_a_customer_are_found_ended_and_audited(self) -> None:
        self.labelled(42, EMAIL)
        for employee, customer in (("eve", 42), ("max", 42), ("max", 43)):
            self.call("SESSION.ROTATE", self.create(employee), "GRACE", 0,
                      "META", 1, "acting_as", customer)
        self.cli("users", "block", "web", EMAIL)
        self.assertEqual(self.users_with("--acting-as", EMAIL), ["eve", "max"])
        self.assertRegex(self.cli("sessions", "list", "web", "eve"), r"\n +acting as +42\n")
        self.assertIn("is empty", self.cli("sessions", "revoke", "web", "--acting-as", "", code=2))
        self.assertEqual(self.result("sessions", "revoke", "web", "--acting-as", EMAIL, "--yes"),
                         {"revoked": 2})
        self.assertEqual(self.users_with(), ["max"])
        self.assertRegex(self.cli("sessions", "ended", "web", "eve"), r"\n +acting as +42\n")
        lines_of(self.client, str(self.home))
        audit = ("audit", self.home / "audit.log", "--user", 42, "--event", "impersonation")
        self.assertEqual(re.findall(r"user=(\w+) acting_as=42 ", self.run_tool(*audit)[0]),
                         ["eve", "max"])
        self.assertEqual(self.run_tool(*audit)[1], "")


class Shards(ToolCase, ShardsCase):
    @slow
    def test_history_scan_finds_everybody_while_a_shard_joins(self) -> None:
        nodes = self.grow(2, 0)
        client = self.connect(nodes[1])
        self.tool = [CLI, "-p", str(nodes[0].port)]
        client.call("SESSION.POLICY", "web", "SET", "history", "1d")
        for is_scattered in (False, True):
            users = range(1000 * is_scattered, 1000 * is_scattered + 600)
            send_all(client, [("SESSION.PUT", "web", f"{user:032}", user) + meta if is_scattered
                              else ("SESSION.CREATE", "web", user) + meta for user in users
                              for meta in [("META", 1, "user_label", f"u{user}@x.org")]])
            client.call("SESSION.REVOKEALL", "web")
            search = ("LABEL", "X.ORG", "COUNT", 20, "ENDED")
            everybody = sorted({*range(600), *users})
            self.assertEqual(users_of(scan(client, *search)), everybody)
            cursor, page = client.call("SESSION.SCAN", "web", *search[:2], "COUNT", 100, "ENDED")
            nodes.append(Node())
            self.addCleanup(self.end, nodes[-1])
            self.add(nodes[0], nodes[-1:])
            wait_for(lambda: all(is_level(node, len(nodes)) for node in nodes))
            self.assertEqual(users_of([*map(named, page), *scan(client, *search, cursor=cursor)]),
                             everybody)
            label = f"U{users[-1]}@x.org"
            self.assertEqual(self.result("sessions", "ended", "web", label)[0]["user"],
                             str(users[-1]))
            self.cli("users", "erase", "web", str(users[-1]))
            self.assertEqual(self.result("users", "find", "web", label), [])
            client.call("SESSION.CREATE", "web", users[-1], "META", 1, "user_label", label)
            client.call("SESSION.REVOKE", "web", users[-1], "ALL")


if __name__ == "__main__":
    unittest.main()
