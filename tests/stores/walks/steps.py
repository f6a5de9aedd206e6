"""The language of walks, and how they are drawn and shrunk. README.md explains each step.

Every list of steps is a valid walk, so shrinking can remove any of them."""

import random
from collections.abc import Callable, Iterator

Step = tuple[str, ...]
Walk = list[Step]

LIFETIME = 1800  # seconds for which an unused session lasts
PAST_GRACE = 61  # seconds
WAITS = (PAST_GRACE, LIFETIME * 4 // 10, LIFETIME * 7 // 10, LIFETIME * 3 // 2)
OWNERS = ("laptop", "phone")
BROWSERS = (*OWNERS, "thief")
LOGINS = ("login", "remember", "reset")
REMEMBERS = ("remember", "older")
READS = ("view", "private", "form")
FORMS = (*LOGINS, "password", "factor", "relogin")  # the pages that the store trusts to log in
RENEWALS = (*FORMS, "renew", "end-others")  # the pages that may replace the id
ENDINGS = ("logout", "end-others", "end-all")
REVOCATIONS = ("revoke", "revokeall", "block")
# The words of steps that need a framework with a remember cookie and a CSRF token of its own.
OF_REMEMBERING_SITES = {"form", "older", "relogin", "rehash"}
OLD_KEY, NEW_KEY = "o" * 32, "n" * 32
# The application's secret keys in each stage of a rotation. The current key comes first.
KEYS = {"old": (OLD_KEY,), "both": (NEW_KEY, OLD_KEY), "new": (NEW_KEY,)}

# How often each is drawn.
PAGES = {
    "laptop": {"view": 4, "private": 3, "save": 3, "poll": 2, "login": 2, "remember": 2,
               "logout": 3, "password": 3, "factor": 3, "renew": 2, "reset": 1, "end-others": 2,
               "relogin": 2},
    "phone": {"view": 1, "login": 2, "logout": 2, "password": 1, "end-others": 2, "end-all": 1},
    "thief": {"view": 4, "save": 1, "renew": 2, "login": 1},
}
REPEATED = {"login": 1, "remember": 1, "password": 2, "factor": 2}
OPERATOR = {"revoke": 3, "revokeall": 2, "block": 1, "limit": 2, "reject": 2, "rehash": 2,
            "update": 5}
ROTATIONS = (("both",), ("both", "new"), ("old both", "both"), ("both", "both new"), ("new",))


def parse(text: str) -> Walk:
    return [tuple(step.split()) for step in text.split(";")]


def show(walk: Walk) -> str:
    return "; ".join(map(" ".join, walk))


class Dice(random.Random):
    def weighted(self, weights: dict[str, int]) -> str:
        return self.choices(list(weights), list(weights.values()))[0]

    def request(self, browser: str) -> Step:
        return browser, self.weighted(PAGES[browser])

    def form(self) -> Walk:
        """Mostly, the browser first loads the page with the form and its CSRF token."""
        return [("laptop", "form")] * (self.random() < 0.7)

    def theft(self) -> Step:
        return "steal", self.choice(("all", "session", "remember"))

    def overlap(self, requests: list[Step]) -> Walk:
        """Interleaves the phases of the requests, and sometimes an event from outside."""
        threads = [[("send", tab, *request), ("hold", tab), ("run", tab),
                    ("discard" if self.random() < 0.3 else "deliver", tab)]
                   for tab, request in zip("abc", requests)]
        # Mostly, all requests leave together, or also read the session together.
        walk = [each.pop(0) for _ in range(self.choice((0, 1, 2, 2))) for each in threads]
        if self.random() < 0.25 or len(threads) == 1:
            threads.append([(self.weighted(OPERATOR),)])
        while threads := [each for each in threads if each]:
            walk.append(self.choice(threads).pop(0))
        return walk

    def episode(self) -> Walk:
        first = self.request("laptop")
        second = self.request(self.weighted({"laptop": 5, "phone": 1}))
        third = [self.request("laptop")] * (self.random() < 0.3)
        pause = self.choice([("restart", "laptop"), ("wait", str(WAITS[-1]))])
        match self.weighted({"alone": 3, "overlap": 4, "slow": 1, "double click": 2, "tabs": 2,
                             "thief": 2, "reading": 1, "operator": 1, "login": 1,
                             "asleep": 2}):
            case "alone":
                return [second]
            case "overlap":
                return self.overlap([first, second, *third])
            case "slow":
                return self.overlap([("laptop", "save")])
            case "double click":
                clicks = self.overlap([("laptop", self.weighted(REPEATED))] * 2 + third)
                again = [("laptop", "form"), ("laptop", "login")] * (self.random() < 0.5)
                return [*self.form(), *clicks, *again]
            case "asleep":
                meanwhile = self.choice([[("rehash",)], [("reject",)],
                                         [("phone", "login"), ("phone", "logout")]])
                return [*meanwhile, ("wait", str(WAITS[-1])), ("laptop", "view")]
            case "tabs":
                return [pause, *self.overlap([("laptop", "view")] * self.randint(0, 2) + [first])]
            case "thief":
                return [self.theft(), *self.overlap(
                    [self.request("thief"), self.choice([first, ("laptop", "factor")]), *third])]
            case "reading":
                return [step for _ in range(2)
                        for step in (("wait", str(self.choice(WAITS[:-1]))), ("laptop", "view"))]
            case "operator":
                return [self.theft(), (self.weighted(OPERATOR),)]
        return [*self.form(), ("laptop", self.choice(("login", "remember")))]

    def with_rotation(self, walk: Walk) -> Walk:
        """Inserts the steps of a rotation anywhere but at the start."""
        rotation = self.choice(ROTATIONS)
        positions = sorted(self.randint(1, len(walk)) for _ in rotation)
        rotated = list(walk)
        for position, stages in reversed(list(zip(positions, rotation))):
            rotated.insert(position, ("keys", *stages.split()))
        return rotated


def draw(seed: int) -> Walk:
    """Walks are short, because little can be demanded once a login has ended."""
    dice = Dice(seed)
    walk = [step for step, chance in ((("phone", "login"), 0.3), (("laptop", "save"), 0.5))
            if dice.random() < chance]
    login = "laptop", dice.choice(("login", "remember", "remember"))
    match dice.weighted({"alone": 7, "overlap": 2, "before the switch": 2}):
        case "alone":
            walk += [*dice.form(), login]
        case "overlap":
            walk += dice.overlap([login, dice.request("laptop")])
        case _:
            walk = [(browser, "older") for browser in OWNERS[:dice.randint(1, 2)]] + walk
    for _ in range(dice.randint(1, 3)):
        walk += dice.episode()
    return dice.with_rotation(walk) if dice.random() < 0.4 else walk


def for_site(walk: Walk, remembers: bool) -> Walk:
    """The steps that a site can take. A site without remember cookies gets the nearest pages."""
    if remembers:
        return walk
    nearest = {"older": "remember", "relogin": "factor"}
    steps = [tuple(nearest.get(word, word) for word in step) for step in walk]
    return [step for step in steps if not OF_REMEMBERING_SITES & set(step)]


def _simpler(walk: Walk) -> Iterator[Walk]:
    """The walk without a tab, without some steps, or with a request that overlaps nothing."""
    for tab in "abc":
        if len(rest := [step for step in walk if step[1:2] != (tab,)]) < len(walk):
            yield rest
    for size in (8, 4, 2, 1):
        for at in reversed(range(0, len(walk) - size + 1, size)):
            yield walk[:at] + walk[at + size:]
    for at, step in enumerate(walk):
        if step[0] == "send":
            yield [*walk[:at], step[2:], *walk[at + 1:]]


def shrink(walk: Walk, fails: Callable[[Walk], bool]) -> Walk:
    while simpler := next(filter(fails, _simpler(walk)), None):
        walk = simpler
    return walk
