"""Load of any command by redis-benchmark, and filling by redis-cli --pipe."""

import csv
import dataclasses
import itertools
import subprocess
import tempfile
import typing

# This import makes the modules of tests/e2e known. mypy takes it for the peers.py of that folder.
from peers import LOAD_CORE, Running  # type: ignore[attr-defined]
from sites import cpu_s
from throughput_rows import CLIENTS

PIPELINE = 16
RANDOM = "__rand_int__"  # redis-benchmark fills in 12 digits, of a number below its option -r
PINNED = [] if LOAD_CORE is None else ["taskset", "-c", LOAD_CORE]


@dataclasses.dataclass
class Times:
    wall_s: float
    cpu_s: float  # of the server


def benchmark(server: Running, requests: int, *words: str | int) -> Times:
    """One run of redis-benchmark. `words` are options and a command."""
    command = [*PINNED, "redis-benchmark", "--csv", "-p", server.port, "-c", CLIENTS, "-n",
               requests, *words]
    before = cpu_s([server])
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)
    used_s = cpu_s([server]) - before
    if done.returncode != 0:
        raise RuntimeError(f"redis-benchmark {words}: {done.stderr}")
    return Times(requests / float(next(csv.DictReader(done.stdout.splitlines()))["rps"]), used_s)


def cpu_us(server: Running, requests: int, *words: str | int) -> float:
    """The server's time for a command, without that for opening and closing the connections."""
    overhead_s = benchmark(server, CLIENTS, "PING").cpu_s
    return (benchmark(server, requests, *words).cpu_s - overhead_s) * 1e6 / requests


def pipelined_cpu_us(server: Running, requests: int, choices: int, *words: str | int) -> float:
    """cpu_us() in pipelines, with RANDOM below `choices`."""
    rounds = max(requests // (CLIENTS * PIPELINE), 1)
    return cpu_us(server, rounds * CLIENTS * PIPELINE, "-P", PIPELINE, "-r", choices, *words)


def pipe(port: int, commands: typing.Iterable[str], connections: int = 1) -> None:
    """Has a server execute inline commands; in any order, if there are several connections."""
    rest = iter(commands)
    with tempfile.TemporaryFile("a+") as said:
        clients = [subprocess.Popen(["redis-cli", "-p", str(port), "--pipe"], text=True,
                                    stdin=subprocess.PIPE, stdout=said, stderr=said)
                   for _ in range(connections)]
        try:
            for client in itertools.cycle(clients):
                if not (part := list(itertools.islice(rest, 200))):
                    break
                print("\r\n".join(part), end="\r\n", file=client.stdin, flush=True)
        finally:
            for client in clients:
                client.communicate()
        if any(client.returncode != 0 for client in clients):
            said.seek(0)
            raise RuntimeError(f"redis-cli --pipe: {said.read(500)}")
