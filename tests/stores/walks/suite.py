"""Runs the walks on one framework's site. CLOAKROOM_WALK replaces the fixed walks with its own."""

import contextlib
import functools
import os
import pathlib
import tempfile
import typing
import unittest

import released
import servers
from apps import App, description
from clocks import SharedClock
from contract import differences
from contract.differences import TWO_DEVICES
from matrix import IS_FULL
from places import HEAD_STARTS

from . import devices, fixed, owner, planted, steps
from .excuses import Excuse, Excuses, too_wide
from .history import History
from .player import Player
from .rules import Rules, Violation
from .steps import Walk

ONLY_SEED, ONLY_WALK = os.environ.get("CLOAKROOM_SIM_SEED"), os.environ.get("CLOAKROOM_WALK")
SEEDS = (300 if IS_FULL else 30) * int(os.environ.get("CLOAKROOM_TEST_SEEDS", 1))


def random_walks(count: int) -> dict[str, Walk]:
    seeds = [int(ONLY_SEED)] if ONLY_SEED else [] if ONLY_WALK else range(count)
    return {f"CLOAKROOM_SIM_SEED={seed}": steps.draw(seed) for seed in seeds}


def fixed_walks() -> dict[str, Walk]:
    texts = [ONLY_WALK] if ONLY_WALK else [] if ONLY_SEED else fixed.WALKS
    return {text: steps.parse(text) for text in texts}


def trace(history: History) -> str:
    """The replies in the order in which the workers made them, and the events between them."""
    return "\n".join(
        f"    {each.request or ' '.join(each.step) or f'(devices: {each.devices})'}"
        for each in history if each.name == "finish" or not each.request)


class Walks(unittest.TestCase):
    folder: pathlib.Path

    @classmethod
    def setUpClass(cls) -> None:
        # The sites' databases are faster without a disk.
        scratch = cls.enterClassContext(tempfile.TemporaryDirectory(dir="/dev/shm"))
        cls.clock = SharedClock(pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory())))
        server = cls.enterClassContext(
            servers.cloakroom("--test-mode", "yes", under=cls.clock.server_under))
        cls.port = server.port
        cls.server = cls.enterClassContext(contextlib.closing(server.connect()))
        cls.users = scratch
        cls.has_keys = description(cls.folder)["walks"].get("keys", False)
        cls.remembers = description(cls.folder)["walks"].get("remembers", False)
        stages = list(steps.KEYS) if cls.has_keys else ["old"]
        cls.workers = {mode: {stage: cls.start(mode, stage) for stage in stages}
                       for mode in ("cloakroom", "usual")}
        for of_mode in cls.workers.values():
            for worker in of_mode.values():
                cls.enterClassContext(worker)
        cls.ours = cls.workers["cloakroom"]["old"]
        cls.usual = cls.workers["usual"]["old"]
        is_managed = cls.ours.about.get("managed", True)
        cls.joins_duplicates = TWO_DEVICES not in differences.of(
            cls.folder.name + ("" if is_managed else " drop-in"))

    @classmethod
    def options(cls, stage: str) -> dict[str, typing.Any]:
        variables = {"USERS": cls.users, "SECRET_KEYS": ",".join(steps.KEYS[stage])}
        return {"walks": True, "more": variables, "under": cls.clock.applications.under}

    @classmethod
    def start(cls, mode: str, stage: str) -> App:
        worker = App(cls.folder, cls.port, mode, **cls.options(stage))
        return cls.enterClassContext(contextlib.closing(worker))

    def play(self, workers: list[App], walk: Walk, head_start: float = 0) -> History:
        stages = self.workers[workers[0].mode] if self.has_keys else {}
        self.server.call("TEST.RESET")
        player = Player(workers, stages, self.usual, self.server, self.clock, head_start)
        return player.play(steps.for_site(walk, self.remembers))

    def judge(self, workers: list[App], walk: Walk, head_start: float,
              excuses: Excuses | None = None) -> tuple[str, History]:
        """The kind of the first violation, if any, and the history up to it."""
        history, found = self.play(workers, walk, head_start), []
        play_usual = functools.partial(self.play, [self.usual], walk)
        for check in (Rules(self.joins_duplicates, excuses).check,
                      lambda ours: devices.check(ours, excuses),
                      lambda ours: owner.compare(ours, self.joins_duplicates, play_usual, excuses)):
            try:
                check(history)
            except Violation as violation:
                found.append((violation.time, violation.kind))
        time, kind = min(found, default=(0, ""))
        return kind, history[:time + 1]

    def violation(self, workers: list[App], walk: Walk, excuses: Excuses | None = None) -> str:
        """Only a violation that recurs with each head start counts. So neither a revocation that
        a login just misses, nor a stalled machine, fails the test."""
        for head_start in HEAD_STARTS:
            kind, _ = self.judge(workers, walk, head_start, excuses)
            if not kind:
                break
        return kind

    def shrink(self, workers: list[App], walk: Walk, kind: str) -> Walk:
        return steps.shrink(walk, lambda each: all(
            self.judge(workers, each, head_start)[0] == kind for head_start in HEAD_STARTS[:2]))

    def report(self, workers: list[App], walk: Walk, kind: str) -> None:
        short = self.shrink(workers, walk, kind)
        self.fail(f"{kind}\nCLOAKROOM_WALK='{steps.show(short)}'\n"
                  + trace(self.judge(workers, short, HEAD_STARTS[1])[1]))

    def check(self, walks: dict[str, Walk]) -> None:
        excuses = {name: Excuses() for name in walks}
        for name, walk in walks.items():
            with self.subTest(name):
                if kind := self.violation([self.ours], walk, excuses[name]):
                    self.report([self.ours], walk, kind)
        if not (ONLY_SEED or ONLY_WALK):
            self.assertEqual(too_wide(list(excuses.values())), [])

    def test_site_works_with_both_stores(self) -> None:
        """The judges demand nothing of a site whose pages fail with both stores."""
        walk = steps.parse("laptop save; laptop login; laptop private; laptop renew; laptop factor;"
                           "laptop password; laptop end-others; laptop save; laptop logout;"
                           "laptop private; laptop remember; restart laptop; wait 2700;"
                           "laptop view; phone login; wait 2700")
        for app in (self.ours, self.usual):
            history = self.play([app], walk)
            replies = [each.request for each in history if each.name == "finish"]
            with self.subTest(app.mode):
                self.assertEqual("".join("-+"[each.is_logged_in] for each in replies),
                                 "-+++++++--++++-+-", f"\n{trace(history)}\n{app.log()[-3000:]}")
                self.assertTrue(replies[7].shown["factor"] and replies[7].shown["profile"])
                self.assertEqual([str(each) for each in replies if not each.reached_gate],
                                 [str(replies[9])])

    def test_site_checks_its_csrf_token_and_has_the_pages_for_remember_cookies(self) -> None:
        """The second login submits the first one's token, which that has made invalid."""
        walk = steps.parse("laptop form; send a laptop login; send b laptop login; deliver a;"
                           "run b; discard b; laptop relogin; phone older; phone view; rehash;"
                           "wait 2700")
        for app in (self.ours, self.usual) if self.remembers else ():
            history = self.play([app], walk)
            replies = [each.request for each in history if each.name == "finish"]
            with self.subTest(app.mode):
                self.assertEqual("".join("-+"[each.is_logged_in] for each in replies),
                                 "-+-+++----", f"\n{trace(history)}\n{app.log()[-3000:]}")

    def test_fixed_walks(self) -> None:
        self.check(fixed_walks())

    def test_random_walks(self) -> None:
        self.check(random_walks(SEEDS))

    def test_each_excuse_is_needed(self) -> None:
        """Its store's walk fails without the excuse, and passes with it."""
        for excuse in Excuse:
            with self.subTest(excuse.name):
                self.assertIn("walks", description(self.folder.parent / excuse.store))
                if excuse.store != self.folder.name:
                    continue
                walk = steps.parse(excuse.walk)
                self.assertTrue(any(self.judge([self.ours], walk, each, Excuses(excuse))[0]
                                    for each in HEAD_STARTS),
                                f"{excuse.store} no longer needs the excuse: {excuse.reason}")
                if kind := self.violation([self.ours], walk):
                    self.report([self.ours], walk, kind)

    def test_planted_faults_are_found(self) -> None:
        for fault in planted.FAULTS:
            change = functools.partial(fault.change, kept=[])
            with self.subTest(fault.change.__name__), self.ours.tap.changing(change):
                self.assertIn(fault.walk, fixed.WALKS)
                kind, history = self.judge([self.ours], steps.parse(fault.walk), HEAD_STARTS[0])
                self.assertEqual(kind, fault.verdict, f"\n{trace(history)}")

    def test_walks_with_a_worker_of_the_last_release(self) -> None:
        """A walk need only pass if it does so with the release alone, also in its shortest form."""
        old, new = self.enterContext(
            released.old_and_new_workers(self.folder, self.port, **self.options("old")))

        def release_fails(walk: Walk) -> bool:
            """A shorter head start may hide a fault of the release by chance."""
            return bool(self.judge([old], walk, HEAD_STARTS[-1])[0])

        walks = random_walks(SEEDS // 4) | (fixed_walks() if IS_FULL or ONLY_WALK else {})
        for name, drawn in walks.items():
            walk = [step for step in drawn if step[0] != "keys"]
            for workers in ([old, new], [new, old]):
                kind = self.violation(workers, walk)
                if not kind or release_fails(walk):
                    continue
                if not release_fails(self.shrink(workers, walk, kind)):
                    with self.subTest(name, first="old" if workers[0] is old else "new"):
                        self.report(workers, walk, kind)
