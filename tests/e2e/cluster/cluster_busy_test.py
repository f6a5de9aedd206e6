#!/usr/bin/env python3
"""A primary whose event loop is busy is told from a dead one, by real threads and over TLS."""

import os
import tempfile
import time
import unittest

from clusters import ClusterCase, primary_of
from on_disk import wait_for
from resp import ReplyError
from slow import slow

# A library call is a single step for Lua, so this script does not let the loop run for a minute.
ENDLESS = "table.insert({}, -2147483647, 1)"


class BusyTest(ClusterCase):
    needs_failover = True

    def setUp(self) -> None:
        secret = self.enterContext(tempfile.NamedTemporaryFile(buffering=0))
        secret.write(os.urandom(32).hex().encode())
        nodes = self.form(3, "--cluster-secret-file", secret.name)
        self.primary = primary_of(nodes)
        self.other = next(node for node in nodes if node is not self.primary)
        self.other.call("CLUSTER", "SET", "UNCERTAIN", "ERROR")  # shows which request was fatal
        self.client = self.other.connect()
        self.addCleanup(self.client.close)

    def epoch(self) -> int:
        return self.other.status()["shards"][0]["epoch"]

    @slow
    def test_endless_read_only_script_causes_one_failover_after_five_seconds(self) -> None:
        self.addCleanup(self.primary.kill)
        epoch, began = self.epoch(), time.monotonic()
        self.client.send("EVAL_RO", ENDLESS, 0)
        self.client.send("HGETALL", "small")
        self.assertIn("UNCERTAIN", str(self.client.read()))
        self.assertGreater(time.monotonic() - began, 5)
        self.assertEqual(self.client.read(), [])
        self.assertEqual(self.epoch(), epoch + 1)

    @slow
    def test_failover_fails_only_the_transaction_that_stalled_the_primary(self) -> None:
        self.addCleanup(self.primary.kill)
        small = self.other.connect()
        self.addCleanup(small.close)
        for client, words in (self.client, ("EVAL_RO", ENDLESS, 0)), (small, ("HGETALL", "small")):
            client.call("MULTI")
            client.call(*words)
            client.send("EXEC")
        self.assertIn("UNCERTAIN", str(self.client.read()))
        self.assertEqual(small.read(), [[]])

    @slow
    def test_script_kill_stops_a_loop_of_slow_commands_without_a_failover(self) -> None:
        self.client.call("MSET", *(word for i in range(50_000) for word in (i, "v")))
        self.primary.call("CONFIG", "SET", "busy-reply-threshold", 10)
        epoch = self.epoch()
        self.client.send("EVAL_RO", "while true do redis.call('KEYS', 'none*') end", 0)

        def kills() -> bool:
            try:
                return bool(self.primary.call("SCRIPT", "KILL"))
            except ReplyError:
                return False
        wait_for(kills)
        self.assertIn("killed", str(self.client.read()))
        self.assertEqual(self.epoch(), epoch)

    def test_failover_timeout_is_validated_and_shown_in_cluster_status(self) -> None:
        for wrong in (499, 60_001, "soon"):
            with self.assertRaisesRegex(ReplyError, "500 to 60000"):
                self.client.call("CLUSTER", "SET", "FAILOVER-TIMEOUT", wrong)
        self.assertEqual(self.other.status()["failover_timeout_ms"], 500)
        self.other.manage("set", "--failover-timeout", 2000)
        self.assertIn("failover timeout 2000 ms", self.primary.manage("status"))


if __name__ == "__main__":
    unittest.main()
