"""Benchmark of scripts: the server's CPU time per EVALSHA."""

import functools

from peers import Running, load  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from redis_tools import CLIENTS, PIPELINE
from row import Row
from throughput_rows import TURNS, cpu_us
from turns import in_turns

# Each case has a workload, a pipeline depth, and the number of requests per round.
CASES = {"release a lock, no pipelining": ("unlock", 1, 8000),
         f"release a lock, pipeline {PIPELINE}": ("unlock", PIPELINE, 24_000),
         f"count against a rate limit, pipeline {PIPELINE}": ("rate-limit", PIPELINE, 24_000)}


def run_scripts(context: Context) -> tuple[dict, dict]:
    def call_us(server: Running, workload: str, pipeline: int, requests: int) -> float:
        data = ("--workload", workload, "--keys", context.count(requests) * 11 // 10)
        server.call("FLUSHALL", "SYNC")
        # Each lock can be released only once.
        load(server, *data, "--preload-only", "--pipeline", 64)
        return cpu_us(context, server, requests, *data, "--pipeline", pipeline)

    return in_turns(context, TURNS, {
        name: {case: functools.partial(call_us, server, *how) for case, how in CASES.items()}
        for name, server in context.filled().items()}), {}


ROWS = [Row("scripts", f"EVALSHA; {CLIENTS} clients", run_scripts,
            {case: f"{case}: CPU, us" for case in CASES})]
