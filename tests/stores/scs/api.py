"""The calls of scs and of gorilla/sessions, for the comparison with their usual Redis stores.
../go/calls.go makes them."""

import random

WEIGHTS = {"set": 6, "get": 1, "mutate": 2, "unset": 2, "pop": 1, "push": 1, "clear": 0.5,
           "user": 1, "login": 1, "renew": 1, "logout": 1, "save": 1, "hours": 1, "id": 1,
           "status": 1}


def draw_for_drop_in(rng: random.Random, users: list[str]) -> list[dict[str, object]]:
    names = rng.choices(list(WEIGHTS), list(WEIGHTS.values()), k=rng.randint(1, 5))
    return [{"name": name, "value": rng.randrange(100),
             "key": rng.choice(users if name in ("user", "login") else ["a", "b", "user"]
                               if name in ("unset", "pop") else "ab")}
            for name in ["all", *names, "all"]]
