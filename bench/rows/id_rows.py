"""Benchmark of ID.*: the time to allocate an id that is never reused after a crash."""

import functools

from peers import LOG, Running  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from redis_tools import CLIENTS, benchmark
from row import Row
from turns import in_turns

BLOCK = 1000
TURNS = 5
REQUESTS = 5000
OUR_COMMANDS: dict[str, tuple] = {"next": ("ID.NEXT", "ids"), "block": ("ID.BLOCK", "ids", BLOCK),
                                  "uuid": ("ID.UUID",)}
PLAIN_COMMANDS: dict[str, tuple] = {"next": ("INCR", "ids"), "block": ("INCRBY", "ids", BLOCK)}


def run_ids(context: Context) -> tuple[dict, dict]:
    requests = context.count(REQUESTS)

    def wall_us(server: Running, words: tuple) -> float:
        return benchmark(server, requests, *words).wall_us

    running = context.filled(durability=(*LOG, "--appendfsync", "always"))
    return in_turns(context, TURNS, {
        name: {metric: functools.partial(wall_us, server, words) for metric, words in
               (OUR_COMMANDS if server.peer.is_cloakroom else PLAIN_COMMANDS).items()}
        for name, server in running.items()}), {}


ROWS = [
    Row("ids", f"{CLIENTS} clients allocate ids with `appendfsync always`: elapsed time",
        run_ids,
        {"next": "ID.NEXT against INCR, us per id",
         "block": f"ID.BLOCK against INCRBY, us per {BLOCK:,} ids", "uuid": "ID.UUID, us per id"}),
]
