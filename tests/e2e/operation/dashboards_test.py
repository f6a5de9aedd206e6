#!/usr/bin/env python3
"""What clients and dashboards ask a server about itself: COMMAND, MODULE and LATENCY."""

import re
import time
import typing
import unittest

import servers
from replicas import ReplicaCase, info
from resp import Connection

# Runs for as many microseconds as its argument says.
BUSY = """local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end
local stop = now() + ARGV[1] while now() < stop do end"""


def command_rows(client: Connection) -> dict[bytes, list[typing.Any]]:
    """The rows of commands and subcommands, without the notes on keys."""
    rows = {each[0]: each[:9] for row in client.call("COMMAND") for each in (row, *row[9])}
    for row in rows.values():
        row[8] = [spec[2:] if spec[0] == b"notes" else spec for spec in row[8]]
    return rows


class Dashboards(ReplicaCase):
    def test_command_info_and_getkeys_match_redis(self) -> None:
        servers.need_model()
        theirs = self.enterContext(servers.redis()).connect()
        self.addCleanup(theirs.close)
        _, ours = self.start()
        model, rows = command_rows(theirs), command_rows(ours)
        for name in (b"replicaof", b"slaveof"):
            rows[name][2].remove(b"loading")  # a full sync does not stand in their way here
        for name in (b"zrank", b"zrevrank"):
            model[name][1] = -3  # WITHSCORE, as in Redis 7.2
        for name in b"blpop brpop blmove brpoplpush bzpopmin bzpopmax wait".split():
            model[name][2].remove(b"noscript")  # Redis 7.2 allows blocking commands in scripts.
        for name in (b"cluster|slots", b"cluster|shards"):  # Redis 7.2 allows both while loading.
            rows[name][2] = [flag for flag in rows[name][2] if flag != b"loading"]
        self.assertGreater(len(rows.keys() & model.keys()), 200)
        for name in rows.keys() & model.keys():
            self.assertEqual(rows[name], model[name])
        for command in ("MODULE LIST", "MODULE NOSUCH", "LATENCY LATEST",
                        "LATENCY HISTORY x", "LATENCY GRAPH x", "LATENCY RESET", "LATENCY RESET x",
                        "LATENCY HISTOGRAM nosuch set", "LATENCY", "COMMAND INFO ft.info",
                        "COMMAND GETKEYSANDFLAGS BITOP AND a b c", "COMMAND GETKEYS LCS a b",
                        "COMMAND GETKEYSANDFLAGS BITFIELD a GET u8 0",
                        "COMMAND GETKEYSANDFLAGS BITFIELD a GET u8 0 SET u8 0 1"):
            self.assertEqual(ours.raw(*command.split()), theirs.raw(*command.split()), command)

    def test_latency_monitor_records_slow_commands(self) -> None:
        _, client = self.start()
        client.call("EVAL", BUSY, 0, 20_000)
        self.assertEqual(client.call("LATENCY", "LATEST"), [])
        self.assertIn(b"disabled", client.call("LATENCY", "DOCTOR"))
        client.call("CONFIG", "SET", "latency-monitor-threshold", 10)
        for busy_us in (30_000, 12_000):
            client.call("EVAL", BUSY, 0, busy_us)
        # On a busy machine, the commands that read the events could be events themselves.
        client.call("CONFIG", "SET", "latency-monitor-threshold", 60_000)
        latest = {row[0]: row[1:] for row in client.call("LATENCY", "LATEST")}
        when, newest_ms, longest_ms = latest[b"command"]
        self.assertAlmostEqual(when, time.time(), delta=60)
        self.assertTrue(12 <= newest_ms <= longest_ms and longest_ms >= 30, latest)
        self.assertIn(longest_ms, [ms for _, ms in client.call("LATENCY", "HISTORY", "command")])
        graph = client.call("LATENCY", "GRAPH", "command")
        self.assertIn(b"all time high %d ms" % longest_ms, graph)
        self.assertIn(b"SLOWLOG", client.call("LATENCY", "DOCTOR"))
        self.assertEqual(client.call("LATENCY", "RESET", "command", "nosuch"), 1)
        self.assertEqual(client.call("LATENCY", "HISTORY", "command"), [])

    def test_latency_histogram_counts_every_call(self) -> None:
        _, client = self.start()
        for busy_us in (0, 0, 0, 20_000):
            client.call("EVAL", BUSY, 0, busy_us)
        client.call("CLIENT", "ID")
        found = client.call("LATENCY", "HISTOGRAM", "eval", "client", "get")
        self.assertEqual(found[::2], [b"eval", b"client|id"])
        self.assertEqual(found[1][:3], [b"calls", 4, b"histogram_usec"])
        bounds, calls = found[1][3][::2], found[1][3][1::2]
        self.assertEqual((sorted(set(bounds)), sorted(set(calls)), calls[-1]), (bounds, calls, 4))
        self.assertGreaterEqual(bounds[-1], 32_768)
        line = info(client, "latencystats")["latency_percentiles_usec_eval"]
        p50, p99, p999 = map(float, re.findall(r"p(?:50|99|99\.9)=([\d.]+)", line))
        self.assertTrue(p50 <= p99 == p999 and p99 >= 20_000, line)
        client.call("CONFIG", "RESETSTAT")
        self.assertEqual(client.call("LATENCY", "HISTOGRAM", "eval"), [])


if __name__ == "__main__":
    unittest.main()
