"""Measures every layout of a friendship table with the same data, checks the query results, and
formats the figures."""

import contextlib
import functools
import itertools
import random
import statistics
import tempfile

from peers import OURS  # type: ignore[attr-defined]  # see tls_rows.py
from turns import Measured, Probe, in_turns
import figures
from context import Context
from friend_forms import FORMS, Cluster, Friends, OneRow, TwoRows
from made_up_tables import FIRST_SINCE_MS, Friendship, friendships
from shard_sites import Shards
from sqlite_forms import LAYOUTS, SqliteForm

USERS = 20_000
FRIENDS = 20
TURNS = 7
TURN_US = 10_000  # a round repeats its action for this long, or REPEATS times
REPEATS = 50
SITES = {"1 shard": 1, "3 shards": 3}
COLUMNS = {"list": "List, us", "check": "Check, us", "add": "Add, us",
           "rows": "Rows read per list", "shards": "Shards queried per list",
           "bytes": "Bytes per friendship"}
# The lines of the table. A figure is called "LINE; COLUMN".
LINES = [*(f"{site}; {name}" for site in SITES for name in FORMS),
         *(f"SQLite; {name}" for name in LAYOUTS)]
METRICS = {f"{line}; {metric}": f"{line}; {label}" for line in LINES
           for metric, label in COLUMNS.items()
           if not (line.startswith("SQLite") and metric in ("rows", "shards"))}

AnyForm = TwoRows | OneRow | SqliteForm


class Trial:
    """Exercises one table layout, and checks each result against the stored friendships."""

    def __init__(self, name: str, form: AnyForm, users: int, rows: list[Friendship]) -> None:
        self.name, self.form, self.users = name, form, users
        self.added = rows[-1]
        self.draw = random.Random(1)
        self.times_ms = itertools.count(2 * FIRST_SINCE_MS)
        self.lists: list[Friends] = [[] for _ in range(users)]
        for row in rows:
            self.note(*row)
        self.counts = {"bytes": form.fill(rows) / len(rows)}
        self.list()
        if not isinstance(form, SqliteForm):
            self.counts |= {"rows": form.rows_read, "shards": form.shards_asked}

    def note(self, user: int, other: int, since: int) -> None:
        self.lists[user].insert(0, (since, other))
        self.lists[other].insert(0, (since, user))

    def are_friends(self, user: int, other: int) -> bool:
        return any(friend == other for _, friend in self.lists[user])

    def expect(self, question: str, answer: object, right: object) -> None:
        if answer != right:
            raise RuntimeError(f"{self.name}: {question} is {answer}, must be {right}")

    def list(self, user: int | None = None) -> None:
        user = self.draw.randrange(self.users) if user is None else user
        self.expect(f"the list of {user}", self.form.friends(user), self.lists[user])

    def check(self) -> None:
        """Checks whether two users are friends, which is true for half of the pairs."""
        user, other = self.draw.sample(range(self.users), 2)
        if self.draw.random() < 0.5:
            _, other = self.draw.choice(self.lists[user])
        self.expect(f"the check of {user} and {other}", self.form.check(user, other),
                    self.are_friends(user, other))

    def add(self) -> None:
        while self.are_friends(*(pair := sorted(self.draw.sample(range(self.users), 2)))):
            pass
        row = self.added = (pair[0], pair[1], next(self.times_ms))
        self.form.add(*row)
        self.note(*row)

    def probes(self, repeats: int) -> dict[str, Probe]:
        def median_us(probe: Probe) -> float:
            waits = [probe()]
            while len(waits) < repeats and sum(waits) < TURN_US:
                waits.append(probe())
            return statistics.median(waits)

        probe = self.form.watch.probe
        once = {"list": probe(self.list), "check": probe(self.check), "add": probe(self.add)}
        return {name: functools.partial(median_us, each) for name, each in once.items()}


def run(context: Context) -> tuple[dict, dict]:
    users = context.count(USERS)
    rows = list(friendships(users, FRIENDS))
    trials: dict[Trial, str] = {}  # maps each trial to the build that it is reported under
    measured: Measured[str] = {peer.name: {} for peer in context.builds}
    with contextlib.ExitStack() as stack:
        for (site, count), peer in itertools.product(SITES.items(), context.builds):
            shards = Shards(stack, peer, count)
            cluster = Cluster(shards, stack)
            trials |= {Trial(f"{site}; {name}", form(cluster, users), users, rows): peer.name
                       for name, form in FORMS.items()}
            for node in shards.nodes:  # FRIEND.ADD waits for the disk in any case
                node.call("CONFIG", "SET", "appendfsync", "always")
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="cloakroom-bench-"))
        for number, (name, layout) in enumerate(LAYOUTS.items()):
            form = SqliteForm(layout, f"{folder}/{number}.db")
            stack.callback(form.database.close)
            trials[Trial(f"SQLite; {name}", form, users, rows)] = OURS
        times = in_turns(context, TURNS, {trial: trial.probes(context.count(REPEATS, 4))
                                          for trial in trials})
        for trial, build in trials.items():
            for user in trial.added[:2]:
                trial.list(user)
            its = times[trial] | {metric: [value] for metric, value in trial.counts.items()}
            measured[build] |= {f"{trial.name}; {metric}": its[metric] for metric in its}
    return measured, {}


def cell(metric: str, values: list[float]) -> str:
    return f"{values[0]:,}" if values and metric in ("rows", "shards") else figures.spread_text(
        values)


def table(measured: Measured[str]) -> str:
    lines = [f"Store | Layout | {' | '.join(COLUMNS.values())}"]
    for line in LINES:
        cells = [cell(metric, measured[OURS].get(f"{line}; {metric}", [])) for metric in COLUMNS]
        lines.append(" | ".join([*line.split("; "), *cells]))
    plans = ["Layout in SQLite | List query | Query plan"]
    plans += [f"{name} | `{query}` | `{plan}`" for name, layout in LAYOUTS.items()
              for query, plan in layout.plans().items()]
    return "\n".join(f"| {head} |\n|{'---|' * len(head.split('|'))}\n"
                     + "".join(f"| {line} |\n" for line in body) for head, *body in (lines, plans))
