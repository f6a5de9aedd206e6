"""Benchmarks of FRIEND.*: listing friends, memory per friendship, and table layouts."""

import functools
import random
import sqlite3
import typing

from peers import Peer, Running  # type: ignore[attr-defined]  # see tls_rows.py
import one_row_or_two
from context import Context
from made_up_tables import FIRST_SINCE_MS, NS, friendships
from redis_tools import CLIENTS, PIPELINE, RANDOM, pipe, pipelined_cpu_us
from row import Row
from turns import in_turns

PAGE = 20
LISTS, LIST_SIZE = 1000, 200
SHAPES = {"50,000 users with 20 friends": (50_000, 20),
          "5,000 users with 200 friends": (5000, 200)}


def befriend(server: Running, rows: typing.Iterable[tuple[int | str, int, int]]) -> None:
    """Stores friendships. Redis and Valkey get a sorted set for each user."""
    pipe(server.port, (f"FRIEND.ADD {NS} {user} {other} SINCE {since}" if server.peer.is_cloakroom
                       else f"ZADD f:{user} {since} {other}\r\nZADD f:{other} {since} {user}"
                       for user, other, since in rows))


def run_list(context: Context) -> tuple[dict, dict]:
    lists, requests, draw = context.count(LISTS, 2), context.count(16_000), random.Random(1)
    rows = [(f"{user:012}", other, FIRST_SINCE_MS + draw.randrange(10**11))
            for user in range(lists) for other in draw.sample(range(1_000_000), LIST_SIZE)]
    ours = ("FRIEND.LIST", NS, RANDOM, "COUNT", PAGE)
    plain = ("ZREVRANGE", f"f:{RANDOM}", 0, PAGE - 1, "WITHSCORES")
    running = context.filled(lambda server: befriend(server, rows))
    return in_turns(context, 5, {
        name: {"cpu_us": functools.partial(pipelined_cpu_us, server, requests, lists,
                                           *(ours if server.peer.is_cloakroom else plain))}
        for name, server in running.items()}), {}


def run_memory(context: Context) -> tuple[dict, dict]:
    def friendship_bytes(peer: Peer, users: int, friends: int) -> float:
        users = context.count(users, friends + 1)
        with peer.start() as server:
            before = server.rss()
            befriend(server, friendships(users, friends))
            # A scaled-down run does not wait for the allocator to settle.
            after = server.settled_rss(within=10 * context.scale)
            return float(after - before) / (users * friends // 2)

    return context.once(lambda peer: {name: friendship_bytes(peer, *shape)
                                      for name, shape in SHAPES.items()}), {}


ROWS = [
    Row("friend-list", f"FRIEND.LIST against ZREVRANGE WITHSCORES: the newest {PAGE} of "
        f"{LIST_SIZE} friends; {CLIENTS} clients, pipeline {PIPELINE}", run_list,
        {"cpu_us": "CPU, us"}),
    Row("rss-friendships", "RSS of FRIEND.ADD, against an element in each of two sorted sets",
        run_memory, {name: f"{name}, B per friendship" for name in SHAPES}),
    Row("friendships", f"one client, {one_row_or_two.USERS:,} users with "
        f"{one_row_or_two.FRIENDS} friends each, stored as one row or as two",
        one_row_or_two.run, one_row_or_two.METRICS,
        table=one_row_or_two.table,
        tools=lambda: {"sqlite": sqlite3.sqlite_version, "pinning": "none"}),
]
