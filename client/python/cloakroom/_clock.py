"""The clocks used for client-side timeouts and for measuring the age of a request."""

import functools
import time
from dataclasses import dataclass

advanced_s = 0.0  # How many seconds a test has advanced its server's clock.
# freezegun replaces time.monotonic and time.time even after import. Windows has no alternative.
monotonic = (functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC)
             if hasattr(time, "clock_gettime") else functools.partial(time.monotonic))
real_time = (functools.partial(time.clock_gettime, time.CLOCK_REALTIME)
             if hasattr(time, "clock_gettime") else functools.partial(time.time))


def now() -> float:
    return time.time() + advanced_s


@dataclass
class Age:
    """A command argument whose value is the elapsed time whenever the command is sent."""

    since: float  # The start time on the monotonic clock.

    def milliseconds(self) -> int:
        return max(int((monotonic() - self.since) * 1000), 0)
