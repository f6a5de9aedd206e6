#!/usr/bin/env python3
"""SESSION.SAVE ... ADOPT records the user of an anonymous session, on one server and on shards."""

import itertools
import typing
import unittest

import servers
from clusters import ShardsCase, shared_shards
from holdings import named
from on_disk import wait_for
from resp import Connection
from slow import slow

IDS = (f"application-made-id-{number:06}" for number in itertools.count())
NAMESPACES = (f"ns{number}" for number in itertools.count())


class Cases(unittest.TestCase):
    """Each case takes several ids, so that in a cluster some are outside the user's shard."""
    client: Connection

    def setUp(self) -> None:
        self.ns = next(NAMESPACES)

    def call(self, name: str, *words: str | bytes | int) -> typing.Any:
        return self.client.call(f"SESSION.{name}", self.ns, *words)

    def pass_a_moment(self) -> None:
        """Shards compare times only to within the delay of their messages."""
        def now_ms() -> int:
            seconds, microseconds = map(int, self.client.call("TIME"))
            return seconds * 1000 + microseconds // 1000
        until = now_ms() + 300
        wait_for(lambda: now_ms() > until)

    def sessions(self) -> list[str]:
        ids = list(itertools.islice(IDS, 6))
        for id in ids:
            self.call("SAVE", id, "IDLE", 600, "FIELDS", 1, "user", "ana")
        return ids

    def adoption(self, id: str) -> tuple[str | bytes | int, ...]:
        handle, _, version = self.call("LOAD", id, "WITHVERSION")[3:6]
        return "SAVE", id, "IFHANDLE", handle, "USER", "ana", "ADOPT", version

    def details(self, id: str) -> dict[str, typing.Any]:
        details = named(self.client.call("SESSION.GET", id, "NOTOUCH"))
        return {name.decode(): value for name, value in details.items()}

    def test_adopted_session_keeps_all_but_its_user_and_meta(self) -> None:
        self.call("REVOKE", "ana", "ALL")
        self.pass_a_moment()
        ids = self.sessions()
        for id in ids:
            before = self.details(id)
            self.assertEqual(self.call(*self.adoption(id), "META", 1, "ip", "::1"),
                             [id.encode(), before["handle"]])
            self.assertEqual(self.details(id), before | {
                "user": b"ana", "meta": [b"ip", b"::1"], "version": before["version"] + 1,
                "auth_at": before["created"]})
        self.assertEqual(self.call("REVOKE", "ana", "ALL"), len(ids))

    def test_neither_the_session_limit_nor_strict_login_applies(self) -> None:
        self.call("CREATE", "ana")
        for count, on_limit in ((7, "evict"), (13, "reject")):
            self.call("POLICY", "SET", "max", 1, "on-limit", on_limit, "strict-login", "yes")
            for id in self.sessions():
                self.assertIsNotNone(self.call(*self.adoption(id)))
            self.assertEqual(len(self.call("LIST", "ana")[1]), count)

    def test_block_or_later_revocation_ends_the_session(self) -> None:
        for is_blocked in (False, True):
            if is_blocked:
                self.call("BLOCK", "ana")
            ids = self.sessions()
            self.pass_a_moment()
            if not is_blocked:
                self.call("REVOKE", "ana", "ALL")
            for id in ids:
                self.assertIsNone(self.call(*self.adoption(id)))
                self.assertIsNone(self.call("LOAD", id))

    def test_session_stays_anonymous_after_a_change_or_a_logout(self) -> None:
        changed, logged_out, *_ = self.sessions()
        late = self.adoption(changed)
        self.call("SAVE", changed, "FIELDS", 1, "user", "bob")
        self.call("SAVE", logged_out, "USER", "ana")
        self.call("SAVE", logged_out, "LOGOUT")
        for command in (late, self.adoption(logged_out)):
            self.assertIsNone(self.call(*command))
            self.assertEqual(self.details(str(command[1]))["user"], b"")

    def test_adopt_takes_no_data(self) -> None:
        _, *adoption = self.adoption(self.sessions()[0])
        for words in ((*adoption, "FIELDS", 1, "a", "b"), (*adoption, "RESTART"),
                      (adoption[0], "USER", "ana", "ADOPT", 1), (*adoption[:3], "ADOPT", 1)):
            self.assertRegex(self.client.raw("SESSION.SAVE", self.ns, *words), b"^-ERR ADOPT needs")


class OneServer(Cases):
    def setUp(self) -> None:
        super().setUp()
        self.client = self.enterContext(servers.cloakroom()).connect()
        self.addCleanup(self.client.close)


@slow
class ThreeShards(ShardsCase, Cases):
    def setUp(self) -> None:
        super().setUp()
        self.client = self.connect(shared_shards(3)[0])


del Cases

if __name__ == "__main__":
    unittest.main()
