"""Synthetic users and friendships."""

import random
import typing

NS = "web"
COLUMNS = ("email", "username", "name", "pw")
FIRST_SINCE_MS = 1_700_000_000_000

Friendship = tuple[int, int, int]  # two user ids and the start time


def user_of(number: int) -> tuple[str, str, str, str]:
    """Returns a user's values for COLUMNS. As in real data, unique values are not in id order."""
    name = f"u{number * 2654435761 % 2**32:08x}"
    return f"{name}@example.org", name, f"Name-{number}", "$2b$12$" + (name * 6)[:53]


def friendships(users: int, friends: int) -> typing.Iterator[Friendship]:
    """Gives each user `friends` friends, an even number. All friend lists grow at the same pace."""
    since = FIRST_SINCE_MS
    for distance in random.Random(1).sample(range(1, (users + 1) // 2), friends // 2):
        for user in range(users):
            since += 1000
            yield user, (user + distance) % users, since
