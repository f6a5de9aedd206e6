"""Benchmarks of collections: the server's CPU time per command, and memory."""

import functools
import random

from peers import Running  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from redis_tools import CLIENTS, PIPELINE, RANDOM, pipe, pipelined_cpu_us
from row import Row
from turns import Figures, in_turns

SIZE = 100_000
ELEMENT = f"item{RANDOM}"
COMMANDS: dict[str, tuple] = {
    "LPUSH": ("LPUSH", "list", ELEMENT), "LPOP": ("LPOP", "list"),
    "ZPOPMIN": ("ZPOPMIN", "zset"), "ZADD of a new score": ("ZADD", "zset", RANDOM, ELEMENT),
    "ZRANGE of 20": ("ZRANGE", "zset", 50, 69)}


def run_times(context: Context) -> tuple[dict, dict]:
    size, requests = context.count(SIZE), context.count(25, 1) * CLIENTS * PIPELINE
    draw = random.Random(1)

    def fill(server: Running) -> None:
        pipe(server.port, (f"{verb} item{number:012}" for number in range(size)
                           for verb in ("RPUSH list", f"ZADD zset {draw.randrange(size)}")))

    def turn(server: Running) -> Figures:
        """Each round adds as many elements as it pops, so the collections keep their size."""
        pipe(server.port, (f"ZADD zset {-1 - draw.randrange(size)} more{number:012}"
                           for number in range(requests)))
        return {name: pipelined_cpu_us(server, requests, size, *words)
                for name, words in COMMANDS.items()}

    return in_turns(context, 12, {name: {"all": functools.partial(turn, server)}
                                  for name, server in context.filled(fill).items()}), {}


ROWS = [
    Row("collections-p16", f"a list and a sorted set of {SIZE:,} elements of 16 B; {CLIENTS} "
        f"clients, pipeline {PIPELINE}", run_times,
        {name: f"{name}: CPU, us" for name in COMMANDS}),
]
