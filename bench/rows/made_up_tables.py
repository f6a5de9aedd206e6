"""Made-up users and friendships."""

import random
import typing

NS = "web"
COLUMNS = ("email", "username", "name", "pw")
FIRST_SINCE_MS = 1_700_000_000_000

Friendship = tuple[int, int, int]  # two users, and since when


def user_of(number: int) -> tuple[str, str, str, str]:
    """The values of COLUMNS. The unique ones do not rise with `number`, as real ones do not."""
    name = f"u{number * 2654435761 % 2**32:08x}"
    return f"{name}@example.org", name, f"Name-{number}", "$2b$12$" + (name * 6)[:53]


def friendships(users: int, friends: int) -> typing.Iterator[Friendship]:
    """Gives each user from 0 on `friends` friends, an even number. All lists grow side by side."""
    since = FIRST_SINCE_MS
    for distance in random.Random(1).sample(range(1, (users + 1) // 2), friends // 2):
        for user in range(users):
            since += 1000
            yield user, (user + distance) % users, since
