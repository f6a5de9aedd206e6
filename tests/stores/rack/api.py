"""The session API of Rack and Warden, which calls.rb executes. Rails has most of it too."""

import dataclasses
import random
import typing

from differential import Calls, Difference, Outcome, Step

HEADING = "Differences from Rack's pool"
KEYS = ["cart", "lang", "ключ"]
VALUES = ["3", 3, -2**70, 0.5, "", "pão 🧀", False, None, [], [1], [["a"]], {"deep": 1}]
SKIP, DEFER, DROP, RENEW = (["option", name, True] for name in ("skip", "defer", "drop", "renew"))
CRASH, ALL = ["crash"], ["to_hash"]
ID_CALLS = ("id", "session_id")
RESETS = ("destroy", "regenerate", "reset_session")
USER = "warden.user.default.key"
# The keys that a call may change, by its arguments.
CHANGES: dict[str, typing.Callable[..., typing.Iterable[str]]] = {
    **dict.fromkeys(["[]=", "store", "delete", "push"], lambda key, *_: [key]),
    **dict.fromkeys(["update", "merge!"], lambda changes: changes),
    "login": lambda _, scope, store: [f"warden.user.{scope}.key"] if store else [],
    "logout": lambda scope: [f"warden.user.{scope}.key", f"warden.user.{scope}.session"],
    "note": lambda scope, _: [f"warden.user.{scope}.session"],
}
WRITES = ("[]=", "store", "update", "merge!", "replace")


def only_rack(key: str, value: typing.Any) -> Calls:
    return [["store", key, value], ["replace", {key: value}]]


def draw(rng: random.Random, users: list[str],
         more: typing.Callable[[str, typing.Any], Calls] = only_rack) -> Calls:
    def call() -> list[typing.Any]:
        key, value = rng.choice(KEYS), rng.choice(VALUES)
        scope = rng.choice(["default", "default", "admin"])
        reads = [*([name, key] for name in "[] symbol fetch key? has_key? include?".split()),
                 *([name] for name in ("keys", "values", "each", "empty?", *ID_CALLS)),
                 ["fetch", key, value], ["dig", key, 0], ["user", scope]]
        writes = [["[]=", key, value], ["[]=", key, []], ["update", {key: value}], ["delete", key],
                  ["merge!", {key: value}], ["push", key, value], ["note", scope, value],
                  *more(key, value)]
        logins = [["login", rng.choice(users), scope, rng.random() < 0.85]]
        others = [["logout"], ["logout", scope], ["logout", scope], ["clear"], ["destroy"],
                  ["regenerate"], RENEW, ["option", rng.choice(["expire_after", "max_age"]), 9000]]
        return rng.choice(rng.choices([reads, writes, logins, others], [5, 5, 2, 2])[0])

    calls = [call() for _ in range(rng.randint(1, 5))]
    if rng.random() < 0.15:
        # The pool holds the very objects, so it keeps a change inside of one without saving.
        calls = [each for each in calls if each[0] not in ("push", "note", "flash", "flashes")]
        first = rng.choice([SKIP, DEFER, DROP, CRASH])
        # After `drop`, a second reset makes the pool raise NoMethodError.
        calls = [first, *(each for each in calls if first != DROP or each[0] not in RESETS)]
    return [*calls, ALL]


def has(calls: Calls, *names: str) -> bool:
    return any(call[0] in names for call in calls)


def logs_in(calls: Calls) -> bool:
    return any(call[0] == "login" and call[3] for call in calls)


def data(outcome: Outcome) -> dict[str, typing.Any]:
    return {key: value for key, value in outcome.body[-1].items() if value is not None}


def stored(steps: list[Step]) -> dict[str, typing.Any]:
    """What our store must hold for the browser after these steps, in which nothing has differed."""
    if not steps:
        return {}
    *earlier, step = steps
    before = {} if has(step.calls, *RESETS) else stored(earlier)
    if DROP in step.calls:
        return {}
    if SKIP in step.calls or CRASH in step.calls:
        gone = deleted_by_logouts(step.calls, before)
        gone |= users(before) if owner(earlier) in gone else set()
        return {key: value for key, value in before.items() if key not in gone}
    if DEFER in step.calls and not (before or step.ours.user or users(data(step.ours))):
        return data(step.ours) if RENEW in step.calls else {}
    return with_flash(step)


def with_flash(step: Step) -> dict[str, typing.Any]:
    """Rails sweeps and stores the flash after the calls, so only its presence is known."""
    session = data(step.ours)
    for name, *_ in step.calls:
        if name == "flash":
            session["flash"] = ...
        elif name == "reset_session" or name == "flashes" and session.get("flash") is not ...:
            session.pop("flash", None)
    return session


def users(session: dict[str, typing.Any]) -> set[str]:
    return {key for key in session if key.startswith("warden.user.") and key.endswith(".key")}


def deleted_by_logouts(calls: Calls, session: dict[str, typing.Any]) -> set[str]:
    """Without a scope, Warden deletes the keys of those that the request has used, and clears."""
    used, gone = set(), set()
    for name, *args in calls:
        if name in ("login", "user", "note"):
            used.add(args[name == "login"])
        elif name == "logout":
            gone |= {key for scope in args or used if f"warden.user.{scope}.key" in session
                     for key in CHANGES[name](scope)}
    return gone


def owner(steps: list[Step]) -> str | None:
    """The key of the scope to which the session belongs."""
    if not (session := stored(steps)):
        return None
    before, key = stored(steps[:-1]), owner(steps[:-1])
    if key in session and session[key] == before[key] and (
            key not in deleted_by_logouts(steps[-1].calls, before)):
        return key
    return next((each for each in session if each in users(session)), None)


def id_item(steps: list[Step], at: int) -> str | None:
    """The item of the README that lets the id at this place of the last request differ."""
    step, began = steps[-1], stored(steps[:-1])
    ours, earlier, later = step.ours.body[at], step.calls[:at], step.calls[at:]
    if ours == "<no id>":
        unsendable = SKIP in step.calls or DROP in step.calls
        lacks_session = not began or has(earlier, *RESETS)
        return "Empty sessions" if lacks_session and (
            unsendable or not has(earlier, *WRITES) and not logs_in(earlier)) else None
    if (ours, step.usual.body[at]) == ("<another id>", "<the cookie's id>") and not began and (
            CRASH in step.calls or DEFER in step.calls):
        return "Empty sessions"  # for which only the pool has a cookie

    def replaces(calls: Calls) -> bool:
        return RENEW in calls or logs_in(calls) or has(calls, *RESETS) or (
            has(calls, "logout", "clear", "replace") and bool(users(began) or logs_in(step.calls)))

    if ours == "<the cookie's id>":
        return "The id" if replaces(step.calls) else None
    return "The id" if replaces(step.calls if CRASH in step.calls else later) else None


def id_items(steps: list[Step]) -> set[str | None]:
    """Empty unless only ids differ and the README explains each."""
    step = steps[-1]
    if (step.ours.status, step.ours.user) != (step.usual.status, step.usual.user):
        return set()
    items = {id_item(steps, at) if call[0] in ID_CALLS else None
             for at, call in enumerate(step.calls) if step.ours.body[at] != step.usual.body[at]}
    return set() if None in items else items


def began_as_stored(steps: list[Step]) -> bool:
    """Whether the last request differs only as it must if our store began with what it must hold.
    Each key that no call changes has that value, and each other key the pool's."""
    step, began = steps[-1], stored(steps[:-1])
    if step.ours.status != step.usual.status:
        return False
    if has(step.calls, "clear", "replace", "destroy", "reset_session") or ["logout"] in step.calls:
        return data(step.ours) == data(step.usual)
    changed = {key for call in step.calls for key in CHANGES.get(call[0], lambda *_: [])(*call[1:])}
    unknown = {"flash", *(key for call in step.calls if call[0] in ("push", "note")
                          for key in CHANGES[call[0]](*call[1:]))}
    ours, usual = data(step.ours), data(step.usual)
    return all(ours.get(key) == (usual if key in changed else began).get(key)
               for key in {*ours, *usual, *began} - unknown)


def caused_by(cause: typing.Callable[[list[Step]], bool]) -> typing.Callable[[list[Step]], bool]:
    """Another user shows in the request that causes it, and other data in a later one."""
    def explains(steps: list[Step]) -> bool:
        step = steps[-1]
        if step.ours.user != step.usual.user and cause(steps):
            same_user = dataclasses.replace(step.usual, user=step.ours.user)
            rest = [*steps[:-1], dataclasses.replace(step, usual=same_user)]
            return step.ours.user == stored(steps).get(USER) and (
                step.ours == same_user or bool(id_items(rest)))
        return len(steps) > 1 and cause(steps[:-1]) and began_as_stored(steps) and \
            step.ours.user == stored(steps).get(USER)
    return explains


def deferred_without_session(steps: list[Step]) -> bool:
    """The pool has given an empty session a cookie, under which `defer` can store."""
    return DEFER in steps[-1].calls and not stored(steps[:-1]) and not stored(steps)


def empty_session(steps: list[Step]) -> bool:
    return "Empty sessions" in id_items(steps) or caused_by(deferred_without_session)(steps)


def final_id(steps: list[Step]) -> bool:
    return "The id" in id_items(steps)


def early_logout(steps: list[Step]) -> bool:
    calls = steps[-1].calls
    return (SKIP in calls or CRASH in calls) and not has(calls, *RESETS) and \
        users(stored(steps)) < users(stored(steps[:-1]))


def withheld_cookie(steps: list[Step]) -> bool:
    calls = steps[-1].calls
    if SKIP in calls:
        return (RENEW in calls or logs_in(calls)) and bool(stored(steps))
    return DEFER in calls and has(calls, "regenerate") and bool(users(stored(steps)))


LOGIN = ["login", "ana", "default", True]
DIFFERENCES = [
    Difference("Empty sessions", [[["clear"], ALL], [["id"], ALL]], empty_session),
    Difference("The id", [[LOGIN, ["id"], ALL]], final_id),
    Difference("Logouts", [[LOGIN, ALL], [CRASH, ["logout", "default"], ALL]],
               caused_by(early_logout)),
    Difference("`skip` and `defer`", [[LOGIN, ALL], [SKIP, RENEW, ALL]],
               caused_by(withheld_cookie)),
]
