"""Users who have sessions in several shards, because SESSION.PUT has made them: caps and
revocations hold for all of them together."""

import concurrent.futures
import time
import unittest

from clusters import nodes_of, shard_of
from holdings import named
from on_disk import wait_for
from resp import Connection, ReplyError
from three_shards import ThreeShardsCase


def token(user: str, number: int) -> str:
    return f"token-of-another-framework-{user}-{number}"


def handles(client: Connection, ns: str, user: str) -> set[bytes]:
    sessions = client.call("SESSION.LIST", ns, user, "COUNT", 1000)[1]
    return {named(session)[b"handle"] for session in sessions}


class UsersTest(ThreeShardsCase):
    def spread_limited_sessions(self, ns: str) -> None:
        """Sets a limit of three sessions per user, and logs ana in on several shards."""
        self.client.call("SESSION.POLICY", ns, "SET", "max", 3)
        for i in range(12):
            self.client.call("SESSION.PUT", ns, token(ns, i), "ana")

    def test_session_limit_evicts_the_oldest_session(self) -> None:
        client = self.client
        client.call("SESSION.POLICY", "evict", "SET", "max", 3)
        for i in range(30):
            self.clients[i % 3].call("SESSION.PUT", "evict", token("ana", i), "ana")
            # Shards compare times in whole milliseconds, and each rounds its clock in its own way.
            later = time.time() + 0.005
            wait_for(lambda: time.time() > later)
            live = [each for each in range(i + 1)
                    if client.call("SESSION.GET", token("ana", each), "NOTOUCH") is not None]
            self.assertEqual(live, list(range(max(i - 2, 0), i + 1)))
        self.assertEqual(named(client.call("SESSION.STATS", "evict"))[b"evicted"], 27)
        client.call("SESSION.PUT", "evict", token("ana", 29), "ana", "FIELDS", 1, "cart", 3)
        self.assertEqual(len(handles(client, "evict", "ana")), 3, "a replacement evicts nothing")

    def test_session_limit_rejects_further_logins(self) -> None:
        client = self.client
        client.call("SESSION.POLICY", "reject", "SET", "max", 4, "on-limit", "reject")
        for i in range(4):
            client.call("SESSION.PUT", "reject", token("ben", i), "ben")
        before = handles(client, "reject", "ben")
        for i in range(4, 12):
            visitor = client.call("SESSION.ANON", "reject")[1]
            for words in (("SESSION.PUT", "reject", token("ben", i), "ben"),
                          ("SESSION.CREATE", "reject", "ben"),
                          ("SESSION.ROTATE", visitor, "USER", "ben")):
                with self.assertRaisesRegex(ReplyError, "^SESSLIMIT 4"):
                    client.call(*words)
            self.assertIsNotNone(client.call("SESSION.GET", visitor))
        self.assertEqual(handles(client, "reject", "ben"), before)

    def test_every_login_command_reports_its_evictions(self) -> None:
        """Each names the sessions that it has evicted, wherever they were."""
        client = self.client
        for i in range(12):
            user = f"cy {i}"
            for each in range(6):
                client.call("SESSION.PUT", "ways", token(user, each), user)
            before = handles(client, "ways", user)
            with self.assertRaisesRegex(ReplyError, "^TOOBIG"):
                client.call("SESSION.CREATE", "ways", user, "MAX", 1, "EVICT", "FIELDS", 1, "large",
                            "x" * (2 << 20))
            words = [("SESSION.CREATE", "ways", user),
                     ("SESSION.ROTATE", client.call("SESSION.ANON", "ways")[1], "USER", user),
                     ("SESSION.ROTATE", token(user, 0))][i % 3]
            made = named(client.call(*words, "MAX", 2, "EVICT"))
            after = handles(client, "ways", user)
            self.assertEqual(len(after), 2)
            self.assertIn(made[b"handle"], after)
            self.assertEqual(sorted(made[b"evicted"]), sorted(before - after))

    def test_concurrent_logins_respect_the_session_limit(self) -> None:
        client = self.client

        def logs_in(ns: str, number: int) -> bool:
            try:
                self.nodes[number % 3].call("SESSION.PUT", ns, token(ns, number), "dora")
                return True
            except ReplyError as error:
                self.assertRegex(str(error), "^SESSLIMIT 2")
                return False

        for on_limit, made in (("reject", 2), ("evict", 24)):
            ns = f"race-{on_limit}"
            client.call("SESSION.POLICY", ns, "SET", "max", 2, "on-limit", on_limit)
            with concurrent.futures.ThreadPoolExecutor(12) as pool:
                self.assertEqual(sum(pool.map(logs_in, [ns] * 24, range(24))), made)
            self.assertEqual(len(handles(client, ns, "dora")), 2)

    def test_lowered_session_limit_evicts_all_excess_sessions(self) -> None:
        """Each shard has more sessions than it lists at once."""
        client = self.client
        for i in range(1200):
            client.call("SESSION.PUT", "many", token("bot", i), "bot")
        made = named(client.call("SESSION.CREATE", "many", "bot", "MAX", 5, "EVICT"))
        self.assertEqual(len(made[b"evicted"]), 1000)
        self.assertEqual(len(handles(client, "many", "bot")), 5)

    def test_revocation_rejects_earlier_logins_on_all_shards(self) -> None:
        """Only the user's shard has heard of it, because the namespace had no sessions."""
        client = self.client
        checked_at = int(time.time() * 1000) - 5
        client.call("SESSION.REVOKE", "late", "eve", "ALL")
        for i in range(12):
            with self.assertRaisesRegex(ReplyError, "^REVOKED"):
                client.call("SESSION.PUT", "late", token("eve", i), "eve", "AUTHAT", checked_at)
        for i in range(40):  # in the millisecond of the revocation, or the one before
            visitor = client.call("SESSION.ANON", "late")[1]
            checked_at = int(time.time() * 1000) - 1
            client.call("SESSION.REVOKE", "late", "eve", "ALL")
            with self.assertRaisesRegex(ReplyError, "^REVOKED"):
                client.call("SESSION.ROTATE", visitor, "USER", "eve", "AUTHAT", checked_at)
        for i in range(12):
            client.call("SESSION.PUT", "late", token("eve", i), "eve", "AUTHAT",
                        checked_at + 60_000)

    def test_login_of_an_oversized_session_evicts_nothing(self) -> None:
        """A login that cannot reach the user's shard evicts nothing."""
        client = self.client
        client.call("SESSION.POLICY", "large", "SET", "max", 1, "max-bytes", 4 << 20)
        client.call("SESSION.PUT", "large", token("fay", 0), "fay")
        refused = 0
        for node in self.nodes:  # a visitor's session is in the shard of the node
            before = handles(client, "large", "fay")
            visitor = node.call("SESSION.ANON", "large", "FIELDS", 1, "f", "~" * (3 << 20))[1]
            if client.raw("SESSION.ROTATE", visitor, "USER", "fay").startswith(b"-TOOBIG"):
                refused += 1
                self.assertEqual(handles(client, "large", "fay"), before)
                self.assertIsNotNone(client.call("SESSION.GET", visitor, "NODATA"))
        self.assertEqual(refused, 2)

    def test_transaction_cannot_bypass_the_session_limit(self) -> None:
        client = self.client
        self.spread_limited_sessions("multi")
        client.call("MULTI")
        client.call("SESSION.CREATE", "multi", "ana")
        self.assertRegex(str(client.call("EXEC")[0]), "^CROSSSLOT .* the session limit")

    def name_at(self, node: int, prefix: str) -> str:
        """Returns a user name or token that belongs to the shard of a node."""
        slots = {slot for first, last, primary in self.client.call("CLUSTER", "SLOTS")
                 if primary[1] == self.nodes[node].client_port for slot in range(first, last + 1)}
        names = (token(prefix, number) for number in range(1000))
        return next(name for name in names if self.client.call("CLUSTER", "KEYSLOT", name) in slots)

    def test_session_limit_is_restored_after_a_crash_between_login_and_eviction(self) -> None:
        client, paused = self.client, self.clients[1]
        client.call("SESSION.POLICY", "crash", "SET", "max", 1, "history", 600, "ack", "disk")
        logins, old_ids, new_ids = [], [], []
        for command, node in (("PUT", 2), ("SAVE", 2), ("ROTATE", 2), ("ROTATE", 0)):
            user = f"{command}-{node}"
            old, new = self.name_at(1, f"old-{user}"), self.name_at(node, f"new-{user}")
            anonymous = self.name_at(2, f"anonymous-{user}")
            client.call("SESSION.PUT", "crash", old, user)
            client.call("SESSION.PUT", "crash", anonymous, "")
            arguments = {"PUT": ("crash", new, user), "SAVE": ("crash", new, "USER", user),
                         "ROTATE": (anonymous, "TO", new, "USER", user)}
            logins.append((f"SESSION.{command}", *arguments[command]))
            old_ids.append(old)
            new_ids.append(new)

        def live(ids: list[str]) -> int:
            return sum(self.nodes[0].insist("SESSION.GET", each) is not None for each in ids)

        paused.call("CLIENT", "PAUSE", 600_000, "WRITE")  # this shard counts, but cannot evict
        for words in logins:
            self.connect(self.nodes[2]).send(*words)
        wait_for(lambda: live(new_ids) == 4)
        for node in self.nodes[:0:-1]:
            node.kill()
        for node in self.nodes[1:]:
            node.start()
        wait_for(lambda: live(old_ids) == 0)
        self.assertEqual(live(new_ids), 4)
        for old in old_ids:
            self.assertEqual(named(client.call("SESSION.WHY", old))[b"reason"], b"cap")

    def test_session_commands_report_a_dead_shard(self) -> None:
        client = self.client
        self.spread_limited_sessions("dead")
        user = self.name_at(0, "dead")
        shard = shard_of(self.nodes[2])
        nodes_of(self.nodes, shard)[0].kill()
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            for asked in [pool.submit(self.nodes[0].call, *words) for words in (
                    ("SESSION.CREATE", "dead", user), ("SESSION.LIST", "dead", user),
                    ("SESSION.POLICY", "dead", "SET", "max", 7))]:
                self.assertRegex(str(asked.exception()), f"^PARTIAL .*[Ss]hard {shard} ")
        listener = self.connect(self.nodes[1])
        listener.call("SUBSCRIBE", "news")
        with self.assertRaisesRegex(ReplyError, f"^PARTIAL .* shard {shard} .* is unreachable"):
            client.call("PUBLISH", "news", "the others go on")
        self.assertEqual(listener.read(), [b"message", b"news", b"the others go on"])
        self.nodes[2].start()
        with self.assertRaisesRegex(ReplyError, f"^PARTIAL max is .*3 in shard {shard}"):
            client.call("SESSION.POLICY", "dead")
        self.assertEqual(named(client.call("SESSION.POLICY", "dead", "SET", "max", 7))[b"max"], 7)
        self.assertEqual(handles(client, "dead", user), set())


if __name__ == "__main__":
    unittest.main()
