"""Rows of USER.*: a login, what a user costs, reads of a large table, and the import."""

import contextlib
import functools

from peers import NOTHING_KEPT, OURS, Running  # type: ignore[attr-defined]  # see tls_rows.py
import postgres
import user_costs
import user_import
from context import Context
from figures import ratios
from made_up_tables import NS, friendships, user_of
from redis_tools import PIPELINE, RANDOM, pipe, pipelined_cpu_us
from row import Goal, Row
from throughput_rows import CLIENTS
from turns import in_turns

FRIENDS = 2  # more would make the filling take minutes longer
READS: dict[str, tuple] = {
    "USER.GET": (RANDOM,), "USER.FIND": ("email", f"{RANDOM}@example.org"),
    "FRIEND.LIST": (RANDOM,), "FRIEND.CHECK": (RANDOM, RANDOM), "FRIEND.COUNT": (RANDOM,)}
COSTS = {"get": "USER.GET", "find": "USER.FIND by email",
         "scan": "USER.SCAN of all for an email", "create_0": "USER.CREATE without unique fields",
         "create_1": "USER.CREATE with one", "create_2": "USER.CREATE with two"}
COST_FIGURES = {metric: label for name, title in COSTS.items() for metric, label in (
    (f"{name}_one", f"{title}: one server, us"), (f"{name}_three", "three shards, us"))}


def run_costs(context: Context) -> tuple[dict, dict]:
    costs = context.once("users", lambda: user_costs.measure(context))
    return {OURS: {**costs, "login_times": ratios(costs["login_three"], costs["login_one"])}}, {}


def fill(server: Running, users: int) -> None:
    """With ids and emails that RANDOM hits."""
    create = f"USER.CREATE {NS} %012d FIELDS 2 email %012d@example.org pw {user_of(1)[3]}"
    pipe(server.port, (create % (user, user) for user in range(users)))
    add = f"FRIEND.ADD {NS} %012d %012d SINCE %d"
    pipe(server.port, (add % row for row in friendships(users, FRIENDS)))


def run_growth(context: Context) -> tuple[dict, dict]:
    size, requests = context.count(1_000_000), context.count(40_000)
    sides: dict[str, dict] = {}
    with contextlib.ExitStack() as stack:
        for side, users in (("small", size), ("large", 10 * size)):
            context.say(f"filling ({users:,} users)")
            server = stack.enter_context(
                context.peer(OURS).start(*NOTHING_KEPT, "--pack-after", "0"))
            fill(server, users)
            sides[side] = {verb: functools.partial(pipelined_cpu_us, server, requests, users, verb,
                                                   NS, *words) for verb, words in READS.items()}
        small, large = in_turns(context, 11, sides).values()
    return {OURS: small | {f"{verb}_growth": ratios(large[verb], small[verb])
                           for verb in READS}}, {}


ONE_CLIENT = (f"one client of one node, {user_costs.USERS:,} users of four fields, with a log, "
              "without replicas")

ROWS = [
    Row("users-login", f"USER.FIND by email, then SESSION.CREATE; {ONE_CLIENT}: the median wait",
        run_costs, {"login_times": "three shards, times one server", "login_one": "one server, us",
                    "login_three": "three shards, us"},
        [Goal("login_times", "own", 2.5)],
        shown=("login_one", "login_three")),
    Row("users", f"{ONE_CLIENT}: the median wait", run_costs, COST_FIGURES, [],
        "Writes wait for the disk.", tuple(COST_FIGURES)),
    Row("users-10m", f"reads of random users among 1M, and among 10M, each with an email and "
        f"{FRIENDS} friends; redis-benchmark with {CLIENTS} clients, pipeline {PIPELINE}",
        run_growth, {metric: label for verb in READS for metric, label in (
            (verb, f"{verb}: server CPU, us"), (f"{verb}_growth", "at 10M, times that"))},
        [Goal(f"{verb}_growth", "own", 1.3) for verb in READS],
        "Nothing is packed. FRIEND.CHECK asks about two random users, who are hardly ever friends.",
        tuple(READS)),
    Row("users-import", f"`cloakroom-cli table import` of {user_import.USERS:,} users with two "
        "unique fields from CSV into one server with a log, against psql's `\\copy` into a table "
        "with a primary key and two unique indexes", user_import.run, {"seconds": "time, s"},
        [Goal("seconds", "ratio", 3)],
        "PostgreSQL has its default settings and the locale C, and folds no case.",
        tools=postgres.versions),
]
