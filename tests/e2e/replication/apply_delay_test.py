#!/usr/bin/env python3
"""A replica that applies all records after a delay, so that it can undo a wrong FLUSHALL."""

import os
import unittest

from on_disk import kill, wait_for
from replicas import ReplicaCase, info, wait_delayed_on_disk
from resp import ReplyError
from slow import slow

HOUR = ("--replica-apply-delay", "3600")


def digest(client):
    return client.call("DEBUG", "DIGEST")


def held_back(client):
    return int(info(client).get("replica_held_back_records", 0))


class ApplyDelayTest(ReplicaCase):
    def start_pair(self, *arguments):
        """A primary with some state, and a replica that has it and is behind from then on."""
        server, primary = self.start()
        self.write(primary, 1)
        self.token = primary.call("SESSION.CREATE", "web", "ana", "FIELDS", 1, "lang", "en")[1]
        replica_server, replica = self.start(*arguments)
        self.follow(replica, server.port)
        wait_for(lambda: info(replica)["master_link_status"] == "up")
        wait_for(lambda: not os.path.exists(os.path.join(replica_server.folder, "replaced")))
        return server, primary, replica_server, replica

    def wait_received(self, primary, replica):
        newest = int(info(primary)["master_repl_offset"])
        wait_for(lambda: int(info(replica)["slave_read_repl_offset"]) >= newest)

    def test_a_wrong_flushall_is_left_out(self):
        _, primary, server, replica = self.start_pair(*HOUR)
        self.write(primary, 2)
        primary.call("SESSION.SET", self.token, "FIELDS", 1, "lang", "fr")
        before = digest(primary)
        self.assertNotEqual(digest(replica), before)
        primary.call("FLUSHALL")
        primary.call("SET", "since", 1)
        self.wait_received(primary, replica)
        wait_for(lambda: "PROMOTE UNTIL FLUSH" in server.log())
        self.assertEqual(primary.call("WAIT", 1, 50), 0, "nothing of it is applied")
        with self.assertRaisesRegex(ReplyError, "PROMOTE ALL"):
            replica.call("REPLICAOF", "NO", "ONE")
        self.assertEqual(replica.call("PROMOTE", "UNTIL", "FLUSH"), b"OK")
        self.assertEqual(info(replica)["role"], "master")
        self.assertEqual(digest(replica), before)
        self.assertEqual(replica.call("SESSION.GET", self.token)[-1], [b"lang", b"fr"])
        self.assertEqual(replica.call("SET", "x", 1), b"OK")
        self.assertEqual(replica.call("CONFIG", "GET", "replicaof")[1], b"")
        kept = [name for name in os.listdir(server.folder) if name.startswith("diverged-")]
        self.assertEqual(len(kept), 1)
        wait_for(lambda: kept[0] in server.log())

    def test_what_is_old_enough_is_applied(self):
        _, primary, _, replica = self.start_pair("--replica-apply-delay", "1")
        self.write(primary, 2)
        wait_for(lambda: primary.call("INCR", "more") and held_back(replica) > 0)
        self.wait_level(primary, replica)
        self.assertEqual(digest(replica), digest(primary))

    def test_without_the_delay_all_is_applied_at_once(self):
        _, primary, _, replica = self.start_pair(*HOUR)
        self.write(primary, 2)
        self.wait_received(primary, replica)
        self.assertGreater(held_back(replica), 0)
        replica.call("CONFIG", "SET", "replica-apply-delay", 0)
        self.wait_level(primary, replica)
        self.assertEqual(digest(replica), digest(primary))
        self.assertEqual(info(primary, "stats")["sync_full"], "1")

    @slow
    def test_held_back_records_survive_kills_of_primary_and_replica(self):
        server, primary, replica_server, replica = self.start_pair(*HOUR)
        self.write(primary, 2, 20_000)
        primary.call("SET", "the last record", 1)
        wait_delayed_on_disk(replica_server, b"the last record")
        before = digest(primary)
        kill(server)
        kill(replica_server)
        _, replica = self.start(*HOUR, "--replicaof", f"127.0.0.1 {server.port}",
                                folder=replica_server.folder)
        self.assertNotEqual(digest(replica), before)
        self.assertEqual(replica.call("PROMOTE", "ALL"), b"OK")
        self.assertEqual(digest(replica), before)

    def test_promote_until_stops_at_the_given_point(self):
        _, primary, server, replica = self.start_pair(*HOUR)
        primary.call("SET", "mark", "one")
        first = info(primary)["master_repl_offset"]
        primary.call("SET", "mark", "two")
        self.wait_received(primary, replica)
        for words, error in ((("UNTIL", 1), "already applied"),
                             (("UNTIL", 10 ** 9), "the newest here"),
                             (("UNTIL", "2001-01-01 00:00:00"), "applied"),
                             (("UNTIL", "noon"), "noon"), (("SOME",), "ALL, NONE")):
            with self.assertRaisesRegex(ReplyError, error):
                replica.call("PROMOTE", *words)
        self.assertEqual(replica.call("PROMOTE", "UNTIL", first), b"OK")
        self.assertEqual(replica.call("GET", "mark"), b"one")
        with self.assertRaisesRegex(ReplyError, "primary already"):
            replica.call("PROMOTE", "ALL")
        wait_for(lambda: "are kept in" in server.log())

    def test_promote_none_applies_no_held_back_record(self):
        _, primary, _, replica = self.start_pair(*HOUR)
        before = digest(replica)
        self.write(primary, 2)
        self.wait_received(primary, replica)
        self.assertEqual(replica.call("PROMOTE", "NONE"), b"OK")
        self.assertEqual(digest(replica), before)

    def test_the_image_of_another_primary_waits_for_the_delay_to_be_removed(self):
        """The image would replace the state that the delay protects."""
        _, _, _, replica = self.start_pair(*HOUR)
        other_server, other = self.start()
        before = digest(replica)
        self.follow(replica, other_server.port)
        wait_for(lambda: "replica-apply-delay" in info(replica).get("master_link_error", ""))
        self.assertEqual(digest(replica), before)
        replica.call("CONFIG", "SET", "replica-apply-delay", 0)
        self.wait_level(other, replica)
        self.assertEqual(digest(replica), digest(other))

    def test_reads_are_refused_beyond_the_maximum_lag(self):
        _, primary, _, replica = self.start_pair(*HOUR)
        self.assertEqual(replica.call("CLIENT", "MAX-LAG", 500), b"OK")
        primary.call("SET", "a", 1)
        wait_for(lambda: self.refused(replica, "GET", "a"))
        with self.assertRaisesRegex(ReplyError, "^STALE .* CLIENT MAX-LAG"):
            replica.call("GET", "a")
        self.assertGreater(int(info(replica)["replica_lag_ms"]), 500)
        self.assertEqual(replica.call("CLIENT", "MAX-LAG", 0), b"OK")
        self.assertIsNone(replica.call("GET", "a"))
        replica.call("CONFIG", "SET", "replica-max-lag", 500)
        self.assertIsNone(replica.call("GET", "a"), "the connection's own bound is the one")
        self.assertEqual(replica.call("RESET"), b"RESET")
        with self.assertRaisesRegex(ReplyError, "^STALE .* replica-max-lag"):
            replica.call("GET", "a")
        for value in ("-1", "soon"):
            with self.assertRaisesRegex(ReplyError, "MAX-LAG must be"):
                replica.call("CLIENT", "MAX-LAG", value)


if __name__ == "__main__":
    unittest.main()
