"""Session commands of a pipeline or a split transaction answer as if they ran one by one."""

import itertools
import typing
import unittest

from clusters import ShardsCase
from holdings import named
from on_disk import wait_for
from resp import Connection, decode, encode

RELAY = "return(redis.call('ses'..'sion.'..ARGV[1],KEYS[1]))"


class PipelinesTest(ShardsCase):
    def setUp(self) -> None:
        self.nodes = self.grow(2, 0)
        self.nodes[0].manage("set", "--multi", "split")
        self.numbers = itertools.count()
        self.ranges = self.nodes[0].call("CLUSTER", "SLOTS")
        self.client = self.connect(self.nodes[0])

    def id_at(self, node: int) -> str:
        """An unused id, as long as a token, whose slot that node serves."""
        while True:
            name = f"{next(self.numbers):035}"
            slot = self.client.call("CLUSTER", "KEYSLOT", name)
            if any(first <= slot <= last and primary[1] == self.nodes[node].client_port
                   for first, last, primary in self.ranges):
                return name

    def pipeline(self, *lines: str) -> list[typing.Any]:
        self.client.send_bytes(b"".join(encode(line.split()) for line in lines))
        return [decode(self.client.read_raw()) for _ in lines]

    def after_move(self, *lines: str) -> list[typing.Any]:
        """Sends commands about a session that has moved to the shard of the client's node."""
        old, new = self.id_at(1), self.id_at(0)
        self.client.call("SESSION.PUT", "web", old, "")
        self.client.call("SESSION.ROTATE", old, "TO", new)
        return self.pipeline(*(line.format(old=old, new=new) for line in lines))

    def test_pipelined_commands_see_an_earlier_logout_by_a_rotated_id(self) -> None:
        sha = self.client.call("SCRIPT", "LOAD", RELAY).decode()
        for line, reply in (("SESSION.DESTROY {new}", 0), ("SESSION.GET {new}", None),
                            (f"EVAL {RELAY} 1 {{new}} get", None),
                            (f"EVALSHA {sha} 1 {{new}} destroy", 0)):
            with self.subTest(line):
                lines = ("SESSION.DESTROY {old}", line)
                self.assertEqual(self.after_move(*lines), [1, reply])
                self.assertEqual(self.after_move("MULTI", *lines, "EXEC")[-1], [1, reply])
        replies = self.after_move("MULTI", "SESSION.GET {new}", "SESSION.DESTROY {old}",
                                  "SESSION.GET {new}", "EXEC")
        self.assertEqual(replies[-1], [None, 1, None], "a part is never cut in two")

    def test_pipelined_commands_see_a_revocation_caused_by_token_reuse(self) -> None:
        self.client.call("SESSION.POLICY", "web", "SET", "on-reuse", "revoke")
        self.assertEqual(self.after_move("SESSION.GET {old}", "SESSION.GET {new}"), [None, None])

    def scanned(self) -> int:
        cursor, sessions = self.client.call("SESSION.SCAN", "web")
        while cursor != b"0":
            cursor, page = self.client.call("SESSION.SCAN", "web", "CURSOR", cursor)
            sessions += page
        return len(sessions)

    def test_session_scan_returns_a_session_once_while_it_changes_shards(self) -> None:
        old, new = self.id_at(0), self.id_at(1)
        self.client.call("SESSION.PUT", "web", old, "")
        self.nodes[1].call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.connect(self.nodes[0]).send("SESSION.ROTATE", old, "TO", new)
        wait_for(lambda: self.client.raw("SESSION.GET", old).startswith(b"-TRYAGAIN"))
        self.assertEqual(self.scanned(), 1)
        self.nodes[0].call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.nodes[1].call("CLIENT", "UNPAUSE")
        wait_for(lambda: self.nodes[1].call("SESSION.GET", new))
        self.assertEqual(self.scanned(), 1)

    def test_namespace_with_the_longest_allowed_name_works_across_shards(self) -> None:
        ns, user = "n" * 255, self.id_at(0)
        replies = self.pipeline(f"SESSION.PUT {ns} {self.id_at(1)} {user}", f"SESSION.STATS {ns}",
                                f"SESSION.REVOKE {ns} {user} ALL")
        self.assertEqual((named(replies[1])[b"scattered"], replies[2]), (1, 1))

    def test_forwarded_commands_find_a_session_created_meanwhile_on_another_shard(self) -> None:
        user, stray = self.id_at(1), self.id_at(0)
        self.nodes[1].call("CLIENT", "PAUSE", 600_000, "WRITE")
        lines = (f"SET {user} 1", f"SESSION.LIST web {user}", f"USER.DELETE web {user}",
                 f"SESSION.LIST web {user}", f"GET {user}", f"SESSION.GET {stray}")
        self.client.send_bytes(b"".join(encode(line.split()) for line in lines))
        self.nodes[0].call("SESSION.PUT", "web", stray, user)
        self.nodes[1].call("CLIENT", "UNPAUSE")
        replies = [self.client.read() for _ in lines]
        self.assertEqual(len(replies[1][1]), 1)
        self.assertEqual(replies[3:], [[b"0", []], b"1", None])


class ReplicaTest(ShardsCase):
    def test_replica_gives_cluster_aware_clients_no_stale_session_data(self) -> None:
        replica = next(node for node in self.grow(2, 1) if node.call("ROLE")[0] != b"master")
        client = Connection(replica.client_port, host=replica.host)
        self.addCleanup(client.close)
        client.call("MULTI")
        client.call("SESSION.NAMESPACES")
        self.assertIn(b"MOVED", client.raw("EXEC"))
        self.assertIn(b"replica", client.raw("EVAL", "return redis.call('SESSION.STATS')", 0))


if __name__ == "__main__":
    unittest.main()
