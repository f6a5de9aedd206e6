#!/usr/bin/env python3
"""A session read at a replica sees all confirmed changes, and has the effects of one at the
primary."""

import signal
import unittest

from clusters import ShardsCase, primary_of
from on_disk import wait_for
from resp import Connection, send_all
from slow import slow


class ReplicaReads(ShardsCase):
    def setUp(self) -> None:
        self.nodes = self.form(3, "--replica-reads", "yes")
        for node in self.nodes:
            self.addCleanup(node.kill)  # a stop would hand its role over first
        self.primary = primary_of(self.nodes)
        self.replicas = [node for node in self.nodes if node is not self.primary]
        self.writer = self.connect(self.primary)

    def login(self) -> bytes:
        """The token of a session that both replicas have answered for by themselves."""
        token = self.writer.call("SESSION.CREATE", "web", "ana")[1]
        for node in self.replicas:
            node.await_local_read(token)
        return token

    def assert_reads_extend(self, client: Connection, token: bytes) -> None:
        def deadline() -> int:
            session, = self.writer.call("SESSION.LIST", "web", "ana")[1]
            return session[session.index(b"deadline") + 1]

        self.writer.call("SESSION.POLICY", "web", "SET", "quantum-ms", 50)
        first = deadline()
        client.call("READONLY")
        wait_for(lambda: client.call("SESSION.GET", token) and deadline() > first + 200)

    @slow
    def test_session_reads_extend_the_expiry_on_replicas_and_former_primaries(self) -> None:
        token = self.login()
        self.assert_reads_extend(self.connect(self.replicas[0]), token)
        aware = Connection(self.primary.client_port)
        self.addCleanup(aware.close)
        self.primary.call("CONFIG", "SET", "replica-reads", "no")
        self.replicas[0].call("CLUSTER", "FAILOVER")
        self.assert_reads_extend(aware, token)
        self.assert_reads_extend(self.connect(self.primary), token)

    def test_replica_reads_see_every_acknowledged_session_change(self) -> None:
        self.login()
        one, other = map(self.connect, self.replicas)
        for user in range(200):
            token = one.call("SESSION.CREATE", "web", user)[1]
            read = ("SESSION.GET", token, "BRIEF")
            write = ("SESSION.SET", token, "FIELDS", 1, "cart")
            self.assertIsNotNone(other.call(*read))
            self.assertEqual(self.writer.call(*write, 1), other.call(*read)[1])
            old, version, new = send_all(one, [read, (*write, 2), read])
            self.assertEqual((old[1] + 1, new[1]), (version, version))
            one.call(*(("SESSION.DESTROY", token), ("SESSION.REVOKE", "web", user, "ALL"),
                       ("SESSION.REVOKEALL", "web"), ("FLUSHALL",))[user % 4])
            self.assertIsNone(other.call(*read))

    def test_replica_forwards_pipelined_reads_that_alternate_with_writes(self) -> None:
        token, replica = self.login(), self.replicas[0]
        client, read = self.connect(replica), ("SESSION.GET", token, "BRIEF")
        replies = send_all(client, [("SESSION.INCR", token, "n", 1), read] * 200)
        self.assertEqual(replies[::2], [int(reply[3]) for reply in replies[1::2]])
        wait_for(lambda: send_all(client, [("INCR", "k"), read] * 50)
                 and replica.info("session_reads_forwarded_pipeline") != "0")

    def test_session_extension_is_replicated_without_further_traffic(self) -> None:
        token, replica = self.login(), self.replicas[0]
        self.writer.call("SESSION.POLICY", "web", "SET", "quantum-ms", 1)
        for _ in range(5):
            # Any other command at the primary would end the batch.
            before = replica.info("master_repl_offset")
            last = self.writer.call("SESSION.GET", token, "NOTOUCH")
            while self.writer.call("SESSION.GET", token) == last:
                pass
            wait_for(lambda old=before: replica.info("master_repl_offset") != old)

    def test_replica_reads_apply_a_shorter_session_lifetime_immediately(self) -> None:
        token = self.login()
        self.writer.call("SESSION.POLICY", "web", "SET", "abs", 900, "idle", 600)
        for node in self.replicas:
            self.assertEqual(node.call("SESSION.GET", token, "NOTOUCH"),
                             self.writer.call("SESSION.GET", token, "NOTOUCH"))

    def test_token_reuse_on_a_replica_revokes_the_session(self) -> None:
        self.writer.call("SESSION.POLICY", "web", "SET", "on-reuse", "revoke")
        old = self.login()
        new = self.writer.call("SESSION.ROTATE", old, "GRACE", 0)[1]
        self.assertIsNone(self.replicas[0].call("SESSION.GET", old))
        self.assertIsNone(self.replicas[1].call("SESSION.GET", new))

    def test_replicas_honor_nograce_and_a_first_use_outlasts_a_handover(self) -> None:
        self.writer.call("SESSION.POLICY", "web", "SET", "repeat-rotation", "yes")
        old, lost, previous = self.login(), self.login(), self.login()
        self.writer.call("SESSION.ROTATE", old, "GRACE", 600_000)
        for node in self.nodes:
            self.assertRegex(self.connect(node).raw("SESSION.GET", old, "NOGRACE"), b"^-REPLACED ")
        self.writer.call("SESSION.ROTATE", lost)
        used = self.writer.call("SESSION.ROTATE", previous)[1]
        self.assertIsNotNone(self.replicas[0].call("SESSION.GET", used, "NOGRACE"))
        self.replicas[1].call("CLUSTER", "FAILOVER")
        self.assertIsNotNone(self.replicas[1].call("SESSION.ROTATE", lost))
        self.assertRegex(self.connect(self.replicas[1]).raw("SESSION.ROTATE", previous),
                         b"^-NOSESSION ")

    @slow
    def test_paused_replica_does_not_return_a_destroyed_session_when_it_resumes(self) -> None:
        client, process = self.connect(self.replicas[0]), self.replicas[0].server.process
        token = self.login()
        process.send_signal(signal.SIGSTOP)
        try:
            self.assertEqual(self.writer.call("SESSION.DESTROY", token), 1)
            client.send("SESSION.GET", token)
        finally:
            process.send_signal(signal.SIGCONT)
        self.assertIsNone(client.read())
        self.login()

    def test_slow_script_on_a_replica_can_be_killed_on_both_ports_and_hangs_no_client(self) -> None:
        replica, token = self.replicas[0], self.login()
        replica.call("CONFIG", "SET", "busy-reply-threshold", 1)
        reader, subscriber, cache, plain = (self.connect(replica) for _ in range(4))
        aware = Connection(replica.client_port)
        self.addCleanup(aware.close)
        subscriber.call("SUBSCRIBE", "__sessions__:web")
        cache.call("CLIENT", "TRACKING", "ON")

        def begin_script() -> None:
            reader.send("EVAL_RO", "while true do end", 0)
            wait_for(lambda: plain.raw("PING").startswith(b"-BUSY"))

        begin_script()
        self.assertTrue(subscriber.at_end() and cache.at_end())
        self.assertEqual(plain.call("SESSION.DESTROY", token), 1)
        self.assertIsNone(plain.call("SESSION.GET", token))
        for killer in plain, aware:
            self.assertEqual(killer.call("SCRIPT", "KILL"), b"OK")
            self.assertIn("killed", str(reader.read()))
            self.login()
            begin_script()
        replica.server.process.terminate()
        self.assertEqual(replica.server.process.wait(30), 0)


if __name__ == "__main__":
    unittest.main()
