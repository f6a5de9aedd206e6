"""Benchmarks of single commands, with load from redis-benchmark."""

import functools
import random
import string

from peers import LOG, Peer, Running, load, servers  # type: ignore[attr-defined]
from context import Context
from figures import ratios
from redis_tools import CLIENTS, PIPELINE, RANDOM, benchmark, pipe
from row import Row
from turns import Figures, in_turns

KEYS = 100_000
MANY_SESSIONS = 1_000_000
TURNS = 25
KEY = "sess:" + "f" * 20 + RANDOM
VALUE = "v" * 150
FIELDS = " ".join(f"{name} {'v' * 26}" for name in ("name", "lang", "role", "cart", "csrf"))
GET, SET = ("GET", KEY), ("SET", KEY, VALUE)
BRIEF, GETEX = ("SESSION.GET", KEY, "BRIEF"), ("GETEX", KEY, "EX", 1800)
READS = {"full": ("SESSION.GET", KEY), "brief": BRIEF}
# Realistic session sizes: (fields, bytes, number of sessions).
SIZES = {"2kb": (20, 2000, 20_000), "20kb": (40, 20_000, 5000)}
WORKERS = 20
CONNECTING = (4, WORKERS)
CPU = {"cpu_us": "CPU, us"}


def fill(context: Context, server: Running, command: str, keys: int = KEYS) -> None:
    pipe(server.port, (command.replace(RANDOM, f"{number:012}")
                       for number in range(context.count(keys))))


def with_strings(context: Context, *durability: str) -> dict[str, Running]:
    return context.filled(lambda server: fill(context, server, " ".join(SET)), durability)


def cpu_us(context: Context, server: Running, words: tuple, pipeline: int) -> float:
    return benchmark(server, requests_of(context, pipeline), "-r", context.count(KEYS), *words,
                     pipeline=pipeline).cpu_us


def requests_of(context: Context, pipeline: int) -> int:
    return int(CLIENTS * pipeline * context.count(200 if pipeline == 1 else 75, 2))


def hit_cpu_us(context: Context, server: Running, words: tuple, pipeline: int) -> float:
    return checked_cpu_us(server, words, requests_of(context, pipeline), context.count(KEYS),
                          pipeline=pipeline)


def checked_cpu_us(server: Running, words: tuple, requests: int, keys: int, *options: str | int,
                   clients: int = CLIENTS, pipeline: int = 1) -> float:
    """Returns the CPU time of a read. Raises if short replies reveal misses, which cost less."""
    server.control.send(*(str(word).replace(RANDOM, "0" * 12) for word in words))
    hit_bytes = max(len(server.control.read_raw()), len(VALUE))
    server.call("CONFIG", "RESETSTAT")
    used_us = benchmark(server, requests, "-r", keys, *options, *words, clients=clients,
                        pipeline=pipeline).cpu_us
    mean = int(server.info("stats")["total_net_output_bytes"]) / requests
    if mean < hit_bytes - 1:  # a session's version may be one digit shorter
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


def with_sessions(context: Context, count: int = KEYS) -> dict[str, Running]:
    return context.filled(lambda server: fill(
        context, server, f"SESSION.PUT web {KEY} {RANDOM} IDLE 1800 FIELDS 5 {FIELDS}"
        if server.peer.is_cloakroom else f"SET {KEY} {VALUE} EX 1800", count))


def run_session_get(context: Context) -> tuple[dict, dict]:
    return in_turns(context, TURNS, {
        name: {metric: functools.partial(hit_cpu_us, context, server,
                                         words if server.peer.is_cloakroom else GETEX, PIPELINE)
               for metric, words in READS.items()}
        for name, server in with_sessions(context).items()}), {}


def run_session_extend(context: Context) -> tuple[dict, dict]:
    def turn(server: Running) -> Figures:
        def read_us(words: tuple) -> float:
            return checked_cpu_us(server, words, requests_of(context, PIPELINE),
                                  context.count(MANY_SESSIONS), pipeline=PIPELINE)

        if not server.peer.is_cloakroom:
            return dict.fromkeys(READS, read_us(GETEX))
        return {metric: read_us(words) for metric, words in READS.items()}

    running = with_sessions(context, MANY_SESSIONS)
    for build in context.builds:
        running[build.name].call("SESSION.POLICY", "web", "SET", "quantum-ms", 0)
    return in_turns(context, 11, {name: {"all": functools.partial(turn, server)}
                                  for name, server in running.items()}), {}


def run_session_size(count: int, size: int, sessions: int, context: Context) -> tuple[dict, dict]:
    draw = random.Random(1)
    text = "".join(draw.choices(string.ascii_lowercase + " ,.", k=size))
    # The values differ in length. Together with the field names they take `size` bytes.
    end = size - count * len("field_00")
    cuts = [0, *sorted(draw.sample(range(1, end), count - 1)), end]
    values = [text[first:last] for first, last in zip(cuts, cuts[1:])]
    fields = " ".join(f'field_{number:02} "{value}"' for number, value in enumerate(values))
    name, value = f"field_{count // 2:02}", values[count // 2]
    keys, requests = context.count(sessions), WORKERS * context.count(250, 2)

    def prepare(server: Running) -> None:
        # A session that was changed stores field versions, which makes it slower to read.
        fill(context, server,
             f"SESSION.PUT web {KEY} {RANDOM} IDLE 1800 FIELDS {count} {fields}\r\n"
             f'SESSION.SET {KEY} FIELDS 1 {name} "{value}"' if server.peer.is_cloakroom
             else f'SET {KEY} "{text}" EX 1800', sessions)

    def read(server: Running) -> float:
        return checked_cpu_us(server, BRIEF if server.peer.is_cloakroom else GETEX, requests, keys,
                              clients=WORKERS)

    def write(server: Running) -> float:
        words = (("SESSION.SET", KEY, "FIELDS", "1", name, value) if server.peer.is_cloakroom
                 else ("SET", KEY, text, "EX", "1800"))
        return benchmark(server, requests, "-r", keys, *words, clients=WORKERS).cpu_us

    return in_turns(context, TURNS, {
        side: {"read": functools.partial(read, server), "write": functools.partial(write, server)}
        for side, server in context.filled(prepare).items()}), {}


def run_session_connect(context: Context) -> tuple[dict, dict]:
    return in_turns(context, TURNS, {
        name: {f"cpu_us_{clients}": functools.partial(
            checked_cpu_us, server, BRIEF if server.peer.is_cloakroom else GETEX,
            WORKERS * context.count(75, 2), context.count(KEYS), "-k", 0, clients=clients)
            for clients in CONNECTING}
        for name, server in with_sessions(context).items()}), {}


def run_pipelined(words: tuple, context: Context) -> tuple[dict, dict]:
    probe = hit_cpu_us if words == GET else cpu_us
    return in_turns(context, TURNS, {
        name: {"cpu_us": functools.partial(probe, context, server, words, PIPELINE)}
        for name, server in with_strings(context).items()}), {}


def run_get(clients: int, context: Context) -> tuple[dict, dict]:
    keys, requests = context.count(KEYS), clients * context.count(min(10_000 // clients, 2500), 2)
    sides = {name: {"cpu_us": functools.partial(checked_cpu_us, server, GET, requests, keys,
                                                clients=clients)}
             for name, server in with_strings(context).items()}
    with Peer("+OK", servers.BUILD / "ok_server").start() as floor:
        measured = in_turns(context, TURNS, {**sides, "+OK": {"cpu_us": lambda: benchmark(
            floor, requests, "-r", keys, *GET, clients=clients).cpu_us}})
    floor_us = measured.pop("+OK")["cpu_us"]
    for peer in context.builds:
        its = measured[peer.name]
        its |= {"floor_us": floor_us, "floor_times": ratios(its["cpu_us"], floor_us)}
    return measured, {}


FEW = {"p50_us_1": "1 client: median latency, us", "cpu_us_1": "1 client: CPU, us",
       "p50_us_4": "4 clients: median latency, us", "cpu_us_4": "4 clients: CPU, us"}
REPLIES = {"full": "full reply: CPU, us", "brief": "BRIEF: CPU, us"}
MANY = f"{CLIENTS} clients, pipeline {PIPELINE}"

ROWS = [
    Row("set-log", "SET with the write-ahead log, no pipelining", run_set_log, FEW),
    Row("session-get", f"SESSION.GET of five fields, against GETEX; {MANY}", run_session_get,
        REPLIES),
    Row("session-extend", f"session-get, where each read extends one of {MANY_SESSIONS:,} sessions",
        run_session_extend, REPLIES),
    *(Row(f"session-{name}", f"sessions of {count} text fields in {size // 1000} kB, against "
          f"strings of that size; {WORKERS} clients",
          functools.partial(run_session_size, count, size, sessions),
          {"read": "SESSION.GET BRIEF against GETEX: CPU, us",
           "write": "SESSION.SET of one field against SET: CPU, us"})
      for name, (count, size, sessions) in SIZES.items()),
    Row("session-connect", "a new connection for each SESSION.GET BRIEF or GETEX",
        run_session_connect, {f"cpu_us_{n}": f"{n} clients: CPU, us" for n in CONNECTING}),
    *(Row(f"{words[0].lower()}-p16", f"{words[0]}; {MANY}", functools.partial(run_pipelined, words),
          CPU) for words in (GET, SET)),
    *(Row(name, f"GET; {clients} client{'s' * (clients > 1)}, no pipelining",
          functools.partial(run_get, clients),
          {**CPU, "floor_times": "relative to a server that only replies +OK"})
      for name, clients in (("get-c1", 1), ("get-c4", 4), ("get-p1", CLIENTS))),
]
