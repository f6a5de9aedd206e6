"""The methods of Symfony's session and firewall, for the comparison with RedisSessionHandler."""

import random

from differential import Calls, Difference

HEADING = "Differences from RedisSessionHandler"
VALUES = [0, -7, "7", "", "pão|\"", 1.5, None, False, [1, [2]], {"x": 1}]


def draw(rng: random.Random, users: list[str]) -> Calls:
    calls: Calls = []
    for _ in range(rng.randint(1, 6)):
        key, value = rng.choice(["a", "b", "c/x", "7"]), rng.choice(VALUES)
        calls.append(rng.choice([
            *[["login", rng.choice(users)], ["set", key, value]] * 3, ["replace", {key: value}],
            *([name, key] for name in ("get", "has", "remove")), ["migrate", rng.random() < 0.5],
            ["flash", "add", key, value], ["flash", "get", key], ["flash", "all"],
            *([name] for name in ("leave", "user", "clear", "invalidate", "count", "start",
                                  "isStarted", "save", "fail"))]))
    return [["all"], *calls, ["all"], ["flash", "peekAll"]]


DIFFERENCES = [
    Difference("Each attribute is stored separately",
               [[["replace", {"a": 1, "b": 2}]], [["remove", "a"], ["set", "a", 1]],
                [["order", "a", "b"]]],
               lambda steps: steps[-1].calls[0][0] == "order"),
]
