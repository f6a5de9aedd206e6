"""The methods of Laravel's session and guards, for the comparison with the driver `redis`."""

import random

from differential import Calls, Difference

HEADING = "Differences from the driver redis"
VALUES = [0, -7, "7", "", "pão|\"", 1.5, None, False, [1, [2]], {"x": 1}]


def draw(rng: random.Random, users: list[str]) -> Calls:
    calls: Calls = []
    for _ in range(rng.randint(1, 6)):
        key, value = rng.choice(["a", "b", "c.x", "c.y"]), rng.choice(VALUES)
        guard = rng.choice(["web", "web", "admin"])
        calls.append(rng.choice([
            *[["login", guard, rng.choice(users)]] * 6, ["push", "list", value],
            *([name, guard] for name in ("logout", "logoutCurrentDevice", "user")),
            *([name, key, value] for name in ("put", "get", "pull", "remember", "flash", "now")),
            *([name, key] for name in ("has", "hasAny", "exists", "missing", "remove", "forget",
                                       "keep", "hasOldInput", "getOldInput", "isValidId")),
            *([name, {key: value}] for name in ("put", "replace", "flashInput")), ["only", [key]],
            *([name, rng.choice(["n", "c.n"]), rng.choice([1, 12, 0.5])]
              for name in ("increment", "decrement")),
            *([name, rng.random() < 0.5] for name in ("regenerate", "migrate")),
            *([name] for name in (
                "flush", "invalidate", "reflash", "ageFlashData", "regenerateToken", "save",
                "restart", "isStarted", "getName", "passwordConfirmed", "readByHandler", "note",
                "note", "changed", "changed", "previousUrl", "fail"))]))
    return [["all"], *calls, ["all"]]


DIFFERENCES = [
    Difference("Each key is stored separately",
               [[["put", {"a": 1, "b": 2}]], [["forget", "a"], ["put", "a", 1]],
                [["order", "a", "b"]]],
               lambda steps: steps[-1].calls[0][0] == "order"),
]
