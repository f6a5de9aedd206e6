"""Rows of clusters with several shards: what moving slots costs, and users who are elsewhere."""

import contextlib
import pathlib
import statistics
import tempfile
import time
import typing

import aware_load
import peers
from aware_load import AwareLoad, slot_of
from peers import Load, load
from row import Goal, Row
from shard_sites import RedisCluster, Shards, owners
from sites import cpu_s

SESSIONS = 300_000
RATE = 10_000
LOGINS = 2000
MOVED_SESSIONS = 2_000_000  # half of them move
SESSION_BYTES = 1000
OWNER_ROUNDS = 6

Figures = dict[str, float]
Site = Shards | RedisCluster


@contextlib.contextmanager
def site_of(peer: peers.Peer, count: int, replicas: int = 0,
            core: int | None = None) -> typing.Iterator[Site]:
    site: Site = (Shards(count, replicas, core) if peer.name == peers.OURS
                  else RedisCluster(peer.binary, count, replicas, core))
    try:
        yield site
    finally:
        site.stop()


def add_shard(site: Site, count: int) -> float:
    """Has the cluster grow to `count` shards, and returns how many seconds that took. Only our time
    includes the start of the nodes: those of the others must be prepared."""
    begin_s = time.monotonic()
    if isinstance(site, Shards):
        site.grow(count)
    else:
        site.level()
    return time.monotonic() - begin_s


def run_join(context: typing.Any) -> typing.Any:
    """Only ours has sessions, and answers clients that do not know the cluster."""
    def measure(peer: peers.Peer) -> Figures:
        if peer.name != peers.OURS:
            return {}
        with site_of(peer, 3, 1) as site, tempfile.TemporaryDirectory() as folder:
            assert isinstance(site, Shards)
            sessions = ("--workload", "session-mix", "--keys", context.count(SESSIONS), "--tokens",
                        pathlib.Path(folder, "tokens"))
            load(site.server(0), *sessions, "--preload-only", "--pipeline", 16)
            options = (*sessions, "--clients", 50, "--rate", context.count(RATE, 1000))
            calm = load(site.server(0), *options, "--duration", context.seconds(10))
            before = site.server(0).connect()
            asked = reads_of(before)
            busy = Load(site.server(0), *options, "--duration", 3600)
            while reads_of(before) < asked + 100:  # it has read its tokens
                time.sleep(0.05)
            before.close()
            took_s = add_shard(site, 4)
            found = busy.finish()
        calm_us, busy_us = calm["latency_us"]["p99"], found["latency_us"]["p99"]
        return {"errors": sum(found.get("errors", {}).values()), "times": busy_us / calm_us,
                "calm_us": calm_us, "busy_us": busy_us, "took_s": took_s}

    return context.each(measure), {}


def reads_of(client: typing.Any) -> int:
    """How many reads the server has taken from its clients."""
    text = client.call("INFO", "stats").decode()
    return int(text.split("total_reads_processed:")[1].split()[0])


def run_join_aware(context: typing.Any) -> typing.Any:
    keys, rate = context.count(SESSIONS), context.count(RATE, 1000)

    def measure(peer: peers.Peer) -> Figures:
        with site_of(peer, 3, 1) as site:
            aware_load.fill(site.aware_port(), keys)
            if isinstance(site, RedisCluster):
                site.prepare()
            calm = AwareLoad(site.aware_port(), keys, rate)
            time.sleep(context.seconds(10))
            _, calm_us = calm.finish()
            busy = AwareLoad(site.aware_port(), keys, rate)
            took_s = add_shard(site, 4)
            errors, busy_us = busy.finish()
        return {"errors": errors, "times": busy_us / calm_us, "calm_us": calm_us,
                "busy_us": busy_us, "took_s": took_s}

    return context.each(measure), {}


def run_move(context: typing.Any) -> typing.Any:
    count = context.count(MOVED_SESSIONS)

    def measure(peer: peers.Peer) -> Figures:
        with site_of(peer, 1) as site:
            if isinstance(site, Shards):
                load(site.owner_of(0), "--workload", "session-create", "--requests", count,
                     "--keys", count, "--field-count", 1, "--field-size", SESSION_BYTES,
                     "--pipeline", 16)
            else:
                load(site.owner_of(0), "--workload", "set", "--preload-only", "--keys", count,
                     "--value-size", SESSION_BYTES, "--expire", 1800, "--pipeline", 16)
            site.prepare()
            begin_s = time.monotonic()
            site.level()
            took_s = time.monotonic() - begin_s
        return {"seconds": took_s, "mb_per_s": count / 2 * SESSION_BYTES / 1e6 / took_s}

    return context.each(measure), {}


def run_owner(context: typing.Any) -> typing.Any:
    """One key, so that one node of the cluster answers everything. The two servers take turns."""
    def measure(peer: peers.Peer) -> Figures:
        figures = {}
        with site_of(peer, 3, core=peers.SERVER_CORE) as site:
            alone = peer.start(*peers.LOG)
            one_key = ("--workload", "get", "--keys", 1)
            load(alone, *one_key, "--preload-only")
            owner = site.owner_of(slot_of(alone.call("RANDOMKEY")))
            load(owner, *one_key, "--preload-only")
            for pipeline, requests in ((1, context.count(100_000)), (16, context.count(800_000))):
                used: list[list[float]] = [[], []]
                for _ in range(OWNER_ROUNDS):
                    for server, its in zip((alone, owner), used):
                        begin_s = cpu_s([server])
                        load(server, *one_key, "--pipeline", pipeline, "--requests", requests)
                        its.append((cpu_s([server]) - begin_s) / requests * 1e6)
                figures[f"times_p{pipeline}"] = statistics.median(
                    in_cluster / by_itself for by_itself, in_cluster in zip(*used))
                figures[f"us_p{pipeline}"] = statistics.median(used[1])
            alone.stop()
        return figures

    return context.each(measure), {}


def run_login(context: typing.Any) -> typing.Any:
    def logins(peer: peers.Peer, replicas: int) -> Figures:
        waits: dict[bool, list[float]] = {True: [], False: []}
        with site_of(peer, 3, replicas) as site:
            ports = owners(site.aware_port())
            client = site.owner_of(0).connect()
            for number in range(context.count(LOGINS)):
                visitor = client.call("SESSION.ANON", "web")[1]
                user = b"user %d" % number
                begin_s = time.monotonic()
                client.call("SESSION.ROTATE", visitor, "USER", user)
                waits[ports[slot_of(visitor)] == ports[slot_of(user)]].append(
                    (time.monotonic() - begin_s) * 1e6)
            client.close()
        near_us, far_us = statistics.median(waits[True]), statistics.median(waits[False])
        return {f"times_{replicas}": far_us / near_us, f"near_{replicas}": near_us,
                f"far_{replicas}": far_us}

    return context.each(lambda peer: logins(peer, 1) | logins(peer, 0)
                        if peer.name == peers.OURS else {}), {}


JOIN_FIGURES = {"errors": "errors", "times": "p99 from the start of the nodes until the shards are "
                "level, times calm", "calm_us": "p99, calm, us", "busy_us": "p99, meanwhile, us",
                "took_s": "until the shards are level, s"}
JOIN_GOALS = [Goal("errors", "own", 0), Goal("times", "own", 3)]
JOINS = f"a fourth shard joins three, each of two nodes, under {RATE:,} commands a second:"

ROWS = [
    Row("shards-join", f"{JOINS} the mix on {SESSIONS:,} sessions of 149 B, from 50 clients of one "
        "node", run_join, JOIN_FIGURES, JOIN_GOALS, shown=("took_s",)),
    Row("shards-join-aware", f"{JOINS} GET and SET on {SESSIONS:,} keys of 150 B, from one client "
        "that knows Redis Cluster", run_join_aware, JOIN_FIGURES, JOIN_GOALS, shown=("took_s",)),
    Row("shards-move", f"half of {MOVED_SESSIONS:,} sessions of {SESSION_BYTES:,} B move to a new "
        "shard, without replicas or clients. Redis: strings, by redis-cli --cluster reshard with a "
        "pipeline of 100. Valkey: by CLUSTER MIGRATESLOTS", run_move,
        {"seconds": "time to move, s", "mb_per_s": "MB of values a second"},
        [Goal("seconds", "ratio", 0.3), Goal("seconds", "ratio", 1)]),
    Row("shards-owner", "50 clients GET one key of 150 B at the node that owns it, in a cluster of "
        "three: CPU, times that of the same server alone", run_owner,
        {"times_p1": "one at a time, times", "us_p1": "us", "times_p16": "pipelines of 16, times",
         "us_p16": "us"},
        [Goal("times_p1", "own", 1.05),
         Goal("times_p16", "own", 1.05)]),
    Row("shards-login", "one client logs visitors in, in a cluster of three shards: the median for "
        "users of another shard, times that for users of the same", run_login,
        {"times_1": "with a replica each, times", "near_1": "same shard, us",
         "far_1": "another shard, us", "times_0": "without replicas, times",
         "near_0": "same shard, us", "far_0": "another shard, us"},
        [Goal("times_1", "own", 3),
         Goal("times_0", "own", 3)]),
]
