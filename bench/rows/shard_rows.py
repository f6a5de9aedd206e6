"""The row of a cluster that grows: how long that takes, and what clients notice."""

import time

from peers import LOG, OURS, Peer  # type: ignore[attr-defined]  # see tls_rows.py
import aware_load
from context import Context
from redis_cluster import RedisCluster
from row import Goal, Row
from shard_sites import Shards
from turns import Figures

KEYS = 300_000
RATE = 10_000


def run_join(context: Context) -> tuple[dict, dict]:
    keys, rate = context.count(KEYS), context.count(RATE, 1000)

    def measure(peer: Peer) -> Figures:
        site: Shards | RedisCluster = (Shards(3, 1) if peer.name == OURS
                                       else RedisCluster(peer.binary, 3, 1, LOG))
        try:
            aware_load.fill(site.aware_port(), keys)
            site.prepare()
            calm = aware_load.AwareLoad(site.aware_port(), keys, rate)
            time.sleep(context.seconds(2))
            _, calm_us = calm.finish()
            busy = aware_load.AwareLoad(site.aware_port(), keys, rate)
            begin_s = time.monotonic()
            site.level()
            took_s = time.monotonic() - begin_s
            errors, busy_us = busy.finish()
        finally:
            site.stop()
        return {"errors": errors, "times": busy_us / calm_us, "calm_us": calm_us,
                "busy_us": busy_us, "took_s": took_s}

    return context.each(measure), {}


ROWS = [
    Row("shards-join", f"a fourth shard joins three, each of two nodes, under {RATE:,} GET and SET "
        f"a second on {KEYS:,} keys, from a client that knows Redis Cluster", run_join,
        {"took_s": "until the shards are level, s", "busy_us": "p99 latency meanwhile, us",
         "times": "times the usual", "errors": "errors"},
        [Goal("errors", "own", 0), Goal("times", "own", 3)]),
]
