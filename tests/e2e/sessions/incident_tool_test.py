#!/usr/bin/env python3
"""cloakroom-cli after a breach: searching and ending sessions, blocks, and reading audit logs."""

import gzip
import json
import pathlib
import re
import resource
import subprocess
import threading
import typing
import unittest

import certificates
import servers
from clusters import ShardsCase, nodes_of, shard_of
from fake_node import FakeNode
from on_disk import wait_for
from operation.cli_test import CLI, CTRL_C, DATE, FIREFOX, WAIT_S, CliCase
from resp import encode, send_all
from slow import slow


class ToolCase(CliCase):
    def run_tool(self, *words: object, code: int = 0, given: bytes = b"") -> tuple[str, str]:
        """Standard output and standard error."""
        done = subprocess.run([*self.tool, *map(str, words)], input=given, capture_output=True,
                              timeout=WAIT_S, env=self.environment | {"PATH": "/usr/bin:/bin"})
        self.assertEqual(done.returncode, code, done)
        return done.stdout.decode(), done.stderr.decode()

    def result(self, *words: object) -> typing.Any:
        return json.loads(self.run_tool("--json", *words)[0])

    def create(self, user: str, ip: str = "192.0.2.1", agent: str = FIREFOX,
               *options: object) -> bytes:
        token: bytes = self.call("SESSION.CREATE", "web", user, *options,
                                 "META", 2, "ip", ip, "agent", agent)[1]
        return token

    def users_with(self, *conditions: object) -> list[str]:
        return sorted(each["user"] for each in self.result("sessions", "list", "web", *conditions))


class SearchTest(ToolCase):
    def test_users_block_shows_the_block_that_it_replaces(self) -> None:
        block = ("users", "block", "web", "mallory")
        self.assertNotIn("replaces", self.run_tool(*block, "--id", "--reason", "fraud")[0])
        self.assertRegex(self.run_tool(*block, "--for", "1h")[0], "replaces the permanent .*fraud")

    def test_sessions_list_applies_each_filter(self) -> None:
        hour_ago = int(self.call("TIME")[0]) - 3600
        self.create("ana", "192.0.2.7", FIREFOX, "AUTHAT", hour_ago * 1000)
        self.create("bob", "::ffff:192.0.2.200", "App [FBAN/1]")
        self.create("eve\x1b[2J", "2001:db8::1", "curl/8")
        self.call("SESSION.ANON", "web", "META", 2, "ip", "192.0.2.7", "plan", "a=b")
        for conditions, users in (
                ((), ["", "ana", "bob", "eve\x1b[2J"]),
                (("--ip", "192.0.2.0/24"), ["", "ana", "bob"]),
                (("--ip", "192.0.2.0/24", "bob"), ["bob"]),
                (("--ip", "192.0.2.7", "--agent", "fireFOX"), ["ana"]),
                (("--agent", "[fban/1]"), ["bob"]),
                (("--agent", "firefox*"), []),
                (("--meta", "plan=a=b", "--meta", "ip=192.0.2.7"), [""]),
                (("--before", "30 min ago"), ["ana"]),
                (("--before", hour_ago), []),
                (("--before", hour_ago + 1), ["ana"])):
            self.assertEqual(self.users_with(*conditions), users, conditions)
        self.assertRegex(self.cli("sessions", "list", "web", "--agent", "curl"),
                         rf"\neve\\x1b\[2J  \S+  curl/8  2001:db8::1  {DATE}  .*\nFound 1 session ")
        self.assertIn("no sessions at all", self.cli("sessions", "list", "wbe"))

    def test_sessions_revoke_ends_nothing_on_invalid_or_unconfirmed_input(self) -> None:
        token = self.create("ana")
        for words, message in (
                ((), "needs a USER"), (("--ip", ""), "not an address"),
                (("--ip", "192.0.2.0/33"), "not an address"), (("--agent", ""), "is empty"),
                (("--before", "6m"), "not a time"), (("--before", "01/02/2099"), "ambiguous"),
                (("--meta", "ip"), "NAME=VALUE"), (("--meta", "a=1", "--meta", "a=2"), "twice"),
                (("ana", "--handle", "x", "--before", "now"), "--handle cannot")):
            self.assertIn(message, self.cli("sessions", "revoke", "web", "--yes", *words, code=2))
        revoke = "sessions", "revoke", "web", "--ip", "192.0.2.1"
        self.assertIn("USER is empty", self.cli(*revoke, "", "--yes", code=1))
        self.assertRegex(self.cli(*revoke, lines="y\n", code=1), "1 session .* add --yes")
        self.assertEqual(self.result(*revoke, "--dry-run", "--yes"), {"matches": 1})
        self.assertIn("Would end 1", self.cli("sessions", "revoke", "web", "ana", "--dry-run"))
        self.assertIsNotNone(self.call("SESSION.GET", token))

    def test_sessions_revoke_ends_all_matching_sessions_and_no_others(self) -> None:
        self.cli(lines="".join(f"SESSION.CREATE web {each % 3 or 'ana'} META 1 ip 192.0.2.1\n"
                               "SESSION.ANON web META 1 ip 192.0.2.1\n" for each in range(3600)))
        self.create("ana", "198.51.100.1")
        self.assertEqual(self.run_tool("sessions", "list", "web")[0].count("\n"), 7201 + 2)
        revoke = "sessions", "revoke", "web", "--ip", "192.0.2.1", "--yes"
        self.assertEqual(self.result(*revoke, "ana"), {"revoked": 1200})
        self.assertEqual(self.result(*revoke), {"revoked": 6000})
        self.assertEqual(self.users_with(), ["ana"])

    def test_sessions_revoke_asks_for_confirmation_on_a_terminal(self) -> None:
        token = self.create("ana")
        prompt = self.prompt()
        question = r"End 1 session in web with address 192.0.2.1\? \[y/N\] "
        for answer in ("\n", "no\n"):
            prompt.type("sessions revoke web --ip 192.0.2.1\n", question)
            self.assertIn("nothing was ended", prompt.type(answer))
        self.assertIsNotNone(self.call("SESSION.GET", token))
        prompt.type("sessions revoke web --ip 192.0.2.1\n", question)
        self.assertIn("Ended 1 session", prompt.type("y\n"))
        self.assertIsNone(self.call("SESSION.GET", token))

    def test_sessions_ended_warns_when_the_history_was_truncated(self) -> None:
        self.call("SESSION.POLICY", "web", "SET", "history", "1d", "history-max", 2)
        for is_cut in (False, False, True):
            self.call("SESSION.DESTROY", self.create("ana"))
            self.assertEqual("keeps 2" in self.cli("sessions", "ended", "web", "ana"), is_cut)
        listed, warned = self.run_tool("sessions", "ended", "web", "ana", "--json")
        self.assertEqual(len(json.loads(listed)), 2)
        self.assertIn("Older records were dropped", warned)


class ScriptedNode(FakeNode):
    """Gives each command its replies in turn, and then repeats the last. Its time is 1000 s."""

    def __init__(self, replies: dict[str, list[bytes]]) -> None:
        super().__init__()
        self.replies = {"TIME": [encode([1000, 0])]} | replies

    def answer(self, words: list[str]) -> bytes:
        self.note(words[0])
        replies = self.replies.get(words[0], [b"-ERR unknown command\r\n"])
        return replies.pop(0) if len(replies) > 1 else replies[0]


class VerificationTest(ToolCase):
    ENDED = encode([0, 1])

    @staticmethod
    def page(*created: int) -> bytes:
        return (b"*2\r\n$1\r\n0\r\n*%d\r\n" % len(created)
                + b"".join(encode(["created", each]) for each in created))

    def serve(self, ends: list[bytes], scans: list[bytes]) -> ScriptedNode:
        node = self.enterContext(ScriptedNode({"SESSION.REVOKEMATCH": ends, "SESSION.SCAN": scans}))
        threading.Thread(target=node.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(node.shutdown)
        self.tool = [CLI, "-p", str(node.port), "sessions", "revoke", "web", "--ip", "::1", "--yes"]
        return node

    def test_sessions_revoke_retries_for_missed_sessions_but_not_for_new_ones(self) -> None:
        node = self.serve([b"-TRYAGAIN\r\n", self.ENDED],
                          [self.page(1_000_000), self.page(1_000_001)])
        printed, warned = self.run_tool()
        self.assertIn("Ended at least 2 sessions", printed)
        self.assertIn("1 matching session that began meanwhile", warned)
        self.assertEqual(node.asked.count("SESSION.SCAN"), 2)

    def test_sessions_revoke_fails_if_matching_sessions_may_remain(self) -> None:
        for end, scan, message in ((self.ENDED, self.page(5), "1 still matched"),
                                   (self.ENDED, b"-NOPERM scan\r\n", "NOPERM"),
                                   (b"-CLUSTERDOWN\r\n", self.page(), "gave up"),
                                   (b"-ERR unknown command\r\n", self.page(), "0.7.0 or later")):
            self.serve([end], [scan])
            self.assertRegex(self.cli("--retry-timeout", "0", code=1), f"may be left.*{message}")

    def test_sessions_revoke_reports_retries_and_can_be_interrupted(self) -> None:
        self.serve([b"-CLUSTERDOWN\r\n"], [self.page()])
        self.tool = self.tool[:3]
        prompt = self.prompt()
        prompt.type("sessions revoke web --ip ::1 --yes\n", "retrying: CLUSTERDOWN")
        self.assertRegex(prompt.type(CTRL_C), "may be left.*interrupted")


class NamesTest(ToolCase):
    def setUp(self) -> None:
        super().setUp()
        self.call("SESSION.POLICY", "web", "SET", "history", "1d")
        self.call("USER.CREATE", "web", 1, "FIELDS", 2, "email", "ana@x.org", "username", "ana")
        self.token = self.create("1")

    def test_cli_accepts_an_email_or_username_in_place_of_a_user_id(self) -> None:
        self.assertIn("ana is the username of user 1", self.cli("sessions", "list", "web", "ana"))
        self.assertEqual(self.users_with("Ana@x.org", "--ip", "192.0.2.1"), ["1"])
        self.assertEqual(self.result("sessions", "revoke", "web", "ana@x.org"), {"revoked": 1})
        self.assertIsNone(self.call("SESSION.GET", self.token))
        self.assertEqual(len(self.result("sessions", "ended", "web", "ana@x.org")), 1)
        self.assertEqual(self.run_tool("sessions", "revoke", "web", 1),
                         ("Ended 0 sessions of 1 in web.\n", ""))

    def test_cli_treats_a_name_as_a_user_id_if_it_has_sessions(self) -> None:
        self.create("ana")
        self.assertIn("--id", self.cli("users", "block", "web", "ana", code=1))
        self.assertEqual(self.result("users", "block", "web", "ana", "--id")["revoked"], 1)
        self.call("SESSION.UNBLOCK", "web", "ana")
        self.create("ana")
        self.assertIn("of ana in web", self.cli("sessions", "revoke", "web", "ana"))
        self.assertEqual(self.users_with(), ["1"])

    def test_account_without_a_lookup_fails_for_an_email_unless_emails_are_user_ids(self) -> None:
        self.call("ACL", "SETUSER", "default", "-session.blocked")
        self.assertIn("nobody matched", self.cli("sessions", "revoke", "web", "2"))
        self.assertIn("nobody matched", self.cli("sessions", "revoke", "web", "an@x.org", code=1))
        self.call("SESSION.CREATE", "blog", "bob@x.org")
        self.assertIn("nobody matched", self.cli("sessions", "revoke", "blog", "an@x.org"))

    def test_sessions_list_says_that_a_user_is_blocked(self) -> None:
        for name, user in (("ana@x.org", "1"), ("10", "10")):  # only the first has a record
            self.call("SESSION.BLOCK", "web", user)
            shown = self.cli("sessions", "list", "web", name)
            self.assertIn(f"the id {user} is blocked in web", shown)
            # The operator may have blocked a mistyped name, so that warning must stay.
            self.assertEqual("nobody matched" in shown, user == "10")

    def test_cli_needs_lookup_permission_for_emails_but_not_for_user_ids(self) -> None:
        self.call("ACL", "SETUSER", "default", "-user.id")
        self.assertIn("of user 1", self.cli("sessions", "list", "web", "ana@x.org"))
        self.call("ACL", "SETUSER", "default", "-@user")
        self.assertIn("NOPERM", self.cli("sessions", "revoke", "web", "ana@x.org", code=1))
        self.assertIn("NOPERM", self.cli("users", "block", "web", "ana@x.org", code=1))
        for revoked in (1, 0):
            self.assertEqual(self.result("sessions", "revoke", "web", 1), {"revoked": revoked})

    def test_cli_blocks_lists_and_unblocks_users(self) -> None:
        self.assertIn("--id", self.cli("users", "block", "web", "ana@y.org", code=1))
        self.assertIn("not a duration", self.cli("users", "block", "web", "1", "--for=2", code=2))
        self.assertEqual(self.result("users", "block", "web", "ana@x.org", "--for", "2h",
                                     "--reason", "spam\x1b"), {"user": "1", "revoked": 1})
        block = self.result("users", "show", "web", "ana")["block"]
        self.assertAlmostEqual(block["until"] - block["since"], 7_200_000, delta=1000)
        self.assertEqual(self.result("users", "blocked", "web"), [block])
        self.assertRegex(self.cli("users", "show", "web", "1"), rf"until {DATE}: spam\\x1b\n")
        self.assertIn("nobody matched", self.cli("users", "block", "web", "10", code=1))
        self.cli("users", "block", "web", "10", "--id")
        self.assertRegex(self.cli("users", "blocked", "web"), r"\n1 .*spam\\x1b\n10 .*\n2 blocked")
        self.assertIn("Unblocked 1 in web", self.cli("users", "unblock", "web", "ana"))
        self.create("1")
        self.assertIn("is not blocked", self.cli("users", "unblock", "web", "1"))
        self.assertIn("block stays", self.cli("users", "erase", "web", "10", "--yes"))
        self.assertIn("is blocked", self.cli("users", "show", "web", "10", code=1))


def line(second: int, event: str = "login", user: str = "ana", **more: str) -> bytes:
    members = {"time": f"2026-12-31T00:00:{second:02}.000Z", "event": event, "namespace": "web",
               "user": user} | more
    return json.dumps(members, separators=(",", ":")).encode() + b"\n"


class AuditTest(ToolCase):
    def write(self, name: str, data: bytes) -> pathlib.Path:
        (self.home / name).write_bytes(data)
        return self.home / name

    def test_audit_command_merges_plain_compressed_and_damaged_files_by_time(self) -> None:
        self.tool = [CLI, "--json", "audit"]
        rotated = self.write("a.1.gz", gzip.compress(line(1) + line(4, user="earlier")))
        edited = self.write("a", b"\xef\xbb\xbf" + line(4)[:-1] + b"\r\n\r\n" + line(7)[:-1])
        crashed = self.write("b", line(2) + line(3)[:50] + b"\n" + line(3)[:9] + line(5)
                             + 3_000_000 * b"\0" + line(8))
        printed, warned = self.run_tool(edited, rotated, crashed, "-", edited, self.write("c", b""),
                                        given=line(6))
        self.assertEqual(printed.encode(), line(1) + line(2) + line(4, user="earlier")
                         + b"".join(map(line, range(4, 9))))
        self.assertEqual(warned, f"cloakroom-cli audit: {crashed} has 2 damaged lines, "
                                 "beginning with line 2\n")
        self.assertIn("back in time at line 2", self.run_tool("-", given=line(2) + line(1))[1])

    def test_audit_command_filters_by_user_event_account_and_time(self) -> None:
        path = self.write("a", line(0) + line(1, user="bob") + line(2, "dropped", "", namespace="")
                          + line(3, "admin", "", command="session.revokeall web", account="root")
                          + line(4, "admin", "", command="FLUSHALL", namespace="")
                          + line(5, "admin", "", command="SESSION.POLICY web SET idle 1")
                          + line(6, "end", namespace="blog"))
        for conditions, seconds in (
                ("--user ana", "02346"), ("--user ana --namespace blog", "246"),
                ("--event end,login", "016"), ("--account root", "23"),
                ("--since 2026-12-31T00:00:01Z --until 2026-12-31T09:00:03", "12")):
            printed = self.run_tool("audit", path, *conditions.split())[0]
            self.assertEqual("".join(each[18] for each in printed.splitlines()), seconds)
        self.assertIn("no matching line", self.run_tool("audit", path, "--user", "ana@x.org")[1])

    def test_audit_command_accepts_exactly_the_documented_event_names(self) -> None:
        table = (servers.ROOT / "docs/audit-log.md").read_text().split("| `event` |")[1]
        cells = "".join(re.findall(r"(?m)^\| (`[^|]*)", table.split("\n\n")[0]))
        [known] = re.findall("{(.*)}", self.run_tool("audit", "-", "--event", "x", code=2)[1])
        self.assertCountEqual(re.findall(r"\w+", known), re.findall(r"\w+", cells))

    def test_audit_ip_filter_matches_browser_and_connection_addresses(self) -> None:
        lines = [line(0, address="192.0.2.7"), line(1, client="192.0.2.8:4000"),
                 line(2, address="192.0.3.1")]
        path = self.write("a", b"".join(lines))
        self.assertEqual(self.run_tool("audit", path, "--json", "--ip", "192.0.2.0/24")[0].encode(),
                         b"".join(lines[:2]))
        self.assertIn("not an address", self.run_tool("audit", path, "--ip", "x", code=2)[1])

    def test_audit_command_explains_why_a_file_cannot_be_read(self) -> None:
        packed = gzip.compress(line(1))
        for path, message in ((self.home / "none", "cannot be opened"), (self.home, "directory"),
                              (self.write("cut.gz", packed[:-9]), "is damaged"),
                              (self.write("wide", line(1).decode().encode("utf-16")), "UTF-16"),
                              (self.server.log_path, "not an audit log"), ("-", "zcat")):
            self.assertIn(message, self.run_tool("audit", path, code=1, given=packed)[1])
        self.assertIn("no day 30", self.cli("audit", "-", "--since", "2026-02-30", code=2))

    def test_audit_command_reads_a_real_log_and_doctor_reports_dropped_lines(self) -> None:
        path = self.home / "audit.log"
        server = self.enterContext(servers.cloakroom("--audit-log", path, "--appendonly", "no"))
        self.tool = [CLI, "-p", str(server.port)]
        self.cli(lines='SESSION.CREATE web "\\xff\\x1b x=1"\nusers block web --id bob\n')
        wait_for(lambda: path.read_bytes().count(b"\n") == 2)
        self.assertRegex(self.cli("audit", str(path), "--user", "\udcff\x1b x=1"),
                         rf'\A{DATE}  login +namespace=web user="\\xff\\x1b x=1" handle=.*\n\Z')
        resource.prlimit(server.process.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
        self.cli("SESSION.CREATE", "web", "ana")
        wait_for(lambda: "audit" in (each["check"] for each in json.loads(
            self.run_tool("doctor", "--json", code=1)[0])["findings"]))


class TlsTest(ToolCase, certificates.TlsCase):
    def test_sessions_revoke_works_over_tls_with_a_single_namespace_account(self) -> None:
        self.tool = [CLI, "-p", str(self.start().port), *self.ca.cli_options()]
        self.cli(lines="ACL SETUSER oncall on >pw +@session ns:web\nSESSION.ANON web META 1 a b\n")
        self.tool += ["--user", "oncall", "-a", "pw", "sessions", "revoke", "--meta", "a=b", "-y"]
        self.assertIn("NOPERM", self.cli("blog", code=1))
        self.assertIn("Ended 1 session", self.cli("web"))


class ClusterTest(ToolCase, ShardsCase):
    @slow
    def test_sessions_revoke_completes_after_the_primary_fails(self) -> None:
        self.needs_failover = True
        nodes = self.grow(4, 1)
        primary, replica = nodes_of(nodes, shard_of(nodes[0]))
        send_all(self.connect(primary), [
            ("SESSION.PUT", "web", f"{each:032}", each, "META", 1, "ip", f"192.0.2.{each % 2}")
            for each in range(2000)])
        self.tool = [CLI, "-p", str(primary.port)]
        terminal = self.terminal("sessions", "revoke", "web", "--ip", "192.0.2.1")
        terminal.type("", "End 1000 sessions")
        primary.kill()
        terminal.type("y\n", "Ended at least")
        self.assertEqual(terminal.process.wait(WAIT_S), 0)
        self.tool = [CLI, "-p", str(replica.client_port)]
        self.assertEqual({int(user) % 2 for user in self.users_with()}, {0})
        self.cli("sessions", "revoke", "web", "--ip", "192.0.2.0", "--yes")
        self.assertEqual(replica.call("SESSION.STATS", "web")[:2], [b"live", 0])


if __name__ == "__main__":
    unittest.main()
