"""The session API of Flask and Flask-Login, for the comparison with Flask-Session."""

import random

from differential import Calls, Difference, Step

HEADING = "Differences from Flask-Session"
VALUES = [0, -7, 2**60, 1.5, "7", "", "pão 🧀\n", None, True, [1, [2]], {"b": 1, " t": {}}]
PLAIN = """items items values copy clear regenerate sid permanent flashes user fresh remembered
    confirm logout""".split()


def draw(rng: random.Random, users: list[str]) -> Calls:
    calls = []
    for _ in range(rng.randint(1, 5)):
        key, value = rng.choice(["a", "a", "é b", ""]), rng.choice(VALUES)
        options = rng.choice([{}, {}, {}, {"fresh": False}, {"remember": True}])
        calls.append(rng.choice([
            *([name] for name in PLAIN),
            *([name, key] for name in ("get", "pop", "__getitem__", "__delitem__", "__contains__")),
            *([name, key, value] for name in
              ("__setitem__", "__setitem__", "setdefault", "get", "pop", "nest")),
            *(["login", user, options] for user in users),
            ["update", {key: value, "c": 1}], ["append", value], ["popitem", value],
            ["flash", key], ["assign", "modified", True],
            ["assign", "permanent", rng.random() < 0.5]]))
    return calls + [["status", rng.choice([404, 500])]] * (rng.random() < 0.1)


def made(steps: list[Step], *names: str) -> bool:
    return any(call[0] in names for step in steps for call in step.calls)


def differs_only_in(step: Step, *names: str) -> bool:
    ours, usual = step.ours, step.usual
    return (ours.status, ours.user) == (usual.status, usual.user) and all(
        one == other or call[0] in names
        for call, one, other in zip(step.calls, ours.body, usual.body))


def had_second_cookie(steps: list[Step]) -> bool:
    """Flask-Login's cookie shows in `login_remembered`, and logs its user in after `clear`."""
    first = next((at for at, step in enumerate(steps) for call in step.calls
                  if call[0] == "login" and call[2].get("remember")), None)
    last = steps[-1]
    return first is not None and (
        differs_only_in(last, "remembered", "sid") or made(steps[first:], "clear")
        and last.ours.status == last.usual.status and last.ours.user in (None, last.usual.user))


def was_empty(steps: list[Step]) -> bool:
    return differs_only_in(steps[-1], "sid", "permanent") and (
        len(steps) == 1 or steps[-2].ours.user is None or steps[-1].ours.user is None
        or made(steps, "assign") and differs_only_in(steps[-1], "permanent"))


DIFFERENCES = [
    Difference("New ids", [[["sid"], ["login", "ana", {}]]],
               lambda steps: made(steps[-1:], "login", "confirm", "clear")
               and differs_only_in(steps[-1], "sid")),
    Difference("Empty sessions", [[["append", 1]], [["pop", "list"], ["pop", "_fresh", False],
                                                    ["sid"]]], was_empty),
    Difference("Values", [[["nest", 1, 2]], [["nested_keys"]]],
               lambda steps: differs_only_in(steps[-1], "nested_keys")),
    Difference("Remember me", [[["login", "ana", {"remember": True}]], [["clear"]]],
               had_second_cookie),
    Difference("Streams and WebSockets", [[["login", "ana", {}]], [["stream"], ["regenerate"]]],
               lambda steps: made(steps[-1:], "stream")),
]
