"""Rows of packing: the memory of idle sessions, and what it costs to pack and to read them."""

import os
import pathlib
import random
import subprocess
import tempfile
import time
import typing

import blobs
import peers  # makes the modules of tests/e2e known
from context import Context
from resp import encode
from row import Goal, Row

ENTRIES = 1_000_000
MIB = 1 << 20
IDLE_CPU_S = 0.02  # a server that uses less between two looks has nothing to do
METRICS = {
    "rss_mib": "RSS, MiB",
    "plain_rss_mib": "RSS before packing, MiB",
    "share": "bytes of packed values, to their plain ones",
    "pack_cpu_s": "server CPU to pack a million, s",
    "slice_ms": "longest turn meanwhile, ms of CPU",
    "stall_ms": "longest turn of a loop that only reads its clock for as long, ms of CPU",
}
GET_METRICS = {"get_us": "server CPU a GET of a plain value, us",
               "get_extra_us": "what a GET of a packed value takes more, us"}
COST_GOALS = [Goal("pack_cpu_s", "own", 6),
              Goal("slice_ms", "own", 0.5)]
SHOWN = ("plain_rss_mib", "stall_ms")


def cpu_seconds(server: peers.Running) -> float:
    tasks = pathlib.Path(f"/proc/{server.process.pid}/task").glob("*/schedstat")
    return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9


def send(server: peers.Running, requests: pathlib.Path) -> float:
    """Sends a file of requests in one pipeline. Returns the server's CPU time for them."""
    before = cpu_seconds(server)
    with requests.open("rb") as file:
        subprocess.run(["redis-cli", "-p", str(server.port), "--pipe"], stdin=file, check=True,
                       stdout=subprocess.DEVNULL)
    return cpu_seconds(server) - before


def longest_stall_ms(seconds: float) -> float:
    """A virtual machine stands still now and then, and that counts as CPU time of whoever runs."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores if peers.SERVER_CORE is None else {peers.SERVER_CORE})
    began = last = time.thread_time()
    longest = 0.0
    while last - began < seconds:
        now = time.thread_time()
        longest, last = max(longest, now - last), now
    os.sched_setaffinity(0, cores)
    return longest * 1e3


def pack(server: peers.Running, count: int) -> dict[str, float]:
    """Has the server pack its entries, and waits until it has."""
    plain_rss = server.settled_rss()
    before = last = cpu_seconds(server)
    # The pause keeps the first slices out of the turns that serve these commands.
    server.call("CLIENT", "PAUSE", 500, "WRITE")
    server.call("CONFIG", "SET", "pack-after", 1)
    server.reset_longest_turn()
    # The server is asked nothing meanwhile, because INFO memory takes longer than a slice.
    time.sleep(3)
    while cpu_seconds(server) - last > IDLE_CPU_S:
        last = cpu_seconds(server)
        time.sleep(1.5)
    slice_ms = server.longest_turn_ms()
    memory = server.info("memory")
    if int(memory["packed_entries"]) < 0.99 * count:
        raise RuntimeError("the server does not pack its entries")
    return {"plain_rss_mib": plain_rss / MIB,
            "share": int(memory["packed_bytes"]) / int(memory["packed_original_bytes"]),
            "pack_cpu_s": (cpu_seconds(server) - before) * ENTRIES / count,
            "slice_ms": slice_ms, "stall_ms": longest_stall_ms(last - before)}


def run_strings(context: Context) -> typing.Any:
    count = context.count(ENTRIES, least=1000)
    draw = random.Random(1)
    with tempfile.TemporaryDirectory() as folder:
        sets, gets = pathlib.Path(folder, "sets"), pathlib.Path(folder, "gets")
        keys = []
        with sets.open("wb") as file:
            for number in range(count):
                key, value = blobs.laravel(draw) if number % 2 else blobs.express(draw)
                keys.append(key)
                file.write(encode(("SET", key, value, "EX", 86400)))
        draw.shuffle(keys)
        # Such reads leave packed values as they are.
        gets.write_bytes(encode(("CLIENT", "NO-TOUCH", "ON"))
                         + b"".join(encode(("GET", key)) for key in keys))

        def measure(peer: peers.Peer) -> dict[str, float]:
            with peer.start() as server:
                send(server, sets)
                if peer.name != peers.OURS:
                    return {"rss_mib": server.settled_rss() / MIB}
                plain_us = send(server, gets) / count * 1e6
                figures = {**pack(server, count), "rss_mib": server.settled_rss() / MIB}
                return {**figures, "get_us": plain_us,
                        "get_extra_us": send(server, gets) / count * 1e6 - plain_us}

        return context.each(measure), {}


def run_sessions(context: Context) -> typing.Any:
    count = context.count(ENTRIES, least=1000)
    draw = random.Random(1)
    with tempfile.TemporaryDirectory() as folder:
        sessions, hashes = pathlib.Path(folder, "sessions"), pathlib.Path(folder, "hashes")
        with sessions.open("wb") as ours, hashes.open("wb") as theirs:
            for number in range(count):
                words, key = blobs.fields(draw, number // 2), "sess:" + blobs.token(draw, 32)
                ours.write(encode(("SESSION.CREATE", "shop", number // 2, "IDLE", 3600, "FIELDS",
                                   len(words) // 2, *words)))
                theirs.write(encode(("HSET", key, *words)) + encode(("EXPIRE", key, 3600)))

        def measure(peer: peers.Peer) -> dict[str, float]:
            with peer.start() as server:
                send(server, sessions if peer.has_sessions else hashes)
                figures = pack(server, count) if peer.has_sessions else {}
                return {**figures, "rss_mib": server.settled_rss() / MIB}

        return context.each(measure), {}


ROWS = [
    Row("pack-strings", "1M idle sessions of express-session and Laravel in strings of 250 B",
        run_strings, {**METRICS, **GET_METRICS},
        [Goal("rss_mib", "ratio", 0.40),
         Goal("rss_mib", "ratio", 0.36),
         Goal("get_extra_us", "own", 1.2), *COST_GOALS],
        shown=SHOWN),
    Row("pack-sessions", "1M idle sessions of 20 fields, two a user: SESSION.* against HSET+EXPIRE",
        run_sessions, METRICS,
        [Goal("rss_mib", "ratio", 0.20), *COST_GOALS], shown=SHOWN),
]
