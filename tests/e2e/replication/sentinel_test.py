#!/usr/bin/env python3
"""Redis Sentinel changes the roles of our servers. The Sentinel is the installed redis-server, and
those of CLOAKROOM_PEERS if it names any."""

import pathlib
import unittest

import peers
import servers
from on_disk import wait_for
from replicas import ReplicaCase, info
from resp import Connection, ReplyError
from sentinels import Watched
from slow import slow


def transaction(client: Connection, *commands: str) -> list[object]:
    client.call("MULTI")
    for command in commands:
        client.call(*command.split())
    return list(client.call("EXEC"))


class Transactions(ReplicaCase):
    def test_sentinel_promotion_commands_make_a_replica_primary(self) -> None:
        server, primary = self.start()
        other_server, other = self.start("--replicaof", "127.0.0.1", server.port)
        self.wait_level(primary, other)
        bystander = other_server.connect()
        self.addCleanup(bystander.close)
        self.assertEqual(bystander.call("HELLO", 3)[b"role"], b"replica")
        replies = transaction(other, "SLAVEOF NO ONE", "CONFIG REWRITE", "CLIENT KILL TYPE normal",
                              "CLIENT KILL TYPE pubsub")
        self.assertIn("without a config file", str(replies.pop(1)))
        self.assertEqual(replies, [b"OK", 1, 0])
        self.assertTrue(bystander.at_end())
        self.assertEqual(other.call("SET", "a", 1), b"OK")
        self.assertEqual(other.call("HELLO", 3)[b"role"], b"master")

    def test_sentinel_demotion_rejects_later_writes(self) -> None:
        server, primary = self.start()
        _, other = self.start()
        primary.call("SET", "theirs", 1)
        replies = transaction(other, "SET a 1", f"SLAVEOF 127.0.0.1 {server.port}", "SET b 1",
                              "EVAL return(redis.call('SET','c',1)) 0", "EXISTS a b c")
        for refused in replies[2:4]:
            self.assertIsInstance(refused, ReplyError)
            self.assertIn("READONLY", str(refused))
        self.assertEqual(replies[:2] + replies[4:], [b"OK", b"OK", 1])
        self.wait_level(primary, other)
        self.assertEqual(other.call("DEBUG", "DIGEST"), primary.call("DEBUG", "DIGEST"))

    def test_sentinel_cannot_promote_a_delayed_replica(self) -> None:
        server, primary = self.start()
        _, other = self.start("--replicaof", "127.0.0.1", server.port, "--replica-priority", 7)
        self.wait_level(primary, other)
        self.assertEqual(info(other)["slave_priority"], "7")
        other.call("CONFIG", "SET", "replica-apply-delay", 60)
        self.assertEqual(info(other)["slave_priority"], "0")

    def test_sentinel_cannot_promote_a_replica_that_stopped_replicating(self) -> None:
        with servers.redis("--repl-diskless-sync-delay", 0) as redis:
            theirs = redis.connect()
            self.addCleanup(theirs.close)
            _, copy = self.start("--replicaof", "127.0.0.1", redis.port)
            wait_for(lambda: info(copy)["master_link_status"] == "up")
            self.assertEqual(info(copy)["slave_priority"], "100")
            theirs.call("FUNCTION", "LOAD",
                        "#!lua name=lib\nredis.register_function('f', function() end)")
            wait_for(lambda: info(copy)["slave_priority"] == "0")


class RealSentinel(unittest.TestCase):
    def lose_the_primary(self, watched: Watched) -> None:
        old = watched.primary()
        token = watched.call(old, "SESSION.CREATE", "web", "ana")[1]
        digest = watched.call(old, "DEBUG", "DIGEST")
        for replica in watched.servers[1:]:
            wait_for(lambda: watched.call(replica, "DEBUG", "DIGEST") == digest)
        new = watched.kill_primary()
        self.assertIn(b"ana", watched.call(new, "SESSION.GET", token))
        self.assertEqual(watched.call(new, "SET", "later", 1), b"OK")
        watched.restart(old)
        for replica in watched.servers:
            if replica is not new:
                watched.wait_follows(replica, new)
                wait_for(lambda: watched.call(replica, "GET", "later") == b"1")
                if watched.files:
                    self.assertIn(f"replicaof 127.0.0.1 {new.port}",
                                  pathlib.Path(replica.folder, "redis.conf").read_text())
        if watched.files:
            self.assertNotIn("replicaof 127", pathlib.Path(new.folder, "redis.conf").read_text())

    def test_sentinel_replaces_a_dead_primary_which_rejoins_as_replica(self) -> None:
        self.lose_the_primary(Watched(self, password="secret"))

    @slow
    def test_roles_from_sentinel_failovers_survive_restarts(self) -> None:
        for files in (True, False):
            with self.subTest(files=files):
                watched = Watched(self, files=files)
                for turn in range(2):
                    old = watched.primary()
                    new = watched.hand_over()
                    watched.wait_follows(old, new)
                    watched.call(new, "SET", "turn", turn)
                    new = watched.restart(new)
                    wait_for(lambda: "Ready to accept connections" in new.log())
                    self.assertEqual(watched.call(new, "INFO")["role"], "master")
                    self.assertEqual(watched.call(new, "GET", "turn"), b"%d" % turn)
                    watched.wait_follows(watched.restart(old), new)

    @unittest.skipUnless(peers.programs(), "needs Redis 8 or Valkey 9 in CLOAKROOM_PEERS")
    def test_sentinels_of_newer_redis_and_valkey_perform_failovers(self) -> None:
        for program in map(str, peers.programs()):
            with self.subTest(program):
                self.lose_the_primary(Watched(self, replicas=2, files=False, program=program))
                watched = Watched(self, password="secret", program=program)
                old = watched.primary()
                # Valkey's Sentinel can run a planned failover with the FAILOVER command.
                new = watched.hand_over(*["COORDINATED"] * program.endswith("valkey-server"))
                watched.wait_follows(old, new)
                self.assertEqual(watched.call(new, "SET", "a", 1), b"OK")
                wait_for(lambda: watched.call(old, "GET", "a") == b"1")


if __name__ == "__main__":
    unittest.main()
