"""TLS benchmarks: the server's CPU time per command and per new connection."""

import functools
import pathlib
import tempfile

# Importing peers adds tests/e2e to sys.path. mypy confuses the module with tests/e2e/peers.py.
from peers import NOTHING_KEPT, load, servers  # type: ignore[attr-defined]
import tls_library
from certificates import RSA, Authority
from context import Context
from redis_tools import CLIENTS, PIPELINE
from row import Row
from throughput_rows import KEYS, cpu_us
from turns import in_turns

TURNS = 3
RECONNECT = ("--clients", 8, "--reconnect", "--group", "X25519")
# The number of requests per round, and the load generator's options.
COMMANDS: dict[str, tuple] = {
    f"GET, {CLIENTS} clients, no pipelining": (6000,),
    f"GET, pipeline {PIPELINE}": (40_000, "--pipeline", PIPELINE)}
CONNECTIONS: dict[str, tuple] = {"a new connection with one GET": (80, *RECONNECT),
                                 "with TLS session resumption": (160, *RECONNECT, "--resume")}


def run_tls(mutual: bool, cases: dict[str, tuple], context: Context) -> tuple[dict, dict]:
    """Each peer gets a tls-port, and is filled through its plain port."""
    data = ("--keys", context.count(KEYS))
    folder = context.stack.enter_context(tempfile.TemporaryDirectory())
    ca = Authority(pathlib.Path(folder, "ca"), RSA)
    shown = ca.cli_options() if mutual else ["--tls", "--cacert", ca.cert]
    sides = {}
    context.stack.enter_context(tls_library.preloaded())
    for peer in context.peers:
        port = servers.free_port()
        server = context.stack.enter_context(peer.start(
            *NOTHING_KEPT, "--tls-port", str(port), *ca.server_options(),
            "--tls-auth-clients", "yes" if mutual else "no"))
        tls_library.check(peer.name, server.process.pid)
        load(server, *data, "--preload-only", "--pipeline", 64)
        server.port = port
        sides[peer.name] = {case: functools.partial(cpu_us, context, server, *how, *data, *shown)
                            for case, how in cases.items()}
    return in_turns(context, TURNS, sides), {}


ROWS = [Row(name, title, functools.partial(run_tls, mutual, cases),
            {case: f"{case}: CPU, us" for case in cases}, tools=tls_library.version)
        for name, title, mutual, cases in (
            ("tls", "clients without certificates", False, COMMANDS | CONNECTIONS),
            ("tls-mutual", "mutual TLS: clients with certificates", True, CONNECTIONS))]
