"""Benchmark of the summary of logins: its time and cost, and its effect on the logins meanwhile."""

import base64
import contextlib
import http.client
import json
import os
import subprocess
import time
import typing

from peers import Load, Peer  # type: ignore[attr-defined]  # see tls_rows.py
import figures
import servers
from context import Context
from redis_tools import pipe
from row import Row
from shard_sites import Shards
from sites import cpu_s

SESSIONS = 1_000_000
VICTIMS = 200
ATTACKER = "203.0.113.7"
RATE = 2000
AGENT = ("Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) "
         "Chrome/131.0.{}.0 Safari/537.36")
CLI = servers.BUILD / "cloakroom-cli"
COLUMNS = {"took_s": "Time, s", "nodes_s": "CPU of the nodes, s",
           "client_s": "CPU of the client, s", "client_mb": "Memory of the client, MB",
           "calm_us": "p99 of logins before, us", "busy_us": "p99 meanwhile, us", "times": "Ratio"}
CASES = {"tool": "The tool", "console": "The console",
         "scattered": "The tool, with ids that a framework has chosen"}


def logins(count: int, is_scattered: bool) -> typing.Iterator[str]:
    """Each user has an address of their own, which is the worst case, except the victims."""
    for user in range(count):
        address = ATTACKER if user < VICTIMS else f"10.{user >> 16}.{user >> 8 & 255}.{user & 255}"
        command = f"PUT site {user:032} {user}" if is_scattered else f"CREATE site {user}"
        yield f'SESSION.{command} IDLE 86400 META 2 ip {address} agent "{AGENT.format(user % 500)}"'


def usage_of(process: subprocess.Popen[bytes]) -> dict[str, float]:
    """Waits until the process has ended. Its peak memory is never less than this program's."""
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return {"client_s": usage.ru_utime + usage.ru_stime, "client_mb": usage.ru_maxrss / 1000}


def ask_tool(port: int) -> dict[str, float]:
    with subprocess.Popen([CLI, "-p", str(port), "sessions", "summary", "site", "--json"],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as tool:
        assert tool.stdout is not None
        top = json.load(tool.stdout)["addresses"][0]
        if top["address"] != ATTACKER:
            raise RuntimeError(f"the summary has missed the attacker: {top}")
        return usage_of(tool)


def ask_console(port: int) -> dict[str, float]:
    """Sends the requests of the page Logins."""
    def packed(*words: object) -> str:
        return ".".join(base64.b64encode(str(word).encode()).decode() for word in words)

    with subprocess.Popen([CLI, "-p", str(port), "console", "--listen", "127.0.0.1:0"],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as console:
        assert console.stdout is not None
        try:
            link = http.client.HTTPConnection(console.stdout.readline().split(b"/")[2].decode())

            def post(path: str, authorization: str, body: str = "") -> str:
                link.request("POST", path, body, {"authorization": authorization})
                return link.getresponse().read().decode()

            ticket = post("/api/login", "Account " + packed("default", ""))
            request = packed("bench", "site", int(time.time() * 1000), 0)
            while (reply := post("/api/summary", ticket, request)).isdigit():
                pass
        finally:
            console.terminate()
        if packed(ATTACKER) not in reply:
            raise RuntimeError(f"the summary has missed the attacker: {reply}")
        return usage_of(console)


def measure_one(context: Context, site: Shards,
                ask: typing.Callable[[int], dict[str, float]]) -> dict[str, float]:
    nodes = [site.server(number) for number in range(3)]

    def start_logins() -> Load:
        return Load(nodes[0], "--workload", "session-create", "--clients", 10, "--rate", RATE,
                    "--duration", 3600)

    calm = start_logins()
    time.sleep(context.seconds(4))
    calm_us = calm.finish()["latency_us"]["p99"]
    busy = start_logins()
    time.sleep(0.1)  # so that it has connected
    began_s = time.monotonic()
    ask(nodes[0].port)
    took_s = time.monotonic() - began_s
    busy_us = busy.finish()["latency_us"]["p99"]
    before_s = cpu_s(nodes)
    return ask(nodes[0].port) | {"nodes_s": cpu_s(nodes) - before_s, "took_s": took_s,
                                 "calm_us": calm_us, "busy_us": busy_us,
                                 "times": busy_us / calm_us}


def run_summary(context: Context) -> tuple[dict, dict]:
    def measure(peer: Peer) -> dict[str, float]:
        found: dict[str, float] = {}
        for is_scattered, asks in ((False, {"tool": ask_tool, "console": ask_console}),
                                   (True, {"scattered": ask_tool})):
            with contextlib.ExitStack() as stack:
                site = Shards(stack, peer, 3)
                pipe(site.server(0).port, logins(context.count(SESSIONS, 1000), is_scattered), 8)
                for case, ask in asks.items():
                    found |= {f"{case} {name}": value
                              for name, value in measure_one(context, site, ask).items()}
        return found

    return context.only(context.builds[:1]).each(measure), {}


def summary_table(measured: dict) -> str:
    ours = measured["cloakroom"]
    rows = [["Client", *COLUMNS.values()], ["---"] * (1 + len(COLUMNS)),
            *([title, *(figures.spread_text(ours[f"{case} {name}"]) for name in COLUMNS)]
              for case, title in CASES.items())]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


ROWS = [
    Row("login-summary", f"{SESSIONS:,} sessions from as many addresses on three shards, beside "
        f"{RATE:,} logins per second", run_summary, {}, summary_table),
]
