"""Sends the same random requests to an application with our store and with the framework's usual
one. Several browsers share one long-lived worker.

The file `api.py` of the application's folder has:
    draw(rng, users)  the calls of one request, such as [["login", "ana"], ["get", "cart"]]
    HEADING           the heading under which the package's README lists the differences
    DIFFERENCES       a `Difference` for each item of that list"""

import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import runpy
import typing
import unittest
import urllib.parse
from collections.abc import Callable

import servers
from apps import App, Browser
from matrix import IS_FULL

SEEDS = (8 if IS_FULL else 4) * int(os.environ.get("CLOAKROOM_TEST_SEEDS", 1))
REQUESTS = 50  # of each seed
Calls = list[list[typing.Any]]


@dataclasses.dataclass
class Outcome:
    status: int
    body: typing.Any  # parsed if it is JSON, with <the cookie's id> and so on in place of ids
    user: str | None  # who is logged in at the next request


@dataclasses.dataclass
class Step:
    calls: Calls
    ours: Outcome
    usual: Outcome


@dataclasses.dataclass
class Difference:
    name: str  # the bold words that begin its item in the README: "- **Name.** ..."
    example: list[Calls]  # requests of a new browser, of which only the last ends differently
    explains: Callable[[list[Step]], bool]  # gets a browser's steps, of which the last differs


def with_named_ids(text: str, sent: str, cookie: str) -> str:
    """Replaces each id in a body by whether it is that of the request or of the response."""
    def meaning(found: re.Match[str]) -> str:
        for name, value in (("the cookie's", cookie), ("the request's", sent)):
            if found[1] and found[1] in urllib.parse.unquote(value):
                return f"<{name} id>"
        return "<another id>" if found[1] else "<no id>"

    return re.sub(r"<id>(.*?)<\\?/id>", meaning, text)


def outcome(browser: Browser, calls: Calls) -> Outcome:
    sent = browser.cookie
    status, raw = browser.receive(browser.send("/calls", calls=json.dumps(calls)))
    body = with_named_ids(raw.decode("utf-8", "replace"), sent, browser.cookie)
    with contextlib.suppress(ValueError):
        body = json.loads(body)
    return Outcome(status, body, browser.user)


class Twins:
    """The same person at both applications."""

    def __init__(self, ours: App, usual: App) -> None:
        self.ours, self.usual = Browser(ours), Browser(usual)
        self.steps: list[Step] = []

    def agree_on(self, calls: Calls) -> bool:
        old, was = self.ours.copy(), self.steps[-1].ours.user if self.steps else None
        step = Step(calls, outcome(self.ours, calls), outcome(self.usual, calls))
        self.steps.append(step)
        if old.cookie and step.ours.user not in (None, was):
            old.other_cookies.clear()
            assert old.user != step.ours.user, f"an old cookie has gained a user\n{self}"
        return step.ours == step.usual

    def __str__(self) -> str:
        last = self.steps[-1]
        return "\n".join([*(json.dumps(step.calls) for step in self.steps),
                          f"ours:  {last.ours}", f"usual: {last.usual}"])


class Differential(unittest.TestCase):
    folder: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.api = runpy.run_path(str(cls.folder / "api.py"))
        stores = {"cloakroom": servers.cloakroom, "usual": servers.redis}
        starting = [cls.enterClassContext(contextlib.closing(
            App(cls.folder, cls.enterClassContext(start()).port, mode, worker=True)))
            for mode, start in stores.items()]
        cls.apps = list(map(cls.enterClassContext, starting))

    def test_managed_store_matches_the_standard_store_on_random_requests(self) -> None:
        """After an intended difference the two browsers are out of step, so new ones go on."""
        made, excused = collections.Counter(), collections.Counter()
        only = os.environ.get("CLOAKROOM_SIM_SEED")
        for seed in [int(only)] if only else range(SEEDS):
            rng, users = random.Random(seed), [f"{name}{seed}" for name in ("ana", "bob", "cy")]
            people = [Twins(*self.apps) for _ in range(4)]
            for _ in range(REQUESTS):
                at, calls = rng.randrange(len(people)), self.api["draw"](rng, users)
                made.update(call[0] for call in calls)
                if not people[at].agree_on(calls):
                    names = [each.name for each in self.api["DIFFERENCES"]
                             if each.explains(people[at].steps)]
                    self.assertTrue(names, f"CLOAKROOM_SIM_SEED={seed}\n{people[at]}")
                    excused[names[0]] += 1
                    people[at] = Twins(*self.apps)
        print(f"calls: {dict(made)}\nintended differences: {dict(excused)}", flush=True)
        self.assertLess(excused.total(), SEEDS * REQUESTS / 6, "too little was compared")

    def test_documented_differences_from_the_standard_store_are_reproducible(self) -> None:
        for each in self.api["DIFFERENCES"]:
            with self.subTest(each.name):
                twins = Twins(*self.apps)
                *earlier, last = map(twins.agree_on, each.example)
                self.assertTrue(all(earlier) and not last and each.explains(twins.steps), twins)

    def test_readme_lists_every_intended_difference_from_the_standard_store(self) -> None:
        readme = (servers.ROOT / self.apps[0].about["package"] / "README.md").read_text("utf-8")
        _, section = readme.split(f"# {self.api['HEADING']}\n")
        items = re.findall(r"^- (?:\*\*(.*?)\.?\*\*)?", section.partition("\n#")[0], re.MULTILINE)
        self.assertEqual(items, [each.name.removesuffix(".") for each in self.api["DIFFERENCES"]])
