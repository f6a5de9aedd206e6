"""Benchmarks of collections: the server's CPU time per command, and memory."""

import contextlib
import functools
import random
import time

from peers import Peer, Running  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from redis_tools import CLIENTS, PIPELINE, RANDOM, pipe, pipelined_cpu_us
from resp import encode
from row import Row
from sites import cpu_s
from turns import Figures, in_turns

SIZE = 100_000
ELEMENT = f"item{RANDOM}"
COMMANDS: dict[str, tuple] = {
    "LPUSH": ("LPUSH", "list", ELEMENT), "LPOP": ("LPOP", "list"),
    "ZPOPMIN": ("ZPOPMIN", "zset"), "ZADD of a new score": ("ZADD", "zset", RANDOM, ELEMENT),
    "ZRANGE of 20": ("ZRANGE", "zset", 50, 69)}
EVENTS_MAX = 10_000  # BullMQ's default length of a queue's event stream
QUEUES = 100
XADD = ("XADD", "events", "MAXLEN", "~", EVENTS_MAX, "*", "event", "waiting", "jobId", RANDOM)
XREADGROUP = ("XREADGROUP", "GROUP", "group", f"c{RANDOM}", "COUNT", 1, "STREAMS", "jobs", ">")
PENDING = 1_000_000
BACKLOG_COMMANDS = {
    "XPENDING IDLE without a match": "XPENDING jobs group IDLE 86400000 - + 10",
    "COPY": "COPY jobs copy",
    "XGROUP DELCONSUMER of half the entries": "XGROUP DELCONSUMER copy group c0",
    "XGROUP DESTROY": "XGROUP DESTROY copy group", "DEL": "DEL copy"}
# The events that BullMQ adds for each successful job.
JOB_EVENTS = ("added jobId {} name welcome", "waiting jobId {}", "active jobId {} prev waiting",
              "completed jobId {} returnvalue null prev active")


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


def run_xadd(context: Context) -> tuple[dict, dict]:
    def turn(server: Running) -> float:
        return pipelined_cpu_us(server, context.count(75, 2) * CLIENTS * PIPELINE, SIZE, *XADD)

    return in_turns(context, 25, {name: {"cpu_us": functools.partial(turn, server)}
                                  for name, server in context.filled(turn).items()}), {}


def run_groups(context: Context) -> tuple[dict, dict]:
    requests = context.count(75, 2) * CLIENTS * PIPELINE

    def turn(server: Running) -> Figures:
        """Each turn delivers the whole stream again, and acknowledges it in the same order."""
        server.call("XGROUP", "SETID", "jobs", "group", 0, "ENTRIESREAD", 0)
        read_us = pipelined_cpu_us(server, requests, CLIENTS, *XREADGROUP)
        ack_us = acknowledge(server, ids)
        return {"read": read_us, "ack": ack_us, "both": read_us + ack_us}

    def fill(server: Running) -> None:
        pipe(server.port, (f"XADD jobs {each} job {'j' * 100}" for each in ids))
        server.call("XGROUP", "CREATE", "jobs", "group", 0)

    ids = [f"{1_800_000_000_000 + number // 4}-{number % 4}" for number in range(requests)]
    return in_turns(context, 12, {name: {"all": functools.partial(turn, server)}
                                  for name, server in context.filled(fill).items()}), {}


def acknowledge(server: Running, ids: list[str]) -> float:
    """The server's time for an XACK of each id, which redis-benchmark cannot know."""
    requests = [b"".join(encode(("XACK", "jobs", "group", each)) for each in ids[at:at + PIPELINE])
                for at in range(0, len(ids), PIPELINE)]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(contextlib.closing(server.connect()))
                   for _ in range(CLIENTS)]
        for client in clients:
            client.call("PING")
        before_s = cpu_s([server])
        for at in range(0, len(requests), CLIENTS):
            for client, request in zip(clients, requests[at:at + CLIENTS]):
                client.send_bytes(request)
            if any(client.read_raw() != b":1\r\n" for client in clients for _ in range(PIPELINE)):
                raise RuntimeError("an entry was not pending")
        used_s = cpu_s([server]) - before_s
    return used_s * 1e6 / len(ids)


def run_backlog(context: Context) -> tuple[dict, dict]:
    entries = context.count(PENDING)

    def fill(server: Running) -> None:
        pipe(server.port, (f"XADD jobs * job {number}" for number in range(entries)))
        server.call("XGROUP", "CREATE", "jobs", "group", 0)
        pipe(server.port, (f"XREADGROUP GROUP group c{number % 2} COUNT 10 STREAMS jobs >"
                           for number in range(entries // 10)))

    def latency_ms(server: Running, line: str) -> float:
        began = time.perf_counter()
        server.call(*line.split())
        return (time.perf_counter() - began) * 1000

    def turn(server: Running) -> Figures:
        return {name: latency_ms(server, line) for name, line in BACKLOG_COMMANDS.items()}

    return in_turns(context, 3, {name: {"all": functools.partial(turn, server)}
                                 for name, server in context.filled(fill).items()}), {}


def run_events(context: Context) -> tuple[dict, dict]:
    queues = range(context.count(QUEUES, 1))
    jobs = range(100_000, 100_000 + EVENTS_MAX * 3 // 2 // len(JOB_EVENTS))

    def measure(peer: Peer) -> Figures:
        """Each queue gets a job every 50 ms, until a third of its events have been trimmed."""
        with peer.start() as server:
            empty = server.rss()
            pipe(server.port, (f"XADD bull:{queue}:events MAXLEN ~ {EVENTS_MAX} "
                               f"{1_800_000_000_000 + 50 * job + 5 * (step // 2)}-* "
                               f"event {event.format(job)}" for job in jobs for queue in queues
                               for step, event in enumerate(JOB_EVENTS)))
            kept = sum(server.call("XLEN", f"bull:{queue}:events") for queue in queues)
            return {"bytes": (server.settled_rss() - empty) / kept}

    return context.once(measure), {}


ROWS = [
    Row("collections-p16", f"a list and a sorted set of {SIZE:,} elements of 16 B; {CLIENTS} "
        f"clients, pipeline {PIPELINE}", run_times,
        {name: f"{name}: CPU, us" for name in COMMANDS}),
    Row("xadd-p16", f"XADD with MAXLEN ~ {EVENTS_MAX} and two fields; {CLIENTS} clients, pipeline "
        f"{PIPELINE}", run_xadd, {"cpu_us": "CPU, us"}),
    Row("groups-p16", f"{CLIENTS} consumers of a group take jobs of 100 B one by one; {CLIENTS} "
        f"clients, pipeline {PIPELINE}", run_groups,
        {"read": "XREADGROUP: CPU, us", "ack": "XACK: CPU, us", "both": "both: CPU, us"}),
    Row("groups-backlog", f"a group with {PENDING:,} pending entries", run_backlog,
        {name: f"{name}: latency, ms" for name in BACKLOG_COMMANDS}),
    Row("rss-events", f"{QUEUES} streams, each with the last {EVENTS_MAX:,} events of a BullMQ "
        "queue", run_events, {"bytes": "RSS, B per entry"}),
]
