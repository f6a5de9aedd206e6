"""The clocks for the timeouts that the stores count themselves, and for the age of a request."""

import functools
import time
from dataclasses import dataclass

advanced_s = 0.0  # by how much a test has advanced its server's time
# freezegun replaces time.monotonic, also where a module has imported it. Windows has no other.
monotonic = (functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC)
             if hasattr(time, "clock_gettime") else functools.partial(time.monotonic))


def now() -> float:
    return time.time() + advanced_s


@dataclass
class Age:
    """A word of a command that is measured whenever the command is sent."""

    since: float  # by `monotonic`

    def milliseconds(self) -> int:
        return max(int((monotonic() - self.since) * 1000), 0)
