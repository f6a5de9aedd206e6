"""Rows of steady load: throughput, latency and the server's processor time for each command."""

from figures import thinned
from peers import LOG, load
from row import Goal, Row

CLIENTS = 50
METRICS = {
    "cpu_us": "server CPU, us a command",
    "throughput": "requests a second",
    "p50_us": "p50, us",
    "p99_us": "p99, us",
    "p99.9_us": "p99.9, us",
    "rss_mib": "RSS, MiB",
    "own_cpu_percent": "CPU of the load itself, %",
}
# The latency of a flow is no latency of a command, so it is stored under names of its own.
FLOW_METRICS = {
    "cpu_us": "server CPU, us a flow",
    "throughput": "flows a second",
    "flow_p50_us": "p50 of a whole flow, us",
    "flow_p99_us": "p99 of a whole flow, us",
    "flow_p99.9_us": "p99.9 of a whole flow, us",
    "rss_mib": METRICS["rss_mib"],
    "own_cpu_percent": METRICS["own_cpu_percent"],
}


def metrics_of(measured, flows=False):
    latency = measured["latency_us"]
    unit, prefix = ("request", "flow_") if flows else ("command", "")
    return {
        "cpu_us": measured["server"][f"cpu_us_per_{unit}"],
        "throughput": measured["requests_per_second"],
        **{f"{prefix}{share}_us": latency[share] for share in ("p50", "p99", "p99.9")},
        "rss_mib": measured["server"]["rss_bytes_after"] / (1 << 20),
        "own_cpu_percent": measured["own_cpu_percent"],
    }


def steady(context, filled, options_of, flows=False):
    """Measures the servers `filled` in turn with cloakroom-bench's options_of(server)."""
    curves = {}

    def measure(peer):
        measured = load(filled[peer.name], *options_of(filled[peer.name]))
        curves[peer.name] = thinned(measured["curve_us"])
        return metrics_of(measured, flows)

    return context.each(measure), curves


# The goal was set for the first form; the others are held to it all the same.
AWAITED = ("The goal of 0.35 is meant for this form: the plain flow pays a round trip for each of "
           "its commands, MULTI and EXEC included.")
BESIDE = ("Shown beside `login-flow`, the form for which the goal of 0.35 is meant: here the plain "
          "flow saves the round trips within a transaction, and is held to the goal all the same.")


def login_row(name, requests, how, note, *more):
    sessions = 100_000

    def run(context):
        data = ("--keys", context.count(sessions), "--sessions-per-user", 2, "--expire", 86400)

        def workload(server):
            return "login-flow" if server.peer.has_sessions else "plain-login-flow"

        def fill(server):
            load(server, "--workload", workload(server), *data, "--preload-only")

        filled = context.filled(f"{context.count(sessions):,} sessions, two a user", fill)
        count = context.count(requests)

        def options(server):
            return ("--workload", workload(server), *data, "--clients", CLIENTS,
                    *more, "--requests", count, "--warmup", max(count // 10, 1))

        return steady(context, filled, options, flows=True)

    title = ("login flow (create, 5 reads that slide, 2 updates, list, logout), "
             f"{CLIENTS} clients, {how}: SESSION.* against plain commands with MULTI")
    return Row(name, title, run, FLOW_METRICS,
               [Goal("cpu_us", "ratio", 0.35)], note)


ROWS = [
    login_row("login-flow", 10_000, "each command sent and awaited, as blocking clients do",
              AWAITED, "--await-each"),
    login_row("login-flow-batched", 30_000, "a transaction in one write", BESIDE),
    login_row("login-flow-p16", 60_000, "16 flows under way on each, a transaction in one write",
              BESIDE, "--pipeline", 16),
]
