"""Random calls of the servlet API and of the repository, for shop/Calls.java."""

import random

from differential import Calls

PRINCIPAL = "org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME"
NAMES = ["cart", "lang", ".created", "..interval", "", "sessionAttr:é🧀"]
VALUES = ["3", "", 7, None, [1, 2, 3], {"a": [True]}]


def draw_for_drop_in(rng: random.Random, users: list[str]) -> Calls:
    """Draws no negative interval, with which Spring's repository drops a session from its index.
    Zero would leave a dead cookie, which only that repository deletes at the next logout."""
    def call() -> list[object]:
        name, user = rng.choice(NAMES), rng.choice(users)
        return rng.choice([
            *[["set", name, rng.choice(VALUES)], ["get", name]] * 3, ["set", "cart", [1, 2, 3]],
            ["shrink", "cart"], ["get", "cart"], ["remove", name], ["names"], ["id"], ["renew"],
            ["requested"], ["exists"], ["isNew"], ["interval"], ["invalidate"],
            ["setInterval", rng.choice([600, 2**31 - 1])], ["login", user], ["login", user],
            ["remove", "SPRING_SECURITY_CONTEXT"], ["set", PRINCIPAL, rng.choice([user, None])],
            ["Count", user], ["Show", user], ["assignAgain", name], ["hasRole", "ADMIN"]])

    if rng.random() < 0.2:
        user = rng.choice(users)
        return [rng.choice([
            ["SetOthers", user, {rng.choice(NAMES): rng.choice(VALUES)}],
            ["SetOthers", user, {"SPRING_SECURITY_CONTEXT": None}],
            ["RoleOfOthers", user, rng.choice(["ADMIN", "GUEST"])],
            ["IntervalOfOthers", user, 900]]), ["Show", user]]

    calls = [call() for _ in range(rng.randint(1, 4))]
    # Spring's repository leaves the session under its old id if a new one is unsaved.
    renewed = [at for at, each in enumerate(calls) if each[0] in ("renew", "login")]
    calls = [each for at, each in enumerate(calls)
             if each != ["invalidate"] or not renewed or at < renewed[0]]
    return calls + rng.choice([[], [], [], [["flush"], ["set", "lang", "late"]]])
