"""Rows of steady load by cloakroom-bench: login flows, and many writers with a log."""

import functools

from figures import thinned
from peers import LOG, NOTHING_KEPT, load
from redis_tools import CLIENTS, PIPELINE
from row import Row
from turns import in_turns

KEYS = 100_000
TURNS = 5


def turn(context, server, requests, *options):
    """What cloakroom-bench measures in so many requests, after a tenth as many to warm up."""
    count = context.count(requests)
    return load(server, *options, "--requests", count, "--warmup", count // 10)


def cpu_us(context, server, requests, *options):
    return turn(context, server, requests, *options)["server"]["cpu_us_per_request"]


def run_login(context):
    curves = {}

    def flows(server):
        return ("--workload", "login-flow" if server.peer.is_cloakroom else "plain-login-flow",
                "--keys", context.count(KEYS), "--expire", 86400, "--clients", CLIENTS)

    def batched(server):
        measured = turn(context, server, 1500, *flows(server))
        curves[server.peer.name] = thinned(measured["curve_us"])
        return measured["server"]["cpu_us_per_request"]

    filled = context.filled(lambda server: load(server, *flows(server), "--preload-only"))
    return in_turns(context, TURNS, {name: {
        "awaited": functools.partial(cpu_us, context, server, 500, *flows(server), "--await-each"),
        "batched": functools.partial(batched, server),
        "shared": functools.partial(cpu_us, context, server, 4000, *flows(server), "--pipeline",
                                    PIPELINE)} for name, server in filled.items()}), curves


def run_audit(context):
    flows = ("--workload", "login-flow", "--keys", context.count(KEYS), "--expire", 86400,
             "--clients", CLIENTS)
    sides = {}
    for name, options in (("off", ()), ("on", ("--audit-log", "audit.log"))):
        server = context.stack.enter_context(context.builds[0].start(*NOTHING_KEPT, *options))
        load(server, *flows, "--preload-only")
        sides[name] = {
            "awaited": functools.partial(cpu_us, context, server, 500, *flows, "--await-each"),
            "shared": functools.partial(cpu_us, context, server, 4000, *flows, "--pipeline",
                                        PIPELINE)}
    cpu = in_turns(context, TURNS, sides)
    return {context.builds[0].name: {
        metric: [on / off for on, off in zip(values, cpu["off"][metric])]
        for metric, values in cpu["on"].items()}}, {}


def run_log(sync, requests, options, context):
    sets = ("--workload", "set", "--keys", context.count(KEYS))

    def figures(server):
        measured = turn(context, server, requests, *sets, *options)
        return {"cpu_us": measured["server"]["cpu_us_per_request"],
                "wall_us": 1e6 / measured["requests_per_second"],
                "p99_us": measured["latency_us"]["p99"]}

    filled = context.filled(lambda server: load(server, *sets, "--preload-only", "--pipeline", 64),
                            (*LOG, "--appendfsync", sync))
    return in_turns(context, TURNS, {name: {"set": functools.partial(figures, server)}
                                     for name, server in filled.items()}), {}


ROWS = [
    Row("login-flow", "create, 5 sliding reads, 2 updates, list, logout: `SESSION.*` against "
        f"hashes and sets in MULTI; {CLIENTS} clients", run_login,
        {"awaited": "each command awaited (phpredis, predis): CPU, us per flow",
         "batched": "a transaction in one write (redis-py, ioredis): CPU, us per flow",
         "shared": f"{PIPELINE} flows share a connection (Lettuce): CPU, us per flow"}),
    Row("login-audit", "login-flow with `audit-log`, relative to a server without it", run_audit,
        {"awaited": "each command awaited: CPU",
         "shared": f"{PIPELINE} flows share a connection: CPU"}),
    Row("log-everysec", f"SET with the write-ahead log; {CLIENTS} clients, pipeline {PIPELINE}",
        functools.partial(run_log, "everysec", 80_000, ("--pipeline", PIPELINE)),
        {"cpu_us": "CPU, us"}),
    Row("log-always", "SET with `appendfsync always`; 200 clients, no pipelining",
        functools.partial(run_log, "always", 12_000, ("--clients", 200)),
        {"wall_us": "elapsed time, us per command", "p99_us": "p99 latency, us"}),
]
