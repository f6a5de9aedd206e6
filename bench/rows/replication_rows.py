"""Rows of replicas: what one costs its primary, how far behind it is, and how long it takes until
one has all. The primary has its core for itself; the replica shares the load's."""

import contextlib
import functools
import os
import time

from durability_rows import DISTURBANCE, POLL_SECONDS, UNDER_LOAD, disturbance, fill_sessions
from peers import LOAD_CORE, NOTHING_KEPT, Load, load
from redis_tools import CLIENTS, PIPELINE
from row import Row
from throughput_rows import KEYS, cpu_us
from turns import in_turns

LEVEL_LIMIT_SECONDS = 120
# Both sides send the image from memory to the socket, and begin at once.
REDIS_ONLY = ("--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "0")


def options_of(peer):
    return NOTHING_KEPT + (() if peer.is_cloakroom else REDIS_ONLY)


def follow(replica, primary, watch=lambda: None):
    """Seconds from REPLICAOF until the replica has what the primary had by then; watch() is called
    all the while."""
    least, began = int(primary.info("replication")["master_repl_offset"]), time.monotonic()
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    while True:
        found = replica.info("replication")
        seconds = time.monotonic() - began
        if found.get("master_link_status") == "up" and int(found["slave_repl_offset"]) >= least:
            return seconds
        if seconds > LEVEL_LIMIT_SECONDS:
            raise RuntimeError(f"a replica was not in sync after {seconds:.0f} s")
        watch()
        time.sleep(POLL_SECONDS)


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


def run_replica(context):
    sets = ("--workload", "set", "--keys", context.count(KEYS))

    def set_us(primary, replica):
        used_us = cpu_us(context, primary, 60_000, *sets, "--pipeline", PIPELINE)
        follow(replica, primary)
        return used_us

    def lag_ms(primary, replica):
        writes = Load(primary, *sets, "--rate", 50_000, "--duration", 3600)
        time.sleep(0.1)
        found = lags(primary, replica, 0.5)
        writes.finish()
        return found[len(found) * 99 // 100]

    sides = {}
    for peer in context.peers:
        primary = context.stack.enter_context(peer.start(*options_of(peer)))
        replica = context.stack.enter_context(peer.start(*options_of(peer), core=LOAD_CORE))
        load(primary, *sets, "--preload-only")
        follow(replica, primary)
        sides[peer.name] = {probe.__name__: functools.partial(probe, primary, replica)
                            for probe in (set_us, lag_ms)}
    return in_turns(context, 3, sides), {}


def run_sync(context):
    """The replica gives way to the load, so that this measures what the primary does."""
    primaries, curves = {}, {}
    for peer in context.peers:
        primaries[peer.name] = context.stack.enter_context(peer.start(*options_of(peer)))
        fill_sessions(context, primaries[peer.name])

    def measure(peer):
        primary = primaries[peer.name]
        with peer.start(*options_of(peer), core=LOAD_CORE, background=True) as replica:
            return disturbance(context, primary, functools.partial(follow, replica, primary),
                               curves)

    return context.each(measure), curves


ROWS = [
    Row("replica", f"SET with one replica; {CLIENTS} clients", run_replica,
        {"set_us": f"pipeline {PIPELINE}: CPU of the primary, us",
         "lag_ms": "50,000 writes per second: p99 replication lag, ms"}),
    Row("full-sync", f"full resync of {UNDER_LOAD}", run_sync, DISTURBANCE),
]
