"""The calls of calls.js for the differential test, and how the store differs from connect-redis."""

import random
from collections.abc import Callable

from differential import Calls, Difference, Step

HEADING = "Differences from connect-redis"
VALUES = [0, 1.5, "", "pão 🧀", None, True, [1, [2]], {"x": {"y": None}}]
NEW_ID = {"regenerate", "renew", "login", "logout"}
READS = {"reload", "storeGet", "storeLoad"}
BY_ID = {"id", "storeGet", "storeLoad", "storeSet", "storeTouch", "storeDestroy", "oldId"}


def draw(rng: random.Random, users: list[str]) -> Calls:
    def one() -> list:
        key, keep = rng.choice("abc"), {"keepSessionInfo": rng.random() < 0.5}
        common = [["get", key], ["set", key, rng.choice(VALUES)], ["delete", key], ["data"], ["id"],
                  ["push", rng.choice(VALUES)], ["save"], ["reload"], ["renew"], ["user"],
                  ["login", rng.choice(users), keep]]
        rare = [["touch"], ["resetMaxAge"], ["regenerate"], ["destroy"], ["unset"], ["cookie"],
                ["maxAge", rng.choice([None, 1, 2000])], ["expires", 48], ["logout", keep],
                ["login", rng.choice(users), {"session": False}], ["delete", "passport"],
                ["assignUser", rng.choice(users)], ["storeGet"], ["storeLoad"], ["storeSet"],
                ["storeTouch"], ["storeDestroy"], ["status", 401], ["flushHeaders"]]
        return rng.choice(common * 3 + rare)

    calls = [one() for _ in range(rng.randint(1, 5))]
    # A failure at the end of a streamed response closes the connection: nothing is left to compare.
    if {"assignUser", "storeDestroy"} & {call[0] for call in calls}:
        calls = [call for call in calls if call[0] != "flushHeaders"]
    return [["data"], *calls]


def draw_for_drop_in(rng: random.Random, users: list[str]) -> Calls:
    """Adds more calls by id, a new id without a destroy, and a save that nobody waits for."""
    calls = draw(rng, users)
    for _ in range(rng.randint(0, 2)):
        calls.insert(rng.randint(1, len(calls)), rng.choice([
            ["storeCopy", rng.choice("abc")], ["storeEdit", rng.choice("abc")], ["generate"],
            ["saveWithoutWaiting"], ["storeDestroy"], ["assignUser", rng.choice(users)],
            ["storeClear" if rng.random() < 0.2 else "storeLength"], ["maxAge", -1], ["oldId"]]))
    return calls


def names(step: Step) -> list[str]:
    return [call[0] for call in step.calls]


def differing(step: Step) -> set[str]:
    """The calls whose results differ, or "outcome" if the status or the user does."""
    if (step.ours.status, step.ours.user) != (step.usual.status, step.usual.user):
        return {"outcome"}
    return {name for name, ours, usual in zip(names(step), step.ours.body, step.usual.body)
            if ours != usual}


def follows(step: Step, first: set[str], then: set[str]) -> bool:
    return any(name in first and then & set(names(step)[at + 1:])
               for at, name in enumerate(names(step)))


def began_empty(step: Step) -> bool:
    return step.ours.status < 500 and step.ours.body[0] == {}


def only(call: str) -> Callable[[list[Step]], bool]:
    return lambda steps: differing(steps[-1]) == {call}


def login_replaces_id(steps: list[Step]) -> bool:
    last = steps[-1]
    return ("assignUser" in names(last) and differing(last) <= BY_ID
            or follows(last, {"assignUser"}, {"storeDestroy"})
            or any(follows(step, {"assignUser"}, {"unset"}) for step in steps[-2:])
            # The login has sent its cookie, although the request has emptied the session again.
            or began_empty(last) and differing(last) <= BY_ID
            and any(follows(step, {"assignUser"}, {"delete"}) for step in steps[:-1]))


def no_cookie(steps: list[Step]) -> bool:
    last = steps[-1]
    return "flushHeaders" in names(last) and (
        "NOCOOKIE" in str(last.ours.body)
        or ["delete", "passport"] in last.calls and last.ours.user is None
        and follows(last, {"flushHeaders"}, {"unset", *READS})
        or follows(last, NEW_ID, {"flushHeaders"}) and follows(last, {"flushHeaders"}, READS))


def ended_stays_ended(steps: list[Step]) -> bool:
    """Ours has refused a write, or has nothing where connect-redis has stored the session again."""
    last = steps[-1]
    if "storeDestroy" in names(last) and "NOSESSION" in str(last.ours.body):
        return True
    return (follows(last, {"storeDestroy"}, {"save", "storeSet"}) and last.ours.user is None
            or "storeDestroy" in names(last) and last.ours.user is None and bool(last.usual.user)
            or any("storeDestroy" in names(step) for step in steps[-2:-1]) and began_empty(last))


def logout_leaves_nothing(steps: list[Step]) -> bool:
    last = steps[-1]
    if ({"regenerate", "renew", "logout"} & set(names(last)) and differing(last) == {"id"}
            and last.ours.user is None and "<the request's id>" in str(last.usual.body)):
        return True
    return (began_empty(last) and any(NEW_ID & set(names(step)) for step in steps[:-1])
            and (differing(last) <= BY_ID | {"cookie"} or "reload" in names(last))
            or any({"flushHeaders", "unset"} & set(names(step)) and began_empty(step)
                   for step in steps[-2:-1]) and began_empty(last))


def lifetime_is_saved(steps: list[Step]) -> bool:
    return only("cookie")(steps) and any({"maxAge", "expires"} & set(names(s)) for s in steps)


CART, LOGIN = [["set", "a", 1]], [["login", "ana", {}]]
DIFFERENCES = [
    Difference("A login always replaces the id", [CART, [["id"], ["assignUser", "ana"]]],
               login_replaces_id),
    Difference("A new id is sent with the headers", [CART, [["flushHeaders"], *LOGIN]], no_cookie),
    Difference("An ended session stays ended", [LOGIN, [["storeDestroy"], *CART, ["save"]]],
               ended_stays_ended),
    Difference("A renewal has a grace period", [LOGIN, [["renew"], ["oldId"]]], only("oldId")),
    Difference("A logout leaves no empty session", [LOGIN, [["regenerate"]], [["data"], ["id"]]],
               logout_leaves_nothing),
    Difference("The cookie's lifetime is data", [CART, [["maxAge", 1]], [["cookie"]]],
               lifetime_is_saved),
    Difference("Sessions cannot be listed", [[["storeAll"]]], only("storeAll")),
]
