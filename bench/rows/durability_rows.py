"""Rows of what is kept on disk: images, and how long a start takes."""

import os
import pathlib
import tempfile
import time

from figures import thinned
from peers import LOG, Load, load
from on_disk import wait_for
from redis_tools import CLIENTS
from row import Row

SESSIONS = 500_000
TAIL = 100_000
POLL_SECONDS = 0.05
UNDER_LOAD = f"{SESSIONS:,} sessions under 5,000 requests per second"
DISTURBANCE = {"seconds": "duration, s", "during_us": "p99.9 latency, us",
               "p99.9_times": "p99.9 latency relative to normal",
               "rss_times": "peak memory relative to normal"}


def sessions_of(context, server, sessions=SESSIONS):
    kind = (("session-mix", "--tokens", os.path.join(server.folder, "tokens"))
            if server.peer.is_cloakroom else ("plain-mix",))
    return ("--workload", *kind, "--keys", context.count(sessions), "--expire", 86400)


def fill_sessions(context, server, sessions=SESSIONS):
    load(server, *sessions_of(context, server, sessions), "--preload-only", "--pipeline", 64)


def disturbance(context, server, event, curves):
    """What clients notice of event(watch), which calls watch() all the while and returns its
    seconds. Enters the latencies in `curves`."""
    mix = (*sessions_of(context, server), "--rate", 5_000, "--duration")
    calm = load(server, *mix, context.seconds(2))
    sizes = [resident(server)]
    running = Load(server, *mix, 3600)
    wait_for(lambda: int(server.info("clients")["connected_clients"]) > CLIENTS)
    time.sleep(0.2)
    seconds = event(lambda: sizes.append(resident(server)))
    during = running.finish()
    curves[f"{server.peer.name}, before"] = thinned(calm["curve_us"])
    curves[f"{server.peer.name}, during"] = thinned(during["curve_us"])
    calm_us, during_us = calm["latency_us"]["p99.9"], during["latency_us"]["p99.9"]
    return {"seconds": seconds, "calm_us": calm_us, "during_us": during_us,
            "p99.9_times": during_us / calm_us, "rss_times": max(sizes) / sizes[0]}


def is_saving(server):
    found = server.info("persistence")
    return any(found.get(name) == "1" for name in ("rdb_bgsave_in_progress",
                                                   "aof_rewrite_in_progress"))


def resident(server):
    """RSS of the process, and what its children have of their own."""
    total = server.rss()
    pid = server.process.pid
    for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        try:
            rollup = pathlib.Path(f"/proc/{child}/smaps_rollup").read_text()
        except OSError:
            continue  # it has ended
        total += sum(int(line.split()[1]) * 1024 for line in rollup.splitlines()
                     if line.startswith("Private_Dirty"))
    return total


def save(server, command, watch=lambda: None):
    """Has an image taken; the seconds that took."""
    began = time.monotonic()
    server.call(command)
    while is_saving(server):
        watch()
        time.sleep(POLL_SECONDS)
    return time.monotonic() - began


def image_bytes(folder):
    files = [*pathlib.Path(folder).glob("image-*.img"), *pathlib.Path(folder).glob("dump.rdb")]
    return max(files).stat().st_size  # the newest: an older one may be deleted just now


def run_image(context):
    filled = context.filled(lambda server: fill_sessions(context, server), LOG)
    curves = {}

    def measure(peer):
        server = filled[peer.name]
        found = disturbance(context, server, lambda watch: save(server, "BGSAVE", watch), curves)
        return found | {"bytes": image_bytes(server.folder) / context.count(SESSIONS)}

    return context.each(measure), curves


def run_recovery(context, sessions=SESSIONS, tail=TAIL):
    def prepare(server):
        fill_sessions(context, server, sessions)
        save(server, "BGREWRITEAOF")
        load(server, "--keys", context.count(tail), "--preload-only", "--pipeline", 64)

    return restarts(context, prepare)


def restarts(context, prepare):
    """Measures how long each peer takes to load what prepare(server) has stored."""
    folders = {}
    for peer in context.peers:
        folder = folders[peer.name] = context.stack.enter_context(
            tempfile.TemporaryDirectory(prefix="cloakroom-bench-"))
        with peer.start(*LOG, folder=folder) as server:
            prepare(server)

    def measure(peer):
        began = time.monotonic()
        with peer.start(*LOG, folder=folders[peer.name]) as server:
            wait_for(lambda: server.info("persistence")["loading"] == "0", 600)
            found = {"load_s": time.monotonic() - began, "rss_mib": server.rss() / 2**20}
            server.process.kill()
        return found

    return context.each(measure), {}


ROWS = [
    Row("image", f"BGSAVE of {UNDER_LOAD}", run_image,
        {**DISTURBANCE, "bytes": "snapshot size, B per session"}),
    Row("recovery", f"restart with {SESSIONS:,} sessions in a snapshot and {TAIL:,} records in "
        "the log", run_recovery, {"load_s": "time to load, s"}),
]
