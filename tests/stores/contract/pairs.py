"""Runs every pair of overlapping events, in each order and from each state, against one store.
CLOAKROOM_MATRIX selects cases by patterns for STATE/SLOW/FAST, such as `logged_in/*/renewal`."""

import contextlib
import fnmatch

from matrix import PATTERNS
from places import HEAD_STARTS

from .case import StoreCase
from .differences import Difference
from .driver import Driver, Facts
from .model import Impossible, Model
from .table import CASES, EVENTS, Case


def violations(case: Case, permitted: list[Difference], facts: Facts) -> list[str]:
    try:
        expected = Model(permitted).expect(case)
    except Impossible:
        return []
    return [f"{rule}: {', '.join(fact)}: {facts[fact]!r} instead of "
            + " or ".join(sorted(map(repr, values)))
            for fact, (values, rule) in expected.items()
            if fact in facts and facts[fact] not in values]


class Pairs(StoreCase):
    def observe(self, cases: list[Case], permitted: list[Difference]) -> dict[Case, Facts]:
        observed = {}
        for case in cases:
            with self.subTest(str(case)), contextlib.suppress(Impossible):
                expected = Model(permitted).expect(case)
                past_grace = ("old cookie", "user after the grace period") in expected
                is_race = (EVENTS[case.slow].action == "login"
                           and case.fast in ("revocation", "reset"))
                for head_start in HEAD_STARTS if is_race else [0]:
                    facts = Driver(self.app, self.server).observe(case, past_grace, head_start)
                    if not violations(case, permitted, facts):
                        break
                self.assertFalse(expected.keys() - facts.keys(), "/me lacks keys")
                observed[case] = facts
        return observed

    def test_overlapping_requests_follow_the_session_contract(self) -> None:
        store, permitted = self.store, self.permitted
        default = [case for case in CASES if case.runs_by_default]
        cases = default if not PATTERNS else [
            case for case in CASES if any(fnmatch.fnmatch(str(case), each) for each in PATTERNS)]
        observed = self.observe(cases, permitted)
        self.assertTrue(observed, "no case has run")
        failures = [f"{case}: in the state {case.state}, a slow {case.slow} reads before a fast "
                    f"{case.fast} and acts after it\n    " + "\n    ".join(found)
                    for case, facts in observed.items()
                    if (found := violations(case, permitted, facts))]
        if failures:
            self.fail("\n".join([f"{store} breaks the rules of the contract in {len(failures)} "
                                 f"of {len(observed)} cases:", *failures]))
        for difference in permitted if set(cases) >= set(default) else ():
            others = [each for each in permitted if each is not difference]
            self.assertTrue(any(violations(case, others, each) for case, each in observed.items()),
                            f"{store} no longer needs the difference '{difference.title}'")
