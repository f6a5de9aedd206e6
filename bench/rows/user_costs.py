"""The latency of logins and USER.* for one client, on a single server and on three shards."""

import contextlib
import functools
import itertools
import random
import typing

from peers import LOG  # type: ignore[attr-defined]  # see tls_rows.py
from context import Context
from figures import ratios
from holdings import named
from made_up_tables import NS, user_of
from redis_tools import pipe
from resp import Connection
from shard_sites import Shards
from turns import Probe, Stopwatch, in_turns, median_of

USERS = 100_000
TURNS = 7
# Sets of four field names, keyed by the number of unique fields.
NAMES = {0: ("mail", "nick", "name", "pw"), 2: ("email", "username", "name", "pw")}


def creation(user: int, unique: int) -> tuple:
    return ("USER.CREATE", NS, user, "FIELDS", 4,
            *itertools.chain(*zip(NAMES[unique], user_of(user))))


class Site:
    """An application with one connection. Users with ids below `count` exist."""

    def __init__(self, client: Connection, count: int) -> None:
        self.watch = Stopwatch()
        self.call = functools.partial(self.watch.call, client)
        self.any_user = functools.partial(random.Random(1).randrange, count)
        self.new_users = itertools.count(count)

    def get(self) -> None:
        if self.call("USER.GET", NS, self.any_user()) is None:
            raise RuntimeError("USER.GET misses a user")

    def find(self) -> dict[bytes, typing.Any]:
        found = self.call("USER.FIND", NS, "email", user_of(self.any_user())[0])
        if found is None:
            raise RuntimeError("USER.FIND misses a user")
        return named(found)

    def login(self) -> None:
        user = self.find()
        self.call("SESSION.CREATE", NS, user[b"id"], "AUTHAT", user[b"at"])

    def scan(self) -> None:
        """Looks for an email that nobody has, as each sign-up would without the index."""
        cursor = None
        while cursor != b"0":
            cursor, _ = self.call("USER.SCAN", NS, "CURSOR", cursor or 0, "COUNT", 1000, "FIELDS",
                                  1, "email")

    def create(self, unique: int) -> None:
        self.call(*creation(next(self.new_users), unique))

    def probes(self) -> dict[str, Probe]:
        actions: dict[str, tuple[int, typing.Callable[[], object]]] = {
            "login": (200, self.login), "get": (100, self.get), "find": (100, self.find),
            **{f"create_{unique}": (20, functools.partial(self.create, unique))
               for unique in NAMES}}
        return {name: median_of(count, self.watch.probe(action))
                for name, (count, action) in actions.items()}


def run(context: Context) -> tuple[dict, dict]:
    count, stack = context.count(USERS), context.stack
    sites = {}
    for peer in context.builds:
        for shards, server in ((1, stack.enter_context(peer.start(*LOG, core=None))),
                               (3, Shards(stack, peer, 3).server(0))):
            # Claiming a unique value in another shard blocks the connection.
            pipe(server.port, (" ".join(map(str, creation(user, 2))) for user in range(count)),
                 context.count(100, 1))
            client = stack.enter_context(contextlib.closing(server.connect()))
            sites[peer.name, shards] = Site(client, count)
    # Scans are measured first, while all tables still have `count` users.
    scans = in_turns(context, 1, {side: {"scan": site.watch.probe(site.scan)}
                                  for side, site in sites.items()})
    rest = in_turns(context, TURNS, {side: site.probes() for side, site in sites.items()})

    def figures_of(build: str) -> dict[str, list[float]]:
        one, three = (rest[build, shards] | scans[build, shards] for shards in (1, 3))
        return {metric: values for name in one for metric, values in (
            (name, one[name]), (f"{name}_times", ratios(three[name], one[name])),
            (f"{name}_shards_us", three[name]))}

    return {peer.name: figures_of(peer.name) for peer in context.builds}, {}
