#!/usr/bin/env python3
"""A block or revocation that would reach nobody fails, and changes nothing."""

import unittest

from clusters import ShardsCase
from incident_tool_test import ToolCase
from operation.cli_test import CLI
from support_tool_test import EMAIL, SupportCase

BLOCK, REVOKE = ("users", "block"), ("sessions", "revoke")
COMMANDS = (BLOCK, (*BLOCK, "--json", "--for", "1h"), REVOKE, (*REVOKE, "--json"),
            (*REVOKE, "--dry-run"), (*REVOKE, "--ip", "192.0.2.1", "--yes"))


class UnknownUsers(SupportCase):
    def test_wrong_name_or_namespace_fails_and_changes_nothing(self) -> None:
        self.create("7")
        self.call("SESSION.CREATE", "blog", "bob@x.org")
        before = self.call("SESSION.NAMESPACES")
        for ns, name in (("web", "ana"), ("web", EMAIL), ("web", "8"), ("webs", "7"),
                         ("webs", EMAIL), ("blog", "7"), ("blog", EMAIL)):
            for command in COMMANDS:
                printed, said = self.run_tool(*command, ns, name, code=1)
                self.assertEqual(printed, "")
                self.assertRegex(said, f"no session, history, block or user record in {ns} .*"
                                       f"{name}.* --id")
                self.assertEqual("no sessions at all" in said, ns == "webs")
        self.cli(*REVOKE, "web", "ana", "--handle", 16 * "A", code=1)
        self.cli(lines="sessions revoke web ana\nusers block web ana\n", code=1)
        self.assertEqual(self.call("SESSION.NAMESPACES"), before)
        self.assertNotRegex(self.call("INFO", "commandstats"), rb"session.(revoke\w*|block):")
        self.assertEqual(self.users_with(), ["7"])

    def test_support_account_of_the_manual_is_checked(self) -> None:
        self.as_support()
        self.assertIn("--id", self.cli(*REVOKE, "web", "ana", code=1))

    def test_any_trace_makes_a_user_known(self) -> None:
        self.call("SESSION.DESTROY", self.create("history"))
        self.call("USER.CREATE", "web", "record", "FIELDS", 1, "plan", "free")
        self.call("SESSION.BLOCK", "web", "block")
        self.call("SESSION.BLOCK", "web", "block@x.org")
        for user in ("history", "record", "block", "block@x.org"):
            for command in reversed(COMMANDS):
                self.assertNotIn("nobody matched", self.cli(*command, "web", user))
            self.assertIsNotNone(self.call("SESSION.BLOCKED", "web", "USER", user))

    def test_timed_out_device_counts_as_a_session(self) -> None:
        for command in (BLOCK, REVOKE):
            token = self.call("SESSION.CREATE", "blog", command[1], "IDLE", 60)[1]
            self.call("SESSION.REMEMBER", token, 86400)
            self.call("TEST.ADVANCE", 120_000)
            self.assertIsNone(self.call("SESSION.GET", token))
            self.cli(*command, "blog", command[1])
            self.assertEqual(self.call("SESSION.LIST", "blog", command[1]), [b"0", []])

    def test_second_revocation_needs_a_history_or_the_option(self) -> None:
        for ns, code in (("web", 0), ("blog", 1)):
            self.call("SESSION.CREATE", ns, 7)
            self.cli(*REVOKE, ns, "7")
            self.cli(*REVOKE, ns, "7", code=code)
            self.cli(*REVOKE, ns, "7", "--id")

    def test_id_option_skips_the_check_and_the_lookup(self) -> None:
        token = self.labelled(42, EMAIL)
        for ns in ("web", "unknown"):
            for command in reversed(COMMANDS):
                self.cli(*command, ns, EMAIL, "--id")
            self.assertIsNotNone(self.call("SESSION.BLOCKED", ns, "USER", EMAIL))
        self.assertIsNotNone(self.call("SESSION.GET", token))
        # That block was a mistake, and must not hide the user who has the label.
        self.assertEqual(self.result(*BLOCK, "web", EMAIL), {"user": "42", "revoked": 1})

    def test_blocked_id_that_is_also_a_label_is_ambiguous(self) -> None:
        self.call("SESSION.BLOCK", "web", "ana")
        self.labelled(42, "ana")
        for command in (BLOCK, REVOKE):
            self.assertIn("label of user 42", self.cli(*command, "web", "ana", code=1))

    def test_conditions_may_match_nothing(self) -> None:
        self.create("7")
        for ns in ("web", "unknown"):
            for words in (("--ip", "::1"), ("--acting-as", "ana"), ("--acting-as", EMAIL)):
                self.assertEqual(self.result(*REVOKE, ns, *words, "--yes"), {"revoked": 0})
        self.assertEqual(self.result(*REVOKE, "web", 7, "--ip", "::1", "--yes"), {"revoked": 0})

    def test_account_that_lacks_any_lookup_is_not_checked(self) -> None:
        self.create("7")
        for user, rule in enumerate(("-session.list", "-session.ended", "-session.blocked",
                                     "-session.scan", "-@user")):
            self.call("ACL", "SETUSER", "default", "+@all", rule)
            for command in (REVOKE, BLOCK):
                self.cli(*command, "web", f"u{user}")
                self.assertIn("--id", self.cli(*command, "web", f"u{user}@x.org", code=1))

    def test_failed_lookup_does_not_count_as_an_answer(self) -> None:
        empty_page = b"*2\r\n$1\r\n0\r\n*0\r\n"
        self.use_scripted_node({
            "USER.ID": [b"$-1\r\n"], "SESSION.LIST": [empty_page], "SESSION.SCAN": [empty_page],
            "SESSION.ENDED": [b"-PARTIAL a shard is down\r\n"], "SESSION.BLOCKED": [b"$-1\r\n"],
            "SESSION.REVOKE": [b":0\r\n"], "SESSION.BLOCK": [b":0\r\n"]})
        for command in (REVOKE, BLOCK):
            self.assertRegex(self.cli(*command, "web", "7", code=1), "look up 7: PARTIAL.* --id")


class Shards(ToolCase, ShardsCase):
    def test_users_are_known_in_any_shard_also_if_their_sessions_are_scattered(self) -> None:
        nodes = self.grow(2, 0)
        client = self.connect(nodes[1])
        self.tool = [CLI, "-p", str(nodes[0].port)]
        for user in range(8):
            client.call("SESSION.CREATE", "web", user)
            client.call("SESSION.PUT", "blog", f"{user:032}", user)
        for ns in ("web", "blog"):
            for user in range(8):
                command = (BLOCK, REVOKE)[user % 2]
                self.assertEqual(self.result(*command, ns, user)["revoked"], 1)
                self.assertIn("nobody matched", self.cli(*command, ns, f"u{user}", code=1))


if __name__ == "__main__":
    unittest.main()
