"""Commands whose effects span shards: pipelines keep their order, and no reply omits a shard."""

import itertools
import typing
import unittest

from clusters import ShardsCase
from resp import ReplyError, decode, encode

RELAY = "return redis.call(unpack(ARGV))"


class LogoutsTest(ShardsCase):
    def test_two_shards(self) -> None:
        self.nodes = self.grow(2, 0)
        self.numbers = itertools.count()
        self.ranges = self.nodes[0].call("CLUSTER", "SLOTS")
        checks = [name for name in dir(self) if name.startswith("check_")]
        for name, via in itertools.product(checks, (0, 1)):
            with self.subTest(name, via=via):
                self.client = self.connect(self.nodes[via])
                getattr(self, name)(f"{name}-{via}")

    def id_at(self, node: int) -> str:
        """An unused id whose slot that node serves."""
        while True:
            name = f"application-made-id-{next(self.numbers):06}"
            slot = self.client.call("CLUSTER", "KEYSLOT", name)
            if any(first <= slot <= last and primary[1] == self.nodes[node].client_port
                   for first, last, primary in self.ranges):
                return name

    def pipeline(self, *lines: str) -> list[typing.Any]:
        self.client.send_bytes(b"".join(encode(line.split()) for line in lines))
        return [decode(self.client.read_raw()) for _ in lines]

    def check_pipeline_follows_a_session(self, ns: str) -> None:
        user, old, new = self.id_at(0), self.id_at(1), self.id_at(0)
        replies = self.pipeline(f"SESSION.PUT {ns} {old} {user}", f"SESSION.ROTATE {old} TO {new}",
                                f"SESSION.INCR {new} cart 4", f"SESSION.DESTROY {old}",
                                f"SESSION.GET {new}")
        self.assertEqual(replies[2:], [4, 1, None])

    def check_pipeline_revokes_the_first_stray(self, ns: str) -> None:
        user, stray = self.id_at(0), self.id_at(1)
        replies = self.pipeline(f"SESSION.PUT {ns} {stray} {user}",
                                f"SESSION.REVOKE {ns} {user} ALL", f"SESSION.GET {stray}")
        self.assertEqual(replies[1:], [1, None])

    def check_pipeline_sees_an_eviction(self, ns: str) -> None:
        user, first, second = self.id_at(0), self.id_at(0), self.id_at(1)
        replies = self.pipeline(f"SESSION.POLICY {ns} SET max 1",
                                f"SESSION.PUT {ns} {first} {user}",
                                f"SESSION.PUT {ns} {second} {user}", f"SESSION.GET {first}")
        self.assertIsNone(replies[3])

    def check_pipeline_sees_both_rows_of_a_pair(self, ns: str) -> None:
        home, other = self.id_at(0), self.id_at(1)
        check = f"FRIEND.CHECK {ns} {other} {home}"
        self.assertEqual(self.pipeline(f"FRIEND.ADD {ns} {home} {other}", check,
                                       f"FRIEND.CLEAR {ns} {other}", check),
                         [b"friends", [b"friends"], 0, [b"none"]])

    def check_script_is_refused_in_a_scattered_namespace(self, ns: str) -> None:
        user = self.id_at(0)
        self.client.call("SESSION.CREATE", ns, user)
        self.client.call("SESSION.PUT", ns, self.id_at(1), user)
        for verb, *rest in (("LIST",), ("ENDED",), ("REVOKE", "ALL")):
            with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
                self.client.call("EVAL", RELAY, 1, user, f"SESSION.{verb}", ns, user, *rest)
        self.assertEqual(self.client.call("SESSION.REVOKE", ns, user, "ALL"), 2)

    def check_split_transaction_cannot_revoke_its_own_stray(self, ns: str) -> None:
        user, stray = self.id_at(0), self.id_at(1)
        self.client.call("CLUSTER", "SET", "MULTI", "SPLIT")
        replies = self.pipeline("MULTI", f"SESSION.PUT {ns} {stray} {user}",
                                f"SESSION.REVOKE {ns} {user} ALL", "EXEC", f"SESSION.GET {stray}")
        self.assertIn("CROSSSLOT", str(replies[3]))
        self.assertIsNone(replies[4])


if __name__ == "__main__":
    unittest.main()
