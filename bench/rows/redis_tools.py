"""Generates load with redis-benchmark, and fills servers with redis-cli --pipe."""

import csv
import dataclasses
import itertools
import subprocess
import tempfile
import typing

# Importing peers adds tests/e2e to sys.path. mypy confuses the module with tests/e2e/peers.py.
from peers import LOAD_CORE, Running  # type: ignore[attr-defined]
from servers import Server
from sites import cpu_s

CLIENTS = 50
PIPELINE = 16
RANDOM = "__rand_int__"  # redis-benchmark substitutes a 12-digit number below its option -r
PINNED = [] if LOAD_CORE is None else ["taskset", "-c", LOAD_CORE]


@dataclasses.dataclass
class Times:
    """Times per command, in microseconds."""
    wall_us: float  # the elapsed time, divided by the number of commands
    cpu_us: float  # the server's CPU time, excluding opening and closing connections
    p50_us: float  # the median latency, which redis-benchmark rounds to 8 us


def benchmark(server: Server, requests: int, *words: str | int, clients: int = CLIENTS,
              pipeline: int = 1, others: typing.Sequence[Server] = ()) -> Times:
    """Runs redis-benchmark for about `requests` requests. `words` are options and a command. The
    CPU time includes the servers in `others`."""
    def run(*more: str | int) -> tuple[float, dict[str, str]]:
        command = [*PINNED, "redis-benchmark", "--csv", "-p", server.port, "-c", clients, *more]
        before = cpu_s([server, *others])
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False)
        used_s = cpu_s([server, *others]) - before
        if done.returncode != 0:
            raise RuntimeError(f"redis-benchmark {more}: {done.stderr}")
        return used_s, next(csv.DictReader(done.stdout.splitlines()))

    requests = max(requests // (clients * pipeline), 1) * clients * pipeline
    overhead_s, _ = run("-n", clients, "PING")
    used_s, said = run("-n", requests, "-P", pipeline, *words)
    return Times(1e6 / float(said["rps"]), (used_s - overhead_s) * 1e6 / requests,
                 float(said["p50_latency_ms"]) * 1e3)


def pipelined_cpu_us(server: Running, requests: int, choices: int, *words: str | int) -> float:
    """The server's time for a command in pipelines, with RANDOM below `choices`."""
    return benchmark(server, requests, "-r", choices, *words, pipeline=PIPELINE).cpu_us


def pipe(port: int, commands: typing.Iterable[str], connections: int = 1) -> None:
    """Sends inline commands to a server. With several connections, their order is not kept."""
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
