"""Benchmark of a cluster with many nodes: the cost of forming it, and its idle traffic."""

import collections
import contextlib
import pathlib
import re
import subprocess
import time

from peers import OURS, Peer  # type: ignore[attr-defined]  # see tls_rows.py
import figures
from context import Context
from row import Row
from shard_sites import Shards

FEW, MANY = 6, 60
FIGURES = {"cpu_ms": "CPU per node, from its start until the cluster is balanced, ms",
           "versions": "Topology changes", "failovers": "Failovers",
           "packets": "Packets per second when idle, busiest non-voter",
           "voter_packets": "Packets per second when idle, busiest voter"}


def cpu_ms(pid: int) -> float:
    threads = pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(each.read_text("ascii").split()[0]) for each in threads) / 1e6


def sent_packets() -> collections.Counter[int]:
    """The TCP segments that each process has sent on its open connections, bare ACKs included."""
    listing = subprocess.check_output(["ss", "-tinpHO"], text=True)
    sent: collections.Counter[int] = collections.Counter()
    for pid, segments in re.findall(r"pid=(\d+).* segs_out:(\d+)", listing):
        sent[int(pid)] += int(segments)
    return sent


def measure(context: Context, peer: Peer, nodes: int) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        site = Shards(stack, peer, 1, 1)
        site.grow(nodes // 2)
        pids = {node.port: site.server(at).process.pid for at, node in enumerate(site.nodes)}
        cpu = sum(map(cpu_ms, pids.values()))
        status = site.nodes[0].status()
        for node in site.nodes:
            node.call("DBSIZE")  # opens the connections to all primaries, as clients would
        time.sleep(context.seconds(3))
        before, begin_s = sent_packets(), time.monotonic()
        time.sleep(context.seconds(8))
        sent, span_s = sent_packets() - before, time.monotonic() - begin_s

    def busiest(votes: bool) -> float:
        return max(sent[pids[node["port"]]] for node in status["nodes"]
                   if node["voter"] == votes) / span_s

    # The first shard begins in epoch 2, and the others in epoch 1.
    return {"cpu_ms": cpu / nodes, "versions": status["version"],
            "failovers": sum(shard["epoch"] - 1 for shard in status["shards"]) - 1,
            "packets": busiest(False), "voter_packets": busiest(True)}


def run_many(context: Context) -> tuple[dict, dict]:
    def both(peer: Peer) -> dict[str, float]:
        few, many = measure(context, peer, FEW), measure(context, peer, context.count(MANY, 10))
        return {"times": many["cpu_ms"] / few["cpu_ms"], **many,
                **{f"few_{name}": value for name, value in few.items()}}

    return context.only(context.builds).each(both), {}


def table(measured: dict) -> str:
    text = {name: figures.spread_text(values) for name, values in measured[OURS].items()}
    return f"| Figure | {FEW} nodes | {MANY} nodes |\n|---|---|---|\n" + "".join(
        f"| {label} | {text['few_' + name]} | {text[name]} |\n" for name, label in FIGURES.items())


ROWS = [
    Row("many-nodes", "empty nodes without TLS on one machine start one after the other, and "
        "form shards of two nodes", run_many,
        {"times": f"CPU per node relative to {FEW} nodes", **FIGURES}, table),
]
