"""Benchmarks of several shards: the cost of forwarding, the time to add a shard, and its effect on
clients."""

import contextlib
import functools
import time

from peers import LOG, Peer  # type: ignore[attr-defined]  # see tls_rows.py
import aware_load
from command_rows import FIELDS, KEY
from context import Context
from redis_cluster import RedisCluster
from redis_tools import CLIENTS, RANDOM, benchmark, pipe
from row import Row
from shard_sites import Shards
from turns import Figures, Probes, builds_in_turns

KEYS = 2_000_000
RATE = 10_000
SESSIONS = 100_000


def session_reads(context: Context, peer: Peer) -> Probes:
    """Two of three reads are forwarded. Like the nodes, the single server may use any core."""
    site = Shards(context.stack, peer, 3)
    entry, *others = map(site.server, range(3))
    single = context.stack.enter_context(peer.start(*LOG, core=None))
    count = context.count(SESSIONS)
    put = f"SESSION.PUT web {KEY} {RANDOM} IDLE 1800 FIELDS 5 {FIELDS}"
    for server in (entry, single):
        pipe(server.port, (put.replace(RANDOM, f"{number:012}") for number in range(count)), 8)

    def turn(clients: int) -> Figures:
        reads = (context.count(10_000, 1000), "-r", count, "SESSION.GET", KEY, "BRIEF")
        single_us = benchmark(single, *reads, clients=clients).cpu_us
        shards_us = benchmark(entry, *reads, clients=clients, others=others).cpu_us
        return {f"times_{clients}": shards_us / single_us, f"single_us_{clients}": single_us,
                f"shards_us_{clients}": shards_us}

    return {str(clients): functools.partial(turn, clients) for clients in (4, CLIENTS)}


def run_join(context: Context) -> tuple[dict, dict]:
    keys, rate = context.count(KEYS), context.count(RATE, 1000)

    def measure(peer: Peer) -> Figures:
        with contextlib.ExitStack() as stack:
            site: Shards | RedisCluster
            if peer.is_cloakroom:
                site = Shards(stack, peer, 3, 1)
            else:
                site = RedisCluster(peer.binary, 3, 1, LOG)
                stack.callback(site.stop)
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
        return {"errors": errors, "times": busy_us / calm_us, "calm_us": calm_us,
                "busy_us": busy_us, "took_s": took_s}

    return context.each(measure), {}


ROWS = [
    Row("shards-join", f"a fourth shard joins three, each of two nodes, under {RATE:,} GET and SET "
        f"per second on {KEYS:,} keys, from a cluster-aware client", run_join,
        {"took_s": "time to rebalance, s", "busy_us": "p99 latency, us",
         "times": "p99 latency relative to normal", "errors": "errors"}),
    Row("shards-reads", "SESSION.GET BRIEF through one primary of three shards, no pipelining: "
        "CPU of all nodes, relative to a single server", builds_in_turns(9, session_reads),
        {"times_4": "4 clients", f"times_{CLIENTS}": f"{CLIENTS} clients"}),
]
