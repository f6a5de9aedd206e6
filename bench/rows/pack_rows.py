"""Compression benchmarks: the memory of idle sessions, and the cost to compress and read them."""

import pathlib
import random
import subprocess
import tempfile
import time
import typing

import blobs
from peers import Peer, Running  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from resp import encode
from row import Row
from sites import cpu_s

ENTRIES = 250_000
IDLE_CPU_S = 0.02  # a server that uses less CPU time between two samples is idle
METRICS = {"plain_bytes": "RSS before compression, B per entry",
           "bytes": "RSS after compression, B per entry",
           "pack_us": "CPU to compress an entry, us"}


def send(server: Running, requests: pathlib.Path) -> float:
    """Sends a file of requests in one pipeline. Returns the server's CPU time for them."""
    before = cpu_s([server])
    with requests.open("rb") as file:
        subprocess.run(["redis-cli", "-p", str(server.port), "--pipe"], stdin=file, check=True,
                       stdout=subprocess.DEVNULL)
    return cpu_s([server]) - before


def await_packing(server: Running) -> None:
    """Makes the server compress its entries, and waits until it is idle."""
    last = cpu_s([server])
    server.call("CONFIG", "SET", "pack-after", 1)
    time.sleep(3)
    while cpu_s([server]) - last > IDLE_CPU_S:
        last = cpu_s([server])
        time.sleep(1.5)


def pack(server: Running, count: int) -> float:
    """Returns the CPU time to compress an entry, in microseconds."""
    before = cpu_s([server])
    await_packing(server)
    if int(server.info("memory")["packed_entries"]) < 0.99 * count:
        raise RuntimeError("the server does not compress its entries")
    return (cpu_s([server]) - before) * 1e6 / count


def measure(peer: Peer, count: int, writes: pathlib.Path,
            reads: pathlib.Path | None = None) -> dict[str, float]:
    def read_us() -> float:
        return min(send(server, reads) for _ in range(3)) / count * 1e6 if reads else 0.0

    with peer.start() as server:
        empty = server.rss()
        send(server, writes)
        found = dict.fromkeys(("plain_bytes", "bytes"), (server.settled_rss() - empty) / count)
        if peer.is_cloakroom:
            plain_us = read_us()
            found |= {"pack_us": pack(server, count),
                      "bytes": (server.settled_rss() - empty) / count}
            if reads:
                found["get_extra_us"] = read_us() - plain_us
    return found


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
        # These reads leave the values compressed.
        gets.write_bytes(encode(("CLIENT", "NO-TOUCH", "ON"))
                         + b"".join(encode(("GET", key)) for key in keys))
        return context.once(lambda peer: measure(peer, count, sets, gets)), {}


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
        return context.once(
            lambda peer: measure(peer, count, sessions if peer.is_cloakroom else hashes)), {}


ROWS = [
    Row("pack-strings", f"{ENTRIES:,} idle sessions of express-session and Laravel, in strings of "
        "250 B", run_strings,
        {**METRICS, "get_extra_us": "extra CPU of a GET that decompresses, us"}),
    Row("pack-sessions", f"{ENTRIES:,} idle sessions of 20 fields: `SESSION.*` against hashes",
        run_sessions, METRICS),
]
