"""The mark for end-to-end cases that `./dev test` leaves to `./dev slow-test`.

With CLOAKROOM_CASES=quick a script runs only its unmarked cases, and with CLOAKROOM_CASES=slow only
the marked ones. Otherwise it runs all."""

import os
import typing
import unittest

Marked = typing.TypeVar("Marked")
WANTED = os.environ.get("CLOAKROOM_CASES")


def slow(case: Marked) -> Marked:
    """Marks a test method, or all methods of a class. Each feature keeps one unmarked case."""
    setattr(case, "is_slow", True)
    return case


class WantedCases(unittest.TestSuite):
    def addTest(self, test: unittest.TestCase | unittest.TestSuite) -> None:
        if WANTED and isinstance(test, unittest.TestCase):
            method = getattr(test, test.id().rpartition(".")[2])
            if (hasattr(test, "is_slow") or hasattr(method, "is_slow")) != (WANTED == "slow"):
                return
        super().addTest(test)


unittest.defaultTestLoader.suiteClass = WantedCases
