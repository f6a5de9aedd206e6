"""After `cluster set --uncertain close`, Redis's commands never return UNCERTAIN."""

import itertools
import signal
import unittest

from clusters import ShardsCase
from on_disk import wait_for
from resp import Connection, ReplyError, encode
from slow import slow


def key_at(node):
    client = Connection(node.client_port)
    try:
        return next(key for key in itertools.count() if b"MOVED" not in client.raw("GET", key))
    finally:
        client.close()


class UncertainCloseTest(ShardsCase):
    def setUp(self):
        self.nodes = self.grow(3, 0)
        self.entry, self.other, self.victim = self.nodes
        self.entry.keep_primaries()
        self.entry.manage("set", "--uncertain", "close", "--multi", "split")
        self.local, self.lost = key_at(self.entry), key_at(self.victim)

    def lose_primary_during(self, *pipelines):
        """Sends each pipeline on its own connection, and kills the primary that has received it."""
        clients = [self.connect(self.entry) for _ in pipelines]
        for client in clients:
            client.call("GET", self.lost)
        self.victim.server.process.send_signal(signal.SIGSTOP)
        for client, pipeline in zip(clients, pipelines):
            client.send_bytes(b"".join(map(encode, pipeline)))
        wait_for(lambda: b"cmd=get " not in self.entry.call("CLIENT", "LIST"))
        self.entry.call("PING")
        self.victim.kill()
        return clients

    def test_uncertain_close_disconnects_only_for_redis_commands(self):
        write, login = ("INCR", self.lost), ("SESSION.CREATE", "web", self.lost)
        multi, run = ("MULTI",), ("EXEC",)
        cases = [([write], "closed"),
                 ([("EVAL", "return 1", 1, self.lost)], "closed"),
                 ([("PUBLISH", "news", "hello")], "closed"),
                 ([("MSET", self.local, 1, self.lost, 1)], "closed"),
                 ([("SET", self.local, 1), write, ("SET", self.local, 1)], "+OK closed"),
                 ([multi, write, run], "+OK +QUEUED closed"),
                 ([multi, ("INCR", self.local), write, run], "+OK +QUEUED +QUEUED closed"),
                 ([login, ("PING",)], "-UNCERTAIN +PONG"),
                 ([login, write], "-UNCERTAIN closed"),
                 ([multi, login, run], "+OK +QUEUED -UNCERTAIN")]
        clients = self.lose_primary_during(*(pipeline for pipeline, _ in cases))
        for client, (pipeline, expected) in zip(clients, cases):
            replies = []
            try:
                for _ in pipeline:
                    replies.append(client.read_raw().split()[0].decode())
            except EOFError:
                replies.append("closed")
            self.assertEqual(" ".join(replies), expected, pipeline)

    @slow
    def test_uncertain_error_restores_the_default(self):
        with self.assertRaisesRegex(ReplyError, "must be close or error"):
            self.entry.call("CLUSTER", "SET", "UNCERTAIN", "maybe")
        self.entry.manage("set", "--uncertain", "error")
        client, = self.lose_primary_during([("INCR", self.lost)])
        self.assertRegex(client.read_raw(), b"^-UNCERTAIN")

    @slow
    def test_uncertain_close_covers_a_rename_to_an_unreachable_shard(self):
        clients = [self.connect(node) for node in (self.entry, self.other)]
        self.victim.kill()
        for number, client in enumerate(clients):
            source = f"{{{self.local}}}{number}"
            client.call("SET", source, 1)
            client.send("RENAME", source, f"{{{self.lost}}}{number}")
        for client in clients:
            self.assertRaises(EOFError, client.read_raw)


if __name__ == "__main__":
    unittest.main()
