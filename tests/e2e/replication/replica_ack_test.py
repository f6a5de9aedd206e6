#!/usr/bin/env python3
"""`ack replicas N` with real processes: what is answered has arrived, or the answer says that it
has not."""

import signal
import unittest

from on_disk import kill, wait_for
from replicas import Relay, ReplicaCase
from resp import ReplyError

TOKEN = "a-token-that-the-application-minted"


class ReplicaAckTest(ReplicaCase):
    def ask_for(self, primary, replicas, timeout_ms):
        policy = primary.call("SESSION.POLICY", "web", "SET", "ack", f"replicas {replicas}",
                              "ack-timeout-ms", timeout_ms)
        self.assertEqual(policy[policy.index(b"ack") + 1], f"replicas {replicas}".encode())

    def test_a_login_is_on_the_replica_that_is_promoted(self):
        server, primary = self.start()
        replicas = [self.start()[1] for _ in range(2)]
        for replica in replicas:
            self.follow(replica, server.port)
        self.ask_for(primary, 2, 60_000)
        tokens = [primary.call("SESSION.CREATE", "web", f"user{i}")[1] for i in range(300)]
        kill(server)
        for replica in replicas:
            replica.call("REPLICAOF", "NO", "ONE")
            for token in tokens:
                self.assertIsNotNone(replica.call("SESSION.GET", token))

    def test_without_enough_replicas_the_answer_says_so_and_the_change_stays(self):
        server, primary = self.start()
        replica_server, replica = self.start()
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        self.ask_for(primary, 2, 100)

        def counts_the_replica():  # which may need more than 100 ms
            reply = primary.raw("SESSION.PUT", "web", TOKEN, "ana").decode()
            self.assertRegex(reply, "^-NOREPLICAS .* [01] of 2 replicas .* 100 ms")
            return " 1 of 2 " in reply

        wait_for(counts_the_replica)
        self.assertIsNotNone(primary.call("SESSION.GET", TOKEN))
        self.ask_for(primary, 1, 60_000)
        primary.call("SESSION.PUT", "web", TOKEN, "ana")
        kill(replica_server)
        self.ask_for(primary, 1, 100)
        with self.assertRaisesRegex(ReplyError, "^NOREPLICAS .* 0 of 1 replicas"):
            primary.call("SESSION.DESTROY", TOKEN)
        self.assertIsNone(primary.call("SESSION.GET", TOKEN))

    def test_a_login_that_lacks_replicas_evicts_nobody(self):
        _, primary = self.start()
        token = primary.call("SESSION.CREATE", "web", "ana")[1]
        self.ask_for(primary, 1, 50)
        with self.assertRaisesRegex(ReplyError, "^NOREPLICAS .* nothing was changed"):
            primary.call("SESSION.CREATE", "web", "ana", "MAX", 1, "EVICT")
        self.assertIsNotNone(primary.call("SESSION.GET", token))

    def test_a_pipeline_waits_in_order(self):
        server, primary = self.start()
        replica_server, replica = self.start()
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        self.ask_for(primary, 1, 60_000)
        replica_server.process.send_signal(signal.SIGSTOP)
        try:
            primary.send("PING")
            for number in range(50):
                primary.send("SESSION.PUT", "web", f"{TOKEN}{number}", "ana")
                primary.send("ECHO", number)
            self.assertEqual(primary.read(), b"PONG")
            other = server.connect()
            self.addCleanup(other.close)
            while other.call("SESSION.GET", f"{TOKEN}49") is None:
                pass
            # All is executed, and nothing of it is answered.
            primary.socket.settimeout(0.2)
            with self.assertRaises(TimeoutError):
                primary.read()
            primary.socket.settimeout(60)
        finally:
            replica_server.process.send_signal(signal.SIGCONT)
        for number in range(50):
            self.assertEqual(primary.read()[0], b"version")
            self.assertEqual(primary.read(), str(number).encode())
        self.assertIsNotNone(replica.call("SESSION.GET", f"{TOKEN}49"))

    def test_a_replica_that_comes_back_in_time_counts(self):
        server, primary = self.start()
        relay = Relay(server.port)
        self.addCleanup(relay.close)
        _, replica = self.start()
        self.follow(replica, relay.port)
        self.wait_level(primary, replica)
        self.ask_for(primary, 1, 60_000)
        relay.cut()
        primary.send("SESSION.PUT", "web", TOKEN, "ana")
        relay.mend()
        self.assertEqual(primary.read()[0], b"version")
        self.assertIsNotNone(replica.call("SESSION.GET", TOKEN))

    def test_a_primary_that_is_demoted_says_so(self):
        server, primary = self.start()
        other_server, _ = self.start()
        self.ask_for(primary, 1, 60_000)
        primary.send("SESSION.PUT", "web", TOKEN, "ana")
        admin = server.connect()
        self.addCleanup(admin.close)
        while admin.call("SESSION.GET", TOKEN) is None:
            pass
        self.follow(admin, other_server.port)
        self.assertRegex(str(primary.read()), "^NOREPLICAS .* stopped being the primary")


if __name__ == "__main__":
    unittest.main()
