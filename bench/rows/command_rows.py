"""Rows of single commands under the load of redis-benchmark."""

import functools

from peers import LOG, OURS, Peer, Running, load, servers  # type: ignore[attr-defined]
from context import Context
from figures import ratios
from redis_tools import CLIENTS, PIPELINE, RANDOM, benchmark, pipe
from row import Goal, Row
from turns import Figures, in_turns

KEYS = 100_000
TURNS = 25
KEY = "sess:" + "f" * 20 + RANDOM
VALUE = "v" * 150
FIELDS = " ".join(f"{name} {'v' * 26}" for name in ("name", "lang", "role", "cart", "csrf"))
GET, SET = ("GET", KEY), ("SET", KEY, VALUE)
CPU = {"cpu_us": "CPU, us"}


def fill(context: Context, server: Running, command: str) -> None:
    pipe(server.port, (command.replace(RANDOM, f"{number:012}")
                       for number in range(context.count(KEYS))))


def with_strings(context: Context, *durability: str) -> dict[str, Running]:
    return context.filled(lambda server: fill(context, server, " ".join(SET)), durability)


def cpu_us(context: Context, server: Running, words: tuple, pipeline: int) -> float:
    return benchmark(server, requests_of(context, pipeline), "-r", context.count(KEYS), *words,
                     pipeline=pipeline).cpu_us


def requests_of(context: Context, pipeline: int) -> int:
    return int(CLIENTS * pipeline * context.count(200 if pipeline == 1 else 75, 2))


def hit_cpu_us(context: Context, server: Running, words: tuple, pipeline: int) -> float:
    """cpu_us() of a read. Misses would be cheaper, so they are an error: their replies are short.
    """
    server.control.send(*(str(word).replace(RANDOM, "0" * 12) for word in words))
    hit_bytes = max(len(server.control.read_raw()), len(VALUE))
    server.call("CONFIG", "RESETSTAT")
    used_us = cpu_us(context, server, words, pipeline)
    mean = int(server.info("stats")["total_net_output_bytes"]) / requests_of(context, pipeline)
    if mean < hit_bytes:
        raise RuntimeError(f"{server.peer.name}: {words[0]} misses: replies have {mean:.1f} bytes, "
                           f"and a hit has {hit_bytes}")
    return used_us


def run_set_log(context: Context) -> tuple[dict, dict]:
    keys = context.count(KEYS)

    def turn(server: Running, clients: int, requests: int) -> Figures:
        times = benchmark(server, requests, "-r", keys, *SET, clients=clients)
        fine = load(server, "--workload", "set", "--keys", keys, "--clients", clients, "--requests",
                    requests)
        return {f"p50_us_{clients}": fine["latency_us"]["p50"], f"cpu_us_{clients}": times.cpu_us,
                f"coarse_p50_us_{clients}": times.p50_us}

    running = with_strings(context, *LOG)
    for server in running.values():
        load(server, "--keys", keys, "--preload-only", "--pipeline", 64)
    return in_turns(context, TURNS, {
        name: {str(clients): functools.partial(turn, server, clients, context.count(requests))
               for clients, requests in ((1, 2500), (4, 5000))}
        for name, server in running.items()}), {}


def run_session_get(context: Context) -> tuple[dict, dict]:
    running = context.filled(lambda server: fill(
        context, server, f"SESSION.PUT web {KEY} {RANDOM} IDLE 1800 FIELDS 5 {FIELDS}"
        if server.peer.has_sessions else f"SET {KEY} {VALUE} EX 1800"))
    ours = {"full": ("SESSION.GET", KEY), "brief": ("SESSION.GET", KEY, "BRIEF")}
    return in_turns(context, TURNS, {
        name: {metric: functools.partial(hit_cpu_us, context, server, words if name == OURS
                                         else ("GETEX", KEY, "EX", 1800), PIPELINE)
               for metric, words in ours.items()}
        for name, server in running.items()}), {}


def run_pipelined(words: tuple, context: Context) -> tuple[dict, dict]:
    probe = hit_cpu_us if words == GET else cpu_us
    return in_turns(context, TURNS, {
        name: {"cpu_us": functools.partial(probe, context, server, words, PIPELINE)}
        for name, server in with_strings(context).items()}), {}


def run_get(context: Context) -> tuple[dict, dict]:
    sides = {name: {"cpu_us": functools.partial(hit_cpu_us, context, server, GET, 1)}
             for name, server in with_strings(context).items()}
    with Peer("+OK", servers.BUILD / "ok_server").start() as floor:
        sides["+OK"] = {"cpu_us": functools.partial(cpu_us, context, floor, GET, 1)}
        measured = in_turns(context, TURNS, sides)
    floor_us = measured.pop("+OK")["cpu_us"]
    measured[OURS] |= {"floor_us": floor_us,
                       "floor_times": ratios(measured[OURS]["cpu_us"], floor_us)}
    return measured, {}


FEW = {"p50_us_1": "1 client: median latency, us", "cpu_us_1": "1 client: CPU, us",
       "p50_us_4": "4 clients: median latency, us", "cpu_us_4": "4 clients: CPU, us"}
MANY = f"{CLIENTS} clients, pipeline {PIPELINE}"

ROWS = [
    Row("set-log", "SET with the log on, one command at a time", run_set_log, FEW,
        [Goal(metric, "ratio", 0.95) for metric in FEW]),
    Row("session-get", f"SESSION.GET of five fields, against GETEX; {MANY}", run_session_get,
        {"full": "the full reply: CPU, us", "brief": "BRIEF: CPU, us"},
        [Goal("full", "ratio", 0.85), Goal("brief", "ratio", 0.6)]),
    *(Row(f"{words[0].lower()}-p16", f"{words[0]}; {MANY}", functools.partial(run_pipelined, words),
          CPU, [Goal("cpu_us", "ratio", 0.6)]) for words in (GET, SET)),
    Row("get-p1", f"GET; {CLIENTS} clients, one command at a time", run_get,
        {**CPU, "floor_times": "times that of a server that only answers +OK"},
        [Goal("cpu_us", "ratio", 0.9)]),
]
