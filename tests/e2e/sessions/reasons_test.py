#!/usr/bin/env python3
"""What the server tells an operator about a session: why it ended, whom it has impersonated, and
whether its browser has missed a token."""

import contextlib
import json
import typing
import unittest

from audit_test import lines_of
from clusters import ShardsCase
from on_disk import InFolder, wait_for
from resp import Connection
from slow import slow

OPTIONS = ("--test-mode", "yes", "--audit-log", "audit.log")


def named(flat: list[typing.Any]) -> dict[str, typing.Any]:
    return {name.decode(): value for name, value in zip(flat[::2], flat[1::2])}


def endings(client: Connection, user: str) -> list[tuple[bytes, bytes, bytes | None]]:
    return [(each["reason"], each["by"], each.get("detail"))
            for each in map(named, client.call("SESSION.ENDED", "web", user))]


def listed(client: Connection, user: str) -> dict[str, typing.Any]:
    session, = client.call("SESSION.LIST", "web", user)[1]
    return named(session)


class Reasons(InFolder):
    def test_each_revocation_keeps_its_reason_across_restarts(self) -> None:
        client = self.start("--audit-log", "audit.log")
        client.call("SESSION.POLICY", "web", "SET", "history", "1d", "history-max", 100)
        odd = 'a\0"b"\n<ä>'
        handle = client.call("SESSION.CREATE", "web", "one")[3]
        for user in ("few", *["many"] * 40, "plain"):
            client.call("SESSION.CREATE", "web", user)
        client.call("SESSION.CREATE", "web", "match", "META", 1, "ip", "10.0.0.1")
        client.call("SESSION.CREATE", "web", "rest")
        client.call("SESSION.REVOKE", "web", "one", "HANDLE", 1, handle, "REASON", odd)
        for user in ("few", "many"):
            client.call("SESSION.REVOKE", "web", user, "REASON", user, "ALL")
        client.call("SESSION.REVOKE", "web", "plain", "ALL", "REASON", "")
        client.call("SESSION.REVOKEMATCH", "web", "REASON", "match", "IP", "10.0.0.1")
        client.call("SESSION.REVOKEALL", "web", "REASON", "rest")
        expected = {"one": odd, "few": "few", "many": "many", "plain": None, "match": "match"}
        wait_for(lambda: [it["event"] for it in lines_of(client, self.folder)].count("end") > 43)
        lines = lines_of(client, self.folder)
        self.assertEqual({(line["user"], line["account"], line.get("detail"))
                          for line in lines if line["event"] == "end"},
                         {(user, "default", detail) for user, detail in expected.items()})
        self.assertIn("SESSION.REVOKEALL web REASON rest", [line.get("command") for line in lines])
        for command in ("PING", "SAVE"):  # from the log, and from a snapshot
            client.call(command)
            client = self.restart()
            for user, detail in (expected | {"rest": "rest"}).items():
                self.assertEqual(set(endings(client, user)),
                                 {(b"revoked", b"default", detail and detail.encode())})

    def test_long_reason_is_refused_before_anything_ends(self) -> None:
        client = self.start()
        client.call("SESSION.CREATE", "web", "ana", "META", 1, "a", "b")
        for command in (("REVOKE", "web", "ana", "ALL"), ("REVOKEALL", "web"),
                        ("REVOKEMATCH", "web", "META", 1, "a", "b")):
            self.assertEqual(client.raw("SESSION." + command[0], *command[1:], "REASON", "x" * 201),
                             b"-ERR REASON has 201 bytes, must be at most 200\r\n")
        self.assertEqual(client.call("SESSION.REVOKE", "web", "ana", "ALL", "REASON", "x" * 200), 1)

    def test_only_an_unexplained_logout_can_be_explained(self) -> None:
        client = self.start("--audit-log", "audit.log")
        client.call("SESSION.POLICY", "web", "SET", "history", "1d")
        client.call("ACL", "SETUSER", "other", "on", "nopass", "+@all", "ns:blog")
        for user, its_id in (("ana", "7"), ("bob", "an-id-of-at-least-22-characters")):
            client.call("SESSION.SAVE", "web", its_id, "USER", user)
            explain = ("SESSION.EXPLAIN", its_id, "renewed", "NS", "web")
            self.assertEqual(client.call(*explain), 0)
            client.call("SESSION.DESTROY", its_id, "NS", "web")
            client.call("AUTH", "other", "any")
            self.assertEqual(client.call(*explain), 0)
            client.call("AUTH", "default", "any")
            self.assertEqual([client.call(*explain), client.call(*explain)], [1, 0])
            self.assertEqual(named(client.call("SESSION.WHY", its_id, "NS", "web"))["detail"],
                             b"renewed")
        token = client.call("SESSION.CREATE", "web", "eve")[1]
        client.call("SESSION.REVOKE", "web", "eve", "ALL")
        self.assertEqual(client.call("SESSION.EXPLAIN", token, "renewed"), 0)
        self.assertEqual([(line["user"], line["detail"]) for line in lines_of(client, self.folder)
                          if line["event"] == "explain"], [("ana", "renewed"), ("bob", "renewed")])
        client = self.restart()
        self.assertEqual(endings(client, "ana"), [(b"logout", b"", b"renewed")])


class ReplacedTokens(InFolder):
    def test_replaced_token_leaves_a_trace_at_most_once_a_minute(self) -> None:
        client = self.start(*OPTIONS)
        client.call("SESSION.POLICY", "web", "SET", "history", "1d")
        old = client.call("SESSION.CREATE", "web", "ana")[1]
        new = client.call("SESSION.ROTATE", old, "GRACE", 30000)[1]
        client.call("SESSION.GET", old)
        self.assertNotIn("reused", listed(client, "ana"))
        times = []
        for seconds in (31, 5, 60):
            client.call("TEST.ADVANCE", seconds * 1000)
            self.assertIsNone(client.call("SESSION.GET", old))
            session = listed(client, "ana")
            times.append(session["reused"] - session["created"])
        self.assertEqual(times[0], times[1])
        self.assertGreaterEqual(times[2], times[0] + 65000)
        self.assertEqual(named(client.call("SESSION.GET", new))["version"], 1)
        client.call("SESSION.DESTROY", new)
        record = named(client.call("SESSION.WHY", new))
        self.assertEqual(record["reused"] - record["created"], times[2])

    def test_request_that_overlaps_a_login_leaves_no_trace(self) -> None:
        client = self.start(*OPTIONS)
        old = client.call("SESSION.ANON", "web")[1]
        client.call("TEST.ADVANCE", 1000)
        client.call("SESSION.ROTATE", old, "USER", "ana")
        client.call("SESSION.GET", old)
        self.assertNotIn("reused", listed(client, "ana"))
        client.call("TEST.ADVANCE", 10000)
        client.call("SESSION.GET", old)
        self.assertIn("reused", listed(client, "ana"))


def impersonations(lines: list[dict[str, str]]) -> list[tuple[str, ...]]:
    return [(line["event"], line["reason"], line.get("acting_as", "")) for line in lines
            if line["user"] == "sam" and ("acting_as" in line or line["event"] == "impersonation")]


class Impersonation(InFolder):
    def test_audit_log_has_each_change_of_the_impersonated_user(self) -> None:
        client = self.start(*OPTIONS)
        token = client.call("SESSION.CREATE", "web", "sam", "META", 1, "user_label", "sam@a.org")[1]
        for user in ("", "ana", "ana", "bob", "", "eve"):
            token = client.call("SESSION.ROTATE", token, "META", 1, "acting_as", user)[1]
        client.call("SESSION.RESUME", "web", client.call("SESSION.REMEMBER", token, 600)[1])
        self.assertEqual(named(listed(client, "sam")["meta"])["acting_as"], b"")
        client.call("SESSION.SAVE", "web", "1", "USER", "sam", "META", 1, "acting_as", "tom")
        client.call("SESSION.DESTROY", "1", "NS", "web")
        client.call("SESSION.SAVE", "web", "2", "USER", "sam", "META", 1, "acting_as", "")
        lines = lines_of(client, self.folder)
        self.assertEqual([each[1:] for each in impersonations(lines) if each[0] != "resume"], [
            ("enter", "ana"), ("enter", "bob"), ("leave", "bob"), ("enter", "eve"),
            ("leave", "eve"), ("", "tom"), ("enter", "tom"), ("logout", "tom"), ("leave", "")])
        self.assertNotIn("sam@a.org", repr(lines))

    def test_sockets_learn_of_it_from_the_mark_and_the_channel(self) -> None:
        client = self.start()
        subscriber = self.enterContext(contextlib.closing(self.server.connect()))
        subscriber.call("SUBSCRIBE", "__sessions__:web")
        _, token, _, handle, *_ = client.call("SESSION.CREATE", "web", "sam")
        marks = []
        for user in ("", "ana", "bob", ""):
            client.call("SESSION.SET", token, "META", 1, "acting_as", user)
            marks += client.call("SESSION.CHECK", "web", "USERS", 1, "sam", handle)
            self.assertEqual(named(client.call("SESSION.GET", token, "MARK"))["mark"], marks[-1])
        self.assertEqual((len(set(marks)), marks[0]), (3, marks[-1]))
        events = [json.loads(subscriber.read()[2]) for _ in range(4)]
        self.assertEqual([(each["event"], each["reason"]) for each in events[1:]],
                         [("impersonation", reason) for reason in ("enter", "enter", "leave")])

    def test_logout_that_keeps_the_session_drops_the_label_and_the_impersonation(self) -> None:
        client = self.start()
        client.call("SESSION.POLICY", "web", "SET", "history", "1d")
        meta = {"agent": b"Phone", "user_label": b"sam@a.org", "acting_as": b"ana"}
        token = "an-id-of-at-least-22-characters"
        for logout in (("SESSION.SET", token, "LOGOUT"), ("SESSION.SAVE", "web", token, "LOGOUT"),
                       ("SESSION.SAVE", "web", token, "LOGOUT", "ORDER", 2, "b", "a")):
            client.call("SESSION.SAVE", "web", token, "USER", "sam", "REPLACE",
                        "META", 3, *sum(meta.items(), ()), "FIELDS", 2, "a", 1, "b", 2)
            client.call(*logout)
            self.assertEqual(named(named(client.call("SESSION.GET", token))["meta"]),
                             meta | {"user_label": b"", "acting_as": b""}, logout)
            self.assertEqual(named(named(client.call("SESSION.WHY", token))["meta"]), meta)

    def test_save_that_reorders_fields_keeps_the_other_meta(self) -> None:
        client = self.start()
        client.call("SESSION.SAVE", "web", "7", "USER", "sam", "META", 1, "agent", "Phone",
                    "FIELDS", 2, "a", 1, "b", 2)
        client.call("SESSION.SAVE", "web", "7", "META", 1, "acting_as", "ana", "ORDER", 2, "b", "a")
        self.assertEqual(named(listed(client, "sam")["meta"]),
                         {"agent": b"Phone", "acting_as": b"ana"})


class DeferredExtension(InFolder):
    def test_each_form_of_a_read_tells_the_time_left_without_extending(self) -> None:
        client = self.start(*OPTIONS)
        token = client.call("SESSION.CREATE", "web", "ana", "IDLE", 3600, "FIELDS", 1, "a", "b")[1]
        client.call("TEST.ADVANCE", 600_000)
        get = ("SESSION.GET", token, "NOEXTEND", "WITHTTL")
        load = ("SESSION.LOAD", "web", token, "WITHTTL")
        full, brief = named(client.call(*get)), client.call(*get, "BRIEF")
        joined = client.call(*get, "JOINED").split(b"\0")[1:]
        self.assertEqual((full["quiet"], brief[3:], joined[4:]),
                         (0, [0, b"a", b"b"], [b"0", b"0", b"a", b"b"]))
        times = [full["ttl"], brief[2], joined[3]]
        for options in ((), ("WITHVERSION",)):
            times += [client.call(*load, *options)[5 + len(options)],
                      client.call(*load, *options, "JOINED").split(b"\0")[6 + len(options)]]
        for ttl in times:
            self.assertTrue(2_900_000 < int(ttl) <= 3_000_000, times)
        extended = named(client.call("SESSION.GET", token, "WITHTTL"))
        self.assertEqual((extended["ttl"], extended["quiet"]), (3_600_000, 60_000))

    def test_deferred_read_counts_as_the_first_read(self) -> None:
        client = self.start(*OPTIONS)
        client.call("SESSION.POLICY", "web", "SET", "anon-unread", 30)
        token = client.call("SESSION.ANON", "web")[1]
        client.call("SESSION.GET", token, "NOEXTEND")
        client.call("TEST.ADVANCE", 60_000)
        self.assertIsNotNone(client.call("SESSION.GET", token))


class Cluster(ShardsCase):
    @slow
    def test_reasons_and_impersonations_reach_every_shard_once(self) -> None:
        nodes = self.grow(2, 0, "--audit-log", "audit.log")
        client = self.connect(nodes[0])
        client.call("SESSION.POLICY", "web", "SET", "history", "1d")
        ids = [f"application-made-id-{number:04}" for number in range(17)]
        client.call("SESSION.PUT", "web", ids[0], "sam")
        for number, (old, new) in enumerate(zip(ids, ids[1:])):
            client.call("SESSION.ROTATE", old, "TO", new, "GRACE", 0,
                        "META", 1, "acting_as", "" if number % 2 else "ana")
            client.call("SESSION.PUT", "web", f"another-id-of-ana-{number:04}", "ana")
        lines = [line for node in nodes for line in lines_of(self.connect(node), node.folder)]
        self.assertCountEqual(impersonations(lines), [("impersonation", "enter", "ana"),
                                                      ("impersonation", "leave", "ana")] * 8)
        self.assertEqual(client.call("SESSION.REVOKE", "web", "ana", "ALL", "REASON", "lost"), 16)
        self.assertEqual(endings(client, "ana"), [(b"revoked", b"default", b"lost")] * 16)


if __name__ == "__main__":
    unittest.main()
