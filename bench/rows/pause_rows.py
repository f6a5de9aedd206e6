"""Rows of the longest pause: a probe asks each millisecond while something large happens, and the
server says how long its longest turn was. A virtual machine stands still now and then, for
milliseconds, and a clock goes on; so what is held to the goal are samples, which see only what
runs."""

import time

from peers import Load, load
from row import Goal, Row
from turn_samples import TurnSamples

METRICS = {
    "sampled_ms": "longest turn of the event loop, by samples, ms",
    "process_ms": "longest turn, by samples, with the server's other threads on its core, ms",
    "pause_ms": "longest pause by the clock, ms (the server's own account; where it keeps none, "
                "the probe's)",
    "probe_ms": "longest wait that the probe saw, ms",
    "idle_probe_ms": "the same on the idle server, ms",
    "event_s": "until it was done and the memory stood still, s",
}
GROWTHS = 2


def start_probe(server):
    # More clients than one: where a turn takes longer than the probe waits to ask again, its
    # questions would queue up.
    probe = Load(server, "--workload", "ping", "--clients", 10, "--rate", 1000, "--duration", 3600)
    time.sleep(0.3)
    return probe


def watched(context, server, event):
    """The longest pauses while event() runs."""
    probe = start_probe(server)
    time.sleep(context.seconds(3))
    idle_ms = probe.finish()["latency_us"]["max"] / 1e3
    probe = start_probe(server)
    server.reset_longest_turn()
    with TurnSamples(server.process.pid) as samples:
        began = time.monotonic()
        event()
        took = time.monotonic() - began
        longest_turn_ms = server.longest_turn_ms()
        probe_ms = probe.finish()["latency_us"]["max"] / 1e3
    pause_ms = probe_ms if longest_turn_ms is None else longest_turn_ms
    # Where perf may not sample, the clock's figure stands for both: it is never less.
    sampled_ms, process_ms = samples.longest or (pause_ms, pause_ms)
    return {"sampled_ms": sampled_ms, "process_ms": process_ms, "pause_ms": pause_ms,
            "probe_ms": probe_ms, "idle_probe_ms": idle_ms, "event_s": took}


def row(name, title, run):
    return Row(name, title, run, METRICS, [Goal("process_ms", "own", 1.0)])


def pause_row(name, title, prepare, event):
    """prepare(context, server) fills a fresh server; event(context, server) is what is watched."""
    def run(context):
        def measure(peer):
            with peer.start() as server:
                prepare(context, server)
                return watched(context, server, lambda: event(context, server))

        return context.each(measure), {}

    return row(name, title, run)


def grow(context, server):
    # Few connections and a shallow pipeline: a turn's own work must not look like a pause.
    keys = context.count(10_000_000)
    load(server, "--workload", "set", "--keys", keys, "--value-size", 150, "--clients", 10,
         "--pipeline", 16, "--distribution", "sequence", "--requests", keys, background=True)


def grow_often(context, server):
    """The largest figures of some growths; the keys of the last one stay."""
    figures = []
    for growth in range(GROWTHS):
        if growth > 0:
            flush(server)
        figures.append(watched(context, server, lambda: grow(context, server)))
    return {metric: max(figure[metric] for figure in figures) for metric in METRICS}


def flush(server):
    server.call("FLUSHALL")
    server.settled_rss(30)


def grow_and_flush(context):
    """Both rows of ten million keys in one: what has grown is then flushed."""
    def measure(peer):
        with peer.start() as server:
            grown = grow_often(context, server)
            server.settled_rss()
            flushed = watched(context, server, lambda: flush(server))
        return {**{("growth", metric): value for metric, value in grown.items()},
                **{("flush", metric): value for metric, value in flushed.items()}}

    return context.each(measure)


def ten_million_row(name, title, part):
    def run(context):
        both = context.once("ten million", lambda: grow_and_flush(context))
        return {peer: {metric: values for (of, metric), values in figures.items() if of == part}
                for peer, figures in both.items()}, {}

    return row(name, title, run)


def fill_one_user(context, server):
    workload = "session-create" if server.peer.has_sessions else "plain-create"
    count = context.count(1_000_000)
    load(server, "--workload", workload, "--keys", count, "--sessions-per-user", count,
         "--preload-only")


def revoke_all(_, server):
    """Log out everywhere; with plain commands as a library does it that deletes by portions."""
    if server.peer.has_sessions:
        server.call("SESSION.REVOKE", "bench", "user:0", "ALL")
    else:
        ids = server.call("SMEMBERS", "user:0")
        for at in range(0, len(ids), 1000):
            server.call("UNLINK", *(b"sess:" + name for name in ids[at:at + 1000]))
        server.call("DEL", "user:0")
    server.settled_rss(30)


def fill_hash(context, server):
    fields = context.count(1_000_000)
    for first in range(0, fields, 1000):
        words = [word for i in range(first, min(first + 1000, fields))
                 for word in (f"field:{i}", f"value:{i:016}")]
        server.call("HSET", "large", *words)


def delete_hash(_, server):
    server.call("DEL", "large")
    server.settled_rss(30)


ROWS = [
    ten_million_row("pause-growth", "longest pause while the table grows from 0 to 10M keys "
                    f"(10 clients, pipeline 16), the longest of {GROWTHS} growths", "growth"),
    ten_million_row("pause-flushall", "longest pause at FLUSHALL of 10M keys", "flush"),
    pause_row("pause-revoke-all", "longest pause at SESSION.REVOKE ALL of a user with 1M sessions, "
              "against SMEMBERS and UNLINK by the thousand", fill_one_user, revoke_all),
    pause_row("pause-del", "longest pause at DEL of a hash of 1M fields", fill_hash, delete_hash),
]
