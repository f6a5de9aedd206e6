"""Django's session API, for the comparison with its `db` engine."""

import random

from differential import Calls, Difference, Step

HEADING = "Differences from the db engine"
VALUES = [0, -7, 2**70, 1.5, "7", "", "pão 🧀\n", None, True, [1, [2]], {"b": 1, "a": {}}]
PLAIN = """keys values items clear flush cycle_key save create delete load exists old_exists
    is_empty session_key session_key flags modify user logout token_login clear_expired
    set_test_cookie test_cookie_worked delete_test_cookie get_expiry_age get_expiry_date
    get_expire_at_browser_close get_session_cookie_age""".split()


def draw(rng: random.Random, users: list[str]) -> Calls:
    calls = []
    for _ in range(rng.randint(1, 5)):
        key, value = rng.choice(["a", "a", "é b", ""]), rng.choice(VALUES)
        name, *args = rng.choice([
            *([name] for name in PLAIN),
            *([name, key] for name in
              ("get", "pop", "has_key", "__getitem__", "__delitem__", "__contains__")),
            *([name, key, value] for name in ("set", "set", "set", "setdefault", "get", "pop")),
            *(["login", user] for user in users * 2),
            ["update", {key: value, "c": 1}], ["append", value], ["recode", {key: value}],
            ["save", True], ["pop", "_auth_user_id", None], ["delete", "unknown key"],
            ["set_expiry", rng.choice([None, 0, 7200, 90 * 86400])],
            ["expire_at", "2100-01-01T00:00:00+00:00"]])
        calls.append([rng.choice(["", "await "]) + name, *args])
    endings = [["status", 404], ["status", 500], ["expire_at", "2001-01-01T00:00:00+00:00"]]
    return calls + [rng.choice(endings)] * (rng.random() < 0.12)


def made(step: Step, *names: str) -> bool:
    return any(call[0].removeprefix("await ") in names for call in step.calls)


def failed_with_new_key(steps: list[Step]) -> bool:
    """Data that only our store has kept can show at any later request."""
    last, was = steps[-1], steps[-2].ours.user if len(steps) > 1 else None
    if last.ours.user not in (last.usual.user, was):
        return False
    suspects = steps if last.ours.user == last.usual.user else [last]
    return any(step.ours.status == 500 and step.calls[-1] == ["status", 500]
               and made(step, "cycle_key", "login", "create", "save", "token_login")
               for step in suspects)


def used_ended_key(steps: list[Step]) -> bool:
    last = steps[-1]
    ended = any(made(step, "delete") for step in steps)
    return ended and (
        made(last, "login") and last.usual.status == 400 or last.ours.user == last.usual.user
        and made(last, "is_empty", "session_key", "save", "clear", "modify", "token_login"))


DIFFERENCES = [
    Difference("Server errors", [[["login", "ana"]], [["cycle_key"], ["status", 500]]],
               failed_with_new_key),
    Difference("Keys without a session", [[["set", "a", 1]], [["delete"]], [["session_key"]]],
               used_ended_key),
    Difference("A login saves", [[["login", "ana"]], [["set", "a", 1], ["login", "ana"], ["load"]]],
               lambda steps: made(steps[-1], "login", "token_login") and made(steps[-1], "load")
               and steps[-1].ours.user == steps[-1].usual.user),
    Difference("Streams and WebSockets", [[["login", "ana"]], [["stream"], ["cycle_key"]]],
               lambda steps: made(steps[-1], "stream")),
]
