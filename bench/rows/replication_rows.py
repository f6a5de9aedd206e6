"""Rows of replicas: what one costs its primary, how far behind it is, and how long it takes until
one has all. The primary has its core for itself; the replica shares the load's."""

import contextlib
import os
import time

from durability_rows import MIB, fill_sessions, mix, resident
from figures import thinned
from peers import LOAD_CORE, LOG, NOTHING_KEPT, OURS, Load, load
from replicas import Relay
from row import Goal, Row

POLL_SECONDS = 0.005
CUT_SECONDS = 10
LEVEL_LIMIT_SECONDS = 600
# Both sides send the image from memory to the socket, and begin at once.
REDIS_ONLY = ("--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "0")


def options_of(peer, durability=NOTHING_KEPT):
    return durability + (() if peer.name == OURS else REDIS_ONLY)


def state(server):
    found = server.info("replication")
    return found.get("master_link_status"), int(found.get("slave_repl_offset", -1))


def newest(primary):
    return int(primary.info("replication")["master_repl_offset"])


def until_level(replica, began, wanted, watch=lambda: None):
    """Seconds since `began` once the link is up and the replica has the record wanted() names;
    watch() is called all the while."""
    while True:
        least = wanted()
        status, offset = state(replica)
        seconds = time.monotonic() - began
        if status == "up" and offset >= least:
            return seconds
        if seconds > LEVEL_LIMIT_SECONDS:
            raise RuntimeError(f"a replica was not level after {seconds:.0f} s")
        watch()
        time.sleep(POLL_SECONDS)


def follow(replica, primary, port=None, watch=lambda: None):
    """Seconds from REPLICAOF until the replica has what the primary had by then. The primary is at
    `port`, if that is not its own."""
    least, began = newest(primary), time.monotonic()
    replica.call("REPLICAOF", "127.0.0.1", port or primary.port)
    return until_level(replica, began, lambda: least, watch)


def run_replica_set(context):
    count = context.count(2_000_000)
    sets = ("--workload", "set", "--keys", context.count(1_000_000), "--value-size", 150,
            "--clients", 50, "--pipeline", 16)

    def measure(peer):
        with peer.start(*options_of(peer), "--repl-backlog-size", "256mb") as primary, \
                peer.start(*options_of(peer), core=LOAD_CORE) as replica:
            follow(replica, primary)
            load(primary, *sets, "--preload-only")
            measured = load(primary, *sets, "--requests", count, "--warmup", max(count // 10, 1))
            follow(replica, primary)
            partial = primary.info("stats")
            return {"cpu_us": measured["server"]["cpu_us_per_command"],
                    "throughput": measured["requests_per_second"],
                    "p99_us": measured["latency_us"]["p99"],
                    "full_syncs": int(partial["sync_full"])}

    return context.each(measure), {}


@contextlib.contextmanager
def on_load_core():
    """What this thread does meanwhile, it does on the core of the load."""
    allowed = os.sched_getaffinity(0)
    if LOAD_CORE is not None:
        os.sched_setaffinity(0, {LOAD_CORE})
    try:
        yield
    finally:
        os.sched_setaffinity(0, allowed)


def lags(primary, replica, seconds):
    """Milliseconds from the reply to a write until the replica has answered with it, sorted."""
    near, far = primary.connect(), replica.connect()
    found, end = [], time.monotonic() + seconds
    with on_load_core():
        while time.monotonic() < end:
            value = b"%d" % len(found)
            near.call("SET", "lag", value)
            written = time.monotonic()
            while far.call("GET", "lag") != value:
                pass
            found.append((time.monotonic() - written) * 1e3)
            time.sleep(0.002)
    near.close()
    far.close()
    return sorted(found)


def run_replica_lag(context):
    def measure(peer):
        with peer.start(*options_of(peer)) as primary, \
                peer.start(*options_of(peer), core=LOAD_CORE) as replica:
            follow(replica, primary)
            writes = Load(primary, "--workload", "set", "--keys", context.count(1_000_000),
                          "--value-size", 150, "--clients", 50, "--rate", 50_000, "--duration",
                          3600)
            time.sleep(1.0)
            found = lags(primary, replica, context.seconds(20))
            measured = writes.finish()
        return {**{f"p{share:g}_ms": found[int(len(found) * share / 100)] for share in (50, 99)},
                "most_ms": found[-1], "throughput": measured["requests_per_second"]}

    return context.each(measure), {}


def full_sync_row(name, title, durability):
    def run(context):
        sessions = context.count(2_000_000)

        def measure(peer):
            kind = "session" if peer.has_sessions else "plain"
            options = options_of(peer, durability)
            with peer.start(*options) as primary, \
                    peer.start(*options, core=LOAD_CORE) as replica:
                load(primary, "--workload", f"{kind}-create", "--keys", sessions,
                     "--sessions-per-user", 2, "--expire", 86400, "--preload-only", "--pipeline",
                     64)
                seconds = follow(replica, primary)
                return {"sync_s": seconds, "primary_mib": primary.rss() / MIB,
                        "replica_mib": replica.rss() / MIB}

        return context.each(measure), {}

    return Row(name, title, run,
               {"sync_s": "until it follows, s", "primary_mib": "RSS of the primary, MiB",
                "replica_mib": "RSS of the replica, MiB"},
               [Goal("sync_s", "ratio", 0.6)])


def run_sync_load(context):
    """The replica gives way to the load, so that this measures what the primary does."""
    sessions = context.count(2_000_000)
    curves = {}

    def measure(peer):
        with peer.start(*options_of(peer)) as primary, \
                peer.start(*options_of(peer), core=LOAD_CORE, background=True) as replica:
            tokens = os.path.join(primary.folder, "tokens")
            fill_sessions(primary, sessions, tokens)
            before = primary.settled_rss()
            calm = load(primary, *mix(primary, sessions, tokens, context.seconds(5)))
            during = Load(primary, *mix(primary, sessions, tokens, 3600))
            time.sleep(1.0)
            sizes = [resident(primary)]
            took = follow(replica, primary, watch=lambda: sizes.append(resident(primary)))
            measured = during.finish()
        curves[f"{peer.name}, calm"] = thinned(calm["curve_us"])
        curves[f"{peer.name}, during a full sync"] = thinned(measured["curve_us"])
        calm_us, during_us = calm["latency_us"]["p99.9"], measured["latency_us"]["p99.9"]
        return {"p99.9_times": during_us / calm_us, "rss_times": max(sizes) / before,
                "sync_s": took, "calm_p99.9_us": calm_us, "during_p99.9_us": during_us,
                "rss_mib": before / MIB}

    return context.each(measure), curves


def run_cut_link(context):
    def measure(peer):
        with peer.start(*options_of(peer, LOG)) as primary, \
                peer.start(*options_of(peer, LOG), core=LOAD_CORE) as replica, \
                contextlib.closing(Relay(primary.port)) as link:
            load(primary, "--workload", "set", "--keys", context.count(1_000_000), "--value-size",
                 150, "--preload-only", "--pipeline", 64)
            follow(replica, primary, link.port)
            writes = Load(primary, "--workload", "set", "--keys", context.count(1_000_000),
                          "--value-size", 150, "--clients", 50, "--rate", 20_000, "--duration",
                          3600)
            time.sleep(1.0)
            before = primary.info("stats")
            link.stall()
            time.sleep(context.seconds(CUT_SECONDS))
            missing = newest(primary) - state(replica)[1]
            link.cut()
            link.mend()
            seconds = until_level(replica, time.monotonic(), lambda: newest(primary))
            after = primary.info("stats")
            writes.finish()
        more = {name: int(after[name]) - int(before[name])
                for name in ("sync_full", "sync_partial_ok")}
        return {"level_s": seconds, "full_syncs": more["sync_full"],
                "partial_syncs": more["sync_partial_ok"], "missing": missing}

    return context.each(measure), {}


def run_follow_redis(context):
    keys = context.count(2_000_000)
    source_peer = next(peer for peer in context.peers if peer.name == "redis")

    def measure(peer):
        with source_peer.start(*options_of(source_peer)) as source, \
                peer.start(*options_of(peer), core=LOAD_CORE) as copy:
            load(source, "--workload", "set", "--keys", keys, "--value-size", 150,
                 "--preload-only", "--pipeline", 64)
            return {"sync_s": follow(copy, source), "copy_mib": copy.rss() / MIB}

    return context.each(measure), {}


ROWS = [
    Row("replica-set", "SET of 150 B, 50 clients, pipeline 16, with one replica: CPU of the "
        "primary", run_replica_set,
        {"cpu_us": "primary's CPU, us a command", "throughput": "requests a second",
         "p99_us": "p99, us", "full_syncs": "full syncs in all"},
        [Goal("cpu_us", "ratio", 0.55)]),
    Row("replica-lag", "how far a replica is behind under 50,000 SETs of 150 B a second: from the "
        "reply to a write until the replica has answered with it", run_replica_lag,
        {"p50_ms": "median, ms", "p99_ms": "p99, ms", "most_ms": "most, ms",
         "throughput": "SETs a second"},
        [Goal("p99_ms", "own", 5.0)]),
    full_sync_row("full-sync", "a replica of 2M sessions of 6 fields, two a user: from REPLICAOF "
                  "until it follows", NOTHING_KEPT),
    full_sync_row("full-sync-log", "the same where both keep a log on disk", LOG),
    Row("sync-load", "a full sync of 2M sessions under 5,000 requests a second (80 % get, 15 % "
        "update, 4 % touch, 1 % list)", run_sync_load,
        {"p99.9_times": "p99.9 during the sync, times calm",
         "rss_times": "peak memory of the primary, times before", "sync_s": "the sync took, s",
         "calm_p99.9_us": "p99.9 calm, us", "during_p99.9_us": "p99.9 during the sync, us",
         "rss_mib": "RSS before, MiB"},
        [Goal("p99.9_times", "own", 2.0),
         Goal("rss_times", "own", 1.05)]),
    Row("cut-link", f"the link to the replica carries nothing for {CUT_SECONDS} s, then breaks, "
        "under 20,000 SETs a second", run_cut_link,
        {"level_s": "from then on until the replica is level, s", "full_syncs": "full syncs",
         "partial_syncs": "partial syncs", "missing": "what was missing (records; Redis: bytes)"},
        [Goal("level_s", "own", 2.0),
         Goal("full_syncs", "own", 0)]),
    Row("follow-redis", "a redis-server of 2M strings of 150 B is followed: from REPLICAOF until "
        "all is there", run_follow_redis,
        {"sync_s": "until it follows, s", "copy_mib": "RSS of the follower, MiB"},
        [Goal("sync_s", "ratio", 0.8)]),
]
