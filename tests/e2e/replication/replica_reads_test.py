#!/usr/bin/env python3
"""What replicas answer to reads: deadlines hold there too, and what is too old may be refused."""

import signal
import time
import unittest

import servers
from on_disk import kill, wait_for
from replicas import Relay, ReplicaCase, info
from resp import ReplyError
from slow import slow


class ReplicaReadsTest(ReplicaCase):
    def test_what_expires_there_expires_here(self):
        _, primary = self.start()
        _, replica = self.start()
        self.follow(replica, self.port_of(primary))
        for number in range(200):
            primary.call("SET", f"e{number}", "x", "PX", 50)
        primary.call("SET", "stays", 1)
        self.wait_level(primary, replica)
        wait_for(lambda: primary.call("DBSIZE") == 1 and replica.call("DBSIZE") == 1)

    @slow
    def test_what_is_past_its_deadline_is_hidden_though_the_primary_says_nothing(self):
        server, primary = self.start()
        _, replica = self.start()
        self.follow(replica, server.port)
        lasting = primary.call("SESSION.CREATE", "web", "bob", "IDLE", 2000)[1]
        primary.call("SET", "lasting", "x", "EX", 2000)
        self.wait_level(primary, replica)
        token = primary.call("SESSION.CREATE", "web", "ana", "IDLE", 2)[1]
        primary.call("SET", "k", "x", "PX", 2000)
        self.wait_level(primary, replica)
        server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(server.process.send_signal, signal.SIGCONT)
        newest = info(replica)["slave_repl_offset"]
        wait_for(lambda: replica.call("GET", "k") is None)
        wait_for(lambda: replica.call("SESSION.GET", token) is None)
        self.assertEqual(info(replica)["slave_repl_offset"], newest, "nobody has ended them")
        self.assertEqual(replica.call("GET", "lasting"), b"x")
        self.assertIsNotNone(replica.call("SESSION.GET", lasting))

    def test_reading_a_session_on_a_replica_slides_nothing(self):
        def deadline(client, token, *more):
            session = client.call("SESSION.GET", token, *more)
            return session[session.index(b"deadline") + 1]

        server, primary = self.start()
        _, replica = self.start()
        self.follow(replica, server.port)
        there, here = (primary.call("SESSION.CREATE", "web", user, "IDLE", 20)[1]
                       for user in ("ana", "bob"))
        self.wait_level(primary, replica)
        began = deadline(primary, there, "NOTOUCH"), deadline(replica, here)
        # Long enough for the one that is read on the primary to slide.
        wait_for(lambda: deadline(replica, here) == began[1]
                 and deadline(primary, there) > began[0])
        self.assertEqual(deadline(replica, here), began[1])
        self.assertEqual(deadline(primary, here, "NOTOUCH"), began[1])

    def test_a_replica_that_is_behind_refuses_reads_where_that_is_asked(self):
        server, primary = self.start()
        primary.call("SET", "a", 1)
        relay = Relay(server.port)
        self.addCleanup(relay.close)
        middle, replica = self.start("--replica-max-lag", "1500")
        self.follow(replica, relay.port)
        self.wait_level(primary, replica)
        _, last = self.start("--replica-max-lag", "1500")
        self.follow(last, middle.port)
        self.wait_level(primary, last)
        wait_for(lambda: replica.raw("GET", "a") == b"$1\r\n1\r\n")  # STALE after any pause
        relay.cut()
        wait_for(lambda: info(replica)["master_link_status"] == "down")
        wait_for(lambda: self.refused(replica, "GET", "a"))
        wait_for(lambda: self.refused(last, "GET", "a"))  # though its own link is up
        with self.assertRaisesRegex(ReplyError, "^STALE"):
            replica.call("GET", "a")
        relay.mend()
        wait_for(lambda: not self.refused(replica, "GET", "a"))
        wait_for(lambda: not self.refused(last, "GET", "a"))

    def test_a_replica_of_an_idle_redis_is_stale_only_while_the_redis_hangs(self):
        redis = self.enterContext(servers.redis(
            "--repl-diskless-sync-delay", 0, "--repl-ping-replica-period", 3600,
            "--requirepass", "secret"))
        _, replica = self.start("--replica-max-lag", "500", "--masterauth", "secret")
        self.follow(replica, redis.port)
        wait_for(lambda: int(info(replica)["master_last_io_seconds_ago"]) >= 1)
        wait_for(lambda: not self.refused(replica, "GET", "a"))
        redis.process.send_signal(signal.SIGSTOP)
        self.addCleanup(redis.process.send_signal, signal.SIGCONT)
        wait_for(lambda: replica.raw("GET", "a").startswith(b"-STALE"))
        redis.process.send_signal(signal.SIGCONT)
        wait_for(lambda: not self.refused(replica, "GET", "a"))


class LostPrimaryTest(ReplicaCase):
    @staticmethod
    def lost(client):
        return client.raw("SESSION.LIST", "web", "ana").startswith(b"-MASTERDOWN This replica")

    def replica_of(self, port, *arguments):
        server, client = self.start("--replicaof", f"127.0.0.1 {port}", *arguments)
        wait_for(lambda: not self.refused(client, "SESSION.LIST", "web", "ana"))
        return server, client

    def test_replicas_that_are_cut_off_refuse_sessions_until_they_have_the_logout(self):
        server, primary = self.start()
        token = primary.call("SESSION.CREATE", "web", "ana")[1]
        primary.call("SET", "a", 1)
        relay = Relay(server.port)
        self.addCleanup(relay.close)
        middle, replica = self.replica_of(relay.port)
        _, last = self.replica_of(middle.port)
        relay.stall()
        primary.call("SESSION.DESTROY", token)
        for client in (replica, last):
            wait_for(lambda: self.lost(client), 5)
            self.assertEqual(info(client)["master_link_status"], "up")
            self.assertEqual(client.call("GET", "a"), b"1")
            for command in ("EVAL", "EVAL_RO"):
                with self.assertRaisesRegex(ReplyError, "MASTERDOWN .* may lack logouts"):
                    client.call(command, "return redis.call('SESSION.GET', KEYS[1])", 1, token)
        relay.passes.set()
        for client in (replica, last):
            # A delayed heartbeat may end the refusal only briefly, so judge the first answer.
            replies = []
            wait_for(lambda: replies.append(client.raw("SESSION.GET", token))
                     or not replies[-1].startswith(b"-MASTERDOWN"))
            self.assertEqual(replies[-1], b"$-1\r\n")

    def test_a_pause_gains_a_replica_no_time(self):
        server, primary = self.start()
        paused, replica = self.replica_of(server.port)
        _, witness = self.replica_of(server.port)
        paused.process.send_signal(signal.SIGSTOP)
        self.addCleanup(paused.process.send_signal, signal.SIGCONT)
        primary.call("SET", "a", 1)  # waits in the paused replica's socket
        self.wait_level(primary, witness)
        kill(server)
        wait_for(lambda: self.lost(witness))
        paused.process.send_signal(signal.SIGCONT)
        wait_for(lambda: replica.call("GET", "a") == b"1")
        self.assertTrue(self.lost(replica))

    def test_a_restart_gains_a_replica_no_time(self):
        server, primary = self.start()
        middle, replica = self.replica_of(server.port)
        token = primary.call("SESSION.CREATE", "web", "ana")[1]
        primary.call("SET", "a", 1)
        self.wait_level(primary, replica)
        middle.stop()
        kill(server)
        middle, replica = self.start("--replicaof", f"127.0.0.1 {server.port}",
                                     folder=middle.folder)
        _, last = self.start("--replicaof", f"127.0.0.1 {middle.port}")
        self.wait_level(replica, last)
        for client in (replica, last):
            self.assertTrue(self.lost(client))
            self.assertEqual(client.call("GET", "a"), b"1")
        replica.call("REPLICAOF", "NO", "ONE")
        self.assertIn(b"ana", replica.call("SESSION.GET", token))
        wait_for(lambda: not self.lost(last))

    @slow
    def test_idle_primaries_and_delays_cause_no_refusal(self):
        server, primary = self.start()
        delayed, late = self.replica_of(server.port, "--replica-apply-delay", 3600)
        redis = self.enterContext(servers.redis(
            "--repl-diskless-sync-delay", 0, "--repl-ping-replica-period", 3600,
            "--rename-command", "INFO", ""))
        of_redis, copy = self.replica_of(redis.port)
        clients = [late, copy, *(self.replica_of(each.port)[1]
                                 for each in (server, delayed, of_redis))]
        primary.call("SET", "a", 1)
        until = time.monotonic() + 14  # beyond the time for which a Redis's pings are trusted
        wait_for(lambda: any(map(self.lost, clients)) or time.monotonic() > until)
        self.assertEqual([self.lost(client) for client in clients], [False] * 5)
        for each in (server, redis):
            each.process.send_signal(signal.SIGSTOP)
            self.addCleanup(each.process.send_signal, signal.SIGCONT)
        wait_for(lambda: all(map(self.lost, clients)), 5)


if __name__ == "__main__":
    unittest.main()
