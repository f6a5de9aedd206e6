"""Is any command slower than in Redis, at any size? The row `sweep` times each line of
sweep_commands.txt in a pipeline, on servers with a log. $CLOAKROOM_SWEEP, a regular expression,
selects lines."""

import os
import pathlib
import re
import statistics
import time

import figures
import results
from context import Context
from page import ratio_cell
from peers import LOG, OURS, Running  # type: ignore[attr-defined]  # see tls_rows.py
from resp import encode
from row import Row
from sweep_data import Data, Line

SIZES = (4, 200, 10_000)  # each is also run at ten times
GOAL = 1.2
TURNS = 3
BATCH_US = 1500
REPEATS_MAX = 1000
WORST = 20
END = b"end of batch"

LINES = [Line(text) for text
         in pathlib.Path(__file__).with_name("sweep_commands.txt").read_text("ascii").splitlines()
         if text and not text.startswith("#")]
# Patterns of the commands that have no line, by reason.
NOT_TIMED = {
    "prints a fixed text": r"\w+ HELP",
    "needs a cluster or a replica": "CLUSTER .*|READONLY|READWRITE|FAILOVER|REPLICAOF|SLAVEOF"
                                    "|REPLCONF",
    "ends or takes over the connection": "QUIT|SHUTDOWN|MONITOR|SYNC",
    "works with files; the rows `image` and `restart` time the data": "SAVE|BGSAVE|BGREWRITEAOF"
                                                                      "|CONFIG REWRITE|ACL LOAD"
                                                                      "|ACL SAVE",
    "needs a special state": "SCRIPT KILL|OBJECT FREQ|LATENCY GRAPH",
    "is for debugging": "DEBUG|PFDEBUG|PFSELFTEST|MEMORY MALLOC-STATS|MEMORY PURGE",
}


def send(server: Running, commands: bytes) -> None:
    """Sends the commands in one write, and skips their replies."""
    link, tail = server.control.socket, b""
    link.sendall(commands + encode(("ECHO", END)))
    while not tail.endswith(END + b"\r\n"):
        received = link.recv(1 << 20)
        if not received:
            raise EOFError(f"{server.peer.name} has closed the connection")
        tail = tail[-20:] + received[-20:]


def settled_us(server: Running) -> float:
    """The CPU time of all threads, once they have finished background work such as freeing."""
    assert server.process is not None
    tasks = list(pathlib.Path(f"/proc/{server.process.pid}/task").iterdir())
    while any((task / "stat").read_bytes().rpartition(b") ")[2][:1] == b"R" for task in tasks):
        time.sleep(0.0002)
    return sum(int((task / "schedstat").read_bytes().split()[0]) for task in tasks) / 1000


def job_us(server: Running, data: Data, line: Line, repeats: int) -> float:
    before, timed, after = data.batches(line, repeats, server)
    send(server, before)
    start_us = settled_us(server)
    send(server, timed)
    used_us = settled_us(server) - start_us
    send(server, after)
    return used_us / repeats


def time_line(servers: list[Running], data: Data, line: Line, turns: int) -> dict[str, float]:
    """Each server's CPU time for the job. A peer that lacks one of the commands is left out."""
    first_us = {}
    for server in servers:
        server.call("CONFIG", "RESETSTAT")
        used_us = job_us(server, data, line, 1)
        if not (errors := server.info("errorstats")):
            first_us[server] = used_us
        elif server.peer.is_cloakroom:
            raise RuntimeError(f"{line.text} fails with {errors}")
    # A single job's time is mostly the wake-up, so a second batch corrects the estimate.
    repeats = data.repeats_max(line, max(int(BATCH_US / max(first_us.values())), 1))
    slowest_us = max(job_us(server, data, line, repeats) for server in first_us)
    repeats = data.repeats_max(line, min(max(int(BATCH_US / slowest_us), 1), REPEATS_MAX))
    rounds = [{server: job_us(server, data, line, repeats) for server in first_us}
              for _ in range(turns)]
    return {server.peer.name: statistics.median(each[server] for each in rounds)
            for server in first_us}


def run(context: Context) -> tuple[dict, dict]:
    servers = list(context.filled(durability=LOG).values())
    lines = [line for line in LINES if re.search(os.environ.get("CLOAKROOM_SWEEP", ""), line.text)]
    sizes = sorted({context.count(size, 4) * times for size in SIZES for times in (1, 10)})
    measured: dict[str, dict[str, list[float]]] = {server.peer.name: {} for server in servers}
    for size in sizes:
        context.say(f"size {size:,}")
        data = Data(size)
        for server in servers:
            data.fill(server)
        for line in lines:
            if line.is_sized or size == sizes[0]:
                found = time_line(servers, data, line, context.count(TURNS * context.runs, 1))
                for name, used_us in found.items():
                    measured[name][f"{line.text} @{size}"] = [used_us]
    return measured, {}


def table(measured: dict) -> str:
    """The mean, the worst jobs, and those whose cost grows faster than in the other servers."""
    theirs = {job: best for job in measured[OURS] if (best := results.best_peer(measured, job)[1])}
    ratios = {job: measured[OURS][job][0] / best[0] for job, best in theirs.items()}
    lines = [["Job", "Size", "CPU, us", "Better peer", "Ratio"], ["---"] * 5]
    growing = []
    for job in sorted(ratios, key=ratios.__getitem__, reverse=True):
        text, _, size = job.rpartition(" @")
        if len(lines) < 2 + WORST:
            lines.append([f"`{text}`", f"{int(size):,}" * Line(text).is_sized,
                          figures.number(measured[OURS][job][0]), figures.number(theirs[job][0]),
                          ratio_cell(measured[OURS][job], theirs[job])])
        smaller = ratios.get(f"{text} @{int(size) // 10}")
        if smaller and ratios[job] > max(3 * smaller, GOAL):
            growing.append(f"`{text}` at {int(size):,}")
    return (f"The geometric mean of {len(ratios):,} ratios is "
            f"{statistics.geometric_mean(ratios.values()):.2f}, and "
            f"{sum(ratio > GOAL for ratio in ratios.values())} are above {GOAL}. The worst:\n\n"
            + "".join(f"| {' | '.join(cells)} |\n" for cells in lines)
            + f"\nRatios above {GOAL} that triple when the size is multiplied by ten: "
            f"{', '.join(growing) or 'none'}.\n")


ROWS = [Row("sweep", "every command that Redis also has, pipelined and with a log", run, {}, table)]
