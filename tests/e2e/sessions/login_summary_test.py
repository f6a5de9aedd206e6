#!/usr/bin/env python3
"""`cloakroom-cli sessions summary`: when and from where the live sessions logged in."""

import collections
import random
import typing
import unittest

from clusters import ShardsCase
from incident_tool_test import ToolCase
from operation.cli_test import CLI, FIREFOX
from resp import encode, send_all
from slow import slow
from support_tool_test import ODD, ODD_SHOWN, SupportCase

MINUTE_MS = 60_000


def rows(summary: dict[str, typing.Any], ranking: str) -> list[tuple[str, int, int]]:
    key = "address" if ranking == "addresses" else "agent"
    return [(row[key], row["users"], row["sessions"]) for row in summary[ranking]]


class Summary(SupportCase):
    def test_summary_shows_an_attack_after_the_event(self) -> None:
        self.call("SESSION.POLICY", "web", "SET", "idle", "7d")
        self.create("two days ago", "192.0.2.2")
        self.call("TEST.ADVANCE", 45 * 60 * MINUTE_MS)
        for _ in range(30):
            self.create("three hours ago", "192.0.2.3")
        self.call("TEST.ADVANCE", 180 * MINUTE_MS)
        for user in range(20):
            self.create(str(user % 15), "::ffff:203.0.113.7" if user % 2 else "203.0.113.7", ODD)
        self.call("SESSION.DESTROY", self.create("gone"))
        self.call("SESSION.ANON", "web", "META", 1, "ip", "203.0.113.7")
        self.call("SESSION.CREATE", "blog", "other", "META", 1, "ip", "203.0.113.7")
        self.call("TEST.ADVANCE", 10 * MINUTE_MS)
        self.as_support()
        summary = self.result("sessions", "summary", "web")
        hour, day = summary["last_hour"], summary["last_day"]
        self.assertEqual((hour["total"], sum(hour["logins"][45:51])), (20, 20))
        self.assertEqual((day["total"], day["logins"][-4:]), (50, [30, 0, 0, 20]))
        self.assertEqual(rows(summary, "addresses"),
                         [("203.0.113.7", 15, 20), ("192.0.2.3", 1, 30)])
        self.assertEqual(rows(summary, "agents"), [(ODD, 15, 20), (FIREFOX, 1, 30)])
        self.assertEqual(summary["caveats"], [])
        for since, sessions in (("1h", 20), ("1w", 51)):
            summary = self.result("sessions", "summary", "web", "--since", since)
            self.assertEqual((summary["sessions"], summary["last_day"]["total"]), (sessions, 50))
        shown = self.cli("sessions", "summary", "web")
        self.assertRegex(shown, r"last hour: 20 live sessions\n(.*\n){12}\n")
        self.assertIn("15     20        203.0.113.7\n", shown)
        self.assertIn(ODD_SHOWN, shown)
        self.assertIn("--since 'x'", self.cli("sessions", "summary", "web", "--since", "x", code=2))

    def test_ipv6_is_counted_by_network_unless_that_would_cover_ipv4(self) -> None:
        for user, address in enumerate(("2001:db8::1", "2001:DB8:0:0:5::", "[2001:db8::2]:80, ::1",
                                        "::1", "::1", "unknown")):
            self.create(str(user), address)
        self.assertEqual(rows(self.result("sessions", "summary", "web"), "addresses"),
                         [("2001:db8::/64", 3, 3), ("::1", 2, 2)])
        self.assertEqual(self.users_with("--ip", "2001:db8::/64"), ["0", "1", "2"])

    def test_agent_with_every_byte_is_counted(self) -> None:
        """No separator can join the items of such a session."""
        self.call("SESSION.CREATE", "web", "ana", "META", 2, "ip", "::1",
                  "agent", bytes(range(256)))
        self.assertEqual(rows(self.result("sessions", "summary", "web"), "addresses"),
                         [("::1", 1, 1)])

    def test_repeated_session_counts_once(self) -> None:
        session = encode(["h", "ana", 999_000, "192.0.2.1", ""])
        pages = [b"*2\r\n$1\r\n%d\r\n*1\r\n%s" % (cursor, session) for cursor in (5, 0)]
        self.use_scripted_node({"SESSION.SCAN": pages})
        self.assertEqual(rows(self.result("sessions", "summary", "web"), "addresses"),
                         [("192.0.2.1", 1, 1)])


class Shards(ToolCase, ShardsCase):
    @slow
    def test_distinct_users_are_exact_across_pages_and_shards(self) -> None:
        nodes = self.grow(3, 0)
        draw = random.Random(1)
        for ns in ("web", "scattered"):
            logins = [(draw.choice(["robot", f"{{one slot}}{draw.randrange(200)}",
                                    str(draw.randrange(500))]), f"10.0.0.{draw.randrange(10)}")
                      for _ in range(4000)]
            send_all(self.connect(nodes[0]), [
                ("SESSION.CREATE", ns, user, "META", 1, "ip", ip) if ns == "web"
                else ("SESSION.PUT", ns, f"{i:032}", user, "META", 1, "ip", ip)
                for i, (user, ip) in enumerate(logins)])
            users = collections.Counter(ip for _, ip in set(logins))
            sessions = collections.Counter(ip for _, ip in logins)
            for port in (nodes[1].port, nodes[2].client_port):
                self.tool = [CLI, "-p", str(port)]
                summary = self.result("sessions", "summary", ns)
                self.assertEqual(summary["last_hour"]["total"], len(logins))
                self.assertCountEqual(rows(summary, "addresses"),
                                      [(ip, users[ip], sessions[ip]) for ip in users])


if __name__ == "__main__":
    unittest.main()
