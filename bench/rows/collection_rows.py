"""Rows of lists and sorted sets: processor time, memory, and what waiting clients cost others."""

import contextlib
import random
import resource
import typing

# This import makes the modules of tests/e2e known. mypy takes it for the peers.py of that folder.
from peers import NOTHING_KEPT, Peer  # type: ignore[attr-defined]
from context import Context
from holdings import call_all
from on_disk import wait_for
from redis_tools import PIPELINE, pipelined_cpu_us
from row import Goal, Row
from throughput_rows import CLIENTS

ELEMENT = "item__rand_int__"  # redis-benchmark fills in 12 digits
COMMANDS = {"lpush": "LPUSH", "lpop": "LPOP", "lrange": "LRANGE of the first 100",
            "zadd": "ZADD of a new score", "zrange": "ZRANGE of 20 in the middle",
            "zpopmin": "ZPOPMIN"}
# The command that fills it, values, elements of each, and the goal.
SHAPES = {"100,000 lists of 20": ("RPUSH", 100_000, 20, 0.9),
          "100,000 sorted sets of 20": ("ZADD", 100_000, 20, 0.9),
          "a sorted set of 1M": ("ZADD", 1, 1_000_000, 0.7),
          "a list of 1M": ("RPUSH", 1, 1_000_000, 1.0)}

Figures = dict[str, float]


def additions(verb: str, key: str, numbers: range, draw: random.Random,
              scores: range) -> typing.Iterator[tuple]:
    """The commands that add an element of 16 bytes for each number."""
    for at in range(0, len(numbers), 200):
        words: list[str | int] = []
        for number in numbers[at:at + 200]:
            words += [draw.choice(scores)] * (verb == "ZADD") + [f"item{number:012}"]
        yield verb, key, *words


def times_of(peer: Peer, size: int, requests: int, rounds: int) -> Figures:
    """Each round pushes as much as it pops, so that values keep their size."""
    draw, middle = random.Random(1), size // 2
    commands: dict[str, tuple] = {
        "lpush": ("LPUSH", "list", ELEMENT), "lpop": ("LPOP", "list"),
        "lrange": ("LRANGE", "list", 0, 99), "zpopmin": ("ZPOPMIN", "zset"),
        "zadd": ("ZADD", "zset", "__rand_int__", ELEMENT),
        "zrange": ("ZRANGE", "zset", middle, middle + 19)}
    times = dict.fromkeys(commands, 0.0)
    with peer.start() as server:
        for verb, key in (("RPUSH", "list"), ("ZADD", "zset")):
            call_all(server.control, list(additions(verb, key, range(size), draw, range(size))))
        for _ in range(rounds):
            call_all(server.control, list(additions("ZADD", "zset", range(size, size + requests),
                                                    draw, range(-requests, 0))))
            for name, words in commands.items():
                times[name] += pipelined_cpu_us(server, requests, size, *words) / rounds
    return times


def run_times(context: Context) -> tuple[dict, dict]:
    size = context.count(100_000)
    requests = context.count(50_000, CLIENTS * PIPELINE) // PIPELINE * PIPELINE

    def measure(peer: Peer) -> Figures:
        small, large = (times_of(peer, each, requests, context.count(4, 1))
                        for each in (size, 10 * size))
        return {**small, **{f"{name}_growth": large[name] / small[name] for name in small}}

    return context.each(measure), {}


def run_memory(context: Context) -> tuple[dict, dict]:
    def element_bytes(peer: Peer, verb: str, values: int, size: int) -> float:
        values, size, draw = context.count(values), context.count(size), random.Random(1)
        instants_ms = range(1_700_000_000_000, 1_800_000_000_000)
        with peer.start() as server:
            before = server.rss()
            call_all(server.control, [
                words for at in range(values) for words in
                additions(verb, f"key:{at}", range(at * size, (at + 1) * size), draw, instants_ms)])
            return float(server.settled_rss() - before) / (values * size)

    return context.each(lambda peer: {name: element_bytes(peer, *shape[:3])
                                      for name, shape in SHAPES.items()}), {}


ROWS = [
    Row("collections-p16", "a list and a sorted set of 100,000 elements of 16 B, and of 1M; "
        f"redis-benchmark with {CLIENTS} clients, pipeline {PIPELINE}", run_times,
        {metric: label for name, title in COMMANDS.items() for metric, label in (
            (name, f"{title}: server CPU, us"), (f"{name}_growth", "at 1M, times that"))},
        [goal for name in COMMANDS for goal in (
            Goal(name, "ratio", 0.8),
            Goal(f"{name}_growth", "own", 1.5))]),
    Row("rss-collections", "RSS beyond that of the empty server, with elements of 16 B and times "
        "in milliseconds as scores", run_memory, {name: f"{name}, B an element" for name in SHAPES},
        [Goal(name, "ratio", shape[3])
         for name, shape in SHAPES.items()]),
]
