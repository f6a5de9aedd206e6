"""The row of pauses: a probe asks each millisecond while something large happens."""

import time

from peers import Load, load
from on_disk import wait_for
from row import Row

KEYS = 750_000
EXPIRING = 250_000


def longest_wait_ms(server, event):
    # More clients than one: where a turn takes longer than the probe waits to ask again, its
    # questions would queue up.
    probe = Load(server, "--workload", "ping", "--clients", 10, "--rate", 1000, "--duration", 3600)
    time.sleep(0.2)
    event()
    return probe.finish()["latency_us"]["max"] / 1e3


def grow(server, keys):
    # Few connections and a shallow pipeline: a turn's own work must not look like a pause.
    load(server, "--workload", "set", "--keys", keys, "--clients", 10, "--pipeline", 16,
         "--distribution", "sequence", "--requests", keys, background=True)


def flush(server):
    server.call("FLUSHALL")
    time.sleep(1)  # the memory may be freed after the reply


def fill_with_deadline(server, keys):
    """Adds entries that all end at one instant, which is still ahead."""
    allowed = 0.6 + keys / 250_000
    while True:
        deadline = time.time() + allowed
        load(server, "--workload", "set", "--keys", keys, "--preload-only", "--expire-at",
             int(deadline * 1000), "--pipeline", 64)
        if time.time() < deadline - 0.2:
            return
        allowed *= 2


def run_pauses(context):
    def measure(peer):
        with peer.start() as server:
            found = {"idle": longest_wait_ms(server, lambda: time.sleep(1)),
                     "growth": longest_wait_ms(server, lambda: grow(server, context.count(KEYS))),
                     "flush": longest_wait_ms(server, lambda: flush(server))}
        with peer.start() as server:
            fill_with_deadline(server, context.count(EXPIRING))
            return found | {"expiry": longest_wait_ms(
                server, lambda: wait_for(lambda: server.call("DBSIZE") == 0))}

    return context.each(measure), {}


ROWS = [
    Row("pauses", "maximum latency of a PING that is sent every millisecond", run_pauses,
        {"idle": "idle server, ms", "growth": f"while growing to {KEYS:,} keys, ms",
         "flush": "during FLUSHALL of those keys, ms",
         "expiry": f"while {EXPIRING:,} keys expire at once, ms"}),
]
