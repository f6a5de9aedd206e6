#!/usr/bin/env python3
"""SESSION.CHECK and the session channel, which together close the sockets of ended sessions."""

import itertools
import json
import typing
import unittest

from clusters import ShardsCase, shard_of
from holdings import named
from on_disk import wait_for
from replicas import ReplicaCase
from resp import Connection, ReplyError, send_all
from slow import slow

CHANNEL = "__sessions__:web"


def log_in(client: Connection, user: str | bytes, *options: str | int) -> tuple[bytes, bytes]:
    made = named(client.call("SESSION.CREATE", "web", user, *options))
    return made[b"token"], made[b"handle"]


def check(client: Connection, *pairs: str | bytes) -> typing.Any:
    return client.call("SESSION.CHECK", "web", "USERS", len(pairs) // 2, *pairs)


def hear(listener: Connection) -> str:
    message = json.loads(listener.read()[-1])
    return " ".join(filter(None, (message[key] for key in ("event", "user", "reason", "by"))))


class OneServer(ReplicaCase):
    def setUp(self) -> None:
        self.server, self.client = self.start()

    def connect(self, rules: str = "+@all ns:web") -> Connection:
        client = self.server.connect()
        self.addCleanup(client.close)
        name = f"account{client.call('CLIENT', 'ID')}"
        self.client.call("ACL", "SETUSER", name, "on", ">pw", *rules.split())
        client.call("AUTH", name, "pw")
        return client

    def test_session_check_result_changes_on_reauthentication_but_not_on_rotation(self) -> None:
        token, handle = log_in(self.client, "ana")
        mark = named(self.client.call("SESSION.GET", token, "NODATA", "MARK"))[b"mark"]
        token = self.client.call("SESSION.ROTATE", token)[1]
        self.assertEqual(check(self.client, "bob", handle, "ana", handle, "ana", "?"),
                         [None, mark, None])
        marks = {mark}
        for _ in range(20):
            token = self.client.call("SESSION.ROTATE", token, "REAUTH")[1]
            marks.update(check(self.client, "ana", handle))
        self.assertEqual(len(marks), 21)
        self.client.call("SESSION.SET", token, "LOGOUT")
        self.assertEqual(check(self.client, "ana", handle), [None])

    def test_meta_reconnect_changes_the_mark_but_neither_the_login_nor_its_lists(self) -> None:
        token, handle = log_in(self.client, "ana", "META", 1, "ip", "192.0.2.1")
        before = named(self.client.call("SESSION.LIST", "web", "ana")[1][0])
        listener = self.connect()
        listener.call("SUBSCRIBE", CHANNEL)
        marks = set(check(self.client, "ana", handle))
        for value in "ab":
            token = self.client.call("SESSION.ROTATE", token, "META", 1, "_reconnect", value)[1]
            marks.update(check(self.client, "ana", handle))
            self.assertEqual(hear(listener), "reconnect ana")
        self.assertEqual(len(marks), 3)
        after = named(self.client.call("SESSION.LIST", "web", "ana")[1][0])
        for key in (b"auth_at", b"abs", b"meta"):
            self.assertEqual(after[key], before[key])
        self.client.call("SESSION.DESTROY", token)
        self.assertEqual(named(self.client.call("SESSION.WHY", token))[b"meta"], before[b"meta"])

    def test_session_check_extends_a_session_only_with_touch_and_permission_for_it(self) -> None:
        self.client.call("SESSION.POLICY", "web", "SET", "quantum-ms", 0)
        token, handle = log_in(self.client, "ana")
        before = self.client.call("SESSION.GET", token, "NOTOUCH")
        touch = ("SESSION.CHECK", "web", "TOUCH", "USERS", 2, "ana", handle, "ana", handle)
        limited = self.connect("+session.check ns:web (+session.touch ns:blog)")
        self.assertTrue(all(check(limited, "ana", handle)))
        self.assertRegex(limited.raw(*touch), b"^-NOPERM")
        self.assertEqual(self.client.call("SESSION.GET", token, "NOTOUCH"), before)
        allowed = self.connect()
        # A use in the millisecond of the login changes nothing.
        wait_for(lambda: allowed.call(*touch)
                 and self.client.call("SESSION.GET", token, "NOTOUCH") != before)

    def test_session_check_fails_on_bad_arguments_forbidden_namespaces_and_replicas(self) -> None:
        for pairs in ((), ("", "h"), ("ana", "h", "bob"), ("ana", "h") * 1001):
            with self.assertRaisesRegex(ReplyError, "^ERR"):
                check(self.client, *pairs)
        with self.assertRaisesRegex(ReplyError, "^NOPERM"):
            check(self.connect("+@all ns:blog"), "ana", "h")
        _, replica = self.start()
        self.follow(replica, self.server.port)
        self.wait_level(self.client, replica)
        with self.assertRaisesRegex(ReplyError, "^READONLY"):
            check(replica, "ana", "h")

    def test_session_channel_reports_each_event_once_with_its_reason(self) -> None:
        listener = self.connect("+subscribe ns:web")
        listener.call("SUBSCRIBE", CHANNEL)
        self.client.call("SESSION.POLICY", "web", "SET", "on-reuse", "revoke")
        for number, (lines, expected) in enumerate((
                ("SESSION.DESTROY @0", ["end ana logout"]),
                ("SESSION.SET @0 LOGOUT;SESSION.DESTROY @0", ["end ana logout"]),
                ("SESSION.REVOKEALL web", ["check revoked default"]),
                ("SESSION.ROTATE @0 TO @1;SESSION.GET @0", ["end ana reuse"]),
                ("SESSION.ROTATE @0 REAUTH;SESSION.REVOKE web ana ALL",
                 ["reauth ana", "end ana revoked default"]),
                ("SESSION.CREATE web ana MAX 1 EVICT;FLUSHALL",
                 ["end ana cap", "login ana", "check flushed"]),
                ("SESSION.TOUCH @0 IDLE 1", ["end ana idle"]))):
            script = f"SESSION.PUT web @0 ana;{lines}".replace("@", f"{number:024}")
            send_all(self.client, [line.split() for line in script.split(";")])
            self.assertEqual(hear(listener), "login ana")
            self.assertEqual([hear(listener) for _ in expected], expected)

    def test_session_channel_sends_valid_json_for_any_user_name(self) -> None:
        listener = self.connect()
        listener.call("SUBSCRIBE", CHANNEL)
        log_in(self.client, 'é"\\\n')
        self.assertEqual(hear(listener), 'login é"\\\n')
        log_in(self.client, b"\xff\0")
        self.assertEqual(json.loads(listener.read()[-1])["user_hex"], "ff00")

    def test_session_channel_requires_namespace_access_even_with_psubscribe(self) -> None:
        listener = self.connect("+@all &* ns:blog")
        self.assertRegex(listener.raw("SUBSCRIBE", CHANNEL), b"^-NOPERM")
        listener.call("PSUBSCRIBE", "*")
        log_in(self.client, "ana")
        self.client.call("SESSION.CREATE", "blog", "bob")
        self.assertEqual(hear(listener), "login bob")


class SeveralShards(ShardsCase):
    @slow
    def test_session_check_partial_returns_results_from_the_reachable_shards(self) -> None:
        self.needs_failover = True
        nodes = self.grow(3, 0)
        client = self.connect(nodes[0])
        client.call("SESSION.PUT", "scattered", "an-id-outside-the-slot-of-ana", "ana")
        checks = [["SESSION.CHECK", ns, "PARTIAL", "USERS", 60] for ns in ("web", "scattered")]
        for words, user in itertools.product(checks, range(60)):
            words.extend((user, client.call("SESSION.CREATE", words[1], user)[3]))
        marks = set(client.call(*checks[0]))
        nodes[2].kill()
        for words in checks:
            self.assertEqual(set(client.call(*words)), {0, *marks})

    def test_session_check_and_the_session_channel_cover_all_shards_on_any_port(self) -> None:
        nodes = self.grow(2, 0)
        nodes[0].call("CLUSTER", "SET", "EVENTS", "OWN")
        client = self.connect(nodes[0])
        _, _, (host, port, *_) = nodes[0].call("CLUSTER", "SLOTS")[0]
        aware, listener = (Connection(port, host.decode()) for _ in range(2))
        self.addCleanup(aware.close)
        self.addCleanup(listener.close)
        listener.call("SUBSCRIBE", CHANNEL)
        for _ in range(2):  # the announcement of the subscriber takes the same links
            aware.call("SESSION.STATS")
        pairs: list[str | bytes] = []
        marks = []
        for user in map(str, range(20)):
            visitor = client.call("SESSION.ANON", "web")[1]
            token = client.call("SESSION.ROTATE", visitor, "USER", user)[1]
            self.assertEqual(hear(listener), f"login {user}")
            session = named(client.call("SESSION.GET", token, "MARK"))
            pairs += [user, session[b"handle"], "nobody", session[b"handle"]]
            marks += [session[b"mark"], None]
        for number, via in itertools.product(range(4), (client, aware)):
            self.assertEqual(check(via, *pairs), marks)
            if via is aware:  # this scatters the namespace
                token = client.call("SESSION.ROTATE", token, "TO", f"{number:024}")[1]
        nodes[0].manage("drain", shard_of(nodes[1]))
        wait_for(lambda: nodes[0].status()["slots_to_move"] == 0)
        self.assertEqual(check(client, *pairs), marks)
        client.call("SESSION.DESTROY", token)
        self.assertEqual(hear(listener), "end 19 logout")


if __name__ == "__main__":
    unittest.main()
