"""Benchmarks of large values, such as a queue's backlog. A command that takes one as a whole holds
up all other clients meanwhile."""

import functools
import time

from peers import Running  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from durability_rows import restarts, save
from row import Row
from sites import cpu_s
from turns import Figures, in_turns

ELEMENTS = 200_000
BATCH = 20_000
COPIES = 4
# For each type, the arguments of redis.call that add element `n` to `key`.
ADDS = {"stream": "'XADD', key, '*', 'event', 'completed', 'jobId', n",
        "list": "'RPUSH', key, 'element' .. n",
        "hash": "'HSET', key, 'field' .. n, 'value' .. n",
        "set": "'SADD', key, 'member' .. n",
        "sorted set": "'ZADD', key, n, 'member' .. n"}
COMMANDS = ("DUMP", "RESTORE", "COPY")
QUIET_S = 0.01


def fill(context: Context, server: Running) -> None:
    """Stores a value of each type, under the type's name."""
    count = context.count(ELEMENTS)
    for kind, add in ADDS.items():
        script = f"local key = KEYS[1] for n = ARGV[1], ARGV[2] do redis.call({add}) end"
        for first in range(0, count, BATCH):
            server.call("EVAL", script, 1, kind, first, min(first + BATCH, count) - 1)


def settled_cpu_s(server: Running) -> float:
    """The server's CPU time once it has finished its background work, such as freeing memory."""
    now_s = cpu_s([server])
    while True:
        time.sleep(QUIET_S)
        before_s, now_s = now_s, cpu_s([server])
        if now_s - before_s < QUIET_S / 50:
            return now_s


def run_commands(context: Context) -> tuple[dict, dict]:
    def turn(server: Running, kind: str) -> Figures:
        found: Figures = {}

        def measure(*words: object) -> bytes:
            before_s = settled_cpu_s(server)
            reply = server.call(*words)
            found[f"{kind}, {words[0]}"] = (settled_cpu_s(server) - before_s) * 1e3
            return reply

        dump = measure("DUMP", kind)
        for words in (("RESTORE", "copy", 0, dump), ("COPY", kind, "copy")):
            measure(*words)
            if server.call("DEL", "copy") != 1:
                raise RuntimeError(f"{server.peer.name}: {words[0]} has not created the {kind}")
        return found

    return in_turns(context, 3, {
        name: {kind: functools.partial(turn, server, kind) for kind in ADDS}
        for name, server in context.filled(functools.partial(fill, context)).items()}), {}


def run_restart(context: Context) -> tuple[dict, dict]:
    def prepare(server: Running) -> None:
        fill(context, server)
        for kind in ADDS:
            for number in range(1, COPIES):
                server.call("COPY", kind, f"{kind} {number}")
        save(server, "BGREWRITEAOF")

    return restarts(context, prepare)


ROWS = [
    Row("large-values", f"one command on a value of {ELEMENTS:,} elements", run_commands,
        {f"{kind}, {command}": f"{kind}, {command}: CPU, ms"
         for kind in ADDS for command in COMMANDS}),
    Row("large-restart", f"restart with a snapshot of {COPIES} values of each of the five types, "
        f"with {ELEMENTS:,} elements each", run_restart, {"load_s": "time to load, s"}),
]
