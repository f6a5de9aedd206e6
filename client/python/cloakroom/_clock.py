"""The clock for the timeouts that the stores count themselves."""

import time

advanced_s = 0.0  # by how much a test has advanced its server's time


def now() -> float:
    return time.time() + advanced_s
