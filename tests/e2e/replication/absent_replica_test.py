#!/usr/bin/env python3
"""A replica that was away gets only what it missed, although snapshots were taken meanwhile."""

import tempfile
import unittest

from clusters import ClusterCase, are_whole, primary_of
from on_disk import wait_for
from replicas import ReplicaCase, info

SMALL_BACKLOG = ("--repl-backlog-size", "16kb")
VALUE = "v" * 300_000


class StandaloneTest(ReplicaCase):
    def test_primary_keeps_its_log_for_a_disconnected_replica(self):
        _, primary = self.start(*SMALL_BACKLOG)
        folder = self.enterContext(tempfile.TemporaryDirectory())
        follow = ("--replicaof", f"127.0.0.1 {self.port_of(primary)}")
        server, replica = self.start(*follow, folder=folder)
        primary.call("SET", "before", 1)
        self.assertEqual(primary.call("WAITAOF", 0, 1, 0)[1], 1)
        server.stop()
        full_syncs = info(primary, "stats")["sync_full"]
        for number in range(5):
            primary.call("SET", number, VALUE)
            primary.call("SAVE")
        _, replica = self.start(*follow, folder=folder)
        self.wait_level(primary, replica)
        self.assertEqual(info(primary, "stats")["sync_full"], full_syncs)
        wait_for(lambda: int(info(primary, "persistence")["aof_current_size"]) < 2 * len(VALUE))


class ClusterTest(ClusterCase):
    def test_disconnected_replica_needs_no_full_sync_after_a_failover(self):
        self.needs_failover = True
        nodes = self.form(3, *SMALL_BACKLOG)
        first = primary_of(nodes)
        second, away = (node for node in nodes if node is not first)
        first.insist("SET", "before", 1)
        wait_for(lambda: away.info("master_repl_offset") == first.info("master_repl_offset"))
        away.insist("SAVE")
        away.server.stop()
        first.insist("SESSION.DESTROY", first.insist("SESSION.CREATE", "shop", "ana")[1])
        wait_for(lambda: not all(node["in_step"] for node in second.status()["nodes"]))
        for number in range(5):
            first.insist("SET", number, VALUE)
            first.insist("SAVE")
            second.insist("SAVE")
        first.server.stop()
        full_syncs = second.info("sync_full")
        away.start(*SMALL_BACKLOG)
        wait_for(lambda: second.info("role") == "master"
                 and away.info("master_repl_offset") == second.info("master_repl_offset"))
        self.assertEqual(second.info("sync_full"), full_syncs)
        first.start(*SMALL_BACKLOG)
        wait_for(lambda: are_whole(nodes))


if __name__ == "__main__":
    unittest.main()
