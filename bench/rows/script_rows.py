"""Rows of scripts: the server's processor time for each EVALSHA."""

from context import Context
from peers import Running, load
from row import Goal, Row
from throughput_rows import CLIENTS, METRICS, metrics_of

WARMUP = 0.1  # of the requests, before them
TITLES = {
    "unlock": "a lock is ended by its owner: GET, compare, DEL",
    "rate-limit": "a request is counted: INCR with a limit and a window",
}


def script_row(workload: str, pipeline: int, requests: int, goal: float) -> Row:
    def run(context: Context) -> tuple[dict, dict]:
        count = context.count(requests)
        warmup = max(int(count * WARMUP), 1)
        data = ("--workload", workload, "--keys", count + warmup)

        def fill(server: Running) -> None:
            load(server, *data, "--preload-only", "--pipeline", 64)

        filled = context.filled(f"{count + warmup:,} locks, or none", fill)

        def measure(peer) -> dict:  # a lock can be ended once
            fill(filled[peer.name])
            return metrics_of(load(filled[peer.name], *data, "--clients", CLIENTS, "--pipeline",
                                   pipeline, "--requests", count, "--warmup", warmup))

        return context.each(measure), {}

    title = f"EVALSHA, {TITLES[workload]}; {CLIENTS} clients, pipeline {pipeline}"
    return Row(f"{workload}-p{pipeline}", title, run, METRICS,
               [Goal("cpu_us", "ratio", goal)])


ROWS = [script_row(workload, pipeline, requests, goal)
        for workload in ("unlock", "rate-limit")
        for pipeline, requests, goal in ((1, 200_000, 0.95), (16, 1_000_000, 0.80))]
