"""Rows with TLS: the server's processor time for each command, and for each new connection."""

import contextlib
import pathlib
import tempfile
import typing

# This import makes the modules of tests/e2e known. mypy takes it for the peers.py of that folder.
from peers import NOTHING_KEPT, load, servers  # type: ignore[attr-defined]
from certificates import RSA, Authority
from context import Context
from row import Row
from throughput_rows import CLIENTS, METRICS, steady

KEYS = 1_000_000  # as in the rows without TLS
CONNECTING_CLIENTS = 8
CONNECTION_METRICS = {**METRICS, "cpu_us": "server CPU, us a connection",
                      "throughput": "connections a second"}


def measure(context: Context, mutual: bool, *options: object) -> typing.Any:
    """Each peer gets a tls-port, and is filled through its plain port."""
    data = ("--keys", context.count(KEYS), "--value-size", 150)
    with contextlib.ExitStack() as stack:
        ca = Authority(pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()), "ca"), RSA)
        shown = ca.cli_options() if mutual else ["--tls", "--cacert", ca.cert]
        running = {}
        for peer in context.peers:
            port = servers.free_port()
            server = running[peer.name] = stack.enter_context(peer.start(
                *NOTHING_KEPT, "--tls-port", str(port), *ca.server_options(),
                "--tls-auth-clients", "yes" if mutual else "no"))
            load(server, *data, "--preload-only", "--pipeline", 64)
            server.port = port
        return steady(context, running, lambda _: ("--workload", "get", *data, *shown, *options))


def amount(context: Context, requests: int) -> tuple[object, ...]:
    count = context.count(requests)
    return ("--requests", count, "--warmup", max(count // 10, 1))


def command_row(pipeline: int, requests: int) -> Row:
    def run(context: Context) -> typing.Any:
        return measure(context, True, "--clients", CLIENTS, "--pipeline", pipeline,
                       *amount(context, requests))

    return Row(f"tls-get-p{pipeline}",
               f"GET of 150 B over TLS 1.3, {CLIENTS} clients, pipeline {pipeline}", run, METRICS,
               [], shown=("cpu_us",))


def connection_row(name: str, how: str, mutual: bool, *more: str, group: str = "X25519") -> Row:
    def run(context: Context) -> typing.Any:
        return measure(context, mutual, "--clients", CONNECTING_CLIENTS, "--reconnect", *more,
                       "--group", group, *amount(context, 2000))

    return Row(name, f"a new connection with TLS 1.3 for each GET, RSA-2048, {group}, {how}",
               run, CONNECTION_METRICS, [], shown=("cpu_us",))


ROWS = [
    command_row(1, 300_000),
    command_row(16, 2_000_000),
    connection_row("tls-connect", "clients without certificates", False),
    connection_row("tls-connect-mutual", "clients with certificates", True),
    connection_row("tls-resume", "resumed sessions of clients without certificates", False,
                   "--resume"),
    connection_row("tls-resume-mutual", "resumed sessions of clients with certificates", True,
                   "--resume"),
    connection_row("tls-connect-p384", "clients without certificates", False, group="P-384"),
]
