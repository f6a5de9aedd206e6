#!/usr/bin/env python3
"""Blocks, revocation by conditions and the limit of the history, on one server and on shards."""

import itertools
import subprocess
import tempfile
import typing
import unittest

import servers
from clusters import ShardsCase, is_level, shard_of, shared_shards
from holdings import named
from on_disk import InFolder, wait_for
from resp import Connection, encode, send_all
from slow import slow

IDS = (f"application-made-id-{number:06}" for number in itertools.count())
NAMESPACES = (f"ns{number}" for number in itertools.count())


def logins(client: Connection, ns: str, user: str) -> typing.Iterator[bytes]:
    """The raw replies to all kinds of logins, several times, so that each meets all shards."""
    for _ in range(6):
        yield client.raw("SESSION.CREATE", ns, user)
        yield client.raw("SESSION.PUT", ns, next(IDS), user)
        yield client.raw("SESSION.SAVE", ns, next(IDS), "USER", user)
        yield client.raw("SESSION.ROTATE", client.call("SESSION.ANON", ns)[1], "USER", user)
        for login in (("SESSION.PUT", ns, None, user), ("SESSION.SAVE", ns, None, "USER", user),
                      ("SESSION.ROTATE", None, "TO", next(IDS), "USER", user)):
            client.call("SESSION.PUT", ns, anonymous := next(IDS), "")
            yield client.raw(*(anonymous if word is None else word for word in login))


def pages(client: Connection, *command: str | int) -> typing.Iterator[typing.Any]:
    cursor = None
    while cursor != b"0":
        cursor, page = client.call(*command, "CURSOR", cursor or 0)
        yield page


def assert_blocked(case: unittest.TestCase, client: Connection, ns: str, user: str) -> None:
    case.assertEqual({reply[:8] for reply in logins(client, ns, user)}, {b"-BLOCKED"})
    case.assertEqual(client.call("SESSION.LIST", ns, user)[1], [])


class Cases:
    """The cases that run both on one server and on three shards."""

    def test_session_block_ends_all_sessions_and_refuses_new_logins(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        client.call("SESSION.POLICY", ns, "SET", "history", "1d")
        count = sum(reply.startswith(b"*") for reply in logins(client, ns, "ana"))
        self.assertEqual((count, client.call("SESSION.BLOCK", ns, "ana")), (42, 42))
        assert_blocked(self, client, ns, "ana")
        for _ in range(6):
            self.assertRegex(client.raw("SESSION.PUT", ns, next(IDS), "ana", "AUTHAT", 1),
                             b"^-BLOCKED")
            script = "return redis.call('SESSION.PUT', ARGV[1], KEYS[1], 'ana')"
            self.assertRegex(client.raw("EVAL", script, 1, next(IDS), ns), b"^-(BLOCKED|CROSSSLOT)")
        ended = client.call("SESSION.ENDED", ns, "ana")
        self.assertEqual({named(each)[b"reason"] for each in ended}, {b"blocked"})
        self.assertEqual({reply[:1] for reply in logins(client, ns, "bob")}, {b"*"})
        self.assertEqual([client.call("SESSION.UNBLOCK", ns, "ana") for _ in range(2)], [1, 0])
        self.assertEqual({reply[:1] for reply in logins(client, ns, "ana")}, {b"*"})
        self.assertRegex(client.raw("SESSION.CREATE", ns, "ana", "AUTHAT", 1), b"^-REVOKED")

    def test_user_blocks_are_listed_and_expire(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        users = {f"user{number}".encode() for number in range(30)}
        for user in users:
            client.call("SESSION.BLOCK", ns, user, "REASON", "spam", "FOR", 600)
        client.call("SESSION.BLOCK", ns, "CURSOR", "FOR", 1)
        wait_for(lambda: client.call("SESSION.BLOCKED", ns, "USER", "CURSOR") is None)
        client.call("SESSION.CREATE", ns, "CURSOR")
        listed = [named(each) for page in pages(client, "SESSION.BLOCKED", ns, "COUNT", 4)
                  for each in page]
        self.assertCountEqual([each[b"user"] for each in listed], users)
        for each in listed:
            self.assertEqual(named(client.call("SESSION.BLOCKED", ns, "USER", each[b"user"])), each)
            self.assertAlmostEqual(each[b"until"] - each[b"since"], 600_000, delta=100)

    def test_user_delete_keeps_a_block_but_erases_its_reason(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        client.call("USER.CREATE", ns, "ana", "FIELDS", 1, "email", "ana@example.org")
        client.call("SESSION.BLOCK", ns, "ana", "REASON", "chargebacks", "FOR", 600)
        before = named(client.call("SESSION.BLOCKED", ns, "USER", "ana"))
        client.call("USER.DELETE", ns, "ana")
        client.call("FLUSHALL")
        self.assertEqual(named(client.call("SESSION.BLOCKED", ns, "USER", "ana")),
                         {**before, b"reason": b""})

    def test_session_scan_and_revokematch_select_sessions_by_their_filters(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        for number in range(200):
            user = "" if number % 4 == 0 else f"user{number % 7}"
            client.call("SESSION.PUT", ns, next(IDS), user, "META", 3, "ip", f"10.0.0.{number}",
                        "agent", "Curl/8" if number % 2 else "Firefox", "plan", number % 5,
                        *(("AUTHAT", 1000) if number % 50 == 1 else ()))
        for count, *conditions in ((4, "BEFORE", 1001), (0, "BEFORE", 1000),
                                   (62, "IP", "10.0.0.0/26"), (0, "AGENT", "CURSOR"),
                                   (14, "AGENT", "curl*", "META", 1, "plan", 0)):
            found = pages(client, "SESSION.SCAN", ns, "COUNT", 20, *conditions)
            self.assertEqual(sum(map(len, found)), count, conditions)
            ended = sum(pages(client, "SESSION.REVOKEMATCH", ns, "COUNT", 20, *conditions))
            self.assertEqual(ended, count, conditions)
        self.assertEqual(named(client.call("SESSION.STATS", ns))[b"live"], 120)
        self.assertRegex(client.raw("SESSION.REVOKEMATCH", ns, "META", 0), b"^-ERR .* is required")
        self.assertRegex(client.raw("SESSION.REVOKEMATCH", ns, "IP", "10.0.0"), b"^-ERR IP must")

    def test_acting_selects_the_sessions_that_impersonate_anybody(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)
        for user, customer in (("eve", "ana"), ("max", "ben"), ("sam", "")):
            client.call("SESSION.CREATE", ns, user, "META", 1, "acting_as", customer)
        client.call("SESSION.CREATE", ns, "ana")
        found = [named(each)[b"user"] for page in pages(client, "SESSION.SCAN", ns, "ACTING")
                 for each in page]
        self.assertCountEqual(found, [b"eve", b"max"])
        self.assertEqual(sum(pages(client, "SESSION.REVOKEMATCH", ns, "ACTING")), 2)
        self.assertEqual(named(client.call("SESSION.STATS", ns))[b"live"], 2)

    def test_session_history_reports_when_it_was_truncated(self) -> None:
        client, ns = self.new_client(), next(NAMESPACES)

        def after(logouts: int, limit: int) -> tuple[int, int]:
            client.call("SESSION.POLICY", ns, "SET", "history", "1d", "history-max", limit)
            for each in itertools.islice(IDS, logouts):
                client.call("SESSION.PUT", ns, each, "ana")
                client.call("SESSION.DESTROY", each)
            reply = named(client.call("SESSION.ENDED", ns, "ana", "WITHCUT"))
            self.assertEqual((reply[b"max"], reply[b"sessions"]),
                             (limit, client.call("SESSION.ENDED", ns, "ana")))
            return len(reply[b"sessions"]), reply[b"cut"]

        self.assertEqual([after(30, 30), after(1, 30), after(0, 3)], [(30, 0), (30, 1), (3, 1)])
        self.assertEqual(after(0, 100)[1], 1)
        client.call("USER.DELETE", ns, "ana")
        self.assertEqual(after(0, 100), (0, 0))


class OneServer(InFolder, Cases):
    def new_client(self) -> Connection:
        return self.start()

    def test_application_accounts_cannot_block_or_unblock_users(self) -> None:
        client = self.start()
        client.call("ACL", "SETUSER", "app", "on", ">pw", "+@session", "+@user", "+eval", "ns:*")
        client.call("AUTH", "app", "pw")
        for command in ("SESSION.BLOCK", "SESSION.UNBLOCK"):
            self.assertRegex(client.raw(command, "web", "ana"), b"^-NOPERM")
            self.assertRegex(client.raw("EVAL", f"redis.call('{command}', 'web', 'ana')", 0), b"^-")

    def test_user_blocks_survive_restarts_and_work_at_maxmemory(self) -> None:
        client = self.start()
        send_all(client, [("SET", f"key{number}", "x" * 1000) for number in range(2000)])
        client.call("CONFIG", "SET", "maxmemory", 1)
        client.call("SESSION.BLOCK", "web", "ana", "FOR", 600)
        client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        wait_for(lambda: client.raw("SET", "a", "b") and client.call("DBSIZE") == 0)
        client.call("CONFIG", "SET", "maxmemory", 0)
        client.call("SESSION.CREATE", "web", "{ana}neighbour", "AUTHAT", 1)
        client.call("SAVE")
        client.call("SESSION.BLOCK", "web", "bob")
        client = self.restart()
        for user in ("ana", "bob"):
            assert_blocked(self, client, "web", user)

    def test_user_block_expiry_publishes_no_keyspace_event(self) -> None:
        client = self.start("--notify-keyspace-events", "KEA")
        client.send_bytes(encode(["SESSION.BLOCK", "web", "ana", "FOR", 1])
                          + encode(["SET", "key", "", "PX", 1100]) + encode(["PSUBSCRIBE", "*"]))
        self.assertEqual([client.read() for _ in range(4)][-1][2], b"__keyspace@0__:key")


@slow
class ThreeShards(ShardsCase, Cases):
    entry = 0  # the node that the client connects to

    def new_client(self) -> Connection:
        return self.connect(shared_shards(3)[self.entry])


class ThreeShardsViaSecondNode(ThreeShards):
    entry = 1


class ClusterChanges(ShardsCase):
    @slow
    def test_user_blocks_and_session_history_survive_resharding_and_a_restore(self) -> None:
        def check(client: Connection) -> None:
            for user in users:
                assert_blocked(self, client, "web", user)
                reply = named(client.call("SESSION.ENDED", "web", user, "WITHCUT"))
                self.assertEqual((len(reply[b"sessions"]), reply[b"cut"]), (25, 1))
                block = named(client.call("SESSION.BLOCKED", "web", "USER", user))
                self.assertAlmostEqual(block[b"until"] - block[b"since"], 3600_000, delta=5000)

        nodes = self.grow(1, 0)
        client = self.connect(nodes[0])
        client.call("SESSION.POLICY", "web", "SET", "history", "1d", "history-max", 25)
        users = [f"user{number}" for number in range(6)]
        for user in users:
            send_all(client, 40 * [("SESSION.CREATE", "web", user)])
            client.call("SESSION.BLOCK", "web", user, "FOR", 3600)
        nodes.append(type(nodes[0])())
        self.addCleanup(self.end, nodes[1])
        self.add(nodes[0], nodes[1:])
        wait_for(lambda: is_level(nodes[0], 2))
        check(client)
        target = self.grow(3, 0)[0]
        with tempfile.TemporaryDirectory() as folder:
            for node, verb in ((nodes[0], "create"), (target, "restore")):
                subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(node.port), "backup",
                                verb, folder], check=True, capture_output=True, timeout=120)
        check(self.connect(target))
        nodes[0].manage("drain", shard_of(nodes[0]))
        check(self.connect(nodes[1]))


if __name__ == "__main__":
    unittest.main()
