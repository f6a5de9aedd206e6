"""PHP's session functions, for the comparison with the handler of phpredis."""

import random
import re

from differential import Calls, Difference, Step

HEADING = "Differences from phpredis"
VALUES = [0, -7, "7", "", "pão|\"", 1.0, None, False, [1, [2]], {"x": 1}]


def draw(rng: random.Random, users: list[str]) -> Calls:
    calls: Calls = []
    for _ in range(rng.randint(1, 4)):
        key, value = rng.choice("abc"), rng.choice(VALUES)
        login, renew = ["set", "user", rng.choice(users)], ["regenerate_id", rng.random() < 0.5]
        calls += rng.choice([
            [login], [login, renew], [renew, login], [renew], [["unset", "user"]],
            [["get", key]], [["unset", key]], [["push", value]],
            *([[name, key, value]] for name in (
                "set", "set", "mutate", "decode", "at_shutdown", "in_destructor")),
            *([[name]] for name in (
                "clear", "unset_all", "create_id", "own_id", "write_close", "abort", "destroy",
                "read_and_close", "gc", "reset"))])
        # With phpredis, the next start would use the request's id while the cookie has the new one.
        if calls[-1] == ["destroy"] and {"own_id", "regenerate_id"} & {each[0] for each in calls}:
            calls[-1] = ["own_id"]
    return [["all"], *calls, ["all"], *rng.choices([["encode"], ["id"], ["fail"]], [12, 4, 1])]


def draw_for_drop_in(rng: random.Random, users: list[str]) -> Calls:
    """Adds shared values, other orders of the keys, other ids, and the session's exact text."""
    calls = draw(rng, users)
    for _ in range(rng.randint(0, 2)):
        record = rng.choice(["7", "a-record-with-an-id-that-is-long-enough"]) + users[0]
        calls[(at := rng.randint(1, len(calls) - 1)):at] = rng.choice([
            [["mutate", "a", 1], ["share"]], [["alias", *rng.sample("abc", 2)]], [["sort"]],
            [["cycle", rng.choice("abc")]], [["record", record, rng.choice(VALUES)]],
            [["set", "_cloakroom_id", 1]], [["set", "a", "a:1:{i:0;r:1;}"]], [["destroy"]]])
    # A logout also ends the id that a renewal has kept alive, where phpredis leaves it logged in.
    if ["destroy"] in calls:
        last = len(calls) - calls[::-1].index(["destroy"])
        calls[:last] = [["regenerate_id", True] if each == ["regenerate_id", False] else each
                        for each in calls[:last]]
    return [["text"], *calls, *rng.choices([["text"], ["output"]], [4, 1])]


def names(step: Step) -> list[str]:
    return [call[0] for call in step.calls]


def only_last_differs(step: Step, name: str) -> bool:
    ours, usual = ((each.status, each.user, each.body[:-1]) for each in (step.ours, step.usual))
    return names(step)[-1] == name and ours == usual


def login_without_renewal(steps: list[Step]) -> bool:
    """Looks at the calls since the session was last opened."""
    step = steps[-1]
    opened = max((at for at, name in enumerate(names(step))
                  if name in ("write_close", "read_and_close", "abort")), default=0)
    return (only_last_differs(step, "id") and "regenerate_id" not in names(step)[opened:]
            and ["set", "user", step.ours.user] in step.calls[opened:])


def empty_session(steps: list[Step]) -> bool:
    return only_last_differs(steps[-1], "id") and steps[-1].ours.body[-2] == {}


def reread_after_renewal(steps: list[Step]) -> bool:
    """The effect may show only in the next request that does not fail."""
    shown = max((at for at, step in enumerate(steps[:-1]) if step.ours.status == 200), default=0)
    between = "(?:(?!write_close|read_and_close).)*"
    return steps[-1].ours.status == steps[-1].usual.status and any(
        re.search(f"regenerate_id{between}(abort|reset)", str(names(step)))
        for step in steps[shown:])


DIFFERENCES = [
    Difference("A login gets a new id", [[["set", "a", 1]], [["set", "user", "ana"], ["id"]]],
               login_without_renewal),
    Difference("An empty session has no cookie", [[["all"], ["id"]]], empty_session),
    Difference("A renewal moves the session",
               [[["set", "a", 1]], [["regenerate_id", True], ["abort"], ["all"]]],
               reread_after_renewal),
    Difference("Each key is stored separately",
               [[["mutate", "a", 1], ["share"]], [["mutate", "a", 2], ["all"]]],
               lambda steps: any("share" in names(step) for step in steps)),
    Difference("Output is buffered", [[["output"]]],
               lambda steps: only_last_differs(steps[-1], "output")),
]
