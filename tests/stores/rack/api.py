"""The session API of Rack and Warden, which calls.rb executes. Rails has most of it too."""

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


def has(step: Step, *names: str) -> bool:
    return any(call[0] in names for call in step.calls)


def only_ids_differ(step: Step) -> bool:
    def rest(outcome: Outcome) -> tuple[object, ...]:
        return outcome.status, outcome.user, [
            result for call, result in zip(step.calls, outcome.body) if call[0] not in ID_CALLS]
    return rest(step.ours) == rest(step.usual)


def final_id(steps: list[Step]) -> bool:
    """An id that is not the cookie's needs a later call that replaces it, or a failed request."""
    step = steps[-1]
    return only_ids_differ(step) and all(
        ours in (usual, "<the cookie's id>") or CRASH in step.calls or DEFER in step.calls or any(
            call == RENEW or call[0] in ("login", "logout", "clear", "replace", *RESETS)
            for call in step.calls[at:])
        for at, (ours, usual) in enumerate(zip(step.ours.body, step.usual.body)))


def empty_session(steps: list[Step]) -> bool:
    """Without a session, `defer` has no cookie under which it could store."""
    def began_empty(at: int) -> bool:
        return at == 0 or any(each in steps[at - 1].calls for each in (SKIP, DEFER, DROP, CRASH)) \
            or all(value is None for value in steps[at - 1].ours.body[-1].values())

    last = len(steps) - 1
    if only_ids_differ(steps[last]):
        return "<no id>" in steps[last].ours.body and (
            began_empty(last) or has(steps[last], *RESETS))
    return last > 0 and DEFER in steps[last - 1].calls and began_empty(last - 1)


def cause(steps: list[Step]) -> list[Step]:
    """Another user shows in the request that causes it, and other data in the next one."""
    if steps[-1].ours.status != steps[-1].usual.status:
        return []
    return steps[-1:] if steps[-1].ours.body == steps[-1].usual.body else steps[-2:]


def early_logout(steps: list[Step]) -> bool:
    return any((SKIP in step.calls or CRASH in step.calls) and has(step, "logout")
               for step in cause(steps))


def withheld_cookie(steps: list[Step]) -> bool:
    return any(SKIP in step.calls and (RENEW in step.calls or has(step, "login"))
               or DEFER in step.calls and has(step, "regenerate") for step in cause(steps))


LOGIN = ["login", "ana", "default", True]
DIFFERENCES = [
    Difference("Empty sessions", [[["clear"], ALL], [["id"], ALL]], empty_session),
    Difference("The id", [[LOGIN, ["id"], ALL]], final_id),
    Difference("Logouts", [[LOGIN, ALL], [CRASH, ["logout", "default"], ALL]], early_logout),
    Difference("`skip` and `defer`", [[LOGIN, ALL], [SKIP, RENEW, ALL]], withheld_cookie),
]
